"""Tests three nodes from loquet-setup as systemd services: permissions, the installer's handling of the service,
monitoring, backups and each disaster recovery procedure."""

from tests.deploy.packages import manual
from tests.deploy.packages.machines import call, eventually
from tests.deploy.packages.packagecase import Rebuild, check_nodes, end_quarantine, follow
from tests.deploy.packages.packageclustercase import AS_REPORTS, SAME_MACHINES, ClusterCase, restore_in_place

INSTALL = "ssh root@{0} loquet-install-node <loquet-cluster/bundles/{0}.tar"


class Cluster(ClusterCase):
    def test_protected_watched_restored(self):
        *prepare, init = manual.commands("Create a three-node cluster").splitlines()
        self.desk.sh(prepare[0])
        self.refuse()
        self.desk.sh("\n".join(prepare))
        self.wait_for_init()
        self.desk.sh(init)
        held = self.desk.sh("loquet acquire --wait 60 --lease 1h held")
        for step in (self.check_permissions, self.reload, self.restart, self.lose_disk, self.watch, self.back_up, self.restore,
                     self.recover):
            step()
            self.desk.until("loquet status")
            self.desk.sh("loquet renew --lease 1h held " + held)
            self.desk.sh("loquet-setup --ssh root")
        self.start_over()
        self.desk.sh("loquet-setup --client 'another=*' --ssh root")
        self.assertPortsWereProtected()

    def refuse(self):
        self.assertIn("the bundle is for 10.0.0.2", self.desk.sh(INSTALL.format("10.0.0.2").replace("@10.0.0.2", "@10.0.0.1"), 1))
        token = self.first.sh("loquet acquire --lease 1h local")
        self.assertIn("has 1 lock", self.desk.sh(INSTALL.format("10.0.0.1"), 1))
        self.first.sh("loquet release local %s && cmp /etc/loquet/loquetd.conf /usr/share/loquet/loquetd.conf" % token)

    def wait_for_init(self):
        """Checks that neither the watchdog nor a package upgrade fails while a node waits for cluster init."""
        self.first.sh("""mkdir /run/systemd/system/loquetd.service.d && printf '[Service]\\nWatchdogSec=4\\n' >$_/short.conf
                         systemctl daemon-reload""")
        self.assertIn("was restarted and is waiting for loquet cluster init", self.first.sh("apt install --reinstall ./loquetd_*.deb"))
        self.assertWatchdogIsFed()
        self.desk.sh("loquet acquire --lease 30 --wait 1 held", 69)
        self.first.sh("systemctl revert loquetd && loquet-restart")

    def assertWatchdogIsFed(self):
        fed = self.first.show("WatchdogTimestampMonotonic")
        self.first.until("[ $(systemctl show --value -p WatchdogTimestampMonotonic loquetd) != %s ]" % fed)
        self.assertEqual(self.first.show("NRestarts"), "0")

    def check_permissions(self):
        self.first.until("systemctl status loquetd | grep 'ready, with a quorum (3 of 3'")
        follow(self.desk, "Add a client")
        follow(self.desk, "Add a client", 1)
        self.assertIn("lacks the right", self.desk.sh(AS_REPORTS + "loquet run payroll -- true", 79))
        for user, readable in (("loquet", "tls"), ("loquet-admin", "maintenance"), ("nobody", None)):
            found = self.first.sh("cd / && runuser -u %s -- find /etc/loquet/bundle/ -name key.pem -readable 2>/dev/null" % user, None)
            self.assertEqual(found, "/etc/loquet/bundle/%s/key.pem" % readable if readable else "")
        self.assertEqual(self.first.sh("find /etc/loquet ! -type l -a '(' ! -user root -o -perm /022 ')'"), "")
        for command in ("acquire --lease 30 other", "member demote 3", "force-release --yes held"):
            self.assertIn("node1-maintenance lacks the right", self.first.sh("loquet " + command, 79))

    def reload(self):
        pid = self.first.show("MainPID")
        self.first.sh("echo nonsense >/etc/loquet/bundle/tls/cert.pem && ! systemctl reload loquetd")
        self.desk.sh(AS_REPORTS + "loquet ping --endpoints 10.0.0.1")
        self.desk.sh("loquet-setup --lifetime 100d --client reports=payroll --ssh root")
        self.desk.sh(AS_REPORTS + "loquet run payroll -- true")
        self.assertIn(self.status(self.first)["security"]["certificate_days"], (99, 100))
        self.assertIn("is up to date", self.desk.sh(INSTALL.format("10.0.0.1")))
        self.assertEqual(self.first.show("MainPID"), pid)

    def restart(self):
        pid = self.first.show("MainPID")
        self.first.sh("loquet-restart")
        self.assertNotEqual(self.first.show("MainPID"), pid)
        # A stopped node stays stopped, and meanwhile the others postpone the restart for a new setting.
        pid = self.first.show("MainPID")
        self.nodes[2].sh("systemctl stop loquetd")
        self.desk.sh("loquet-setup --lock-quota 99 --client reports=invoices")
        self.assertIn("is stopped", self.desk.sh(INSTALL.format("10.0.0.3")))
        self.first.sh("""cd /usr/local/sbin && printf '#!/bin/sh\\nexec /usr/sbin/loquet-restart --patience 1 "$@"' >loquet-restart
                         chmod +x loquet-restart""")
        self.assertIn("the new settings need a restart", self.desk.sh(INSTALL.format("10.0.0.1"), 1))
        self.desk.sh(AS_REPORTS + "loquet run --wait 60 --endpoints 10.0.0.1 invoices -- true")
        self.assertEqual(self.first.show("MainPID"), pid)
        self.first.sh("rm /usr/local/sbin/loquet-restart")
        self.nodes[2].sh("systemctl start loquetd")
        self.assertIn("restarted", self.desk.sh(INSTALL.format("10.0.0.1")))

    def lose_disk(self):
        """Replaces node 2 with a new machine at the same address."""
        self.nodes[1].lose_power()
        self.nodes[1].renumber("10.0.0.200")
        self.spare.renumber("10.0.0.2")
        self.nodes[1], self.spare.number = self.spare, 2
        self.await_leader()  # The installer names the member only if a leader lists it.
        self.assertIn("loquet member replace 2", self.desk.until(INSTALL.format("10.0.0.2")))
        self.desk.sh("loquet member replace 2")
        self.assertVoters([1, 3, 4])

    def until_mail_has(self, alert):
        eventually(lambda: call("grep", "^Subject: .*FIRING.*" + alert, self.mail), 180)

    def watch(self):
        self.mail = self.desk.folder / "mail"
        self.run_beside(self.desk, "mail_sink.py", self.mail)
        watcher = self.run_beside(self.desk, "watch_ports.py")
        follow(self.desk, "Scrape the nodes", 1)
        follow(self.desk, "Send alerts to someone")
        self.desk.until(manual.commands("Send alerts to someone", 1))
        self.until_mail_has("LoquetTest")
        self.desk.until("promtool query instant http://127.0.0.1:9090 'count(loquet_build_info) == 3' | grep '=>'")
        self.assertEqual(watcher.communicate(timeout=120)[0], "")

    def backups(self):
        return self.first.sh("ls /var/lib/loquet-backups").split()

    def back_up(self):
        self.assertEqual([node.show("ActiveState", "loquet-backup.timer") for node in self.nodes], 3 * ["active"])
        follow(self.first, "Manage a node's backups", 1)
        follow(self.first, "Manage a node's backups", 2, KEEP=3)
        oldest = self.backups()[0]
        self.first.sh("""printf '[Unit]\\nStartLimitIntervalSec=0\\n' >/etc/systemd/system/loquet-backup.service.d/often.conf
                         mkdir /run/systemd/system/loquet-backup.timer.d && cd $_
                         printf '[Timer]\\nOnUnitInactiveSec=1\\nAccuracySec=1ms\\nRandomizedDelaySec=0\\n' >often.conf
                         systemctl daemon-reload && systemctl restart loquet-backup.timer""")
        self.first.until("[ ! -e /var/lib/loquet-backups/%s ]" % oldest)
        self.first.sh("systemctl stop loquet-backup.timer")
        self.first.until("systemctl start loquet-backup")
        self.assertEqual(len(self.backups()), 3)
        follow(self.desk, "Manage a node's backups")
        self.assertEqual(self.desk.sh("ls node-backups").split(), self.backups())

    def stop_old_cluster(self):
        self.last_token = self.token(self.desk)
        for node in self.nodes:
            node.sh("systemctl disable --now loquetd")
        self.assertEqual(self.desk.sh("loquet-setup --ssh root").count("is stopped"), 3)

    def check_new_cluster(self):
        self.assertVoters([1, 2, 3])
        self.first.until("systemctl status loquetd | grep 'in quarantine'")
        self.assertWatchdogIsFed()
        self.assertIn("in quarantine", self.desk.sh("loquet acquire --lease 30 other", 69))
        self.assertIn("is in quarantine, and cannot grant", self.first.sh("loquet-restart", 1))
        end_quarantine(self.desk)
        self.assertGreater(self.token(self.desk), self.last_token)
        for node in self.nodes:
            self.assertEqual(node.show("UnitFileState"), "enabled")
            node.sh("! grep cluster_id /etc/loquet/loquetd.conf && systemctl reload loquetd")

    def restore(self):
        backups = self.backups()
        self.assertIn("add --force", self.first.sh("loquet-reset-node", 1))
        self.stop_old_cluster()
        self.first.sh("systemctl start loquet-backup", 1)
        self.assertEqual(self.backups(), backups)
        restore_in_place(self.desk)
        self.check_new_cluster()

    def recover(self):
        self.stop_old_cluster()
        steps = Rebuild(self.desk, Rebuild.RECOVER, SAME_MACHINES)
        steps.skip_to("ssh root@10.0.0.12 loquet-reset-node")
        steps.run_to("loquet run")
        self.check_new_cluster()

    def start_over(self):
        self.stop_old_cluster()
        steps = Rebuild(self.desk, Rebuild.START_OVER, SAME_MACHINES)
        steps.skip_to("ssh root@10.0.0.12 loquet-reset-node")
        steps.step()
        *prepare, init = steps.take()
        self.desk.sh("\n".join(prepare))
        self.desk.sh("loquet acquire --lease 30 --wait 3 held", 69)
        self.until_mail_has("LoquetNoCluster")
        self.assertRegex(self.desk.sh(init), r"done: created cluster \w+ with 3 nodes")
        steps.run_to("loquet run")
        self.check_new_cluster()
        end_quarantine(self.desk)  # which is harmless once it has ended
        check_nodes(self.desk)
        steps.finish()
