"""Tests one node as a systemd service, both durable and from loquet-setup: restores, upgrades, power failures, and growth."""

import shlex

from tests.deploy.packages import manual
from tests.deploy.packages.machines import Machine
from tests.deploy.packages.packagecase import PackageCase, Procedure, add_nodes, at_once, check_nodes, end_quarantine, follow
from tests.deploy.packages.packageclustercase import disk_with_ssh


class OneNode(PackageCase):
    def setUp(self):
        super().setUp()
        disk = disk_with_ssh()
        self.nodes = at_once(lambda number: Machine(self.network, number, disk), [1, 2, 3])
        self.first = self.nodes[0]
        at_once(lambda node: follow(node, "Run a server"), self.nodes)

    def test_durable(self):
        follow(self.first, "Keep the single server")
        self.operate()
        for node in self.nodes:
            settings = manual.commands("Grow a single server").replace("1", str(node.number), 1).replace("10.0.0.1", node.host, 1)
            node.sh("echo %s >>/etc/loquet/loquetd.conf" % shlex.quote(settings + '\nca = "";'))
        self.assertIn("Set data_dir to /var/lib/loquet-default", self.first.sh("loquet-restart", 1))
        follow(self.first, "Grow a single server", 1)
        for node in self.nodes:
            follow(node, "Grow a single server", 2)
        steps = Procedure(self.first, "Grow a single server")
        steps.skip_to("loquet member update")
        steps.finish()
        check_nodes(self.first)
        self.lose_the_first()

    def test_secured(self):
        first = self.first
        follow(first, "Keep the single server")
        held = first.sh("loquet acquire --wait 60 --lease 1h held 2>/dev/null")
        follow(first, "Secure the single server")
        first.until("loquet status")
        first.sh("systemctl start loquet-backup && loquet-restart && loquet renew --lease 1h held " + held)

    def test_from_setup(self):
        """The node is also the operator's machine."""
        token = self.first.sh("loquet acquire --lease 1h held 2>/dev/null")
        self.first.sh("loquet reserve early --reason audit")
        self.assertIn("has 2 lock(s) or reservation(s)", follow(self.first, "Set up one secure node", status=1))
        self.first.sh("export LOQUET_CONFIG=/dev/null; loquet unreserve early && loquet release held " + token)
        follow(self.first, "Set up one secure node")
        self.operate()
        self.assertIn("node 1 on 10.0.0.1 restarted", add_nodes(self.first, "10.0.0.2", "10.0.0.3"))
        self.lose_the_first()

    def operate(self):
        first = self.first
        self.held = first.sh("loquet acquire --wait 60 --lease 1h held 2>/dev/null")
        self.assertEqual(first.show("ActiveState", "loquet-backup.timer"), "active")
        first.sh("systemctl start loquet-backup")
        steps = Procedure(first, "Your only server")
        steps.run_to("loquet-reset-node --restore")
        first.sh("systemctl stop loquetd")
        steps.step()
        first.sh("loquet-restart")
        end_quarantine(first)
        steps.finish()
        check_nodes(first)
        first.sh("loquet reserve frozen --reason audit")
        token = self.token(first)
        first.lose_power()
        first.boot()
        self.assertGreater(self.token(first), token)
        for unit, command in (("holder", "until [ -e /run/done ]; do sleep 0.2; done"), ("waiter", "mv /run/done /run/served")):
            first.sh("systemd-run -E HOME --remain-after-exit --unit %s loquet run --wait 1h job -- sh -c '%s'" % (unit, command))
            first.until("loquet who job")
        pid = first.show("MainPID")
        self.assertIn("it is the only voter", first.sh("apt install --reinstall ./loquetd_*.deb"))
        self.assertEqual(first.show("MainPID"), pid)
        follow(first, "If a node was not restarted")
        self.assertNotEqual(first.show("MainPID"), pid)
        first.sh("loquet status")

    def lose_the_first(self):
        self.assertIn("all members are ready", self.first.sh("loquet-restart"))
        self.first.sh("systemctl reload loquetd && touch /run/done")
        self.first.until("[ -e /run/served ]")
        self.assertEqual(self.first.show("Result", "holder"), "success")
        self.first.lose_power()
        self.nodes[1].sh("loquet run --wait 60 loquet/restart -- true")
        locks = self.nodes[1].sh("loquet locks --json")
        self.assertIn(self.held, locks)
        self.assertIn("audit", locks)
