"""Runs deploy/examples/reboot-in-turn.sh. A script takes the place of the command that reboots."""

import re
import time

from tests.clients.jobs.jobcase import Host, JobCase, changed
from tests.deploy.site.lqshell import isolated, run, until
from tests.support.lqprograms import ROOT

SCRIPT = (ROOT / "deploy/examples/reboot-in-turn.sh").read_text()
(LOCKING,) = re.findall(r"(?m)^exec (.*) -- systemctl reboot$", SCRIPT)
RESERVE, UNRESERVE = re.findall(r"(?m)^# +(loquet .*)", SCRIPT)
KEY = "reboots/web"
TURN_S = 20  # twice the lease


class Turns(JobCase):
    @isolated
    def test_a_turn_lasts_however_the_host_goes_down(self):
        self.begin()
        start = time.monotonic()
        hosts = [Host(*changed(LOCKING, "15m", f"{TURN_S}s").split(), "--", "./nightly") for _ in range(6)]
        self.attempt(1, hosts).end_work(0)
        self.attempt(2, hosts).crash()
        self.attempt(3, hosts).stop()
        self.assertGreaterEqual(time.monotonic() - start, TURN_S)
        self.attempt(4, hosts).lose_power()
        self.attempt(5, hosts)
        self.assertGreaterEqual(time.monotonic() - start, 2 * TURN_S)
        self.attempt(6, hosts)

    @isolated
    def test_a_reservation_stops_further_turns(self):
        self.begin()
        hosts = [Host(*changed(LOCKING, "15m", "1s").split(), "--", "./nightly") for _ in range(3)]
        self.until_waiting(KEY, 1)
        run("sh", "-c", RESERVE)
        for number in (1, 2):
            self.attempt(number, hosts).crash()
        until("a turn is over", lambda: "expired" in run("loquet", "show", KEY))
        self.until_waiting(KEY, 1)
        self.assertEqual(len(self.began()), 2)
        run("sh", "-c", UNRESERVE)
        self.attempt(3, hosts)
