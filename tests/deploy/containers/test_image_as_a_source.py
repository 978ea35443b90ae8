"""Copies `loquet` from the image into other base images with the manual's line, and uses it there with DNS and TLS."""

import pathlib
import re
import shutil
import subprocess
import unittest

from tests.deploy.containers.network import GATEWAY, Host, Network
from tests.deploy.containers.runtime import TOOLS, Container, Image, Spec
from tests.deploy.site.lqshell import PATIENCE_S, Case, isolated, run
from tests.support import lqmanual

OLD_GLIBC = next(TOOLS.parent.glob("glibc-2.28/x86_64-*/sysroot"), None)
# Prints its environment and the files that it has loaded.
JOB = r"""#include <stdio.h>
int main(int argc, char **argv, char **variables) {
    while (*variables) printf("%s\n", *variables++);
    FILE *maps = fopen("/proc/self/maps", "r");
    for (int c; (c = getc(maps)) != EOF;) putchar(c);
}"""
MODULE = r"""#include <stdio.h>
__attribute__((constructor)) static void announce(void) { fputs("the module is loaded\n", stderr); }"""


class BaseImages(Case):
    def begin(self, *compiler):
        self.image = Image().copied_by(lqmanual.block("docs/install/kubernetes.md", "Lock a CronJob", "COPY").text)
        run(*compiler, "-o", self.image.root / "job", "-xc", "-", input=JOB)
        self.host = Host(Network(lambda name: [GATEWAY] * (name == "loquet.locks.test")))
        run("deploy/certificates.sh", "--node", "node=loquet", "--admin", "operator")
        run("chmod", "-R", "a+rX", "certificates")
        tls = [f"--{name}=certificates/node/{name}.pem" for name in ("cert", "key", "ca")]
        subprocess.Popen(["loquetd", f"--listen={GATEWAY}:7311", f"--admin={GATEWAY}:7313", *tls])
        self.image.environment = {f"LOQUET_TLS_{name.upper()}": f"/tls/{name}.pem" for name in ("cert", "key", "ca")}
        self.image.environment["LOQUET_ENDPOINTS"] = "loquet"

    def loquet(self, *words):
        spec = Spec(words[0], ["/opt/loquet/bin/loquet", *words], (1234, 1234), mounts=[("certificates/operator", "/tls", True)],
                    resolver="search locks.test\n")  # fmt: skip
        container = Container(self.image, self.host, spec)
        self.assertEqual(container.process.wait(PATIENCE_S), 0, container.ending())
        return container.log.read_text()

    def check(self):
        said = self.loquet("run", "--wait=60", "key", "--", "/job")
        self.assertRegex(said, r"(?s)LOQUET_TOKEN=\d+\n.* /job\n")
        self.assertNotIn("/opt/loquet", said)
        variables = dict(re.findall(r"^(\w+)=(.*)", said, re.M))
        self.assertEqual({name: variables.pop(name) for name in self.image.environment}, self.image.environment)
        self.assertEqual([name for name in variables if not name.startswith("LOQUET_")], ["PWD"])
        self.loquet("reserve", "key", "--reason=audit")  # looks up the user
        self.assertIn("runs alone", self.loquet("status"))  # uses libcurl

    @isolated
    def test_without_libc_or_shell(self):
        self.begin("gcc", "-static")
        self.check()

    @isolated
    def test_musl(self):
        self.begin("musl-gcc")
        run("install", "-Dt", self.image.root / "lib", *pathlib.Path("/lib").glob("ld-musl-*"))
        self.check()

    @unittest.skipUnless(OLD_GLIBC, "needs micromamba in PATH")
    @isolated
    def test_an_old_glibc_with_a_library_path_and_name_service_modules(self):
        compiler = ["gcc", f"--sysroot={OLD_GLIBC}", f"-B{OLD_GLIBC}/usr/lib64"]
        self.begin(*compiler)
        libraries = shutil.copytree(OLD_GLIBC / "lib64", self.image.root / "lib64", symlinks=True)
        self.image.environment["LD_LIBRARY_PATH"] = "/lib64"
        # Like systemd's modules, this one needs more of glibc than libc.so.
        run(*compiler, "-shared", "-o", libraries / "libnss_other.so.2", *"-fPIC -xc - -Wl,--no-as-needed -lpthread -lrt -ldl".split(),
            input=MODULE)
        (self.image.root / "etc/nsswitch.conf").write_text("hosts: files other dns\npasswd: compat other\n")
        self.check()
        self.assertIn("the module is loaded", self.loquet("ping"))
