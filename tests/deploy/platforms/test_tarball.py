"""Tests the tarball in minimal Debian root file systems, which `run.sh bootstrap` creates, and on the glibc of Enterprise
Linux 9, which comes from conda-forge."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from tests.deploy.packages import machines, prepare
from tests.support import lqmanual, lqprograms

TOP = pathlib.Path(__file__).resolve().parents[3]
ROOTS = lqprograms.BUILD / "roots"
CLUSTER = """
tar -xf loquet-*.tar.gz && mv loquet-*/ 'a folder' && ln -s "$PWD/a folder"/bin/* .
for n in 1 2 3; do
    ./loquetd --node-id $n --data-dir data$n --listen localhost:70${n}1 --peer localhost:70${n}2 --admin localhost:70${n}3 \\
        --initial-cluster 1=localhost:7012,2=localhost:7022,3=localhost:7032 \\
        --cert certificates/node/cert.pem --key certificates/node/key.pem --ca certificates/node/ca.pem &
done
export LOQUET_TLS_CERT=certificates/ops/cert.pem LOQUET_TLS_KEY=certificates/ops/key.pem LOQUET_TLS_CA=certificates/ops/ca.pem
./loquet cluster init --admin localhost:7013,localhost:7023,localhost:7033
./loquet run --endpoints localhost:7011 --wait 30 --name from-the-tarball key -- ./loquet locks --endpoints localhost:7011 \\
    --admin localhost:7013,localhost:7023,localhost:7033
"""
SETUP = """
tar -xf loquet-*.tar.gz && cp -r loquet-*/{bin,lib} /usr/local/ && rm -r loquet-*/
/usr/local/bin/loquet-setup 127.0.0.{1,2,3}
for n in 1 2 3; do
    /usr/local/bin/loquet-install-node --prefix node$n loquet-cluster/bundles/127.0.0.$n.tar
    /usr/local/bin/loquetd --config node$n/etc/loquet/loquetd.conf &
done
export PATH=/usr/local/bin:$PATH
loquet cluster init --wait 60
loquet-certificates --help && loquet-restart --help && loquet-reset-node --help
systemd-analyze verify --man=no loquetd.service loquet-backup.timer loquet-backup.service
systemd-sysusers --cat-config | grep -A2 /usr/local/lib | grep -c '^u loquet' | grep -x 2
loquet run --wait 60 key -- echo "a secure cluster"
"""
SANDBOX = "bwrap --unshare-net --unshare-pid --die-with-parent --clearenv".split()
IS_DEBIAN_12 = os.confstr("CS_GNU_LIBC_VERSION") == "glibc 2.36"


class Tarball(unittest.TestCase):
    seconds = 300

    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        for command in ([TOP / "deploy/tarball.sh", "."], [TOP / "deploy/certificates.sh", "--node", "node=localhost", "--admin", "ops"]):
            subprocess.run(command, cwd=cls.folder, check=True, stdout=subprocess.DEVNULL)

    def check_in(self, root, script, expected):
        done = subprocess.run(
            [*SANDBOX, "--ro-bind", root, "/", "--proc", "/proc", "--dev", "/dev", "--tmpfs", "/tmp", "--tmpfs", "/usr/local",
             "--ro-bind", self.folder, "/mnt", "--chdir", "/tmp", "--setenv", "HOME", "/tmp", "--setenv", "PATH", "/usr/bin:/bin",
             "bash", "-ec", "cp -r /mnt/* .\n" + script], capture_output=True, text=True, timeout=90)
        self.assertEqual(done.returncode, 0, f"{root}: {done.stderr}")
        self.assertIn(expected, done.stdout, root)

    def check(self, script, expected):
        releases = ["bookworm", "trixie"]
        if not IS_DEBIAN_12:
            print(f"skipped {self.id()} on {releases.pop(0)}: the tarball was built with a newer glibc")
        for release in releases:
            self.check_in(ROOTS / release, script, expected)

    def test_the_commands_of_the_manual(self):
        build, use = lqmanual.recipes("docs/install/packages.md", "Tarball")
        self.assertEqual(build.strip(), "./deploy/tarball.sh")
        self.check(use, "one at a time")

    def test_the_commands_of_its_readme(self):
        self.check("tar -xf loquet-*.tar.gz && cd loquet-*/ && . <(grep '^    ' README.txt) && rm -r bin lib\n"
                   "/usr/local/bin/loquet run key -- echo installed", "installed")

    def test_the_license_of_libraft(self):
        self.check("tar -xf loquet-*.tar.gz && cd loquet-*/licenses\n"
                   "grep ^libraft-dev versions.tsv && cat NOTICE libraft-dev common-licenses/{L,}GPL-3", "linking exception")

    def test_a_cluster_with_mtls_and_host_names(self):
        self.check(CLUSTER, "from-the-tarball")

    def test_the_setup_tools(self):
        """Runs on this system, because the minimal ones lack jq and openssl."""
        self.check_in("/", SETUP, "a secure cluster")

    def test_a_durable_service_survives_a_power_failure(self):
        class Machine(machines.Machine):
            binds = [f"--bind-ro={self.folder}:/mnt"]

            def set_up(self):
                self.sh("tar -xf /mnt/loquet-*.tar.gz")

        copy, _, start = lqmanual.recipes("docs/install/packages.md", "Install without the packages")
        prepare.bootstrap()
        machine = Machine(self.enterContext(machines.Network()), 1)
        machine.sh("umask 077; cd loquet-*/\n" + copy + lqmanual.span("docs/install/packages.md", "Install without the packages", "ln -s"))
        machine.sh("umask 077\n" + start)
        machine.until("systemctl status loquetd | grep 'leader: ready'")  # the unit is started before its first commit
        machine.sh(lqmanual.block("docs/install/servers.md", "Keep the single server").text + "sync --file-system /")
        token = machine.sh("loquet acquire --wait 60 --lease 1h held 2>/dev/null")
        machine.lose_power()
        machine.boot()
        machine.until("loquet check held " + token)
        machine.sh("systemctl is-active loquet-backup.timer && systemctl start loquet-backup")

    @unittest.skipUnless(IS_DEBIAN_12 and shutil.which("micromamba"), "needs Debian 12, and micromamba in PATH")
    def test_on_glibc_2_34(self):
        """Runs a command under a lock in a root that has nothing but that glibc and the tarball."""
        prefix = ROOTS / "glibc-2.34"
        if not prefix.exists():
            subprocess.run(["micromamba", "create", "--quiet", "--yes", "--prefix", prefix, "--override-channels", "--channel",
                            "conda-forge", "sysroot_linux-64=2.34"], check=True)
        (glibc,) = prefix.glob("*/sysroot/lib64")
        self.addCleanup(shutil.rmtree, shutil.copytree(glibc, f"{self.folder}/glibc", symlinks=True))
        root = "bwrap --ro-bind glibc /lib64 --ro-bind loquet-*/ /opt --proc /proc --dev /dev --setenv LD_BIND_NOW 1"
        self.check_in("/", f"""tar -xf loquet-*.tar.gz
            {root} /opt/bin/loquetd --in-memory &
            {root} /opt/bin/loquet run --wait 30 key -- /lib64/libc.so.6""", "version 2.34")
