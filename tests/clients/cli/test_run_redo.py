"""Tests `loquet run --redo` and LOQUET_RUN_LAUNCHED."""

import json

from tests.clients.cli.oncecase import JOB, Network, OnceCase
from tests.support import lqmanual, lqruns

DAY_MS = 86_400_000
SILENT = (0, "", "")
LAUNCHED = 'echo "${LOQUET_RUN_LAUNCHED-unset}"'
ROWS = [(78, "nothing_to_redo", "has no run to repeat"), (70, "too_late", "because the later run"), (78, "clock", "lies in the future")]


class ClockBehind(Network):
    """After the first query, the server's clock seems to be a year behind."""

    def tamper(self, match):
        self.shift = (365 * DAY_MS if self.steps else 0,) * 3
        return super().tamper(match)


class RedoCase(OnceCase):
    def library(self, days_ago=1):
        """A client that records runs as the libraries do: without a host in its name, or a window of the calendar."""
        host = self.enterContext(lqruns.Host(self.server.address, "app"))
        host.launched_ms -= days_ago * DAY_MS
        return host

    def redo(self, *options, job=JOB):
        return self.start("run", "--redo", *options, "job", "--", "sh", "-c", job, "sh", "redo", cwd=self.folder)

    def assertRefused(self, run, result):
        """Returns the JSON object of a call that the manual's table lists, and that has not started the job."""
        status, _, err = run.end()
        report = json.loads(err)
        self.assertEqual([row[:2] for row in ROWS if row[2] in report["message"]], [(status, result)])
        self.assertEqual((report["result"], self.starts()), (result, []))
        return report


class Repeats(RedoCase):
    def test_last_nights_run_leaves_tonights_alone(self):
        yesterday = self.network()
        yesterday.shift = (-DAY_MS,) * 3
        self.let_exit(3)
        self.assertEqual(self.call("a", network=yesterday).end()[0], 3)
        self.assertEqual(self.call("b", "--redo", "--take-over").end()[0], 3)
        self.let_exit(0)
        self.assertEqual(self.call("c", "--redo").end(), SILENT)
        run = self.assertRunSucceeded(attempts=3)
        self.assertEqual((self.call("d").end(), self.starts()), (SILENT, ["a", "b", "c", "d"]))
        self.assertGreaterEqual(self.assertRunSucceeded(attempts=1)["launched_ms"], run["launched_ms"] + DAY_MS)

    def assertRunSucceeded(self, attempts):
        run = self.report("--redo", code=78)["run"]
        self.assertEqual((run["exit"], run["attempts"], run["success_ms"]), (0, attempts, run["launched_ms"]))
        return run

    def test_a_lost_run_of_a_library_in_any_zone(self):
        host = self.library(days_ago=30)
        host.run("job", None)
        self.environment["TZ"] = "Europe/Nowhere"
        self.assertEqual(self.redo(job=LAUNCHED).end(), (0, f"{host.launched_ms // 1000}\n", ""))
        self.assertEqual(self.assertRunSucceeded(attempts=2)["launched_ms"], host.launched_ms)

    def test_the_schedule_is_neither_needed_nor_sent(self):
        self.assertEqual(self.call("a", job="false").end()[0], 1)
        network = self.network()
        for options in (), ("--at", "09:00,17:30", "--overdue-after", "1h"), ("--once-per", "7d", "--at", "02:00"), ("--timeout", "1m"):
            self.assertEqual(self.redo("--endpoints", network.endpoint, *options, job="false").end(), (1, "", ""), options)
        self.assertEqual(self.loquet("forget", "--endpoints", network.endpoint, "job"), SILENT)
        self.assertEqual((set(network.schedules), network.steps[-1]), ({None}, lqruns.FORGET))

    def test_a_run_that_fails_during_the_wait(self):
        host = self.library()
        host.begin("job")
        self.assertEqual(self.redo("-n").end()[0], 75)
        run = self.redo(job="true")
        self.until_queued(1)
        host.step("job", lqruns.FINISH, 1)
        host.let_go("job")
        self.assertEqual(run.end(), SILENT)
        self.assertRunSucceeded(attempts=2)


class Refusals(RedoCase):
    def test_no_record(self):
        self.assertNotIn("run", self.assertRefused(self.redo("--json", "--once-per", "1d"), "nothing_to_redo"))
        self.assertSays(self.redo("--quiet", "-E", 0).end(), 78, "no record", "leave out --redo")

    def test_a_success_even_while_the_key_is_held(self):
        self.library().run("job")
        self.take("job")
        self.assertEqual(self.assertRefused(self.redo("--json"), "nothing_to_redo")["run"]["name"], "127.0.0.1 app")
        self.assertSays(self.redo("--quiet").end(), 78, "succeeded on app", "leave out --redo")

    def waiting_for(self, host):
        host.begin("job")
        run = self.redo("--json")
        self.until_queued(1)
        return run

    def test_a_success_or_a_deletion_during_the_wait(self):
        for days_ago, kind in (2, lqruns.FINISH), (1, lqruns.FORGET):
            host = self.library(days_ago)
            run = self.waiting_for(host)
            host.step("job", kind)
            host.let_go("job")
            self.assertRefused(run, "nothing_to_redo")

    def test_a_later_run_that_begins_during_the_wait(self):
        host = self.library()
        run = self.waiting_for(host)
        host.launched_ms += DAY_MS
        host.step("job", lqruns.BEGIN)
        host.let_go("job")
        self.assertEqual(self.assertRefused(run, "too_late")["run"]["launched_ms"], host.launched_ms)

    def test_a_launch_in_the_servers_future(self):
        self.library().run("job", 1)
        network = self.network(ClockBehind)
        self.assertRefused(self.redo("--json", "--endpoints", network.endpoint), "clock")

    def test_options_that_make_no_sense(self):
        for options in ("--also", "b"), ("--limit", 2), ("--pool", 2), ("--shared",), ("--keep-at-least", "1m"), ("--wait", "forever"):
            self.assertSays(self.redo(*options).end(), 64, "--redo", options[0])
        self.assertSays(self.loquet("acquire", "--redo", "job"), 64, "--redo")

    def test_troubleshooting_has_every_message(self):
        spans = lqmanual.section("docs/operate/troubleshooting.md", "A scheduled job did not run").spans
        self.assertEqual([words for _, _, words in ROWS if words not in spans], [])


class Launch(RedoCase):
    def test_all_attempts_get_the_launch_of_the_first(self):
        self.environment["LOQUET_RUN_LAUNCHED"] = "5"
        earlier = self.network()
        earlier.shift = (0, 0, -3_600_000)
        first = self.call("a", "--at", "any", job=LAUNCHED + "; false", network=earlier).end()[1]
        second = self.call("b", "--at", "any", "--take-over", job=LAUNCHED).end()[1]
        self.assertEqual([first, second], ["%d\n" % (self.report("--at", "any", code=0)["run"]["launched_ms"] // 1000)] * 2)

    def test_a_plain_run_passes_on_what_it_inherits(self):
        self.assertEqual(self.output("run", "job", "-c", LAUNCHED), "unset\n")
        self.environment["LOQUET_RUN_LAUNCHED"] = "5"
        self.assertEqual(self.output("run", "job", "-c", LAUNCHED), "5\n")
