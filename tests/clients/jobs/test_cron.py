"""Three hosts run the cron lines of docs/jobs/scheduled.md, each under its own cron daemon."""

import calendar
import time

from tests.clients.jobs.jobcase import SILENT, Host, JobCase, changed, read, script
from tests.cluster.jepsen import clocks
from tests.deploy.site.lqshell import isolated, run
from tests.support import lqmanual

PAGE = "docs/jobs/scheduled.md"
CRONTAB = lqmanual.block(PAGE, "cron").text
MONTHLY = CRONTAB.splitlines()[0] + "\n" + lqmanual.block(PAGE, "Describe the schedule").text
FORGET = lqmanual.span(PAGE, "Get alerts", "loquet forget")
REDO = lqmanual.block(PAGE, "Run the job again").text


class Cron(JobCase):
    def start_hosts(self):
        """Returns the host that runs the job, and the two that wait."""
        self.begin()
        hosts = [self.cron(CRONTAB) for _ in range(3)]
        self.until_waiting("nightly", 2)
        return self.attempt(1, hosts), hosts

    def assertUnfinished(self, hosts, reason):
        for status, mail in (host.outcome() for host in hosts):
            self.assertEqual(status, 70, mail)
            self.assertRegex(mail, f"^loquet: 'nightly' is unfinished: .*{reason}")
        self.assertEqual(len(self.began()), 1)

    @isolated
    def test_a_success_is_silent_even_after_a_failover(self):
        working, waiting = self.start_hosts()
        run("sh", "-c", FORGET, status=75)
        self.cluster.wait_for_leader().kill()
        working.end_work(0)
        self.assertEqual([host.outcome() for host in (working, *waiting)], [SILENT] * 3)
        self.assertEqual((self.cron(CRONTAB).outcome(), self.began()), (SILENT, [working.name]))

    @isolated
    def test_a_failure_is_reported_and_can_be_repeated(self):
        working, waiting = self.start_hosts()
        working.end_work(3)
        self.assertEqual(working.outcome()[0], 3)
        self.assertUnfinished(waiting, "with exit code 3")
        repeating = self.attempt(2, [Host("sh", "-c", REDO)])
        repeating.end_work(0)
        self.assertEqual((repeating.outcome(), self.cron(CRONTAB).outcome(), len(self.began())), (SILENT, SILENT, 2))

    @isolated
    def test_a_crash_is_reported(self):
        working, waiting = self.start_hosts()
        working.crash()
        self.assertUnfinished(waiting, "reported no result")

    @isolated
    def test_a_monthly_job_runs_once_although_a_host_catches_up(self):
        def hosts_at(month, day, count, crontab=MONTHLY):
            """Their clocks show 01:59:52 on that day of 2021."""
            clock = clocks.WallClock("/srv/app", 100 * month + day)
            clock.jump(calendar.timegm((2021, month, day, 1, 59, 52)) - int(time.time()))
            hosts = [self.cron_with(crontab, {**clock.environment(), "TZ": "UTC"}) for _ in range(count)]
            return [host.outcome() for host in hosts]

        self.begin()
        script("invoices", '#!/bin/sh\ndate -d "@$LOQUET_RUN_LAUNCHED" "+%F %R" >>/srv/app/billed')
        self.assertEqual(hosts_at(3, 1, 2), [SILENT] * 2)
        self.assertEqual(hosts_at(3, 15, 1, changed(MONTHLY, "0 2 1 * *", "@reboot"))[0][0], 0)
        self.assertEqual(hosts_at(4, 1, 2), [SILENT] * 2)
        self.assertEqual(read("billed"), "2021-03-01 02:00\n2021-04-01 02:00\n")

    @isolated
    def test_a_daily_job_runs_on_the_nights_when_the_clocks_change(self):
        self.begin()
        script("nightly", '#!/bin/sh\ndate "+%F %H %Z" >>/srv/app/nights')
        for month, day, hour in ((3, 28, 0), (10, 30, 23)):  # 01:59:52 in Berlin
            clock = clocks.WallClock("/srv/app", 100 * month + day)
            clock.jump(calendar.timegm((2021, month, day, hour, 59, 52)) - int(time.time()))
            self.assertEqual(self.cron_with(CRONTAB, {**clock.environment(), "TZ": "Europe/Berlin"}).outcome(), SILENT)
        self.assertEqual(read("nights"), "2021-03-28 03 CEST\n2021-10-31 02 CEST\n")
