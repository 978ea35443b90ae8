"""Upgrades each kind of server that the last release's manual teaches, and rolls it back, while a job holds a lock."""

import time

from tests.deploy.packages.packagecase import PackageCase, follow

INSTALL = "dpkg --install loquetd_*.deb loquet_*.deb"
CONFIGURATION = "/etc/loquet/loquetd.conf"
AT = time.strftime("%H:%M UTC", time.gmtime())  # so that no other run becomes due during a test
NIGHTLY = f"loquet run --once-per 1d --at '{AT}' --wait 60 nightly -- sh -c 'echo ran >>/root/runs'"


class LastRelease(PackageCase):
    def setUp(self):
        super().setUp()
        self.machine, = self.installed([1], "released")

    def install(self, which, status=0):
        self.machine.offer(which)
        return self.machine.sh(INSTALL, status)

    def edit(self, settings, path=CONFIGURATION):
        """A running server does not notice, so it can be left with settings that the new release rejects."""
        self.machine.sh(f"echo '{settings}' >{path}")

    def configure(self, settings):
        self.edit(settings)
        self.machine.sh("systemctl restart loquetd")

    def start_job(self):
        self.machine.sh("systemd-run -E HOME --unit job loquet run --wait 60 --lease 5m job -- sleep infinity")
        self.machine.until("loquet who job")
        self.machine.sh(NIGHTLY)

    def assertKept(self):
        self.machine.until("loquet who job")
        self.machine.sh("loquet acquire --lease 30 --wait 0 job", 75)
        self.assertEqual(self.machine.sh(NIGHTLY + " 2>/dev/null && cat /root/runs"), "ran")
        self.assertEqual(self.machine.show("ActiveState", "job"), "active")

    def roll_back_and_forward(self):
        for which in ("released", "new"):
            self.install(which)
            self.machine.sh("systemctl restart loquetd")
            self.assertKept()

    def test_the_default_server(self):
        machine = self.machine
        self.start_job()
        machine.sh("systemctl kill --signal=KILL loquetd")
        self.assertKept()
        self.assertIn("it is the only voter", self.install("new"))
        self.assertIn("has kept its locks", machine.sh("loquet-restart --outdated"))
        self.assertKept()
        self.assertEqual(machine.sh(f"grep -v '^#' {CONFIGURATION}; ls /var/lib/loquet"), "")
        before = machine.sh(f"cat {CONFIGURATION}")
        self.roll_back_and_forward()
        self.assertEqual(machine.sh(f"cat {CONFIGURATION}"), before)

    def test_an_in_memory_server_is_not_restarted(self):
        self.configure("in_memory = true;")
        self.assertIn("it is an in-memory server", self.install("new"))

    def test_the_default_server_is_prepared_for_a_rollback_by_hand(self):
        self.install("new")
        self.machine.sh("systemctl restart loquetd")
        self.start_job()
        follow(self.machine, "Roll back to 0.12.0")
        self.roll_back_and_forward()

    def test_a_durable_server(self):
        self.configure('durable = true; data_dir = "/var/lib/loquet";')
        self.start_job()
        self.install("new")
        self.machine.sh("loquet-restart --outdated")
        self.assertKept()
        self.roll_back_and_forward()

    def test_a_server_on_the_network_needs_one_line_before_it_stops(self):
        machine = self.machine
        settings = 'durable = true; data_dir = "/var/lib/loquet"; listen = "0.0.0.0:7311";'
        self.configure(settings + ' ca = "";')
        self.start_job()
        self.edit(settings)
        pid = machine.show("MainPID")
        self.assertRegex(self.install("new", 1), r'(?s)ca = "";.*no server was stopped')
        self.assertEqual(machine.show("MainPID"), pid)
        machine.sh("systemctl stop loquetd")
        self.assertIn('ca = "";', machine.sh("dpkg --configure -a", 1))
        machine.sh(f"""echo 'ca = "";' >>{CONFIGURATION} && dpkg --configure -a && systemctl start loquetd""")
        self.assertKept()
        self.roll_back_and_forward()

    def test_a_second_unit_needs_its_own_directory(self):
        settings, path = 'listen = "127.0.0.2:7311"; admin = "";', "/etc/loquet/loquetd@b.conf"
        self.edit(settings + ' data_dir = "/var/lib/loquet@b";', path)
        self.machine.sh("systemctl start loquetd@b")
        self.edit(settings, path)
        self.assertIn("Set data_dir to /var/lib/loquet@b", self.install("new", 1))

    def test_a_relative_directory_is_named_before_the_server_stops(self):
        self.edit('durable = true; data_dir = "var/lib/loquet";')
        self.assertIn('it is "/var/lib/loquet"', self.install("new", 1))
