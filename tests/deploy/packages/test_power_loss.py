"""Tests a power failure during an installation or upgrade. strace stops the installation at a chosen system call."""

import os

from tests.deploy.packages.machines import Machine, Network
from tests.deploy.packages.packagecase import LONG, PackageCase, disk_with_libraries, disks, follow

# Each failure point is (system call, path). None means immediately after the installation finishes.
UNPACKING = ("openat", "/usr/bin/loquetd.dpkg-new")
UNIT_WITHOUT_PROGRAM = ("/^rename", "/lib/systemd/system/loquetd.service.dpkg-new")
CONFIGURING = ("execve", "/usr/bin/sync")
MOMENTS = [UNPACKING, UNIT_WITHOUT_PROGRAM, CONFIGURING, None]
if LONG:
    MOMENTS += [("/^rename", "/usr/bin/loquetd.dpkg-new"), ("execve", "/var/lib/dpkg/info/loquetd.postinst"),
                ("execve", "/usr/bin/deb-systemd-helper"), ("execve", "/usr/bin/systemd-sysusers")]

ALONE = 'node_id = 1; data_dir = "/var/lib/loquet"; peer = "127.0.0.1:7312"; initial_cluster = "1=127.0.0.1:7312";'


class Power(PackageCase):
    def cut(self, machine, moment):
        if moment is None:
            machine.sh("dpkg --install loquetd_*.deb")
        else:
            machine.sh("systemd-run --same-dir strace -f -o /run/trace -e trace={0} -e inject={0}:signal=STOP -P {1} "
                       "dpkg --install loquetd_*.deb".format(*moment))
            machine.until("grep 'stopped by SIGSTOP' /run/trace")
            # Sync an unrelated file. This makes the new files' directory entries durable, but not their contents.
            machine.sh("touch /var/tmp/other && sync /var/tmp/other")
        machine.lose_power()
        machine.boot()

    def repair(self, machine):
        """Does what the unit loquetd-unfinished advises."""
        machine.sh("""dpkg --configure -a || true
                      apt install --reinstall ./loquetd_*.deb ./loquet_*.deb
                      systemctl restart loquetd-unfinished""")
        self.assertEqual(machine.sh("dpkg --audit; dpkg --verify loquetd loquet | sed '/ c /d'"), "")
        self.assertEqual(machine.sh("systemctl list-units --no-legend --failed 'loquet*'"), "")
        self.assertEqual(machine.show("UnitFileState"), "enabled")

    def test_installation(self):
        for moment in MOMENTS:
            with self.subTest(moment), Network() as network:
                machine = Machine(network, 1, disk_with_libraries())
                self.cut(machine, moment)
                if moment is not None:
                    self.assertIn("dpkg --configure -a", follow(machine, "Run a server", status=100))
                    self.repair(machine)
                machine.until("systemctl status loquetd | grep 'leader: ready'")

    def test_upgrade(self):
        """Uses a single-node cluster, so that a surviving lock can only have come from this machine's disk."""
        machine, = self.installed([1], "released")
        machine.sh("echo '%s' >>/etc/loquet/loquetd.conf && systemctl restart loquetd" % ALONE)
        machine.sh("loquet cluster init")
        machine.until("loquet status")
        renew = "loquet renew --lease 255 held " + machine.sh("loquet acquire --wait 60 --lease 255 held 2>/dev/null")
        machine.offer("new")
        disk = os.path.join(disks.name, "released")
        machine.keep_disk(disk)
        for moment in MOMENTS:
            with self.subTest(moment), Network() as network:
                machine = Machine(network, 1, disk)
                machine.until(renew)
                self.cut(machine, moment)
                machine.until(renew)
                if moment is None:
                    machine.until("systemctl is-active loquetd-unfinished")
                else:
                    machine.until("systemctl is-failed loquetd-unfinished && journalctl -b -p err | grep 'dpkg --configure -a'")
                    self.repair(machine)
                    machine.sh("systemctl restart loquetd")
                self.assertTrue(machine.runs("new"))
                machine.until(renew)
