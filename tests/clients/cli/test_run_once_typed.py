"""What people type beside `loquet run --once-per` gives the run that they mean, or a message that names the cause."""

import shlex

from tests.clients.cli.oncecase import OnceCase


class Refusals(OnceCase):
    serverless = True

    def refuses(self, line, *message, code=64):
        """Without a server, a line that is accepted would exit with 69."""
        with self.subTest(line):
            self.assertSays(self.loquet("run", "--endpoints", "127.0.0.1:1", "--wait", 0, *shlex.split(line)), code, *message)

    def test_call_without_at(self):
        for options in "", "--take-over", "--at ''":
            self.refuses(f"--once-per 1d {options} job -- true", "--at", " any")

    def test_values_of_at(self):
        for at, cause in (("2am", "24-hour time"), ("2:00 p.m.", "24-hour time"), ("02.00", "24-hour time"), ("daily", "24-hour time"),
                          ("02:00 CET", "Europe/Paris"), ("0 2 * * 1-5", "cron"), ("weekdays 02:00", "Mon-Fri"),
                          ("02:00 Mon-Fri", "Days come first"), ("Mon, Thu 02:00", "no spaces"),
                          ("Mon\N{EN DASH}Fri 02:00", "U+2013"), ("1st Mon 02:00", "1st-7th Mon"), ("09:00,17:30", "than 8 h 30 min")):
            self.refuses(f"--once-per 1d --at '{at}' job -- true", cause, "--help")
        self.refuses("--once-per 1d --at 09:00 --at 17:00 job -- true", "09:00,17:30")

    def test_periods(self):
        for period in "367d", "0", "1500ms", "week", "1w", "1mo", "-1h":
            self.refuses(f"--once-per {period} --at 02:00 job -- true", "366 days", "names its day in --at")
        for period in "1M", "'3 M'", "1h30M":
            self.refuses(f"--once-per {period} --at '1st 02:00' job -- true", "minutes or months", "--once-per 1d --at '1st 02:00'")
        for period in "2d", "7d", "30d":
            self.refuses(f"--once-per {period} --at 02:00 job -- true", "than 1 d, the shortest gap", "names its day in --at")
        self.refuses("--once-per 7m --at 02:00 job -- true", "divide a day", "--at any")

    def test_overdue_after(self):
        for time in "0", "999ms", "367d", "forever", "''":
            self.refuses(f"--once-per 1d --at 02:00 --overdue-after {time} job -- true", "--overdue-after", "never", "366 days")

    def test_unknown_zones(self):
        self.environment["TZDIR"] = self.folder
        for at in "02:00 US/Eastern", "1st Mon 02:00 US/Eastern":
            self.refuses(f"--once-per 1d --at '{at}' job -- true", "'US/Eastern' in --at is unknown", "tzdata-legacy", code=78)
        self.environment["TZ"] = "US/Eastern"
        self.refuses("--once-per 1d --at 02:00 job -- true", "'US/Eastern' in TZ is unknown", "tzdata-legacy", code=78)

    def test_unquoted_words_after_at(self):
        for line in ("--once-per 1d --at 02:00 CET sync -- true", "--once-per 1d --at 2:00 PM sync -- true",
                     "--once-per 1d --at 02:00 CET sync true", "--once-per 1d --at 2:00 pm EST sync -- true",
                     "--once-per 1d --at 02:00 UTC sync true", "--once-per 1d --at 02:00 Europe/Paris -- true",
                     "--once-per 1d --at 02:00 UTC+2 sync true", "--once-per 1d --at=02:00 Mon-Fri sync -- true",
                     "--once-per 8h --at 09:00 17:30 sync true", "--once-per 1h --at 09:00 - 17:00 sync -- true",
                     "--once-per 1d --at Mon-Fri 02:00 sync -- true", "--at 1st 02:00 UTC --once-per 1d sync -- true",
                     "--at 02:00 CET --once-per 1d sync -- true", "--at 02:00 CET sync --once-per 1d -- true",
                     "sync --once-per 1d --at 02:00 CET -- true", "sync --once-per 1d --at 02:00 UTC true",
                     "--once-per 1d --at 02:00 CET sync -c true", "-c true --once-per 1d --at 02:00 CET sync",
                     "--once-per 1d --at 'Mon 02:00' Europe/Atlantis sync -- true", "--once-per 1d --at any UTC sync -- true",
                     "--redo --at 02:00 CET sync -- true", "--once-per 1d --at '02:00 UTC' sync env -- true"):
            self.refuses(line, "--at", "in quotes")

    def test_timeout(self):
        for line in "--once-per 1d --at 02:00 --timeout 3s", "--timeout=3s --once-per 1d --at any", "--redo --once-per 1d --timeout 3":
            self.refuses(line + " job -- true", "--timeout does not limit the job", "timeout 6h", "--wait")


class Accepted(OnceCase):
    def test_lines_that_resemble_refused_ones(self):
        for key, line in (("CET", "--once-per 1d --at 02:00 CET -- %s"), ("ETL", "--once-per 1d --at 02:00 ETL %s"),
                          ("pm", "--once-per 1d --at 02:00 pm -c '%s'"), ("UTC", "--once-per 1d --at '02:00 UTC' UTC %s"),
                          ("a", "--once-per 1d --at 02:00 a -- env -- %s"), ("b", "b env -- %s"), ("c", "--timeout 1M c -- %s"),
                          ("d", "--once-per 1H --at any -w 1M --lease 1M --overdue-after 30M d -- %s"),
                          ("e", "--once-per '5 MIN' --at ' mon-SUN\t2:00 utc\r' e -- %s"), ("f", "--once-per 366d --at any f -- %s")):
            with self.subTest(line):
                self.assertEqual(self.output("run", "--quiet", *shlex.split(line % "printenv LOQUET_KEY")), key + "\n")
