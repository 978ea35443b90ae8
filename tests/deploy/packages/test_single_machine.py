"""Tests the packages on one machine, from installation to purge."""

import re
import shlex

from tests.deploy.packages.machines import TOP, Machine
from tests.deploy.packages.packagecase import PackageCase, disk_with_libraries, follow, start_second_server


class Single(PackageCase):
    def test_from_install_to_purge(self):
        machine = Machine(self.network, 1)
        self.install(machine)
        self.check_units(machine)
        self.reload(machine)
        self.trip_watchdog(machine)
        start_second_server(machine)
        self.install_again(machine)
        self.remove(machine)

    def install(self, machine):
        machine.sh("apt install ./loquetd_*.deb && : </dev/tcp/127.0.0.1/7311")
        machine.until("systemctl status loquetd | grep 'leader: ready'")
        self.assertEqual(machine.sh("stat -c %%U /proc/%s" % machine.show("MainPID")), "loquet")
        self.assertIn("one at a time", follow(machine, "Run a server"))
        self.assertEqual(machine.show("ActiveState", "loquet-backup.timer"), "inactive")
        machine.sh("sed -E 's/^#(node_id|listen|initial_cluster) /\\1 /' /etc/loquet/loquetd.conf >node.conf")
        self.assertIn("the node's data directory", machine.sh("loquetd --config node.conf --insecure --check-config"))

    def check_units(self, machine):
        rating = re.search(r"exposure level for \S+ ([\d.]+)", machine.sh("systemd-analyze security loquetd"))[1]
        self.assertIn(f"the rating is {rating}.", (TOP / "deploy/loquetd.service").read_text())
        for unit in ("loquetd.service", "loquetd@any.service", "loquet-backup.service"):
            machine.sh("systemd-analyze security --threshold=24 " + unit)
        self.assertEqual(machine.sh("systemd-analyze verify --man=no /lib/systemd/system/loquet*"), "")
        inside = "nsenter --mount --target %s " % machine.show("MainPID")
        self.assertIn("Read-only", machine.sh(inside + "touch /etc/loquet/file", 1))

    def reload(self, machine):
        """Checks that a reload never stops the server, and that a start with an invalid file fails, logs why, and is
        not retried."""
        pid = machine.show("MainPID")
        machine.sh("systemctl reload loquetd && echo 'lissen = 1;' >>/etc/loquet/loquetd.conf")
        machine.sh("systemctl reload loquetd", 1)
        machine.sh("loquet ping")
        self.assertEqual(machine.show("MainPID"), pid)
        machine.sh("systemctl restart loquetd", 1)
        self.assertEqual(machine.show("ActiveState"), "failed")
        machine.until("journalctl -t loquetd | grep lissen")
        machine.sh("""sed -i 's/^lissen.*/name = "mine";/' /etc/loquet/loquetd.conf""")

    def trip_watchdog(self, machine):
        machine.sh("""mkdir /run/systemd/system/loquetd.service.d
                      printf '[Service]\\nWatchdogSec=4\\nLimitCORE=0\\n' >/run/systemd/system/loquetd.service.d/short.conf
                      systemctl daemon-reload && systemctl start loquetd""")
        first = machine.show("WatchdogTimestampMonotonic")
        machine.until("[ $(systemctl show --value -p WatchdogTimestampMonotonic loquetd) != %s ]" % first)
        self.assertEqual(machine.show("NRestarts"), "0")
        machine.sh("kill -STOP " + machine.show("MainPID"))
        machine.until("journalctl -u loquetd | grep 'Watchdog timeout' && loquet ping")
        self.assertEqual(machine.show("NRestarts"), "1")
        machine.sh("systemctl revert loquetd && systemctl restart loquetd")

    def install_again(self, machine):
        token = machine.sh("loquet acquire --lease 1h held")
        said = machine.sh("apt install --reinstall ./loquetd_*.deb")
        for unit in ("loquetd", "loquetd@staging"):
            self.assertIn(unit + " was not restarted: ", said)
        machine.sh("loquet release held " + token)
        for wrong in ("ssh", "--patience", "--patience 1x", "--now"):
            machine.sh("loquet-restart " + wrong, 64)
        self.assertIn("it is not running", machine.sh("loquet-restart loquetd@other", 1))

    def remove(self, machine):
        follow(machine, "Remove", 0)
        self.assertEqual(machine.show("MainPID", "loquetd loquetd@staging").split(), ["0", "0"])
        follow(machine, "Run a server")
        self.assertIn("mine", machine.sh("loquet status --json && loquet ping --endpoints 127.0.0.1:7321"))
        self.assertIn("keeping the data in /var/lib/loquet@staging", follow(machine, "Remove", 1))
        self.assertEqual(sorted(machine.sh("find /etc /usr /var/lib/loquet* -path '*loquet*' ! -type d "
                                           "! -iname lock ! -name 'segment-*' ! -name 'snapshot-*' ! -name 'spare-*'").split()),
                         ["/etc/loquet/loquetd@staging.conf", "/var/lib/loquet-default/identity", "/var/lib/loquet@staging/identity"])

    def test_installed_while_systemd_does_not_run(self):
        """Installs the packages the way a machine image is built."""
        machine = Machine(self.network, 1, disk_with_libraries())
        machine.sh("unshare --mount sh -c 'mount -t tmpfs tmpfs /run && dpkg --install loquetd_*.deb loquet_*.deb' && ! loquet ping")
        machine.lose_power()
        machine.boot()
        machine.until("loquet ping")

    def test_unit_for_an_installation_from_source(self):
        machine = Machine(self.network, 1, disk_with_libraries())
        machine.sh("echo %s >/etc/systemd/system/loquetd.service" % shlex.quote((TOP / "deploy/loquetd.service").read_text()))
        machine.sh("""dpkg --extract loquetd_*.deb files && cp files/usr/bin/loquetd /usr/local/bin
                      adduser --system --group loquet
                      mkdir /etc/loquet && echo 'name = "mine";' >/etc/loquet/loquetd.conf
                      systemctl enable --now loquetd && systemctl reload loquetd""")
        machine.until("systemctl status loquetd | grep 'leader: ready'")
        machine.sh("systemctl disable --now loquetd && rm /usr/local/bin/loquetd /etc/systemd/system/loquetd.service")
        machine.sh("dpkg --install loquetd_*.deb loquet_*.deb")
        self.assertIn("mine", machine.sh("loquet status --json"))

    def test_libraries(self):
        machine, = self.installed([1])
        machine.sh("echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/fast")
        follow(machine, "Install the client libraries")
        self.assertIn("libloquet.so.0", machine.sh("ldd worker"))
        machine.sh("""cc /usr/share/doc/libloquet-dev/examples/worker.c -o worker $(pkg-config --static --cflags --libs loquet)
                      ./worker 127.0.0.1 job 1""")
        before = self.token(machine)
        program = 'import loquet\nwith loquet.Client("127.0.0.1") as client, client.lock("job") as lock: print(lock.token)'
        self.assertGreater(int(machine.sh("python3 -c '%s'" % program)), before)
