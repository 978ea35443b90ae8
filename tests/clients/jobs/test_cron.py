"""Three hosts run the cron line of docs/jobs/scheduled.md, each under its own cron daemon."""

from tests.clients.jobs.jobcase import SILENT, Host, JobCase
from tests.deploy.site.lqshell import isolated, run
from tests.support import lqmanual

PAGE = "docs/jobs/scheduled.md"
CRONTAB = lqmanual.block(PAGE, "cron").text
FORGET = lqmanual.block(PAGE, "Test the job by hand").text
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
