"""Tests three nodes as systemd services: mTLS, monitoring, node replacement and each disaster recovery procedure.
`desk` is the operator's machine, which runs no node."""

import re

from packagecase import PackageCase, follow

AS_REPORTS = "export LOQUET_ENDPOINTS=10.0.0.1 " + " ".join(
    "LOQUET_TLS_%s=certificates/reports/%s.pem" % (name.upper(), name) for name in ("cert", "key", "ca")) + "\n"


class Cluster(PackageCase):
    def test_protected_watched_replaced_restored(self):
        *self.nodes, self.spare, self.desk = self.installed([1, 2, 3, 4, 9])
        self.first = self.nodes[0]
        self.configure(self.nodes)
        self.wait_for_init()
        follow(self.first, "Create a three-node cluster", 2)
        held = self.first.sh("loquet acquire --lease 1h held")
        for step in (self.protect, self.reload, self.restart, self.watch, self.replace, self.back_up, self.restore, self.recover):
            step()
            self.first.until("loquet status")
            self.first.sh("loquet renew --lease 1h held " + held)
        self.start_over()

    def wait_for_init(self):
        """Checks that neither the watchdog nor a package upgrade fails while a node waits for cluster init."""
        self.first.sh("""mkdir /run/systemd/system/loquetd.service.d && printf '[Service]\\nWatchdogSec=4\\n' >$_/short.conf
                         systemctl daemon-reload""")
        self.assertIn("was restarted and is waiting for loquet cluster init", self.first.sh("apt install --reinstall ./loquetd_*.deb"))
        self.assertWatchdogIsFed()
        self.first.sh("loquet acquire --wait 1 held", 69)
        self.first.sh("systemctl revert loquetd && loquet-restart")

    def assertWatchdogIsFed(self):
        fed = self.first.show("WatchdogTimestampMonotonic")
        self.first.until("[ $(systemctl show --value -p WatchdogTimestampMonotonic loquetd) != %s ]" % fed)
        self.assertEqual(self.first.show("NRestarts"), "0")

    def hand_certificates_to(self, node):
        for name in ("operator", "node%d" % node.number):
            self.desk.copy_to(node, "certificates/" + name)
        follow(node, "Enable mTLS and ACLs", 1)

    def assertVoters(self, numbers):
        members = self.own_status(self.first)["members"]
        self.assertEqual({member["node"]: member["role"] for member in members}, dict.fromkeys(numbers, "voter"))

    def protect(self):
        self.desk.sh("loquet ping --endpoints 10.0.0.1")
        follow(self.desk, "Enable mTLS and ACLs", 0)
        for node in self.nodes:
            self.hand_certificates_to(node)
            follow(node, "Enable mTLS and ACLs", 2)
            if node is self.first:
                self.assertIn("no quorum", node.show("StatusText"))
        self.first.until("systemctl status loquetd | grep 'ready, with a quorum (3 of 3'")
        self.assertIn("TLS", self.desk.sh("! loquet ping --endpoints 10.0.0.1"))
        self.desk.sh(AS_REPORTS + "loquet run --wait 60 nightly-report -- true")
        self.assertIn("lacks the right", self.desk.sh(AS_REPORTS + "! loquet run payroll -- true"))
        self.assertIn("Permission denied", self.first.sh("runuser -u loquet cat /etc/loquet/admin/key.pem", 1))

    def reload(self):
        pid = self.first.show("MainPID")
        self.first.sh("echo nonsense >/etc/loquet/tls/cert.pem")
        follow(self.first, "Enable mTLS and ACLs", 3, status=1)
        self.desk.sh(AS_REPORTS + "loquet ping")
        self.desk.sh("loquet-certificates --renew --days 100 --node node1=10.0.0.1 --client reports=payroll")
        self.hand_certificates_to(self.first)
        follow(self.first, "Enable mTLS and ACLs", 3)
        self.desk.until(AS_REPORTS + "loquet run payroll -- true")
        self.assertIn(self.own_status(self.first)["security"]["certificate_days"], (99, 100))
        self.assertEqual(self.first.show("MainPID"), pid)

    def restart(self):
        pid = self.first.show("MainPID")
        self.first.sh("loquet-restart")
        self.assertNotEqual(self.first.show("MainPID"), pid)

    def until_prometheus_has(self, query):
        self.desk.until("promtool query instant http://127.0.0.1:9090 '%s' | grep '=>'" % query)

    def watch(self):
        follow(self.desk, "Monitor with Prometheus")
        self.until_prometheus_has("count(loquet_build_info) == 3")

    def replace(self):
        self.nodes[1].lose_power()
        self.until_prometheus_has('ALERTS{instance="10.0.0.2:7313"}')
        self.nodes[1] = self.spare
        follow(self.desk, "Replace a node", 0)
        follow(self.spare, "Replace a node", 1, CLUSTER=self.own_status(self.first)["cluster_id"])
        follow(self.spare, "Create a three-node cluster", 1)
        self.hand_certificates_to(self.spare)
        follow(self.spare, "Enable mTLS and ACLs", 2)
        for node in self.nodes:
            follow(node, "Replace a node", 2)
        follow(self.first, "Replace a node", 3)
        self.assertVoters([1, 3, 4])

    def backups(self):
        return self.first.sh("ls /var/lib/loquet-backups").split()

    def back_up(self):
        follow(self.first, "Back up", 0)
        oldest = self.backups()[0]
        follow(self.first, "Back up", 1)
        self.first.sh("""printf '[Unit]\\nStartLimitIntervalSec=0\\n' >/etc/systemd/system/loquet-backup.service.d/often.conf
                         mkdir /run/systemd/system/loquet-backup.timer.d && cd $_
                         printf '[Timer]\\nOnUnitInactiveSec=1\\nAccuracySec=1ms\\nRandomizedDelaySec=0\\n' >often.conf
                         systemctl daemon-reload && systemctl restart loquet-backup.timer""")
        self.first.until("[ ! -e /var/lib/loquet-backups/%s ]" % oldest)
        self.first.sh("systemctl stop loquet-backup.timer")
        self.first.until("systemctl start loquet-backup")
        self.assertEqual(len(self.backups()), 3)

    def stop_old_cluster(self):
        self.last_token = self.token(self.first)
        for node in self.nodes:
            node.sh("rm -rf /var/lib/loquet.old")
            follow(node, "Debian: stop the old cluster")

    def rebuild(self, heading):
        cluster_id = re.search(r"new cluster is (\w{16})", follow(self.first, heading))[1]
        for node in self.nodes[1:]:
            follow(node, "Debian: add the other nodes", CLUSTER=cluster_id)
        self.check_new_cluster()

    def check_new_cluster(self):
        self.assertVoters([1, 3, 4])
        self.first.until("systemctl status loquetd | grep 'in quarantine'")
        self.assertWatchdogIsFed()
        self.assertIn("in quarantine", self.spare.sh("loquet acquire other", 69))
        self.assertIn("is in quarantine, and cannot grant", self.first.sh("loquet-restart", 1))
        self.first.sh("loquet cluster end-quarantine")
        self.assertGreater(self.token(self.spare), self.last_token)
        for node in self.nodes:
            self.assertEqual(node.show("UnitFileState"), "enabled")
            node.sh("! grep cluster_id /etc/loquet/loquetd.conf")

    def restore(self):
        backups = self.backups()
        self.stop_old_cluster()
        self.first.sh("systemctl start loquet-backup", 1)
        self.assertEqual(self.backups(), backups)
        self.rebuild("Debian: restore a backup")

    def recover(self):
        self.stop_old_cluster()
        self.rebuild("Debian: recover from a disk")

    def start_over(self):
        self.stop_old_cluster()
        members = ",".join("%d=%s:7312" % (node.number, node.host) for node in self.nodes)
        for node in self.nodes:
            follow(node, "Debian: start over", 0, MEMBERS=members)
        self.first.sh("loquet acquire --wait 3 held", 69)
        follow(self.first, "Debian: start over", 1)
        self.check_new_cluster()
