"""Tests inspecting and force-releasing locks against a real in-memory server and a real cluster."""

import subprocess

from tests.clients.cli.clicase import CliCase
from tests.support import lqcluster
from tests.support.lqadmin import Single


class InspectionCase(CliCase):
    serverless = True

    def single(self, *options):
        server = self.enterContext(Single(*options))
        self.environment.update(LOQUET_ENDPOINTS="%s:%d" % server.address, LOQUET_ADMIN=server.admin_text())
        return server

    def acquire(self, key, *options):
        return self.ask("acquire", key, "--name", "deploy", "--lease", 200, "--wait", 8, *options)["token"]

    def free_a_queue(self):
        """Finds the holder that blocks a queue and force-releases its lock. Returns the key and the released token."""
        key = "jobs/a b+&\u00e9"
        token = self.acquire(key)
        self.acquire("other")
        waiting = self.start("acquire", key, "--name", "backup", "--wait", 60)
        self.until(lambda: self.ask("locks", "--waiting")["locks"], "somebody waits")
        (lock,) = self.ask("locks", "jobs/", "--sort", "waiters")["locks"]
        self.assertEqual((lock["key"], lock["holder"]["token"], lock["waiters"]), (key, token, 1))
        self.assertEqual([one["key"] for one in self.ask("locks", "--all", "--rows", 1)["locks"]], [key, "other"])
        self.assertRegex(self.output("show", key), r"(?s)deploy \(127.0.0.1\) +%d.* 1  backup.*granted" % token)
        self.assertEqual(self.ask("top", "--interval", 0.1)["longest_queues"][0]["key"], key)
        self.assertIn("still holds", self.output("why", key, token))
        self.assertEqual(self.ask("force-release", key, "--yes", "--reason", "it hangs")["token"], token)
        self.assertEqual(waiting.end()[0], 0)
        self.assertSays(self.loquet("renew", "--verbose", key, token), 76, "loquet why '%s' %d" % (key, token))
        self.assertRegex(
            self.output("why", key),
            r'^deploy .* lost .*@.* by force, with the reason "it hangs"; a renewal was refused .* later; backup .* acquired it next',
        )
        return key, token

    def lose_a_lock(self):
        token = self.acquire("job", "--lease", 1)
        self.output("run", "--wait", 30, "--keep-at-least", 1, "job", "true")
        self.until(lambda: self.ask("why", "job")["token"] > token, "the minimum hold is over")
        self.assertNotRegex(self.output("why", "job"), "lost|loss")
        for _ in range(2):
            self.assertEqual(self.loquet("release", "job", token)[0], 76)
        self.until(lambda: "other_loss" in self.ask("why", "job"), "the release is in the history")
        self.assertRegex(self.output("why", "job"), f"minimum hold.* confirmed loss .* token {token} expired")
        self.assertRegex(self.output("why", "job", token), "lost 'job' .*; a release arrived .* too late")
        self.assertIn("since startup: 1 lock lost by live holders", self.output("top", "--interval", 0.1))


class OneServer(InspectionCase):
    def test_free_a_queue(self):
        self.single()
        self.free_a_queue()

    def test_why(self):
        self.single()
        expiring = self.acquire("e", "--lease", 1)
        for name, said in (("deploy", "deploy (127.0.0.1) released 'k'"), ("cleaner", "another client, cleaner")):
            token = self.acquire("k")
            self.output("release", "k", token, "--name", name)
            self.assertIn(said, self.output("why", "k", token))
        self.assertIn("a restart drops all locks", self.ask("why", "k", 5, code=70)["message"])
        self.acquire("e", "--name", "heir")
        self.assertRegex(self.output("why", "e", expiring), "lease of 1 s expired: it was never renewed; heir .* next")

    def test_a_loss_is_told_from_the_last_step_of_a_pipeline(self):
        self.single()
        lost = self.acquire("k")
        self.output("release", "k", lost, "--name", "cleaner")
        self.assertEqual(self.loquet("renew", "k", lost)[0], 76)
        token = self.acquire("k")
        self.output("release", "k", token, "--name", "last-step")
        answer = self.ask("why", "k")
        self.assertRegex(answer["message"], f"^deploy .* stopped holding 'k' .* last-step .* confirmed loss .* token {lost} ")
        self.assertEqual((answer["result"], answer["token"], answer["event"]["token"]), ("released", token, token))
        self.assertRegex(self.output("why", "k", lost), "^deploy .* lost 'k' .* cleaner")

    def test_a_loss_is_told_from_a_minimum_hold(self):
        self.single()
        self.lose_a_lock()

    def test_run_points_to_why(self):
        self.single()
        run = self.start("run", "--verbose", "k", "cat", stdin=subprocess.PIPE)
        self.until(lambda: self.loquet("force-release", "-y", "k")[0] == 0, "the lock is taken away")
        status, _, err = run.end()
        self.assertEqual(status, 76)
        self.assertEqual(self.ask(*err.rpartition(": loquet ")[2].split())["result"], "forced")

    def test_without_history(self):
        self.single("--history-bytes", 0)
        self.assertIn("disabled", self.ask("why", "k", 5, code=70)["message"])
        self.assertIn("disabled", self.output("show", "k"))

    def test_two_on_one_machine(self):
        first = self.single().admin_text()
        self.acquire("k")
        second = self.single().admin_text()
        self.assertEqual(self.ask("force-release", "-y", "k", "--admin", first, code=78)["result"], "other_server")
        self.assertEqual(self.ask("show", "k", "--admin", first)["result"], "held")
        self.assertIn("shares no locks", self.ask("status", "--admin", first + "," + second, code=77)["problems"][0])

    def test_status_and_members(self):
        self.single()
        self.acquire("k")
        self.assertRegex(self.output("status"), r"single +- +- +yes +- +- +- +1 +0 +\d\n\nLIMIT(.+\n)+\nan in-memory server, no cluster")
        self.assertEqual(self.ask("status")["nodes"][0]["status"]["role"], "single")
        for words in (("member", "list"), ("member", "remove", 2), ("transfer",), ("cluster", "raise")):
            self.assertSays(self.loquet(*words), 78, "in-memory server")


class ThreeNodes(InspectionCase):
    def test_free_a_queue_and_lose_nodes(self):
        with lqcluster.Cluster() as cluster:
            nodes = cluster.running()
            self.environment["LOQUET_ENDPOINTS"] = ",".join("%s:%d" % node.client for node in nodes)
            self.environment["LOQUET_ADMIN"] = ",".join("%s:%d" % node.admin for node in nodes)
            self.output("cluster", "raise")
            key, token = self.free_a_queue()
            self.lose_a_lock()
            leader = cluster.wait_for_leader()
            leader.freeze()
            self.assertEqual(self.ask("why", key, token)["result"], "forced")
            second = cluster.wait_for_leader(other_than=leader)
            self.until(lambda: self.ask("top", "--interval", 0.1)["unreachable"] == [leader.id], "top names the frozen node")
            self.assertEqual(self.ask("top", "--interval", 0.1)["counters"]["lost_locks"], 1)
            self.assertEqual(self.ask("force-release", "-y", "other")["result"], "released")
            second.kill()
            leader.kill()
            self.until(lambda: self.ask("locks")["outdated"], "the last node doubts itself")
