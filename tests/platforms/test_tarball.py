#!/usr/bin/python3
"""Tests the tarball in minimal Debian root file systems, which `run.sh bootstrap` creates. Uses no network and installs no packages."""

import os
import pathlib
import re
import subprocess
import tempfile
import unittest

TOP = pathlib.Path(__file__).resolve().parents[2]
ROOTS = TOP / os.environ.get("LQ_BUILD", "build") / "roots"
CLUSTER = """
tar -xf loquet-*.tar.gz && mv loquet-*/ 'a folder' && ln -s "$PWD/a folder"/bin/* .
for n in 1 2 3; do
    ./loquetd --node-id $n --data-dir data$n --listen localhost:70${n}1 --peer localhost:70${n}2 --admin localhost:70${n}3 --bootstrap \\
        --initial-cluster 1=localhost:7012,2=localhost:7022,3=localhost:7032 \\
        --cert certificates/node/cert.pem --key certificates/node/key.pem --ca certificates/node/ca.pem &
done
export LOQUET_TLS_CERT=certificates/ops/cert.pem LOQUET_TLS_KEY=certificates/ops/key.pem LOQUET_TLS_CA=certificates/ops/ca.pem
./loquet run --endpoints localhost:7011 --wait 30 --name from-the-tarball key -- ./loquet locks --endpoints localhost:7011 \\
    --admin localhost:7013,localhost:7023,localhost:7033
"""


class Tarball(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        for command in ([TOP / "deploy/tarball.sh", "."], [TOP / "deploy/certificates.sh", "--node", "node=localhost", "--admin", "ops"]):
            subprocess.run(command, cwd=cls.folder, check=True, stdout=subprocess.DEVNULL)

    def check(self, script, expected):
        releases = ["bookworm", "trixie"]
        if os.confstr("CS_GNU_LIBC_VERSION") != "glibc 2.36":
            print(f"skipped {self.id()} on {releases.pop(0)}: the tarball was built with a newer glibc")
        for release in releases:
            done = subprocess.run(
                ["bwrap", "--unshare-net", "--unshare-pid", "--die-with-parent", "--clearenv", "--ro-bind", ROOTS / release, "/",
                 "--proc", "/proc", "--dev", "/dev", "--tmpfs", "/tmp", "--tmpfs", "/usr/local", "--ro-bind", self.folder, "/mnt",
                 "--chdir", "/tmp", "bash", "-ec", "cp -r /mnt/* .\n" + script], capture_output=True, text=True, timeout=90)
            self.assertEqual(done.returncode, 0, f"{release}: {done.stderr}")
            self.assertIn(expected, done.stdout, release)

    def test_the_commands_of_the_manual(self):
        section = (TOP / "docs/install.md").read_text().partition("\n## Tarball\n")[2].partition("\n## ")[0]
        build, use = re.findall(r"(?:^    .*\n)+", section, re.M)
        self.assertEqual(build.strip(), "./deploy/tarball.sh")
        self.check(use, "one at a time")

    def test_the_commands_of_its_readme(self):
        self.check("tar -xf loquet-*.tar.gz && cd loquet-*/ && . <(grep '^    ' README.txt) && rm -r bin lib\n"
                   "/usr/local/bin/loquet run key -- echo installed", "installed")

    def test_a_cluster_with_mtls_and_host_names(self):
        self.check(CLUSTER, "from-the-tarball")


if __name__ == "__main__":
    unittest.main()
