"""Tests upgrading the packages from the last release to the current version on three machines at once, while a client holds a lock."""

from tests.cluster.upgrade.upgradecase import RELEASE
from tests.deploy.packages.packagecase import PackageCase, Procedure, at_once, field, follow, start_second_server

CONFIGURE = """cat >>/etc/loquet/loquetd.conf <<EOF
ca = "";
node_id = {number}; data_dir = "/var/lib/loquet";
listen = "{host}:7311"; peer = "{host}:7312"; admin = "{host}:7313";
initial_cluster = "1=10.0.0.1:7312,2=10.0.0.2:7312,3=10.0.0.3:7312";
EOF
echo 'endpoints = "10.0.0.1,10.0.0.2,10.0.0.3"; admin = "10.0.0.1,10.0.0.2,10.0.0.3";' >/etc/loquet/loquet.conf
systemctl restart loquetd"""


class Upgrade(PackageCase):
    def test_all_at_once(self):
        self.nodes = first, _, _ = self.installed([1, 2, 3], "released")
        for node in self.nodes:
            node.sh(CONFIGURE.format(number=node.number, host=node.host))
        first.sh("loquet cluster init")
        first.until("loquet status")
        first.sh("systemd-run --unit holder loquet run --wait 60 --lease 30 held -- sh -c 'touch /run/held && sleep infinity'")
        first.until("[ -e /run/held ]")
        token, files = self.token(first), first.sh("cat /etc/loquet/loquet{,d}.conf")
        self.upgrade()
        self.go_back(first)
        self.hold_back(first)
        follow(first, "If a node was not restarted")
        self.assertTrue(first.runs("new"))
        self.assertEqual(follow(first, "If a node was not restarted"), "")
        Procedure(first, "Raise the feature level").finish()
        self.assertEqual(self.own_status(first)["level"]["active"], 8)
        self.assertGreater(self.token(first), token)
        self.assertEqual(first.sh("cat /etc/loquet/loquet{,d}.conf"), files)
        self.assertEqual(first.show("ActiveState", "holder"), "active")
        first.sh("loquet acquire --lease 30 --wait 0 held", 75)
        first.sh("loquet member demote 3")
        self.assertIn("fewer than three voters", first.sh("loquet-restart", 1))

    def upgrade(self):
        """Upgrades all nodes at once. Startup is slowed down so that uncoordinated restarts would overlap. The
        machines share a clock, so their timestamps are comparable."""
        for node in self.nodes:
            self.assertTrue(node.runs("released"))
            node.offer("new")
            node.sh("mkdir /run/systemd/system/loquetd.service.d && printf '[Service]\\nExecStartPre=sleep 1\\n' >$_/slow.conf")
        said = at_once(lambda node: Procedure(node, "Rolling upgrade").step(), self.nodes)
        self.assertTrue(all(node.runs("new") for node in self.nodes), "\n".join(said))
        self.assertEqual(follow(self.nodes[0], "Rolling upgrade", 1).split(),
                         [word for node in self.nodes for word in (node.host + ":7313", field("loquetd", "Version"))])
        downs = sorted([int(node.show("Active%sTimestampMonotonic" % edge)) for edge in ("Exit", "Enter")] for node in self.nodes)
        moments = sum(downs, [])
        self.assertEqual(moments, sorted(moments), "two nodes were down at a time")

    def go_back(self, node):
        node.sh("systemctl revert loquetd && cp /srv/released/*.deb .")
        said = follow(node, "Roll back an upgrade", earlier=RELEASE.name)
        node.offer("new")
        self.assertTrue(node.runs("released"), said)

    def hold_back(self, node):
        """Checks each condition under which a package upgrade or loquet-restart must not restart a node."""
        pid = node.show("MainPID")
        node.sh("printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d")
        follow(node, "Rolling upgrade", 0)
        node.sh("rm /usr/sbin/policy-rc.d && echo 'lissen = 1;' >>/etc/loquet/loquetd.conf")
        self.assertRegex(node.sh("dpkg --install loquetd_*.deb", 1), "would fail to start: .*lissen")
        node.sh("sed -i /^lissen/d /etc/loquet/loquetd.conf")
        node.sh("cp /etc/loquet/loquetd.conf mine && cp /usr/share/loquet/loquetd.conf /etc/loquet")
        self.assertIn("would not find its data", node.sh("loquet-restart", 1))
        node.sh("""echo 'data_dir = "/var/lib/loquet";' >/etc/loquet/loquetd.conf""")
        self.assertIn("has no node_id", node.sh("loquet-restart", 1))
        node.sh("cp mine /etc/loquet/loquetd.conf")
        self.assertIn("cannot reach it", node.sh("LOQUET_CONFIG=/dev/null loquet-restart", 1))
        self.assertIn("must name all members", node.sh("LOQUET_ADMIN=10.0.0.1,10.0.0.2 loquet-restart", 1))
        start_second_server(node)
        self.assertIn("is not one of the servers responding", node.sh("LOQUET_ENDPOINTS=127.0.0.1:7321 loquet-restart loquetd", 1))
        self.nodes[2].sh("echo ExecStartPre=false >>/run/systemd/system/loquetd.service.d/slow.conf && systemctl daemon-reload")
        self.assertIn("the cluster has not fully recovered", self.nodes[2].sh("loquet-restart", 1))
        # Reinstalling the package leaves the stopped node stopped.
        self.nodes[2].sh("systemctl stop loquetd && systemctl revert loquetd && dpkg --install loquetd_*.deb")
        self.assertRegex(node.sh("loquet-restart --patience 1 loquetd", 1), "not all members are ready: .*10.0.0.3")
        self.nodes[2].sh("systemctl start loquetd")
        self.assertEqual(node.show("MainPID"), pid)
