"""Builds Loquet without its optional libraries, the command line without the server's, and the C library with musl."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from tests.support import lqmanual, lqprocess
from tests.support.lqprograms import ROOT
from tests.support.lqserver import Server

PING = """#include <loquet.h>
#include <stdio.h>
int main(int n, char **words) { struct loquet_why why = {0}; uint64_t us;
    return printf("%s: %s", loquet_result_text(loquet_ping(loquet_open(words[1], &why), &us, &why)), why.text) < 0; }
"""


class ReducedBuilds(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = {**os.environ, "PKG_CONFIG_PATH": str(self.folder)}

    def run_here(self, *words, **options):
        return lqprocess.run(*words, cwd=self.folder, env=self.environment, stderr=subprocess.STDOUT, timeout=None, **options)

    def hide(self, *modules):
        for module in modules:
            (self.folder / f"{module}.pc").write_text(f"Name: {module}\nDescription: too old\nVersion: 0\n")

    def relocate(self, module, library, prefix):
        """Makes the build take a library from `prefix`, as if that were a conda environment."""
        for name in ("lib", "conda-meta"):
            (self.folder / prefix / name).mkdir(parents=True)
        for file in pathlib.Path(self.run_here("cc", f"-print-file-name=lib{library}.so").strip()).parent.glob(f"lib{library}.so*"):
            shutil.copy(file, self.folder / prefix / "lib", follow_symlinks=True)
        (self.folder / f"{module}.pc").write_text(f"Name: a\nDescription: a\nVersion: 99\nLibs: -L{self.folder / prefix}/lib -l{library}\n")

    def configure(self, *options, status=0):
        return self.run_here("cmake", "-S", ROOT, "-B", "build", "-GNinja", "-DCMAKE_BUILD_TYPE=None", "-DLOQUET_TESTS=OFF",
                             "-DLOQUET_WERROR=ON", *options, status=status)

    def libraries_of(self, program):
        return set(re.findall(r"NEEDED\s+lib(\w+)", self.run_here("objdump", "-p", program)))

    def server(self):
        server = Server().start()
        self.addCleanup(server.kill)
        return "%s:%d" % server.address

    def test_the_command_line_alone(self):
        self.hide("libuv", "libsodium", "gnutls", "liburing", "libsystemd", "raft")
        self.assertIn("-DLOQUET_CLI=ON", self.configure(status=1))
        commands = "\n".join(lqmanual.commands_under("docs/install/packages.md", "Build only the command line"))
        commands = commands.replace("=build/", "=~/") + " -DCMAKE_BUILD_TYPE=None -DLOQUET_LTO=OFF -DLOQUET_HARDEN=OFF"
        self.relocate("jansson", "jansson", "cli/deps/libs")
        self.environment["LDFLAGS"] = f"-Wl,-rpath,{self.folder}/cli/deps/libs/lib"  # as in build/deps/env
        self.relocate("libconfig", "config", "notebook")
        said = self.run_here("env", "-C", ROOT, f"HOME={self.folder}", "bash", "-ec", commands)
        self.assertIn(f"{self.folder}/notebook/lib, so keep", said)
        shutil.rmtree(self.folder / "cli")
        loaded = self.run_here("ldd", ".local/bin/loquet")
        self.assertIn("/lib/loquet/libjansson.so", loaded)
        self.assertIn(f"{self.folder}/notebook/lib/libconfig.so", loaded)
        self.assertNotIn("cli/deps", self.run_here("objdump", "-p", ".local/bin/loquet"))
        self.assertEqual(self.libraries_of(".local/bin/loquet"), set("c config crypto curl jansson lz4 ssl unistring xxhash".split()))
        self.assertEqual(self.run_here(".local/bin/loquet", "run", "--endpoints", self.server(), "key", "--", "echo", "ran"), "ran\n")
        self.assertTrue((self.folder / ".local/share/man/man1/loquet.1").exists())

    def test_a_node_without_libsystemd_and_liburing(self):
        self.hide("liburing", "libsystemd")
        self.assertIn("Loquet needs liburing", self.configure("-DLOQUET_URING=ON", status=1))
        self.configure("-DLOQUET_URING=AUTO")
        self.run_here("ninja", "-C", "build", "loquetd")
        self.assertFalse(self.libraries_of("build/server/loquetd") & {"systemd", "uring"})
        self.environment.update(LOQUETD="build/server/loquetd", LOQUET_CLUSTER_DIR="cluster", NOTIFY_SOCKET=str(self.folder / "notify"))
        cluster = ROOT / "deploy/cluster.sh"
        self.addCleanup(self.run_here, cluster, "destroy")
        self.run_here("bash", "-ec", """ "$0" --nodes 1 start; eval "$("$0" env)"; token=$("$LOQUET" acquire --lease 10m key)
            "$0" kill 1; "$0" start; "$LOQUET" release key "$token" """, cluster)
        log = self.run_here(cluster, "logs")
        self.assertIn("built without libsystemd", log)
        self.assertIn("built without liburing", log)

    def test_the_library_with_musl(self):
        """Debian has no libunistring for musl, but the functions that Loquet takes from its archive do not depend on glibc."""
        for header in pathlib.Path("/usr/include").glob("uni*"):
            if header.name != "unistd.h":
                (self.folder / header.name).symlink_to(header)
        self.hide("libuv")
        unistring = self.run_here("cc", "-print-file-name=libunistring.a").strip()
        self.configure("-DCMAKE_C_COMPILER=musl-gcc", "-DLOQUET_SERVER=OFF", "-DLOQUET_TLS=OFF", f"-DUNISTRING_INCLUDE={self.folder}",
                       f"-DUNISTRING_LIBRARY={unistring}")
        self.run_here("ninja", "-C", "build", "loquet_client", "loquet_client_testing")
        self.run_here("musl-gcc", "-static", "-I", ROOT / "client/c/include", "-xc", "-", "-xnone", "build/client/libloquet.a", unistring,
                      input=PING)
        self.assertRegex(self.run_here("./a.out", self.server()), "^alive")
        self.assertIn("refused", self.run_here("./a.out", "127.0.0.1:1"))
