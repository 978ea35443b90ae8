"""Tests how `loquet run --once-per` compares a call with the latest run. tests/unit/cli/test_cli_period.c has the limits."""

import pathlib
import socket

from tests.clients.cli.clicase import zone_at, zones_at
from tests.clients.cli.oncecase import OnceCase
from tests.support import lqmanual

MINUTE, HOUR, DAY = 60_000, 3_600_000, 86_400_000
SILENT = (0, "", "")


class Ticks(OnceCase):
    def set_local_time(self, hour, minute):
        self.environment["TZ"] = zone_at(hour, minute)

    def earlier(self, launch_ms, window_ms=0):
        network = self.network()
        network.shift = (-window_ms, -window_ms, -launch_ms)
        return network

    def call_before_midnight(self, host):
        self.set_local_time(0, 0)
        return self.call(host, network=self.earlier(2 * MINUTE, DAY))

    def test_host_that_is_late_finds_the_run_of_the_day_before(self):
        first = self.call_before_midnight("a")
        self.until_started("a")
        waiting = self.call("b", "--take-over")
        self.until_queued(1)
        self.let_exit()
        self.assertEqual(first.end(), SILENT)
        for run in waiting, self.call("c"):
            self.assertSays(run.end(), 0, "already done", "succeeded on a ")
        self.assertEqual(self.starts(), ["a"])

    def test_host_that_is_late_takes_over_without_using_up_the_next_day(self):
        self.let_exit(3)
        self.call_before_midnight("a").end()
        self.assertSays(self.call("b").end(), 70, "is unfinished")
        self.let_exit(0)
        self.assertEqual(self.call("b", "--take-over").end(), SILENT)
        self.assertEqual(self.report(code=0)["run"]["attempts"], 2)

    def test_own_test_by_hand_does_not_cancel_the_next_tick(self):
        self.let_exit()
        self.assertEqual(self.call_before_midnight("a").end(), SILENT)
        self.assertEqual((self.call("a").end(), self.starts()), (SILENT, ["a", "a"]))

    def test_hosts_that_share_a_name_are_told_apart(self):
        self.let_exit()
        for name in "billing", "team/1 billing", "x" * 200:
            self.loquet("forget", "job")
            self.set_local_time(0, 0)
            network = self.earlier(2 * MINUTE, DAY)
            network.host = b"#" * len(socket.gethostname())
            self.assertEqual(self.call(name, network=network).end(), SILENT)
            self.assertSays(self.call(name).end(), 0, "already done", " on #")

    def call_five_hours_ago(self, host, hours_east):
        """Later calls come from a zone in which it is 02:00 now, and this one from that many hours east of it."""
        self.environment["TZ"], own = zones_at(2, 0, hours_east, 0)
        run = self.call(host, network=self.earlier(5 * HOUR))
        self.environment["TZ"] = own
        return run

    def test_same_schedule_in_another_zone_is_refused(self):
        self.let_exit()
        self.assertEqual(self.call_five_hours_ago("x" * 200, 5).end(), SILENT)
        words = lqmanual.span("docs/operate/troubleshooting.md", "A scheduled job did not run", "in another")
        self.assertSays(self.call("b").end(), 78, words, "loquet forget")
        self.assertEqual((self.report("--take-over", code=78)["result"], len(self.starts())), ("time_zone", 1))

    def test_zones_are_compared_under_the_lock_too(self):
        self.let_exit()
        connection, token = self.take("job")
        first = self.call_five_hours_ago("a", 5)
        self.until_queued(1)
        second = self.call("b", "--take-over")
        self.until_queued(2)
        connection.release(b"job", token)
        self.assertEqual((first.end()[0], second.end()[0], self.starts()), (0, 78, ["a"]))

    def test_run_by_hand_in_another_zone_does_not_cancel_the_next_tick(self):
        self.let_exit()
        self.assertEqual(self.call_five_hours_ago("a", -6).end(), SILENT)
        self.assertEqual((self.call("b").end(), self.starts()), (SILENT, ["a", "b"]))

    def test_second_job_on_a_copied_key_is_not_skipped_in_silence(self):
        def call(name):
            path = pathlib.Path(self.folder, name)
            path.write_text("#!/bin/sh\n")
            path.chmod(0o755)
            environment = {**self.environment, "PATH": f"{self.folder}:{self.environment['PATH']}"}
            return self.loquet("run", "--once-per", "1d", "job", "--", "timeout", "-v", "-k", "1m", "6h", name, env=environment)

        self.assertEqual(call("backup"), SILENT)
        self.assertSays(call("backup"), 0, "already done", "That is this host")
        self.assertSays(call("report"), 0, "already done", " backup UTC", "give each job its own key")
        self.assertNotIn("another program", self.loquet("run", "--once-per", "1d", "job", "--", "timeout", "6h", "./not-on-this-host")[2])

    def test_period_that_is_longer_than_the_schedules_is_not_silent(self):
        self.let_exit()
        self.set_local_time(12, 4)
        self.assertEqual(self.call("a", "--once-per", "10m", network=self.earlier(4 * MINUTE)).end(), SILENT)
        self.assertSays(self.call("b", "--once-per", "10m").end(), 0, "already done", "with --at")
