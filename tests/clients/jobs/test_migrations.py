"""Runs deploy/examples/migrations/entrypoint.sh as the first process of several replicas."""

import os

from tests.clients.jobs.billing import TRANSACTION
from tests.clients.jobs.jobcase import WORK, Host, JobCase, read, script
from tests.deploy.site.lqshell import isolated, run, until
from tests.support import lqmanual

PAGE, HEADING = "docs/jobs/ci.md", "Migrate a database when replicas start"
KEY = "billing/migrate"


def install(migrate):
    script("entrypoint", (lqmanual.ROOT / "deploy/examples/migrations/entrypoint.sh").read_text())
    script("migrate", migrate)
    script("server", "#!/bin/sh\necho $$ >>serving; exec sleep 300")


class Migrations(JobCase):
    @isolated
    def test_the_others_start_after_the_migrating_replica_is_killed(self):
        self.begin_with_database()
        os.environ.update(self.database.environment)
        script("0001.sql", TRANSACTION)
        install("#!/bin/sh\nLOQUET_RUN_LAUNCHED=1 exec psql -f 0001.sql")
        self.database.close_gate()
        first = Host("./entrypoint")
        self.database.until_at_gate()
        others = [Host("./entrypoint") for _ in range(3)]
        self.until_waiting(KEY, len(others))
        first.crash()
        self.database.until_blocked()
        self.assertEqual(read("serving"), "")
        self.database.open_gate()
        until("each server is its replica's first process", lambda: read("serving").split() == ["1"] * len(others))
        self.assertEqual(self.database.charges(), 1)
        self.assertIn("not held", run(*lqmanual.span(PAGE, HEADING, "loquet who").split(), status=76))

    @isolated
    def test_a_replica_that_is_stopped_or_fails_does_not_serve(self):
        self.begin()
        install(WORK)
        hosts = [Host("./entrypoint") for _ in range(3)]
        self.until_waiting(KEY, 2)
        migrating = self.attempt(1, hosts)
        for host in (hosts.pop(), migrating):
            host.stop()
            self.assertEqual(host.outcome()[0], 143)
        failing = self.attempt(2, hosts)
        failing.end_work(3)
        self.assertEqual((failing.outcome()[0], len(self.began()), read("serving")), (3, 2, ""))
