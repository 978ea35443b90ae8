"""Onboards a team, and offboards it while a node is down."""

from tests.deploy.packages import manual
from tests.deploy.packages.packagecase import follow
from tests.deploy.packages.packageclustercase import AS_REPORTS, ClusterCase, restore_in_place

CURL = """curl -s -o /dev/null -w '%%{http_code}' --cacert team/ca.pem -H "Authorization: Bearer $(cat team/token)" \\
          https://%s:7314/v1/acquire -d '{"key": "billing/'$RANDOM'", "lease_ms": 1000, "wait_ms": 30000}'"""
ACQUIRE = "loquet acquire --config team/loquet.conf --endpoints %s --wait 30 --lease 1 billing/cli"


class Offboarding(ClusterCase):
    def test_no_node_accepts_the_team_again(self):
        self.desk.sh("apt install --no-install-recommends curl\n" + manual.commands("Create a three-node cluster"))
        self.desk.until("loquet status")
        follow(self.desk, "Add a client")
        follow(self.desk, "Add a client", 1)
        self.start_job()
        self.onboard()
        self.first.sh("systemctl start loquet-backup && systemctl stop loquet-backup.timer")
        self.offboard_while_a_node_is_down()
        for node in self.nodes:
            node.sh("loquet-restart")
        self.assertLockedOut()
        self.desk.sh("systemctl is-active job && " + AS_REPORTS + "loquet renew --lease 60 nightly-job $(cat /root/token)")
        self.restore_the_earlier_backup()
        self.assertLockedOut()
        self.assertNotIn("differs", self.desk.sh("loquet status"))
        for node in self.nodes:
            node.sh("systemctl reload loquetd")
        for watcher in self.watchers:
            self.assertNotIn("unprotected", watcher.communicate(timeout=120)[0])

    def start_job(self):
        self.desk.sh("systemd-run --unit job loquet run --config /root/loquet-cluster/certificates/reports/loquet.conf --wait 60 "
                     "--lease 60 nightly-job -- sh -c 'printenv LOQUET_TOKEN >/root/token && exec sleep 3600'")
        self.desk.until("[ -s token ]")

    def onboard(self):
        follow(self.desk, "Use bearer tokens over HTTP")
        follow(self.desk, "Use bearer tokens over HTTP", 1)
        self.desk.sh("cp -r loquet-cluster/certificates/billing team")
        for node in self.nodes:
            self.desk.sh(ACQUIRE % node.host)
            self.assertEqual(self.desk.sh(CURL % node.host), "200")

    def offboard_while_a_node_is_down(self):
        down = self.nodes[2]
        down.sh("sync")
        down.lose_power()
        self.await_leader()
        self.assertIn("the installation failed on 10.0.0.3:", follow(self.desk, "Offboard a client", status=1))
        down.boot()
        self.assertLockedOut()
        self.assertIn("billing", follow(self.desk, "Offboard a client", 1))
        down.sh("grep billing /etc/loquet/bundle/tls/tokens")
        self.assertIn("http_tokens differs between node 3 and node 1", self.desk.sh("loquet status"))

    def restore_the_earlier_backup(self):
        for node in self.nodes:
            node.sh("systemctl stop loquetd")
        self.assertIn("has stored the revocations", restore_in_place(self.desk))
        self.desk.sh("systemctl stop job; loquet cluster end-quarantine")

    def assertLockedOut(self):
        self.desk.until("loquet status")
        for node in self.nodes:
            self.desk.sh(ACQUIRE % node.host, 79)
            self.assertIn(self.desk.sh(CURL % node.host), ("401", "403"))
