"""`loquet cluster raise`, what `loquet status` says of levels, and servers whose level is too low."""

from tests.clients.cli.admins import Cluster
from tests.clients.cli.clicase import CliCase
from tests.support.lqports import free_endpoint
from tests.support.lqscripted import FakeServer, well_behaved

OLD = {"node": 3, "reason": "it runs an earlier release"}


class Levels(CliCase):
    serverless = True

    def cluster(self, active, *not_ready):
        cluster = Cluster().start(self)
        cluster.level = {"active": active, "highest": 6, "not_ready": list(not_ready)}
        return cluster

    def test_raise(self):
        cluster = self.cluster(1)
        for _ in range(2):
            status, out, err = self.loquet("cluster", "raise", "--admin", cluster.admins)
            self.assertEqual((status, err), (0, ""))
            self.assertRegex(out, "^done: ")
        answer = self.ask("cluster", "raise", "--admin", cluster.admins)
        self.assertEqual((answer["result"], answer["action"], answer["leader"]), ("done", "raise", cluster.leader))

    def test_every_change_tells_a_missing_route_from_other_refusals(self):
        cluster = self.cluster(5)
        for words in (("revoke", "alice"), ("cluster", "raise"), ("cluster", "end-quarantine"), ("member", "update", 2, "127.0.0.1:7009")):
            for status, error, code, result, said in ((404, "not_found", 69, "unsupported", "loquet cluster raise"),
                                                      (400, "invalid", 78, "refused", "in any words")):
                cluster.script = lambda *unused, answer=(status, {"error": error, "message": "in any words"}): answer
                answer = self.ask(*words, "--admin", cluster.admins, code=code)
                self.assertEqual(answer["result"], result)
                self.assertIn(said, answer["message"])

    def test_no_waiting(self):
        cluster = self.cluster(5)
        status, out, _ = self.loquet("cluster", "raise", "--no-wait", "--admin", cluster.admins)
        self.assertEqual(status, 0)
        self.assertRegex(out, "^begun: ")

    def test_not_all_are_ready(self):
        cluster = self.cluster(5, OLD)
        self.assertSays(self.loquet("cluster", "raise", "--admin", cluster.admins), 78, "not all members are ready")
        self.assertEqual(cluster.level["active"], 5)

    def test_what_is_wrong_is_said(self):
        dead = free_endpoint()
        self.assertSays(self.loquet("cluster"), 64, "loquet cluster --help")
        self.assertSays(self.loquet("cluster", "lower"), 64, "'lower'")
        self.assertSays(self.loquet("cluster", "raise", "--admin", dead), 69, dead, "LOQUET_ADMIN")
        cluster = self.cluster(5)
        cluster.leader = 0
        self.assertSays(self.loquet("cluster", "raise", "--admin", cluster.admins), 69, "no leader")

    def test_status(self):
        for active, unready, said in (
            (5, [OLD], "node 3 is not ready for feature level 6: it runs an earlier release"),
            (4, [], "all members are ready for feature level 6: see loquet cluster --help"),
            (6, [], None),
        ):
            with self.subTest(active=active, unready=unready):
                cluster = self.cluster(active, *unready)
                status, out, err = self.loquet("status", "--admin", cluster.admins)
                self.assertEqual((status, err), (0, ""))
                self.assertIn("cluster 00000000deadbeef, level %d\n" % active, out)
                self.assertEqual("for feature level" in out, said is not None)
                if said:
                    self.assertIn(said + "\n", out)

    def test_status_has_the_highest_active_level_of_any_node(self):
        cluster = Cluster()
        status_of = cluster.status
        levels = {1: (4, 4), 2: (4, 4), 3: (1, 6)}  # The newest node has applied nothing.
        cluster.status = lambda node: {**status_of(node), "level": dict(zip(("active", "highest"), levels[node]), not_ready=[])}
        _, out, _ = self.loquet("status", "--admin", cluster.start(self).admins)
        self.assertIn("cluster 00000000deadbeef, level 4\n", out)


class BelowTheLowestLevel(CliCase):
    serverless = True

    def test_only_releases_and_pings_pass(self):
        with FakeServer(well_behaved, level=4) as server:
            self.environment["LOQUET_ENDPOINTS"] = server.endpoint
            for words in (("acquire", "k"), ("run", "--wait=forever", "k", "true"),
                          ("renew", "k", 5), ("check", "k", 5), ("who", "k"), ("watch", "k"), ("leader", "k")):
                with self.subTest(words):
                    answer = self.ask(*words, code=69)
                    self.assertEqual(answer["result"], "unsupported")
                    self.assertIn("is below feature level 5: upgrade all servers, then run 'loquet cluster raise'", answer["message"])
            self.assertSays(self.loquet("run", "--once-per=1d", "--at=any", "k", "true"), 69, "with --once-per", "loquet cluster raise")
            self.assertSays(self.loquet("run", "--redo", "k", "true"), 69, "with --redo", "loquet cluster raise")
            self.output("ping")
            self.output("release", "k", 5)
        self.assertEqual(server.ops(), "R")
