"""Follows the manual to renew certificates, to rotate the CA, and to replace a lost setup directory."""

import re

from tests.deploy.packages import manual
from tests.deploy.packages.machines import eventually
from tests.deploy.packages.packagecase import Procedure, check_nodes, follow
from tests.deploy.packages.procedurecase import FILES, ProcedureCase

HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
OTHER_CA = "it is from a CA that the server does not trust"
LOSE_DIRECTORY = "mv loquet-cluster lost && rm -r .config/loquet"


class Certificates(ProcedureCase):
    def shorten_lifetime(self, lifetime):
        """Issues certificates that expire soon, as if they were nearly a year old."""
        self.desk.sh("loquet-setup --lifetime %s --ssh root" % lifetime)
        self.desk.sh("sed -i 's/^lifetime .*/lifetime 365d/' loquet-cluster/cluster")

    def rotate(self):
        steps = Procedure(self.desk, "Rotate the CA")
        for _ in range(3):
            steps.step()
            self.hand_out()
        self.assertRegex(steps.finish(), r"^1\n")

    def reconnect(self):
        """Makes every client connect again, which takes its current files."""
        for node in self.nodes:
            node.sh("loquet-restart")

    def test_renew_and_rotate(self):
        self.begin()
        self.create()
        self.shorten_lifetime("10d")
        self.copy_files()
        self.start_monitor()
        self.start_jobs()
        self.desk.sh("cp -r loquet-cluster/certificates old")
        steps = Procedure(self.desk, "Renew certificates")
        steps.step()
        self.hand_out()
        eventually(lambda: self.assertRegex(self.desk.sh(manual.commands("Renew certificates", 1)), "expires in 36[45] days"))
        steps.finish()
        self.client.sh("openssl x509 -checkend %d -in %s/cert.pem" % (360 * 86400, FILES))
        self.assertProgress()
        self.check_that_prometheus_sees_only_whole_files()

        follow(self.desk, "Back up the setup directory")
        self.desk.sh(LOSE_DIRECTORY)
        Procedure(self.desk, "Restore the setup directory").finish()
        self.desk.sh("rm -r lost && loquet-setup --client 'billing=billing/*' --ssh root && " + LOSE_DIRECTORY)
        follow(self.desk, "Restore the setup directory")
        self.assertIn("another copy of the setup directory has installed changes", follow(self.desk, "Restore the setup directory", 1, 1))
        self.repeat_missing_changes()
        self.ping("lost/certificates/billing", HOSTS[0], 0)
        self.rotate()
        eventually(lambda: self.assertRefused(["old/operator", "old/reports", "lost/certificates/billing"], HOSTS, OTHER_CA))
        self.reconnect()
        self.assertNoLockWasLost()
        self.assertScraped(3)

    def repeat_missing_changes(self):
        """Does what the nodes advise when they refuse an outdated setup directory."""
        compare = "ssh root@10.0.0.1 cat /etc/loquet/bundle/tls/rights | diff - loquet-cluster/certificates/rights | grep '^[<>] [a-z]'"
        self.assertIn("< lock billing billing/*", self.desk.sh(compare + "\nloquet revocations"))
        self.desk.sh("loquet-setup --client 'billing=billing/*' --overwrite --ssh root")

    def check_that_prometheus_sees_only_whole_files(self):
        self.monitor.sh("strace -f -o calls -e trace=%%file,%%desc -y bash -e <<'END'\n%sEND" % manual.commands("Update Prometheus"))
        calls = re.findall(r"^\d+ +(\w+)\(.*/etc/prometheus/loquet[/>].*targets\.json", self.monitor.sh("cat calls"), re.M)
        self.assertEqual({call[:6] for call in calls if "stat" not in call and "access" not in call}, {"rename"})

    def test_expired_and_lost(self):
        self.begin()
        self.create()
        self.desk.sh("loquet reserve frozen --reason audit && loquet acquire --lease 1h kept >kept")
        self.shorten_lifetime("60s")
        self.copy_files()
        self.start_holder()
        self.desk.until("! openssl x509 -checkend 0 -in loquet-cluster/certificates/node3/cert.pem")
        self.assertEqual(self.exit_status("holder"), 76)
        self.assertIn("it has expired", self.desk.sh("loquet status", 79))
        pids = [node.show("MainPID") for node in self.nodes]
        self.assertIn("renewed for 365d: ", follow(self.desk, "Renew certificates"))
        check_nodes(self.desk)
        self.hand_out()
        self.assertEqual([node.show("MainPID") for node in self.nodes], pids)

        self.desk.sh(LOSE_DIRECTORY)
        steps = Procedure(self.desk, "If the setup directory has no backup")
        steps.run_to("loquet cluster end-quarantine")
        self.copy_files()
        steps.finish()
        self.check_files()
        self.assertVoters(HOSTS)
        self.desk.sh("loquet release kept $(cat kept)")
        self.assertIn("audit", self.desk.sh("loquet acquire --lease 30 frozen", 75))
        self.assertRefused(["lost/certificates/operator"], HOSTS, OTHER_CA)
        self.nodes[1].sh("systemctl start loquet-backup")
