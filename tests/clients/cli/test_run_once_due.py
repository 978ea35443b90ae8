"""Tests `loquet run --once-per --at`. tests/unit/cli/test_cli_period.c checks the due times themselves."""

import calendar
import re
import struct
import time
import unittest

from tests.clients.cli.clicase import TERM
from tests.clients.cli.oncecase import Network, OnceCase, due
from tests.clients.cli.test_slew import IS_SANITIZED
from tests.cluster.jepsen import clocks

MINUTE, HOUR, DAY = 60, 3600, 86400
SILENT = (0, "", "")
SHOW = 'echo "$LOQUET_RUN_LAUNCHED $LOQUET_RUN_ATTEMPT ${TZ-unset}"'
NO_OFFSET = -2**31


class SlowServers(Network):
    """Makes the first `count` answers those of servers whose clocks are `behind`, and which refuse the launch."""

    behind, count = 150, 2

    def refuse(self, match):
        self.count -= 1
        return match[1] + struct.pack(">BQ", 5, int((time.time() - self.behind) * 1000)) if self.count >= 0 else match[0]

    def change(self, client, direction, data):
        data = super().change(client, direction, data)
        return re.sub(rb"(r.{16}\x00\x00\x27)\x04.{8}", self.refuse, data, flags=re.S) if direction == "down" else data


class Due(OnceCase):
    def test_catch_up_leaves_the_next_night_its_run(self):
        at, tonight = due(0)
        last_night = self.network()
        last_night.shift = (-1000 * DAY,) * 3
        self.let_exit()
        self.assertEqual([self.call("a", "--at", at, network=last_night).end(), self.call("b", "--at", at).end()], [SILENT] * 2)
        self.assertEqual((self.call("c", "--at", at).end(), self.starts()), (SILENT, ["a", "b"]))
        self.assertEqual(self.report("--at", at, code=0)["run"]["launched_ms"], 1000 * tonight)

    def test_late_job_and_its_repeat_get_the_due_time_but_not_the_zone(self):
        at, moment = due(10 * HOUR, "%H:%M Asia/Tokyo", east=9 * HOUR)
        self.assertEqual(self.call("a", "--at", at, job=SHOW + "; false").end(), (1, f"{moment} 1 {self.environment['TZ']}\n", ""))
        del self.environment["TZ"]
        self.assertEqual(self.call("b", "--at", at, "--redo", job=SHOW).end(), (0, f"{moment} 2 unset\n", ""))
        self.assertSays(self.call("c", "--at", at).end(), 0, "already done", "check --at and --once-per")

    def test_weekly_job_in_the_hosts_own_zone(self):
        self.environment["TZ"] = "JST-9"
        at, moment = due(3 * DAY, "%A %H:%M", east=9 * HOUR)
        self.assertEqual(self.call("a", "--once-per", "7d", "--at", at, job=SHOW).end(), (0, f"{moment} 1 JST-9\n", ""))
        self.assertSays(self.call("b", "--once-per", "7d", "--at", at).end(), 0, "already done")

    def test_every_step_has_the_schedule(self):
        self.environment["TZ"] = "JST-9"
        at, moment = due(0, "%a %H:%M", east=9 * HOUR)
        next_ms = 1000 * (moment + 7 * DAY)
        for options, expected in (((), (next_ms, 2 * HOUR)), (("--overdue-after", "1.5"), (next_ms, 2)),
                                  (("--overdue-after=366d",), (next_ms, 366 * DAY)), (("--overdue-after", "Never"), (0, 2 * HOUR))):
            network = self.network()
            self.assertEqual(self.call("a", "--at", at, *options, network=network, job="true").end(), SILENT)
            self.assertEqual(network.schedules, [(*expected, 9 * HOUR)] * 4, options)
            self.output("forget", "job")

    def test_late_start_of_a_daily_job_is_named_once(self):
        """A crontab's TZ=UTC reaches --at but not cron, so a call from east of UTC comes before its due time."""
        self.environment["TZ"] = "UTC"
        at, moment = due(23 * HOUR, "%H:%M")
        outcome = self.call("a", "--at", at, job=SHOW).end()
        self.assertSays(outcome, 0, "'job' starts 23 h", time.strftime("%F %T UTC+0000", time.gmtime(moment)), "correct --at")
        self.assertEqual((outcome[1], outcome[2].count("\n")), (f"{moment} 1 UTC\n", 1))

    def test_other_starts_are_not_late(self):
        late = ("--at", due(13 * HOUR)[0])
        for options in (("--at", due(11 * HOUR)[0]), (*late, "--overdue-after", "14h"), (*late, "--overdue-after", "never"),
                        (*late, "--quiet"), ("--once-per", "12h", "--at", due(11 * HOUR)[0]), ("--at", "any")):
            self.assertEqual(self.call("a", *options, job="true").end(), SILENT, options)
            self.output("forget", "job")
        self.assertEqual(self.report(*late, code=1)["result"], "exited")
        self.assertEqual(self.call("a", *late, "--redo", job="true").end(), SILENT)

    def test_early_call_waits_until_the_servers_accept_its_due_time(self):
        at, moment = due(-4 * MINUTE)
        self.assertEqual(self.call("a", "--at", at, network=self.network(SlowServers), job=SHOW).end()[1].split()[0], str(moment))

    def test_wrong_clock_a_short_wait_or_a_signal_ends_an_early_call(self):
        network, at = self.network(SlowServers), due(-4 * MINUTE)[0]
        network.count = 1000
        self.assertSays(self.call("a", "--at", at, "--wait", 0, network=network).end(), 78, "for the run of")
        run = self.call("a", "--at", at, network=network)
        self.until(lambda: network.count < 998, "it asks again")
        run.send_signal(TERM)
        self.assertSays(run.end(), 128 + TERM, "interrupted")
        network.behind = 310
        self.assertSays(self.call("a", "--at", at, network=network).end(), 78, "Correct the clocks")
        self.assertEqual((self.starts(), self.is_held("job")), ([], False))


class Interval(OnceCase):
    def test_calls_out_of_phase_share_a_run_in_silence(self):
        self.environment["TZ"] = "Europe/Nowhere"
        self.daily = ("--once-per", "7m", "--at", "any")
        network, began = self.network(), int(time.time())
        network.shift = (-290_000,) * 3
        launched = int(self.call("a", network=network, job=SHOW).end()[1].split()[0]) + 290
        self.assertTrue(began <= launched <= time.time())
        next_ms, grace, offset = network.schedules[0]
        self.assertEqual((next_ms // 1000, grace, offset), (launched + 21 * MINUTE, 2 * HOUR, NO_OFFSET))
        self.assertEqual([self.call(host).end() for host in "ab"], [SILENT] * 2)
        self.assertEqual(self.starts(), [])

    def test_timer_that_fires_early_starts_its_next_run(self):
        self.daily = ("--once-per", "7m", "--at", "any")
        network = self.network()
        network.shift = (-315_000,) * 3
        self.let_exit()
        self.assertEqual([self.call("a", network=network).end(), self.call("a").end(), self.starts()], [SILENT, SILENT, ["a", "a"]])


@unittest.skipIf(IS_SANITIZED, "sanitizers want to be loaded first")
@unittest.skipIf(clocks.library() is None, "there is no libfaketime (package libfaketime)")
class CatchUp(OnceCase):
    def due_time_of(self, at, moment):
        """Calls at a past time in UTC. Returns the due time of the run that has started, or None."""
        clock = clocks.WallClock(self.folder, 0)
        clock.jump(calendar.timegm(time.strptime("2021-" + moment, "%Y-%m-%d %H:%M")) - time.time())
        self.environment |= {**clock.environment(), "TZ": "CET-1CEST,M3.5.0,M10.5.0/3"}
        status, out, err = self.call("a", "--at", at, job=SHOW).end()
        self.assertEqual(status, 0, err)
        return time.strftime("%m-%d %H:%M", time.gmtime(int(out.split()[0]))) if out else None

    def test_catch_up_on_another_day_repeats_no_run(self):
        """The clocks go forward on March 28, a Sunday."""
        for at, calls in (("1st 04:30", {"03-01 03:30": "03-01 03:30", "03-30 11:20": None, "04-03 09:00": "04-01 02:30"}),
                          ("Mon-Fri 02:00", {"03-26 01:00": "03-26 01:00", "03-28 09:00": None, "03-29 00:00": "03-29 00:00"})):
            self.assertEqual({moment: self.due_time_of(at, moment) for moment in calls}, calls)
            self.output("forget", "job")
