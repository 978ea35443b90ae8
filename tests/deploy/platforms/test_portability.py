"""Checks what the tarball and the image need from the sources and the release build in order to work outside Debian."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest
import zipfile

from tests.support import lqprograms

TOP = pathlib.Path(__file__).resolve().parents[3]
RELEASE = lqprograms.BUILD / "release"
LOQUETD, LOQUET = RELEASE / "server/loquetd", RELEASE / "client/cli/loquet"
BUNDLES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
           "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem")
# Prints the exit status of a command that uses the lock protocol, and of one that uses libcurl.
CONNECT = """
"$0" --in-memory --cert certificates/node/cert.pem --key certificates/node/key.pem &
until "$1" locks --ca certificates/ca.pem &>/dev/null; do sleep 0.05; done
for command in ping locks; do LOQUET_TLS=1 "$1" $command >&2; echo $?; done
"""
# Prints the exit status of the Node.js client, and of the search for a trust store in install-deps.sh.
OTHER_USERS = f"""
LOQUET_TLS=1 '{shutil.which("node")}' -e 'new (require(process.argv[1]).Client)().ping()' '{TOP}/client/node' >&2; echo $?
. '{TOP}/deploy/deps/table.sh' && is_present ca-certificates; echo $?
"""


def output(*words, **options):
    return subprocess.run(words, check=True, capture_output=True, text=True, timeout=120, **options).stdout


class Portability(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    @unittest.skipUnless(os.confstr("CS_GNU_LIBC_VERSION") == "glibc 2.36", "only a build on Debian 12 runs on older systems")
    def test_the_programs_and_their_libraries_need_only_glibc_2_34(self):
        libraries = set(re.findall(r"=> (/\S+)", output("ldd", LOQUETD, LOQUET)))
        for file in (LOQUETD, LOQUET, *(each for each in libraries if not re.search(r"/lib(c|m|resolv)\.so", each))):
            symbols = re.findall(r"GLIBC_2\.(\d+)\S*\s+(\w+)", output("objdump", "-T", file))
            self.assertEqual([name for minor, name in symbols if int(minor) > 34], [], file)
            self.assertNotIn("GLIBC_ABI_", output("objdump", "-p", file), file)
        self.assertIn("GLIBC_2.34", output("objdump", "-T", LOQUET))

    def connect(self, bundle, *options, script=CONNECT):
        """Returns the exit statuses on a system that lacks the paths of Debian's OpenSSL, and has the CA in `bundle`."""
        return output("bwrap", "--unshare-net", "--unshare-pid", "--die-with-parent", "--clearenv", "--ro-bind", "/", "/", "--dev", "/dev",
                      "--tmpfs", "/etc", "--tmpfs", "/usr/lib/ssl", "--ro-bind", "certificates/ca.pem", bundle, *options,
                      "/bin/bash", "-c", script, LOQUETD, LOQUET, cwd=self.folder).split()  # fmt: skip

    def test_the_system_cas_of_other_distributions(self):
        output(TOP / "deploy/certificates.sh", "--node", "node=localhost", cwd=self.folder)
        for bundle in BUNDLES:
            self.assertEqual(self.connect(bundle, script=CONNECT + OTHER_USERS), ["0"] * 4, bundle)
        self.assertEqual(self.connect("/etc/elsewhere.pem"), ["79", "79"])
        # A trust store that somebody has chosen is not extended.
        for choice in ("--setenv SSL_CERT_FILE /dev/null", "--setenv SSL_CERT_DIR /etc", "--dir /usr/lib/ssl/certs"):
            self.assertEqual(self.connect(BUNDLES[1], *choice.split()), ["79", "79"], choice)

    def test_the_python_package_with_a_setuptools_that_ignores_pyproject_toml(self):
        """That of Ubuntu 22.04 does."""
        wheels = []
        for name, ignored in (("new", ()), ("old", ("pyproject.toml",))):
            ignore = shutil.ignore_patterns("build", "*.egg-info", "__pycache__", *ignored)
            source = shutil.copytree(TOP / "client/python", self.folder / name, ignore=ignore)
            output("/usr/bin/python3", "-c", "from setuptools import build_meta; build_meta.build_wheel('.')", cwd=source)
            (wheel,) = source.glob("*.whl")
            with zipfile.ZipFile(wheel) as archive:
                wheels.append((wheel.name, sorted(archive.namelist())))
        self.assertEqual(*wheels)

    @unittest.skipUnless((TOP / ".git").exists(), "needs a Git clone")
    def test_a_clone_on_windows_has_the_same_bytes(self):
        for system, is_windows in (("unix", "false"), ("windows", "true")):
            output("git", "-C", TOP, "-c", f"core.autocrlf={is_windows}", "checkout-index", "--all", f"--prefix={self.folder}/{system}/")
        differences = subprocess.run(["diff", "-rq", "unix", "windows"], cwd=self.folder, capture_output=True, text=True)
        self.assertEqual(differences.returncode, 0, differences.stdout[:500])
