"""Tests `loquet run --once-per --at`. tests/unit/cli/test_cli_period.c checks the due times themselves."""

import re
import struct
import time

from tests.clients.cli.clicase import TERM
from tests.clients.cli.oncecase import Network, OnceCase

MINUTE, HOUR, DAY = 60, 3600, 86400
SILENT = (0, "", "")
SHOW = 'echo "$LOQUET_RUN_LAUNCHED $LOQUET_RUN_ATTEMPT ${TZ-unset}"'


def due(seconds_ago, form="%H:%M UTC", east=0):
    """Returns the value of --at for a run that was due up to a minute longer ago than that, and its due time."""
    moment = int(time.time() - seconds_ago) // 60 * 60
    return time.strftime(form, time.gmtime(moment + east)), moment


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
        at, moment = due(20 * HOUR, "%H:%M Asia/Tokyo", east=9 * HOUR)
        self.assertEqual(self.call("a", "--at", at, job=SHOW + "; false").end(), (1, f"{moment} 1 {self.environment['TZ']}\n", ""))
        self.assertTrue(self.report("--at", at, code=70)["run"]["name"].endswith(" UTC+0900"))
        del self.environment["TZ"]
        self.assertEqual(self.call("b", "--at", at, "--redo", job=SHOW).end(), (0, f"{moment} 2 unset\n", ""))
        self.assertSays(self.call("c", "--at", at).end(), 0, "already done", "check --at and --once-per")

    def test_weekly_job_in_the_hosts_own_zone(self):
        self.environment["TZ"] = "JST-9"
        at, moment = due(6 * DAY, "%A %H:%M", east=9 * HOUR)
        self.assertEqual(self.call("a", "--once-per", "7d", "--at", at, job=SHOW).end(), (0, f"{moment} 1 JST-9\n", ""))
        self.assertSays(self.call("b", "--once-per", "7d", "--at", at).end(), 0, "already done")

    def test_hosts_with_and_without_at_share_a_run(self):
        self.let_exit()
        for first, second in ((), ("--at", due(0)[0])), (("--at", due(0)[0]), ()):
            self.assertEqual([self.call("a", *first).end(), self.call("b", *second).end(), self.loquet("forget", "job")], [SILENT] * 3)
        self.assertEqual(self.starts(), ["a", "a"])

    def test_zones_are_compared_only_if_at_names_none(self):
        self.let_exit()
        self.environment["TZ"] = "EAST-5"
        at = due(0, "%H:%M")[0]
        self.assertEqual(self.call("a", "--at", at).end(), SILENT)
        self.environment["TZ"] = "UTC"
        self.assertSays(self.call("b", "--at", at).end(), 78, "another time zone")
        self.assertEqual((self.call("c", "--at", at + " UTC").end(), self.starts()), (SILENT, ["a", "c"]))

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


class Usage(OnceCase):
    serverless = True

    def test_values(self):
        self.assertSays(self.loquet("run", "--at", "02:00", "job", "--", "true"), 64, "--at needs --once-per")
        self.assertSays(self.call("a", "--at", "02:00 UTC+2").end(), 64, "'Mon 02:00 Europe/Paris'")
        self.assertSays(self.call("a", "--at", "02:00 Europe/Atlantis").end(), 78, "'Europe/Atlantis' in --at", "tzdata")
        self.assertSays(self.call("a", "--at", "09:00", "--at", "17:00").end(), 64, "only one time")
        for zone in "UTC", "Europe/Paris":
            self.assertSays(self.call("a", "--at", "02:00", zone).end(), 64, "in quotes")
        for options in ("--at", "Mon 02:00"), ("--once-per", "7d"), ("--once-per", "7d", "--at", "02:00"):
            self.assertSays(self.call("a", *options).end(), 64, "both --once-per 7d and a weekday")
        self.assertSays(self.call("a", "--once-per", "7d", "--at", "Mon 02:00", "--wait", "25h").end(), 64, "--wait")
