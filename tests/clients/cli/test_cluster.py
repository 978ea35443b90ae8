"""`loquet cluster raise`, and what `loquet status` says of levels."""

from tests.clients.cli.admins import Cluster
from tests.clients.cli.clicase import CliCase
from tests.support.lqports import free_endpoint

OLD = {"node": 3, "reason": "it runs an earlier release"}


class Levels(CliCase):
    serverless = True

    def cluster(self, active, *not_ready):
        cluster = Cluster().start(self)
        cluster.level = {"active": active, "highest": 2, "not_ready": list(not_ready)}
        return cluster

    def test_raise(self):
        cluster = self.cluster(1)
        for _ in range(2):
            status, out, err = self.loquet("cluster", "raise", "--admin", cluster.admins)
            self.assertEqual((status, err), (0, ""))
            self.assertRegex(out, "^done: ")
        answer = self.ask("cluster", "raise", "--admin", cluster.admins)
        self.assertEqual((answer["result"], answer["action"], answer["leader"]), ("done", "raise", cluster.leader))

    def test_revoke_tells_an_old_cluster_from_other_refusals(self):
        cluster = self.cluster(1)
        for status, error, message, result in (
            (404, "not_found", "in any words", "level"),
            (400, "invalid", "revocations need feature level 4, but the cluster is at level 3", "level"),
            (400, "invalid", "this is a member", "refused"),
        ):
            cluster.script = lambda *unused, answer=(status, {"error": error, "message": message}): answer
            self.assertEqual(self.ask("revoke", "alice", "--admin", cluster.admins, code=78)["result"], result)

    def test_no_waiting(self):
        cluster = self.cluster(1)
        status, out, _ = self.loquet("cluster", "raise", "--no-wait", "--admin", cluster.admins)
        self.assertEqual(status, 0)
        self.assertRegex(out, "^begun: ")

    def test_not_all_are_ready(self):
        cluster = self.cluster(1, OLD)
        self.assertSays(self.loquet("cluster", "raise", "--admin", cluster.admins), 78, "not all members are ready")
        self.assertEqual(cluster.level["active"], 1)

    def test_an_earlier_release_leads(self):
        cluster = Cluster().start(self)
        self.assertSays(self.loquet("cluster", "raise", "--admin", cluster.admins), 78, "runs an earlier release: finish the upgrade")

    def test_what_is_wrong_is_said(self):
        dead = free_endpoint()
        self.assertSays(self.loquet("cluster"), 64, "loquet cluster --help")
        self.assertSays(self.loquet("cluster", "lower"), 64, "'lower'")
        self.assertSays(self.loquet("cluster", "raise", "--admin", dead), 69, dead, "LOQUET_ADMIN")
        cluster = self.cluster(1)
        cluster.leader = 0
        self.assertSays(self.loquet("cluster", "raise", "--admin", cluster.admins), 69, "no leader")

    def test_status(self):
        for active, unready, said in (
            (1, [OLD], "node 3 is not ready for feature level 2: it runs an earlier release"),
            (1, [], "all members are ready for feature level 2: see loquet cluster --help"),
            (2, [], None),
        ):
            with self.subTest(active=active, unready=unready):
                cluster = self.cluster(active, *unready)
                status, out, err = self.loquet("status", "--admin", cluster.admins)
                self.assertEqual((status, err), (0, ""))
                self.assertIn("cluster 00000000deadbeef, level %d\n" % active, out)
                self.assertEqual("for feature level" in out, said is not None)
                if said:
                    self.assertIn(said + "\n", out)
