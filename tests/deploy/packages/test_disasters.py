"""Destroys machines while jobs run, and follows the manual to recover or restore the cluster on new ones."""

import time

from tests.deploy.packages import manual
from tests.deploy.packages.packagecase import Procedure, Rebuild, at_once, end_quarantine
from tests.deploy.packages.procedurecase import ProcedureCase

QUARANTINE_S = 31  # the default lease plus 1%, as the manual advises


class Disasters(ProcedureCase):
    def prepare(self):
        self.begin()
        self.create()
        self.start_jobs()
        self.desk.sh("loquet reserve frozen --reason audit && loquet acquire --lease 1h kept >kept")

    def rebuild(self, steps, lost, hosts):
        certificates = self.keep_certificates(lost)
        at_once(lambda node: node.lose_power(), lost)
        self.assertIn("no leader is known", self.desk.until("! loquet status >status && grep 'no leader is known' status"))
        self.servers(*(10 + node.number for node in lost))
        if len(lost) < len(self.nodes):
            steps.step()
        else:
            steps.skip_to("loquet-setup --move")  # no old node is left to stop
        safe_at = time.monotonic() + QUARANTINE_S
        steps.run_to("loquet cluster join")
        self.assertIn("the cluster has stored the revocations, so they also bind nodes that are down", steps.step())
        self.assertIn("in quarantine", self.desk.sh("loquet status", 77))
        self.assertIn("audit", steps.step())
        self.copy_files()
        self.assertEqual(self.exit_status("holder"), 76)
        self.stop("program")
        time.sleep(max(0, safe_at - time.monotonic()))
        end_quarantine(self.desk)
        steps.finish()
        self.check_files()
        self.assertVoters(hosts)
        self.assertRefused(certificates, hosts)
        self.desk.sh("loquet release kept $(cat kept)")
        self.endpoints = ",".join(hosts)
        self.start_jobs()
        self.assertNoLockWasLost()

    def test_recover(self):
        self.prepare()
        self.rebuild(Rebuild(self.desk, Rebuild.RECOVER), self.nodes[1:], ["10.0.0.1", "10.0.0.12", "10.0.0.13"])

    def test_restore(self):
        self.prepare()
        Procedure(self.desk, "Schedule backups").step()
        command = manual.commands("Schedule backups", 1).split(maxsplit=5)[5]
        self.desk.sh("env -i HOME=/root PATH=/usr/bin:/bin sh <<'END'\n%sEND" % command)
        check = Procedure(self.desk, "Schedule backups")
        check.skip_to("loquet snapshot inspect")
        check.finish()
        self.desk.sh("set -- loquet-backups/* && [ $# = 2 ] && cp $2 backup.snapshot")
        self.assertProgress()  # these tokens are newer than the backup
        self.assertRegex(self.desk.sh("loquet snapshot inspect backup.snapshot"), r"checksum: \w+, good")
        first_is_lost_too = {"loquet-setup --move": "loquet-setup --move 10.0.0.1=10.0.0.11 --move", "root@10.0.0.1 ": "root@10.0.0.11 "}
        self.rebuild(Rebuild(self.desk, Rebuild.RESTORE, first_is_lost_too), self.nodes, ["10.0.0.11", "10.0.0.12", "10.0.0.13"])
