"""Tests how deploy/install-deps.sh chooses where to get dependencies, with stand-ins for the package managers. run.sh runs the
real apt and micromamba."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from tests.support import lqmanual
from tests.support.lqprograms import ROOT

USER = 65534
PASSWORDLESS_SUDO = 'case $1 in -n) exit 0 ;; esac; exec "$@"'
FORBIDDEN_SUDO = 'echo "Sorry, user nobody may not run sudo on this host." >&2; exit 1'
CONDA = 'mkdir -p "$5/bin" && ln -s /usr/bin/cmake "$5/bin"'
# Like conda's compiler, this one has a C library, but does not look for headers in /usr/include.
CONDA_CC = 'exec /usr/bin/cc -nostdinc -isystem "${0%/bin/*}/include" "$@"'
COMPILER = f"{os.uname().machine}-conda-linux-gnu-gcc"
TOOLCHAIN = {COMPILER: CONDA_CC, "cc": CONDA_CC}
# What the activation of an environment with a compiler adds to the user's own settings. @ stands for its prefix.
ACTIVATED = {"CC": COMPILER, "CFLAGS": "-DA -isystem @/include -DB", "LDFLAGS": "-s -Wl,-rpath,@/lib -L@/lib",
             "CMAKE_PREFIX_PATH": "@:/opt:@/sysroot/usr"}
LIBRARIES = "openssl libcurl libconfig jansson liblz4 libxxhash libuv libsodium gnutls".split()


@unittest.skipUnless(os.getuid() == 0, "needs root, to act as another user")
class Machine(unittest.TestCase):
    """A user's source tree, on a system that has every dependency but no package manager."""

    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bin, self.top = self.home / "bin", self.home / "loquet"
        self.bin.mkdir()
        shutil.copytree(ROOT / "deploy", self.top / "deploy")
        (self.home / "calls").touch()
        subprocess.run(["chown", "-R", str(USER), self.home], check=True)
        for program in pathlib.Path("/usr/bin").iterdir():
            if not program.name.startswith(("apt", "dpkg", "dnf", "sudo", "micromamba", "mamba", "conda")):
                (self.bin / program.name).symlink_to(program)

    def program(self, name, script):
        (self.bin / name).unlink(missing_ok=True)
        (self.bin / name).write_text(f'#!/bin/sh\necho "{name} $*" >>{self.home}/calls\n{script}\n')
        (self.bin / name).chmod(0o755)

    def outdate(self, *modules):
        for module in modules:
            (self.bin / f"{module}.pc").write_text(f"Name: {module}\nDescription: old\nVersion: 0.1\n")

    def calls(self, beginning):
        return [line for line in (self.home / "calls").read_text().splitlines() if line.startswith(beginning)]

    def script(self, name, *words, status=0, user=USER, **variables):
        environment = {"PATH": str(self.bin), "PKG_CONFIG_PATH": str(self.bin), **variables}
        done = subprocess.run([self.top / "deploy" / name, *words], env=environment, user=user, cwd=self.home, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def install(self, *groups, **options):
        return self.script("install-deps.sh", *groups, **options)

    def project(self, text):
        (self.top / "CMakeLists.txt").write_text(f"cmake_minimum_required(VERSION 3.22)\n{text}\n")
        shutil.copy(ROOT / "CMakePresets.json", self.top)

    def conda_environment(self, name, programs, libraries=()):
        """Returns its path, and the variables that every activation sets."""
        prefix = self.home / name
        for folder in ("conda-meta", "bin", "include", "lib/pkgconfig"):
            (prefix / folder).mkdir(parents=True)
        (prefix / "include/stdio.h").touch()
        for program, script in programs.items():
            (prefix / "bin" / program).write_text(f"#!/bin/sh\n{script}\n")
            (prefix / "bin" / program).chmod(0o755)
        for module in libraries:
            (prefix / f"lib/pkgconfig/{module}.pc").write_text(f"Name: {module}\nDescription: new\nVersion: 99\n")
        return prefix, {"PATH": f"{prefix}/bin:{self.bin}", "CONDA_PREFIX": str(prefix)}

    def test_succeeds_if_everything_is_there(self):
        self.assertEqual(self.install("build", "test"), "")

    def test_no_sudo_for_what_dpkg_does_not_know_or_what_is_optional(self):
        for name in ("sudo", "apt-get", "dpkg-query", "dpkg"):
            self.program(name, "exit 1")
        self.outdate("liburing", "libsystemd", "raft")
        self.assertEqual(self.install("quick", LOQUET_RAFT_ARCHIVE="raft.tar.gz"), "")
        self.assertEqual(self.calls(""), [])

    def test_names_what_is_missing_or_too_old_and_how_to_go_on(self):
        self.program("cmake", "echo cmake version 3.9.6")
        self.outdate("libuv", "raft")
        for name in ("install-deps.sh", "check-deps.sh"):
            report = self.script(name, "build", status=1)
            missing = [line.split()[1:3] for line in report.splitlines() if line.startswith("MISSING")]
            self.assertEqual(missing, [["cmake", "3.22"], ["libuv", "1.40"]], report)
            self.assertRegex(report, r"(?s)micromamba.*apt-get install cmake libuv1-dev\n.*dnf install cmake libuv-devel\n")

    def test_the_command_line_needs_no_library_of_the_server(self):
        self.outdate("libuv", "gnutls", "libsodium", "raft")
        self.assertEqual(self.install("cli"), "")

    def test_says_which_groups_need_debian(self):
        self.assertIn("only on Debian", self.install("build", "tarball", status=1))

    def test_a_libraft_that_is_too_old_for_the_packages(self):
        """As on Ubuntu 24.04."""
        self.program("sudo", FORBIDDEN_SUDO)
        self.program("apt-get", "exit 1")
        self.program("dpkg", 'exec /usr/bin/dpkg "$@"')
        self.program("dpkg-query", 'shift 3; for name; do echo "installed $name:all 0.22.0"; done')
        self.assertRegex(self.install("build", "packages", status=1), r": libraft-dev>=0.22.1\n.*tarball")

    def test_a_slow_build_of_the_packages_shows_its_progress(self):
        stand_ins = {"BASH_FUNC_dpkg-checkbuilddeps%%": "() { :; }",
                     "BASH_FUNC_dpkg-buildpackage%%": "() { echo Linking; sleep 11; false; }"}
        done = subprocess.run([ROOT / "deploy/packages.sh", self.home], env={**os.environ, **stand_ins}, capture_output=True, text=True)
        self.assertRegex(done.stderr, r"packages: still working after \d+ s: Linking\n(.*\n)*packages: the build failed")
        self.assertEqual((done.returncode, done.stdout), (1, ""))

    def test_dnf_with_crb_and_epel(self):
        self.outdate("libsodium")
        self.program("sudo", PASSWORDLESS_SUDO)
        self.program("dnf", """case $* in
            *repolist*) printf '%s  Name  disabled\\n' baseos crb crb-source codeready-builder-for-rhel-9-x86_64-debug-rpms ;;
            *epel-release) touch epel ;;
            *) [ ! -e epel ] || rm -f bin/libsodium.pc ;;
            esac""")
        self.install("build")
        self.assertEqual([line.split()[5:] for line in self.calls("dnf install")],
                         [["--enablerepo=crb", package] for package in ("libsodium-devel", "epel-release", "libsodium-devel")])

    def test_dnf_adds_epel_for_the_cli_alone(self):
        self.outdate("libxxhash")
        self.program("sudo", PASSWORDLESS_SUDO)
        self.program("dnf", "case $* in *epel-release) touch epel ;; *) [ ! -e epel ] || rm -f bin/libxxhash.pc ;; esac")
        self.install("cli")
        self.assertEqual([line.split()[-1] for line in self.calls("dnf install")], ["xxhash-devel", "epel-release", "xxhash-devel"])

    def test_conda_forge_supplies_only_what_is_missing_and_only_once(self):
        (self.bin / "cmake").unlink()
        self.program("sudo", FORBIDDEN_SUDO)
        self.program("dnf", "exit 1")
        for name in ("conda", "mamba", "micromamba"):
            self.program(name, CONDA)
            self.top = self.top.rename(self.home / name)  # An environment does not survive a move.
            self.install("quick")
            self.assertEqual(self.install("quick"), "")
            (call,) = self.calls(name)
            self.assertRegex(call, f" create .* {self.top}/build/deps/tools --override-channels --channel conda-forge cmake$")
        self.assertEqual(set(self.calls("sudo")), {"sudo -n -v"})

    def test_a_slow_installation_shows_its_progress(self):
        (self.bin / "cmake").unlink()
        self.program("micromamba", f"printf '10%%\\rLinking cmake\\n\\n'; sleep 11; {CONDA}")
        self.assertRegex(self.install("build"), r"\ninstall-deps: still working after \d+ s: Linking cmake\n")

    def test_conda_failures(self):
        (self.bin / "cmake").unlink()
        self.program("micromamba", 'mkdir -p "$5/bin"; echo no route to host; exit 1')
        self.assertRegex(self.install("build", status=1), "no route to host\n.*could not install from conda-forge")
        self.program("micromamba", CONDA)
        self.assertIn("without blanks", self.install("build", status=1, LQ_DEPS="my files"))
        self.assertIn("contains other files", self.install("build", status=1, LQ_DEPS=str(self.home)))
        self.install("build")

    def test_a_mac_is_sent_to_the_container(self):
        self.program("uname", "echo Darwin")
        (self.top / "tests").mkdir()
        shutil.copy(ROOT / "tests/run.sh", self.top / "tests")
        for name in ("quickstart.sh", "install-deps.sh", "../tests/run.sh"):
            advice = [line.strip() for line in self.script(name, status=1).splitlines() if line.startswith("    ")]
            self.assertEqual(advice, lqmanual.commands_under("docs/install/packages.md", "macOS and Windows"))
        for command in advice:  # It needs only Docker on the host, and means the same in PowerShell.
            self.assertRegex(command, r'^docker [\w ./:="-]+$')

    def test_a_build_under_sudo_belongs_to_the_user_even_if_it_fails(self):
        self.program("cmake", "mkdir -p build/roots/etc && touch build/release/object; exit 1")
        self.script("build.sh", status=1, user=0)
        self.assertIn("sudo chown -R", self.script("build.sh", status=1))
        self.script("build.sh", status=1, user=0, SUDO_UID=str(USER), SUDO_GID=str(USER))
        owners = [(self.top / "build" / path).stat().st_uid for path in (".", "release/object", "roots/etc")]
        self.assertEqual(owners, [USER, USER, 0])

    def test_a_build_is_configured_anew_only_for_another_conda_environment(self):
        self.project("project(p C)\nadd_custom_target(programs)")
        for options, folder, is_kept in ((["-DCHOICE=1"], "a", True), ([], "a", True), ([], "b", False)):
            self.script("build.sh", *options, LDFLAGS=f"-Wl,-rpath,/{folder}/libs/lib")
            cache = (self.top / "build/release/CMakeCache.txt").read_text()
            self.assertEqual((f"/{folder}/libs/lib" in cache, "CHOICE" in cache), (True, is_kept))

    def seen_by_cmake(self, prefix, variables):
        """Returns the variables with which build.sh runs CMake. In both, @ stands for the prefix."""
        self.program("cmake", '[ "$1" != --version ] || exec echo 3.25\nenv >&2; exit 1')
        said = self.script("build.sh", status=1, **{name: value.replace("@", str(prefix)) for name, value in variables.items()})
        return dict(line.split("=", 1) for line in said.replace(str(prefix), "@").splitlines() if "=" in line)

    def test_a_build_leaves_out_an_environment_that_is_not_named(self):
        prefix, active = self.conda_environment("notebook", TOOLCHAIN, LIBRARIES)
        kept = {"PATH": str(self.bin), "CFLAGS": "-DA -DB", "LDFLAGS": "-s", "CMAKE_PREFIX_PATH": "/opt"}
        for variables, expected in (
            (ACTIVATED, {**kept, "CC": None}),
            ({**ACTIVATED, "CC": f"@/bin/{COMPILER}"}, {**kept, "CC": None}),
            ({**ACTIVATED, "CC": "gcc -O1"}, {**kept, "CC": "gcc -O1"}),
            ({"CONDA_PREFIX": "", "PKG_CONFIG_PATH": "@/lib/pkgconfig"}, {"PATH": str(self.bin), "PKG_CONFIG_PATH": None}),
        ):
            with self.subTest(variables):
                seen = self.seen_by_cmake(prefix, {**active, **variables})
                self.assertEqual({name: seen.get(name) for name in expected}, expected)
                self.assertEqual([name for name, value in seen.items() if "@" in value], [])

    def test_an_active_compiler_does_not_break_the_build(self):
        self.project("project(p C)\nadd_library(programs a.c)")
        (self.top / "a.c").write_text("#include <jansson.h>\n")
        prefix, active = self.conda_environment("notebook", TOOLCHAIN)
        active.update({name: value.replace("@", str(prefix)) for name, value in ACTIVATED.items()})
        self.assertEqual(self.install("build", **active), "")
        # The user has tried CMake by hand, which has cached that compiler.
        subprocess.run(["cmake", "--preset", "release"], cwd=self.top, user=USER, env=active, check=True, capture_output=True)
        self.assertIn(f"not using the conda environment {prefix}. To build with one, name it in LQ_DEPS", self.script("build.sh", **active))
        self.assertNotIn(str(prefix), (self.top / "build/release/CMakeCache.txt").read_text())

    def test_a_build_uses_the_environment_that_is_named(self):
        base, _ = self.conda_environment("base", {})
        prefix, _ = self.conda_environment("base/envs/mine", TOOLCHAIN, LIBRARIES)
        for variables in ({"PATH": f"{base}/bin:{self.bin}"}, {**ACTIVATED, "PATH": f"@/bin:{base}/bin:{self.bin}", "CONDA_PREFIX": "@"}):
            with self.subTest(variables):
                seen = self.seen_by_cmake(prefix, {**variables, "LQ_DEPS": "@"})
                self.assertEqual((seen["PATH"], seen["CC"]), (f"@/bin:{self.bin}", f"@/bin/{COMPILER}"))
                for name, start in (("LDFLAGS", "-Wl,-rpath,@/lib"), ("CMAKE_PREFIX_PATH", "@"), ("PKG_CONFIG_PATH", "@/lib/pkgconfig")):
                    self.assertRegex(seen[name], f"^{start}([ :]|$)")

    def test_a_base_environment_is_named_without_those_inside_it(self):
        base, _ = self.conda_environment("base", {})
        _, active = self.conda_environment("base/envs/notebook", TOOLCHAIN)
        self.assertEqual(self.seen_by_cmake(base, {**active, "LQ_DEPS": "@"})["PATH"], f"@/bin:{self.bin}")

    def test_nothing_is_installed_into_the_environment_that_is_named(self):
        self.outdate("libuv", "libsodium")
        self.program("micromamba", CONDA)
        prefix, _ = self.conda_environment("mine", {}, ["libuv"])
        self.assertIn("install these there: libsodium\n", self.install("build", status=1, LQ_DEPS=str(prefix)))
        self.assertEqual(self.calls("micromamba"), [])

    def test_the_system_is_no_conda_environment(self):
        environment = self.top / "deploy/deps/environment.sh"
        environment.write_text(environment.read_text().replace('[ -d "$1/conda-meta" ]', '[[ $1 == /usr || -z $1 ]]'))
        self.assertNotIn("MISSING", self.script("check-deps.sh", CONDA_PREFIX="/usr", PATH="/usr/bin:/bin"))

    def test_a_shared_libraft_is_not_enough(self):
        self.assertRegex(self.script("check-deps.sh"), "found +raft")
        (self.bin / "raft.pc").write_text(f"libdir={self.bin}\nName: raft\nDescription: as on Fedora\nVersion: 0.22.1\n")
        self.assertRegex(self.script("check-deps.sh"), "absent +raft .*static library: the build downloads")

    def test_a_download_gets_a_trust_store(self):
        table = self.top / "deploy/deps/table.sh"
        table.write_text(table.read_text().replace("-s /etc/", "-s /missing/"))
        self.outdate("raft")
        self.program("sudo", PASSWORDLESS_SUDO)
        self.program("dnf", "")
        self.install("build", LOQUET_RAFT_ARCHIVE="https://127.0.0.1/raft.tar.gz")
        self.assertIn("ca-certificates", self.calls("dnf install")[0].split())
