"""`loquet runs`, and the runs in `loquet show` and `loquet why`."""

import os
import termios
import time
import unittest

from tests.clients.cli.clicase import CliCase
from tests.clients.cli.fake_locks_api import EVIL, FakeNodeCase
from tests.clients.cli.test_slew import IS_SANITIZED
from tests.cluster.jepsen import clocks
from tests.support import lqadmin, lqcluster, lqruns

LAUNCHED_MS = 1_767_578_401_000  # 2026-01-05 02:00:01 UTC
RUN = {"state": "failed", "name": "10.0.0.3 web1", "launched_ms": LAUNCHED_MS, "attempts": 2, "success_ms": LAUNCHED_MS - 86_400_000,
       "exit": 3, "duration_ms": 720_000}  # fmt: skip
HOUR_S, DAY_S, DAY_MS = 3600, 86_400, 86_400_000
FRIDAY_MS = 1_799_370_000_000  # 2027-01-08 02:00 in Paris
PARIS = "CET-1CEST,M3.5.0,M10.5.0/3"


def row(state: str, due_ms: int, **more: object) -> dict:
    return {"state": state, "count": 1, "first_ms": due_ms, "launched_ms": due_ms, **more}


FAILED = row("failed", FRIDAY_MS - 3 * DAY_MS, started_ms=FRIDAY_MS - 3 * DAY_MS, name="10.0.0.2 web-2/81 backup", exit=3,
             duration_ms=40_000)  # fmt: skip
BACKUP = {"state": "succeeded", "name": "10.0.0.1 web-1/7349 backup", "launched_ms": FRIDAY_MS, "attempts": 1, "success_ms": FRIDAY_MS,
          "exit": 0, "duration_ms": 720_000, "started_ms": FRIDAY_MS + 1500, "next_ms": FRIDAY_MS + DAY_MS, "overdue": False,
          "unwatched": None, "last_problem": FAILED}  # fmt: skip
SITEMAP = BACKUP | {"state": "running", "name": "10.0.0.3 web-3/5", "launched_ms": FRIDAY_MS - 29 * 3600_000, "exit": None,
                    "duration_ms": None, "next_ms": FRIDAY_MS - 28 * 3600_000, "overdue": True, "last_problem": None}  # fmt: skip


class RealServers(CliCase):
    serverless = True

    def use(self, nodes, addresses):
        self.environment["LOQUET_ADMIN"] = ",".join("%s:%d" % node.admin for node in nodes)
        self.environment["LOQUET_ENDPOINTS"] = ",".join("%s:%d" % address for address in addresses)

    def test_every_node_shows_the_runs_of_the_command(self):
        cluster = self.enterContext(lqcluster.Cluster())
        nodes = cluster.running()
        self.use(nodes, [node.client for node in nodes])
        self.assertIn("no key has a run: only scheduled jobs record one, as with loquet run --once-per\nas of", self.output("runs"))
        self.assertIsNone(self.ask("show", "good")["run"])
        before_ms = 1000 * time.time() - 1000
        for key, status in (("good", 0), ("bad", 3)):
            words = ("--once-per", "1d", "--at", "any", "--name", "web1", key, "--", "sh", "-c", f"exit {status}")
            self.assertEqual(self.loquet("run", *words)[0], status)
        self.until(lambda: all(node.see("lock", key="bad")["run"] and not node.see("locks")["locks"] for node in nodes), "no node lags")
        bad, good = runs = self.ask("runs")["runs"]
        self.assertEqual([(run["key"], run["state"], run["exit"], run["success_ms"]) for run in runs],
                         [("bad", "failed", 3, None), ("good", "succeeded", 0, good["launched_ms"])])
        self.assertTrue(before_ms <= good["launched_ms"] <= bad["launched_ms"] <= 1000 * time.time())
        self.assertEqual({"key": "bad", **self.ask("show", "bad")["run"]}, bad | {"past": []})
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
        self.assertIn("\nnot watched: ShedLock does not report its schedule\n", shown)

    def test_why_names_the_result_of_the_run(self):
        server = self.enterContext(lqadmin.Single())
        self.use([server], [server.address])
        first, second = (self.enterContext(lqruns.Host(server.address, name)) for name in ("web1", "web2"))
        first.begin("warehouse", lease_ms=1000)
        first.run("invoices", 3)
        for key in (b"warehouse", b"invoices"):  # as a host does that only waits for the result
            second.release(key, second.share(key, 1, 10_000, 10_000).token)
        lost, failed = self.output("why", "warehouse"), self.output("why", "invoices")
        self.assertRegex(lost, r"^the latest run, due at .*, was lost without a result on web1 .*\n.* The holder probably died")
        self.assertNotIn("minimum hold", lost)
        self.assertRegex(failed, r"^the latest run, due at .*, failed with exit code 3 on web1 ")
        self.assertEqual([self.ask("why", key)["run"]["state"] for key in ("warehouse", "invoices")], ["lost", "failed"])
        self.assertNotIn("run", self.ask("why", "plain", code=70))

    def test_pages_of_the_longest_keys_under_the_longest_prefix(self):
        server = self.enterContext(lqadmin.Single())
        self.use([server], [server.address])
        host, prefix = self.enterContext(lqruns.Host(server.address)), "\u00e9" * 511
        keys = [prefix + chr(0x100 + n) for n in range(70)]
        for key in ("a", *keys):
            host.run(key)
        self.assertEqual([run["key"] for run in self.ask("runs", prefix)["runs"]], keys)
        lines = self.output("runs").splitlines()
        self.assertEqual([line.split()[0].strip("'") for line in lines[:73]], ["KEY", "a", *keys, "71"])


@unittest.skipIf(IS_SANITIZED, "sanitizers want to be loaded first")
@unittest.skipIf(clocks.library() is None, "there is no libfaketime (package libfaketime)")
class EarlierDays(CliCase):
    """The hosts' clocks are set back, and the nightly jobs were last due five hours ago."""

    def setUp(self):
        super().setUp()
        self.environment.update(TZ="UTC", LOQUET_ADMIN="%s:%d" % self.server.admin)
        self.due_s = int(time.time()) // 60 * 60 - 5 * HOUR_S
        self.nightly = ("--once-per", "1d", "--at", time.strftime("%H:%M", time.gmtime(self.due_s)))

    def call(self, key, days_ago, *options, job="true"):
        clock = clocks.WallClock(self.folder, days_ago)
        clock.jump(self.due_s - days_ago * DAY_S - int(time.time()))
        return self.start("run", *(options or self.nightly), key, "--", "sh", "-c", job, env={**self.environment, **clock.environment()})

    def due(self, days_ago):
        return time.strftime("%F %R", time.gmtime(self.due_s - days_ago * DAY_S))

    def overdue(self):
        return [run["key"] for run in self.ask("runs")["runs"] if run["overdue"]]

    def test_failed_and_missed_nights_stay_visible(self):
        for days_ago, status in ((37, 3), *((days_ago, 0) for days_ago in range(34, -1, -1))):
            self.assertEqual(self.call("nightly", days_ago, job=f"exit {status}").end()[0], status)
        self.assertRegex(self.output("show", "nightly"),
                         rf"\n5 succeeded +{self.due(34)} to {self.due(30)}\n"
                         rf"missed +from {self.due(36)}\nfailed +{self.due(37)} .* 3\b")
        past = self.ask("show", "nightly")["run"]["past"]
        self.assertEqual((len(past), sum(each["count"] for each in past)), (32, 36))
        self.assertRegex(self.output("runs"), rf"\nnightly +succeeded +{self.due(0)} +{self.due(-1)} +missed {self.due(36)} ")

    def test_a_job_that_no_longer_starts_is_overdue(self):
        for key, days_ago, *options in (("removed", 1), ("healthy", 0), ("patient", 1, *self.nightly, "--overdue-after", "12h"),
                                        ("irregular", 9, *self.nightly, "--overdue-after", "never"),
                                        ("interval", 2, "--once-per", "1d", "--at", "any")):
            self.assertEqual(self.call(key, days_ago, *options).end()[0], 0)
        self.assertEqual(self.overdue(), ["removed"])
        self.assertRegex(self.output("runs"), r"\nremoved +succeeded, overdue .*\n5 jobs, 1 overdue; times are UTC\+0000\n"
                                              r"not watched \('irregular'\): the job has --overdue-after never\n")
        for command in ("show", "why"):
            self.assertIn("\noverdue: the next run has not begun.", self.output(command, "removed"))

    def test_a_job_that_hangs_is_overdue_until_its_next_run(self):
        hung = self.call("sitemap", 1, job="exec sleep 100")
        self.until(lambda: self.overdue() == ["sitemap"], "the job has begun")
        self.assertRegex(self.output("runs"), r"\nsitemap +running, overdue ")
        self.assertIn("\noverdue: the latest run has not ended", self.output("show", "sitemap"))
        hung.terminate()
        hung.end()
        self.assertEqual((self.call("sitemap", 0).end()[0], self.overdue()), (0, []))


class FakeServers(FakeNodeCase):
    def setUp(self):
        super().setUp()
        self.environment["TZ"] = "EST5"

    def serve(self, node, run, key="nightly", **page):
        node.routes["/v1/runs"] = lambda _: (200, {"as_of": node.as_of, "next": None, "runs": [{"key": key, **run}], **page})
        node.routes["/v1/lock"] = lambda query: (200, {**node.lock(query)[1], "run": run})

    def serve_jobs(self, **jobs):
        """Returns the lines of `loquet runs` above the one that names the node."""
        (node,) = self.start_fakes("leader")
        self.environment["TZ"] = PARIS
        self.serve(node, RUN, runs=[{"key": key, **run} for key, run in jobs.items()])
        return self.output("runs").splitlines()[:-1]

    def shown(self, run, zone=PARIS):
        """Returns the paragraph of `loquet show` about the runs."""
        (node,) = self.start_fakes("leader")
        self.environment["TZ"] = zone
        self.serve(node, run)
        return self.output("show", "nightly").split("\n\n")[1].splitlines()

    def test_the_list_of_jobs(self):
        self.assertEqual(self.serve_jobs(backup=BACKUP, sitemap=SITEMAP), [
            "KEY      LATEST RUN        DUE               NEXT              LAST PROBLEM             HOST",
            "backup   succeeded         2027-01-08 02:00  2027-01-09 02:00  failed 2027-01-05 02:00  web-1",
            "sitemap  running, overdue  2027-01-06 21:00  2027-01-06 22:00  -                        web-3",
            "2 jobs, 1 overdue; times are UTC+0100"])
        self.assertEqual(self.ask("runs")["runs"][0], {"key": "backup", **BACKUP})

    def test_the_list_fits_a_narrow_terminal(self):
        self.serve_jobs(backup=BACKUP, sitemap=SITEMAP)
        screen, terminal = os.openpty()
        with open(screen) as lines, open(terminal, "w") as output:
            termios.tcsetwinsize(terminal, (24, 80))
            self.assertEqual(self.loquet("runs", stdout=output)[0], 0)
            self.assertEqual([next(lines).rstrip() for _ in range(6)], [
                "KEY      LATEST RUN        DUE               NEXT",
                "backup   succeeded         2027-01-08 02:00  2027-01-09 02:00",
                "    last problem: failed 2027-01-05 02:00",
                "    host: web-1",
                "sitemap  running, overdue  2027-01-06 21:00  2027-01-06 22:00",
                "    host: web-3"])

    def test_the_list_says_why_jobs_are_not_watched(self):
        jobs = {reason: BACKUP | {"next_ms": None, "unwatched": reason, "last_problem": None}
                for reason in ("level", "never", "shedlock", "no_schedule")}
        lines = self.serve_jobs(**jobs, rare=jobs["never"], old=RUN)
        self.assertEqual([line.partition("not watched")[2].split()[0] for line in lines[1:7]], list("?----?"))
        for words in ("('old'): the server is too old", "('level'): the cluster is below feature level 8",
                      "('never' and 1 more): the job has --overdue-after never", "('shedlock'): ShedLock",
                      "('no_schedule'): the latest run began on an old client"):
            self.assertIn("not watched " + words, " ".join(lines))

    def test_the_runs_of_one_job(self):
        past = [row("missed", FRIDAY_MS - 2 * DAY_MS), FAILED,
                row("lost", FRIDAY_MS - 4 * DAY_MS, started_ms=FRIDAY_MS - 3 * DAY_MS - 3600_000, name="::1 a/b on c"),
                FAILED | {"count": 2, "first_ms": FRIDAY_MS - 6 * DAY_MS, "launched_ms": FRIDAY_MS - 5 * DAY_MS},
                row("succeeded", FRIDAY_MS - 7 * DAY_MS, count=61, first_ms=FRIDAY_MS - 67 * DAY_MS, exit=0)]
        self.assertEqual(self.shown(BACKUP | {"past": past}), [
            "RUN           DUE               STARTED             TOOK  EXIT  HOST",
            "succeeded     2027-01-08 02:00  02:00             12 min     0  web-1",
            "missed        from 2027-01-06 02:00",
            "failed        2027-01-05 02:00  02:00               40 s     3  web-2",
            "lost          2027-01-04 02:00  2027-01-05 01:00       -     -  a/b on c",
            "2 failed      2027-01-02 02:00 to 2027-01-03 02:00, exit code 3",
            "61 succeeded  2026-11-02 02:00 to 2027-01-01 02:00",
            "next run: 2027-01-09 02:00 UTC+0100",
            "latest run: attempt 1, on web-1/7349 backup (10.0.0.1)"])
        self.assertEqual(self.ask("show", "nightly")["run"]["past"], past)

    def test_times_before_a_change_of_the_clocks_are_marked(self):
        summer_ms = FRIDAY_MS - 80 * DAY_MS - 3600_000
        run = BACKUP | {"last_problem": FAILED | row("failed", summer_ms, started_ms=summer_ms)}
        lines = self.serve_jobs(backup=run)
        self.assertIn(" 2027-01-09 02:00  failed 2026-10-20 02:00 UTC+0200 ", lines[1])
        self.assertEqual(lines[2], "1 job; times are UTC+0100 unless marked")
        self.assertEqual(self.shown(run | {"past": [run["last_problem"]]})[1:4], [
            "succeeded  2027-01-08 02:00           02:00    12 min     0  web-1",
            "failed     2026-10-20 02:00 UTC+0200  02:00      40 s     3  web-2",
            "next run: 2027-01-09 02:00 UTC+0100"])

    def test_a_server_without_past_runs(self):
        self.assertEqual(self.shown(RUN | {"name": "10.0.0.3 " + "long" * 9}, "EST5"), [
            "RUN     DUE                  STARTED    TOOK  EXIT",
            "failed  2026-01-04 21:00:01  ?        12 min     3",
            "    host: " + "long" * 9,
            "times are UTC-0500",
            "not watched: the server is too old for that. Upgrade the servers, and run loquet",
            "cluster raise",
            f"latest run: attempt 2, on {'long' * 9} (10.0.0.3)",
            "last success: 2026-01-03 21:00:01"])
        nameless = {"state": "lost", "name": None, "launched_ms": 1 << 53, "attempts": 1, "success_ms": None}
        self.assertRegex(self.serve_jobs(nightly=nameless)[1], r"^nightly +lost +\+?287396-\S+ \S+ +not watched +\? +\?$")

    def test_text_from_clients_and_later_releases_is_escaped(self):
        (node,) = self.start_fakes("leader")
        evil = {"state": EVIL * 99, "name": EVIL * 99, "remote_address": EVIL, "new": 1}
        past = {"unwatched": EVIL, "last_problem": FAILED | evil, "past": [FAILED | evil, FAILED | evil | {"count": 2}]}
        self.serve(node, RUN | evil | past, EVIL)
        for words in (("runs",), ("show", "k"), ("why", "k")):
            for options in ((), ("--json",)):
                self.assertText(self.loquet(*words, *options)[1])
        self.assertIn("not watched: this program does not know", self.output("show", "k"))
        self.assertEqual(self.ask("runs")["runs"][0]["key"], EVIL)

    def test_invalid_responses_are_refused(self):
        (node,) = self.start_fakes("leader")
        for field in ({"state": None}, {"name": 5}, {"launched_ms": (1 << 53) + 1}, {"success_ms": 1 << 62}, {"attempts": -1},
                      {"exit": "3"}, {"duration_ms": 0.5}, {"next_ms": 1 << 62}, {"started_ms": "1"}, {"overdue": 1}, {"unwatched": 8},
                      {"last_problem": {}}, {"past": {}}, {"past": [FAILED | {"count": 0}]}, {"past": [FAILED | {"first_ms": 1 << 62}]},
                      {"past": [FAILED] * 251}):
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
