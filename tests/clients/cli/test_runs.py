"""`loquet runs`, and the run in `loquet show`."""

import time

from tests.clients.cli.clicase import CliCase
from tests.clients.cli.fake_locks_api import EVIL, FakeNodeCase
from tests.support import lqadmin, lqcluster, lqruns

LAUNCHED_MS = 1_767_578_401_000  # 2026-01-05 02:00:01 UTC
RUN = {"state": "failed", "name": "10.0.0.3 web1", "launched_ms": LAUNCHED_MS, "attempts": 2, "success_ms": LAUNCHED_MS - 86_400_000,
       "exit": 3, "duration_ms": 720_000}  # fmt: skip


class RealServers(CliCase):
    serverless = True

    def use(self, nodes, addresses):
        self.environment["LOQUET_ADMIN"] = ",".join("%s:%d" % node.admin for node in nodes)
        self.environment["LOQUET_ENDPOINTS"] = ",".join("%s:%d" % address for address in addresses)

    def test_every_node_shows_the_runs_of_the_command(self):
        cluster = self.enterContext(lqcluster.Cluster())
        nodes = cluster.running()
        self.use(nodes, [node.client for node in nodes])
        self.assertIn("no key has a run: only scheduled jobs record one, as with loquet run --once-per\n0 runs, as of", self.output("runs"))
        self.assertIsNone(self.ask("show", "good")["run"])
        before_ms = 1000 * time.time() - 1000
        for key, status in (("good", 0), ("bad", 3)):
            self.assertEqual(self.loquet("run", "--once-per", "1d", "--name", "web1", key, "--", "sh", "-c", f"exit {status}")[0], status)
        self.until(lambda: all(node.see("lock", key="bad")["run"] and not node.see("locks")["locks"] for node in nodes), "no node lags")
        bad, good = runs = self.ask("runs")["runs"]
        self.assertEqual([(run["key"], run["state"], run["exit"], run["success_ms"]) for run in runs],
                         [("bad", "failed", 3, None), ("good", "succeeded", 0, good["launched_ms"])])
        self.assertTrue(before_ms <= good["launched_ms"] <= bad["launched_ms"] <= 1000 * time.time())
        self.assertEqual({"key": "bad", **self.ask("show", "bad")["run"]}, bad)
        self.assertNotRegex(self.output("show", "good"), "(?i)last success")
        self.assertRegex(self.output("show", "bad"), "(?is)failed.*last success.*none")
        for node in nodes:
            self.use([node], [node.client])
            self.assertEqual(self.ask("runs")["runs"], runs)
        self.assertIn("no key that starts with 'g*' has a run (the prefix is not a glob pattern)", self.output("runs", "g*"))
        self.assertSays(self.loquet("runs", "a\nb"), 64, "invalid prefix")

    def test_a_run_of_shedlock_shows_no_failure(self):
        server = self.enterContext(lqadmin.Single())
        self.use([server], [server.address])
        self.enterContext(lqruns.Host(server.address, "web1 (ShedLock)")).run("job", None)
        self.assertRegex(self.output("runs"), r"\njob +started ")
        shown = self.output("show", "job")
        self.assertIn("\nstarted ", shown)
        self.assertNotRegex(shown, "(?i)last success|lost")

    def test_pages_of_the_longest_keys_under_the_longest_prefix(self):
        server = self.enterContext(lqadmin.Single())
        self.use([server], [server.address])
        host, prefix = self.enterContext(lqruns.Host(server.address)), "\u00e9" * 511
        keys = [prefix + chr(0x100 + n) for n in range(70)]
        for key in ("a", *keys):
            host.run(key)
        self.assertEqual([run["key"] for run in self.ask("runs", prefix)["runs"]], keys)
        lines = self.output("runs").splitlines()
        self.assertEqual([line.split()[0].strip("'") for line in lines], ["KEY", "a", *keys, "71"])


class FakeServers(FakeNodeCase):
    def setUp(self):
        super().setUp()
        self.environment["TZ"] = "EST5"

    def serve(self, node, run, key="nightly", **page):
        node.routes["/v1/runs"] = lambda _: (200, {"as_of": node.as_of, "next": None, "runs": [{"key": key, **run}], **page})
        node.routes["/v1/lock"] = lambda query: (200, {**node.lock(query)[1], "run": run})

    def test_the_tables(self):
        (node,) = self.start_fakes("leader")
        self.serve(node, RUN)
        self.assertEqual(self.output("runs").splitlines()[:2], [
            "KEY      LATEST RUN  LAUNCHED                        TOOK  EXIT  ATTEMPTS  HOST",
            "nightly  failed      2026-01-04 21:00:01 UTC-0500  12 min     3         2  web1 (10.0.0.3)"])
        self.assertEqual(self.output("show", "nightly").splitlines()[2:6], [
            "LATEST RUN  LAUNCHED                        TOOK  EXIT  ATTEMPTS",
            "failed      2026-01-04 21:00:01 UTC-0500  12 min     3         2",
            "    host: web1 (10.0.0.3)",
            "    last success: 2026-01-03 21:00:01 UTC-0500"])
        self.serve(node, {"state": "lost", "name": None, "launched_ms": 1 << 53, "attempts": 1, "success_ms": None})
        self.assertRegex(self.output("runs"), r"nightly +lost +287396-\S+ \S+ \S+ +- +- +1  \?\n")

    def test_text_from_clients_and_later_releases_is_escaped(self):
        (node,) = self.start_fakes("leader")
        self.serve(node, RUN | {"state": EVIL * 99, "name": EVIL * 99, "remote_address": EVIL, "new": 1}, EVIL)
        for words in (("runs",), ("runs", "--json"), ("show", "k"), ("show", "k", "--json")):
            self.assertText(self.output(*words))
        self.assertEqual(self.ask("runs")["runs"][0]["key"], EVIL)

    def test_invalid_responses_are_refused(self):
        (node,) = self.start_fakes("leader")
        for field in ({"state": None}, {"name": 5}, {"launched_ms": (1 << 53) + 1}, {"success_ms": 1 << 62}, {"attempts": -1},
                      {"exit": "3"}, {"duration_ms": 0.5}):
            self.serve(node, RUN | field)
            for words in (("runs",), ("show", "k")):
                self.assertSays(self.loquet(*words), 69, "unexpected response")
        for page in ({"key": ""}, {"key": "k" * 1025}, {"next": "k" * 1025}, {"next": 1}, {"runs": {}}, {"runs": [7]},
                     {"runs": [{"key": "k", **RUN}] * 251}):
            self.serve(node, RUN, **page)
            self.assertSays(self.loquet("runs"), 69, "unexpected response")

    def test_a_list_that_never_ends(self):
        (node,) = self.start_fakes("leader")
        self.serve(node, RUN, next="nightly")
        outcome = self.loquet("runs", timeout=120)
        self.assertSays(outcome, 69, "does not end")
        self.assertEqual(outcome[1], "")

    def test_another_node_repeats_a_list_that_was_cut_off(self):
        leader, follower = self.start_fakes("leader", "follower")
        self.serve(leader, RUN, "first", next="first")
        self.serve(follower, RUN, "whole")
        page = leader.routes["/v1/runs"]
        leader.routes["/v1/runs"] = lambda query: page(query) if len(leader.asked("/v1/runs")) == 1 else None
        self.assertEqual([run["key"] for run in self.ask("runs")["runs"]], ["whole"])

    def test_a_node_that_is_cut_off_may_be_stale(self):
        (node,) = self.start_fakes("follower")
        node.cut_off()
        self.serve(node, RUN)
        self.assertSays(self.loquet("runs"), 0, "no leader")
        self.assertTrue(self.ask("runs")["outdated"])

    def test_servers_without_the_route(self):
        _, upgraded = self.start_fakes("leader", "follower")
        self.assertSays(self.loquet("runs"), 69, "does not support this request")
        self.assertEqual(self.ask("runs", code=69)["result"], "unsupported")
        self.assertIsNone(self.ask("show", "k")["run"])
        self.assertNotIn("RUN", self.output("show", "k"))
        self.serve(upgraded, RUN, runs=[])
        self.assertEqual(self.ask("runs")["runs"], [])
