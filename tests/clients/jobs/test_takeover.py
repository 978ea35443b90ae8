"""Runs docs/job-takeover.md with cron and PostgreSQL. tests/deploy/containers has its CronJob."""

from tests.clients.jobs.billing import TRANSACTION
from tests.clients.jobs.jobcase import TAKEOVER, Host, JobCase, changed, script
from tests.deploy.site.lqshell import isolated, run
from tests.support import lqmanual

PAGE = "docs/job-takeover.md"
CHECK = lqmanual.block(PAGE, "Take over with cron", "psql").text
EXACTLY_ONCE = lqmanual.block(PAGE, "Commit the work exactly once", "0 2").text
SILENT = (0, "")


class Recorded(JobCase):
    @isolated
    def test_the_run_finishes_after_a_crash_a_failover_and_a_failure(self):
        self.begin_with_database()
        self.database.query("INSERT INTO job_runs VALUES ('nightly', 'earlier')")
        hosts = [self.cron() for _ in range(4)]
        self.until_waiting("nightly", 3)
        self.attempt(1, hosts).crash()
        self.cluster.wait_for_leader().kill()
        failing = self.attempt(2, hosts)
        failing.end_work(3)
        self.assertEqual((failing.outcome()[0], self.database.runs()), (3, ["earlier"]))
        finishing = self.attempt(3, hosts)
        finishing.end_work(0)
        self.assertEqual([host.outcome() for host in (finishing, *hosts, self.cron())], [SILENT] * 3)
        self.assertEqual(len(self.began()), 3)
        self.assertIn(run("date", "+%F").strip(), run("sh", "-c", CHECK))

    @isolated
    def test_a_hung_job_is_not_recorded_even_if_it_exits_with_0(self):
        self.begin_with_database()
        script("nightly", "#!/bin/sh\ntrap 'exit 0' TERM; echo $HOST >>began; [ $HOST != host1 ] || sleep 300")
        hung = self.attempt(1, [self.cron(changed(TAKEOVER, "1h", "10s"))])
        self.assertEqual((self.cron().outcome(), hung.outcome()[0]), (SILENT, 124))
        self.assertEqual((len(self.began()), len(self.database.runs())), (2, 1))

    @isolated
    def test_a_failed_lookup_fails_the_job(self):
        self.begin_with_database()
        self.database.query("DROP TABLE job_runs")
        self.assertEqual(self.cron().outcome()[0], 3)
        self.database.crash()
        self.assertEqual((self.cron().outcome()[0], self.began()), (2, []))


class Statements(JobCase):
    def charges(self, line, timing, fault):
        """Lets a dead host's statement continue until the next host has sent its own."""
        self.begin_with_database()
        script("nightly.sql", changed(TRANSACTION, "1min", "5s"))
        script("nightly", "#!/bin/sh\npsql -qc 'UPDATE accounts SET balance = balance - daily_fee'")
        self.database.close_gate(timing)
        first = self.cron(line)
        self.database.until_at_gate()
        others = [self.cron(line), self.cron(line)]
        self.until_waiting("nightly", 2)
        fault(first)
        self.database.until_blocked()
        self.database.open_gate()
        self.assertEqual([host.outcome() for host in others], [SILENT] * 2)
        self.assertEqual(len(self.database.runs()), 1)
        return self.database.charges()

    @isolated
    def test_a_separate_record_lets_the_work_commit_twice(self):
        self.assertEqual(self.charges(TAKEOVER, "IMMEDIATE", Host.crash), 2)

    @isolated
    def test_a_crash_during_the_work(self):
        self.assertEqual(self.charges(EXACTLY_ONCE, "IMMEDIATE", Host.crash), 1)

    @isolated
    def test_a_crash_during_the_commit(self):
        self.assertEqual(self.charges(EXACTLY_ONCE, "DEFERRED", Host.crash), 1)

    @isolated
    def test_a_host_that_never_closes_its_connection(self):
        self.assertEqual(self.charges(EXACTLY_ONCE, "IMMEDIATE", Host.lose_power), 1)
