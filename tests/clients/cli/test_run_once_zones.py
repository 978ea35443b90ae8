"""Tests `loquet run --once-per` on hosts whose time zones, or whose data about one zone, differ."""

import json
import pathlib
import struct
import time

from tests.clients.cli.oncecase import OnceCase, due
from tests.support import lqmanual

HOUR = 3600
SILENT = (0, "", "")


class Zones(OnceCase):
    def call_in(self, zone, host, *options):
        """Calls with the time of day that UTC has now."""
        self.environment["TZ"] = zone
        return self.call(host, "--at", time.strftime("%H:%M", time.gmtime(self.due_s)), *options)

    def test_same_schedule_in_another_zone_is_refused(self):
        self.let_exit()
        self.assertEqual(self.call_in("EAST-5", "a").end(), SILENT)
        words = lqmanual.span("docs/operate/troubleshooting.md", "A scheduled job did not run", "in another")
        network = self.network()
        self.assertSays(self.call_in("UTC", "b", "--endpoints", network.endpoint).end(), 78, words, self.name("a"), "tzdata")
        self.assertEqual(network.steps, ["query"])
        report = json.loads(self.call_in("UTC", "b", "--take-over", "--json").end()[2])
        self.assertEqual((report["result"], report["run"]["launched_ms"]), ("time_zone", 1000 * (self.due_s - 5 * HOUR)))
        self.assertEqual(self.starts(), ["a"])

    def test_zones_are_compared_under_the_lock_too(self):
        self.let_exit()
        connection, token = self.take("job")
        first = self.call_in("EAST-5", "a")
        self.until_queued(1)
        second = self.call_in("UTC", "b", "--take-over")
        self.until_queued(2)
        connection.release(b"job", token)
        self.assertEqual(first.end(), SILENT)
        self.assertSays(second.end(), 78, "another time zone")
        self.assertEqual((self.starts(), self.is_held("job")), (["a"], False))

    def test_next_night_in_a_zone_further_east_is_no_repeat(self):
        self.let_exit()
        self.assertEqual(self.call_in("WEST+1", "a", "--quiet").end(), SILENT)
        self.assertEqual((self.call_in("UTC", "b").end(), self.starts()), (SILENT, ["a", "b"]))

    def use_tzdata(self, hours_east):
        """Makes America/Vancouver the only zone, with a fixed offset (RFC 8536)."""
        path = pathlib.Path(self.folder, f"tzdata{hours_east}", "America", "Vancouver")
        path.parent.mkdir(parents=True)
        path.write_bytes(struct.pack(">4s16x6Ii2x4s", b"TZif", 0, 0, 0, 0, 1, 4, hours_east * HOUR, b"ANY"))
        self.environment["TZDIR"] = str(path.parents[1])

    def test_host_with_other_tzdata_does_not_repeat_the_run(self):
        at = due(0, "%H:%M America/Vancouver", east=-8 * HOUR)[0]
        self.let_exit()
        self.use_tzdata(-7)
        self.assertEqual(self.call("new", "--at", at).end(), SILENT)
        self.use_tzdata(-8)
        self.assertSays(self.call("old", "--at", at).end(), 78, "another time zone", "tzdata")
        self.assertEqual(self.starts(), ["new"])
