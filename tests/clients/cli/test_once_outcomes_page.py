"""Provokes the outcomes of `loquet run --once-per`, and compares their codes, messages and results with the manual and the help."""

import json
import shlex
import time

from tests.clients.cli.oncecase import OnceCase, due
from tests.support import lqmanual, lqwire
from tests.support.lqadmin import Single

TROUBLESHOOTING = "docs/operate/troubleshooting.md"
ROWS = [
    (0, "done", "is already done for this period"),
    (70, "unfinished", "is unfinished"),
    (70, "too_late", "because the later run"),
    (70, "forgotten", "restarted or restored during the wait"),
    (69, "unsupported", "is below feature level"),
    (78, "clock", "this host's clock showed"),
    (78, "time_zone", "in TZ is unknown"),
    (78, "time_zone", "in another time zone"),
    (78, "full", "no room for the record"),
]
REFUSALS = [
    ("1d", "--once-per needs --at"),
    ("1d --at '0 2 * * *'", "cron expressions are not supported"),
    ("1d --at 2am", "expected a 24-hour time"),
    ("1d --at '02:00 CET'", "Abbreviations and offsets are ambiguous"),
    ("1M --at 02:00", "M could mean minutes or months"),
    ("30d --at 02:00", "the shortest gap between the due times"),
    ("1d --at 02:00 --timeout 1h", "--timeout does not limit the job"),
]
DAY_MS = 86400_000


class Outcomes(OnceCase):
    def assertListed(self, run, result):
        status, _, err = run.end()
        report = json.loads(err)
        self.assertEqual([row[:2] for row in ROWS if row[2] in report["message"]], [(status, result)])
        self.assertEqual(report["result"], result)
        self.assertIn(str(status), [code for code, _ in lqmanual.rows("docs/jobs/scheduled.md", "Outcomes")])
        self.assertRegex(self.output("help", "run"), rf"(?m)^  {status} +{result}  ")

    def test_troubleshooting_has_every_message(self):
        spans = lqmanual.section(TROUBLESHOOTING, "A scheduled job did not run").spans
        self.assertEqual([words for _, _, words in ROWS if words not in spans], [])

    def test_refused_options(self):
        for options, words in REFUSALS:
            self.assertSays(self.loquet("run", "--once-per", *shlex.split(options), "job", "--", "true"), 64, words)

    def test_a_late_start(self):
        words = lqmanual.span(TROUBLESHOOTING, "A scheduled job did not run", "late,")
        self.assertSays(self.call("a", "--at", due(13 * 3600)[0], job="true").end(), 0, words)

    def test_a_recorded_run(self):
        self.call("a", job="false").end()
        self.assertListed(self.call("b", "--json"), "unfinished")
        self.call("b", "--take-over", job="true").end()
        self.assertListed(self.call("c", "--json"), "done")

    def test_wrong_times(self):
        network = self.network()
        network.shift = (DAY_MS,) * 3
        self.assertListed(self.call("b", "--json", network=network), "clock")
        self.call("a", job="true").end()
        network.shift = (-DAY_MS,) * 3
        self.assertListed(self.call("b", "--json", network=network), "too_late")
        self.environment["TZ"] = "Europe/Nowhere"
        self.assertListed(self.call("b", "--json", "--at", "02:00"), "time_zone")

    def test_a_server_that_lost_its_state(self):
        network = self.network()
        self.take("job")
        run = self.call("a", "--json", network=network)
        self.until_queued(1)
        network.target = self.enterContext(Single()).address
        network.cut()
        self.assertListed(run, "forgotten")

    def test_a_full_table(self):
        connection, now_ms = self.connect(), int(time.time() * 1000)
        for key in (b"%d" % number for number in range(4096)):
            connection.send(lqwire.begin_run_frame(key, connection.acquire(key, 1).token, 1, now_ms))
            connection.receive()
        self.assertListed(self.call("a", "--json"), "full")
