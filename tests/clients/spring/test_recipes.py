"""Counts deposits and runs with the examples of docs/programs/java.md and protect-data.md, and BothLocks.java, which build.sh compiles."""

import re
import time

from tests.clients.fencing import recipes
from tests.clients.spring.springcase import TIMEOUT, Jdbc, Loquet
from tests.support import lqcase
from tests.support.lqwait import wait_until

TICK = 6  # seconds that stand for the manual's ten minutes, as in build.sh


class Boot3(lqcase.LoquetCase):
    boot, starts_server, seconds = 3, False, 400

    def setUp(self):
        super().setUp()
        self.jdbc, self.loquet = self.enterContext(Jdbc(self.boot)), self.enterContext(Loquet(self.boot))
        self.jdbc.open()
        self.loquet.open()
        self.query = self.jdbc.database.query
        self.query(recipes.ACCOUNTS)

    def start(self, source):
        return self.loquet.start(*self.jdbc.options, f"--spring.main.sources=manual.{source}", "--loquet.shedlock.prefix=shop/",
                                 "--spring.lifecycle.timeout-per-shutdown-phase=1s", profiles=["database"])

    def runs(self, job, *apps):
        """Lets a job fall due in all applications at once, and returns how often it ran."""
        return sum(app.ran(tag) for app, tag in [(app, app.submit(job)) for app in apps])

    def test_every_accepted_deposit_remains(self):
        def deposit(job, count):
            return self.runs(f"manual.{job}", *[app] * count), int(self.query(recipes.BALANCE))

        app = self.start("Manual")
        self.assertEqual(deposit("deposit", 40), (40, 40))
        self.query(recipes.LATER_HOLDER)
        self.assertEqual(deposit("deposit", 1), (0, 40))
        self.assertIn("stale token", app.log.read_text())
        self.query(recipes.NO_FENCE)
        self.assertEqual(deposit("deposit", 40), (40, 80))
        self.assertEqual(deposit("nested", 40), (0, 80))
        self.assertIn("outside a transaction", app.log.read_text())

    def test_a_transactional_job_commits_before_it_unlocks(self):
        app = self.start("Manual")
        self.assertEqual((self.runs("manual.annotated", app), self.query(recipes.BALANCE)), (1, "1"), app.log.read_text()[-3000:])

    def test_replicas_that_start_at_different_times_report_once_per_tick(self):
        def ticks():
            return [int(ms) // (1000 * TICK) for ms in re.findall(r"reporting with token \d+ at (\d+)\n", app.log.read_text())]

        app = self.start("Manual")
        for _ in range(3):
            self.assertTrue(app.runs("manual.schedule"))
            time.sleep(TICK / 3)
        wait_until("five reports", lambda: len(ticks()) >= 5, TIMEOUT, 0.2)
        self.assertEqual([tick - ticks()[0] for tick in ticks()[:5]], [0, 1, 2, 3, 4])

    def test_each_stage_of_a_migration_runs_a_job_once(self):
        old, both, new = self.jdbc.start(), self.start("BothLocks"), self.start("Manual")
        self.assertEqual(self.runs("daily", old, new), 2, "the stage between them is needed")
        self.assertEqual(self.runs("paced", old, both, old, both), 1)
        self.assertEqual(self.runs("quarterly", both, new, both, new), 1)
        for holder, other in ((old, both), (both, old), (new, both), (both, new)):
            tag = holder.begin("first", 3)
            self.assertEqual((other.runs("first"), holder.ran(tag), other.runs("first")), (False, True, True))

        self.query("ALTER TABLE shedlock RENAME TO broken")
        self.assertEqual((both.runs("first"), new.runs("first")), (False, True), "a failure of the old lock frees Loquet's")
        self.query("ALTER TABLE broken RENAME TO shedlock")

        both.begin("first", 200)
        both.stop()
        self.assertTrue(new.runs("first"), "an instance that is replaced in the middle of a job frees its lock")


class Boot4(Boot3):
    boot = 4
