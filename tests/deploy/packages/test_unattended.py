"""Tests the five commands that create a secure cluster, and that a job keeps its lock through certificate rotations, an
address change, a node replacement and a package upgrade."""

import re
import shlex
import time

from tests.deploy.packages import manual
from tests.deploy.packages.machines import eventually
from tests.deploy.packages.packagecase import Procedure, at_once, check_nodes, follow
from tests.deploy.packages.packageclustercase import AS_REPORTS, ClusterCase

LIFETIME_S = 90
SERIAL = ("cd loquet-cluster/certificates/operator && openssl s_client -connect %s:7311 -cert cert.pem -key key.pem </dev/null 2>&1 |"
          " openssl x509 -noout -serial")


class Unattended(ClusterCase):
    def test_the_five_commands(self):
        """The start of the next test, which is short enough for CI."""
        self.create()
        self.watchers.pop().communicate(timeout=120)  # the spare machine joins no cluster here
        self.assertPortsWereProtected()

    def test_a_job_keeps_its_lock(self):
        self.create()
        self.start_job()
        for step in (self.rotate, self.move, self.replace, self.upgrade, self.change_quota, self.outlive_first_certificates):
            step()
            self.desk.until("loquet status")
            self.assertEqual(self.desk.show("ActiveState", "job"), "active", self.desk.sh("journalctl -u job"))
            self.assertEqual(self.desk.show("Result", "renewal"), "success", self.desk.sh("journalctl -u renewal"))
        self.desk.sh("loquet renew nightly-job $(cat /run/token) && touch /run/done")
        self.desk.until("systemctl show --property=SubState job | grep exited")
        self.assertEqual(self.desk.show("ExecMainStatus", "job"), "0")
        self.assertPortsWereProtected()

    def create(self):
        self.assertEqual(len(manual.commands("Create a three-node cluster").splitlines()), 5)
        self.assertIn("done: created cluster", follow(self.desk, "Create a three-node cluster"))
        self.desk.until("loquet status")
        secret = self.desk.sh("sed -n 2,3p loquet-cluster/certificates/ca.key | tr -d '\\n'")
        for node in self.nodes:
            self.assertNotIn(secret, node.sh("find /etc/loquet /tmp /root -type f ! -name '*.deb' -exec cat {} + | tr -d '\\n'"))
        follow(self.desk, "Add a client")
        self.assertIn("one at a time", follow(self.desk, "Add a client", 1))

    def start_job(self):
        """Switches to short-lived certificates. A loop stands in for the cron job that renews them, whenever /run/due exists."""
        self.desk.sh("loquet-setup --lifetime %ds --ssh root" % LIFETIME_S)
        self.first_expiry = time.monotonic() + LIFETIME_S
        command = "PATH=/usr/local/bin:/usr/bin:/bin loquet-setup --dir /root/loquet-cluster --renew --ssh root >/dev/null"
        loop = "for _ in $(seq 100); do %s; rm -f /run/due; for _ in $(seq 150); do [ -e /run/due ] || sleep 0.1; done; done" % command
        self.start_renewals = "systemd-run --uid=root --unit renewal sh -ec " + shlex.quote(loop).replace("$", "$$")
        self.desk.sh(AS_REPORTS + "systemd-run --unit job --remain-after-exit --setenv=LOQUET_CONFIG loquet run --wait 60 nightly-job -- "
                     "sh -c 'printenv LOQUET_TOKEN >/run/token; until [ -e /run/done ]; do sleep 1; done'")
        self.desk.until("[ -s /run/token ]")

    def serials(self):
        return [self.desk.sh(SERIAL % node.host) for node in self.nodes]

    def rotate(self):
        def interventions():
            return [(node.show("MainPID"), node.show("ExecReload")) for node in self.nodes]

        def rotated():
            self.desk.sh("[ ! -e /run/due ]")
            serials = self.serials()
            self.assertTrue(seen.isdisjoint(serials))
            return serials

        before, seen = interventions(), set(self.serials())
        self.desk.sh(self.start_renewals)
        for remaining in reversed(range(10)):
            seen.update(eventually(rotated))
            self.desk.sh("touch /run/due" if remaining else "true")
        self.assertEqual(interventions(), before)

    def without_renewals(self, action):
        """Runs `action` between two renewals, which would fail while a host is unreachable."""
        self.desk.sh("flock loquet-cluster systemctl stop renewal")
        action()
        self.desk.sh(self.start_renewals)

    def change(self, heading):
        """Follows a section of the manual, and checks that its second command is the one that the first prints."""
        steps = Procedure(self.desk, heading)
        self.assertIn(manual.commands(heading, 1).strip(), steps.step())
        steps.finish()
        check_nodes(self.desk)

    def move(self):
        def renumber():
            self.nodes[2].renumber("10.0.0.13")
            self.change("Change a node's address")

        self.without_renewals(renumber)
        self.assertIn("10.0.0.13:7312", [member["address"] for member in self.status(self.first)["members"]])

    def replace(self):
        def lose():
            self.nodes[1].lose_power()
            self.change("If the machine is lost")

        pids = [node.show("MainPID") for node in self.nodes[::2]]
        self.without_renewals(lose)
        self.nodes[1] = self.spare
        self.assertVoters([1, 3, 4])
        self.assertEqual([node.show("MainPID") for node in self.nodes[::2]], pids)

    def upgrade(self):
        for said in at_once(lambda node: node.sh("apt install --reinstall ./loquetd_*.deb"), self.nodes):
            self.assertIn("was restarted, and all members are ready", said)
        self.spare.sh("systemctl start loquet-backup && loquet snapshot inspect $(ls /var/lib/loquet-backups/*.snapshot | tail -1)")

    def change_quota(self):
        said = self.desk.sh("loquet-setup --connection-quota 77 --ssh root")
        self.assertEqual(len(re.findall(r"node \d on \S+ restarted", said)), 3, said)
        self.assertEqual([self.status(node)["limits"]["connection_quota"]["limit"] for node in self.nodes], 3 * [77])

    def outlive_first_certificates(self):
        time.sleep(max(0, self.first_expiry - time.monotonic()))
