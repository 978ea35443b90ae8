"""Runs the manual's takeover with cron and PostgreSQL. tests/deploy/containers has its CronJob."""

from tests.clients.jobs.billing import TRANSACTION
from tests.clients.jobs.jobcase import SILENT, TAKEOVER, Host, JobCase, changed, script
from tests.deploy.site.lqshell import isolated, run
from tests.support import lqmanual

PAGE = "docs/programs/protect-data.md"
EXACTLY_ONCE = lqmanual.block(PAGE, "Commit the work exactly once", "PATH").text


class TakeOver(JobCase):
    @isolated
    def test_the_run_finishes_after_a_crash_a_failover_and_a_failure(self):
        self.begin()
        hosts = [self.cron() for _ in range(4)]
        self.until_waiting("nightly", 3)
        self.attempt(1, hosts).crash()
        self.cluster.wait_for_leader().kill()
        failing = self.attempt(2, hosts)
        failing.end_work(3)
        self.assertEqual(failing.outcome()[0], 3)
        finishing = self.attempt(3, hosts)
        finishing.end_work(0)
        self.assertEqual([host.outcome() for host in (finishing, *hosts, self.cron())], [SILENT] * 3)
        self.assertEqual(len(self.began()), 3)

    @isolated
    def test_a_hung_job_is_taken_over_even_if_it_exits_with_0(self):
        self.begin()
        script("nightly", "#!/bin/sh\ntrap 'exit 0' TERM; echo $HOST >>/srv/app/began; [ $HOST != host1 ] || sleep 300")
        hung = self.attempt(1, [self.cron(changed(TAKEOVER, "1h", "10s"))])
        self.assertEqual((self.cron().outcome(), hung.outcome()[0], len(self.began())), (SILENT, 124, 2))


class Statements(JobCase):
    def charges(self, crontab, timing, fault):
        """Lets a dead host's statement continue until the next host has sent its own."""
        self.begin_with_database()
        script("nightly.sql", changed(TRANSACTION, "1min", "5s"))
        script("nightly", "#!/bin/sh\npsql -h db.example.org -d billing -qc 'UPDATE accounts SET balance = balance - daily_fee'")
        self.database.close_gate(timing)
        first = self.cron(crontab)
        self.database.until_at_gate()
        others = [self.cron(crontab), self.cron(crontab)]
        self.until_waiting("nightly", 2)
        fault(first)
        self.database.until_blocked()
        self.database.open_gate()
        self.assertEqual([host.outcome() for host in others], [SILENT] * 2)
        self.assertEqual(self.database.runs(), run("date", "-d", "02:00", "+%s").split() if crontab == EXACTLY_ONCE else [])
        return self.database.charges()

    @isolated
    def test_a_takeover_alone_lets_the_work_commit_twice(self):
        self.assertEqual(self.charges(TAKEOVER, "IMMEDIATE", Host.crash), 2)

    @isolated
    def test_a_run_without_a_name_fails(self):
        self.begin_with_database()
        script("nightly.sql", TRANSACTION)
        status, mail = self.cron(changed(EXACTLY_ONCE, "--once-per 1d --at 02:00 --take-over", "")).outcome()
        self.assertEqual((status, self.database.charges()), (3, 0))
        self.assertIn("violates check constraint", mail)

    @isolated
    def test_a_crash_during_the_work(self):
        self.assertEqual(self.charges(EXACTLY_ONCE, "IMMEDIATE", Host.crash), 1)

    @isolated
    def test_a_crash_during_the_commit(self):
        self.assertEqual(self.charges(EXACTLY_ONCE, "DEFERRED", Host.crash), 1)

    @isolated
    def test_a_host_that_never_closes_its_connection(self):
        self.assertEqual(self.charges(EXACTLY_ONCE, "IMMEDIATE", Host.lose_power), 1)
