"""Tests the thread that renews the locks of a blocked event loop. The conformance suite covers what it sends to faulty servers."""

import asyncio
import time
from math import inf
from unittest import mock

import loquet
from loquet import _wire as wire
from loquet._core.core import Core
from loquet._core.lease import Cover
from loquet._core.release import Release
from loquet._core.renewal import Renewal
from loquet._core.stand_in import Overdue, patience
from loquet._io.stand_in import StandIn
from loquet.testing import FakeServer
from support import Case, until
from test_asyncio import in_a_loop
from test_core import World

LEASE = 2
STEP = LEASE + 0.2


class BlockedLoop(Case):
    @in_a_loop
    async def test_locks_sets_and_scheduled_jobs_are_kept(self, client):
        @client.scheduled("job", once_per=3600, at="any", lease=LEASE)
        async def job():
            time.sleep(STEP)
            return [self.other.status(key).holders for key in ("job", "k", "a", "b")], [each.remaining > 0 for each in (lock, locks, faked)]

        with FakeServer() as server:
            async with client.lock("k", lease=LEASE) as lock, client.lock_all("a b".split(), lease=LEASE) as locks:
                async with server.async_client() as fake, fake.lock("k", lease=LEASE) as faked:
                    self.assertEqual(await job(), ([1] * 4, [True] * 3))

    @in_a_loop
    async def test_a_lock_outlasts_a_minimum_hold_that_is_longer_than_its_lease(self, client):
        async with client.lock("k", lease=LEASE, keep_at_least=3 * LEASE) as lock:
            time.sleep(4 * LEASE)
            lock.check()

    @in_a_loop
    async def test_a_forced_release_shows_without_yielding_and_ends_the_set(self, client):
        with self.assertRaisesRegex(loquet.Lost, "'b' .* another client released it") as caught:
            async with client.lock_all(["a", "b"], lease=LEASE) as locks:
                self.other.adopt("b", locks.tokens["b"]).release()
                until(lambda: self.other.who("a") is None)
                self.assertFalse(locks.held)
                await asyncio.Event().wait()
        self.assertTrue(caught.exception.certain)

    @in_a_loop
    async def test_an_outage_is_not_blamed_on_the_loop(self, client):
        lock = await client.lock("k", lease=LEASE)
        self.server.kill()
        time.sleep(STEP)
        self.assertRaisesRegex(loquet.Lost, f"in time .{self.endpoint} is unreachable", lock.check)

    @in_a_loop
    async def test_the_thread_leaves_a_loop_alone_that_is_catching_up(self, client):
        """With many locks, its help would take the GIL from the loop, whose next iteration would then be longer still."""
        async with client.lock("k", lease=30):
            with mock.patch.object(Overdue, "collect") as collect:
                client._driver.run(lambda: time.sleep(3))  # a long iteration, after which the next one is late already
                time.sleep(0.3)
                await asyncio.sleep(0.2)
            collect.assert_not_called()

    @in_a_loop
    async def test_without_a_thread_the_client_says_so_once(self, client):
        with mock.patch("loquet._io.stand_in._Thread.add", return_value=False), self.assertLogs("loquet") as logs:
            locks = [await client.lock(key, lease=1) for key in "ab"]
            time.sleep(1)
            for lock in locks:
                await lock.lost.wait()
            await asyncio.sleep(0)
        self.assertEqual(sum("cannot start a thread" in line for line in logs.output), 1)

    @in_a_loop
    async def test_the_next_lock_tries_again_to_start_the_thread(self, client):
        with mock.patch("loquet._io.stand_in._Thread.add", side_effect=[False, True]):
            await (await client.lock("a", wait=30)).release()
            async with client.lock("b", wait=30):
                self.assertTrue(client._driver._stand_in.has_thread)

    def test_a_lasting_shortage_of_threads_causes_few_attempts(self):
        stand_in = StandIn(driver := mock.Mock(), mock.Mock(), mock.Mock(), bool, bool)
        with mock.patch("loquet._io.stand_in._Thread.add", return_value=False) as add:
            for milliseconds in range(10_000):
                driver.core.scheduler.now = milliseconds / 1000
                stand_in.enlist()
        self.assertIn(add.call_count, range(20, 40))

    def test_clients_share_one_thread_which_ends_and_a_forked_child_has_its_own(self):
        self.finish(self.start(f"""
            import asyncio, os, time, loquet
            def threads():
                return len(os.listdir("/proc/self/task"))
            async def work(key):
                async with loquet.AsyncClient() as client, client.lock(key, lease={LEASE}):
                    time.sleep({STEP})
            async def main():
                clients = [loquet.AsyncClient() for _ in range(5)]
                exempt = await clients[0].lock("manual", renew=False), await clients[0].election("leader").campaign()
                assert threads() == 1
                locks = [await client.lock(f"k{{number}}", lease={LEASE}) for number, client in enumerate(clients)]
                assert threads() == 2
                if not (child := os.fork()):
                    assert not locks[0].held
                    asyncio.run(work("child"))
                    os._exit(0)
                assert os.waitpid(child, 0)[1] == 0
                for lock in (*locks, *exempt):
                    await lock.release()
            asyncio.run(main())
            while threads() > 1:
                time.sleep(0.01)
        """))


class Counting(World):
    """The test takes the thread's part."""

    def setUp(self):
        self.start()
        self.lease = self.hold()

    def test_a_renewal_of_the_loop_that_may_come_later_and_be_shorter_is_counted(self):
        self.now = 1
        self.iterate(Renewal(self.lease, 5000).start)
        self.lease.cover = Cover(4, 30_000)
        self.assertAlmostEqual(self.lease.held_until(), 4 + 5 * 0.98 - 0.5)
        self.run_until(4.5)
        self.iterate(Renewal(self.lease, 60_000).start)
        self.run_until(5)
        self.lease.cover = Cover(40, 60_000)
        self.assertAlmostEqual(self.lease.held_until(), 40 + 60 * 0.98 - 1)

    def test_a_pause_that_the_thread_has_covered_is_not_blamed_for_a_later_loss(self):
        self.now, self.lease.cover = 100, Cover(95, 30_000, excused=105)
        self.frozen.update(self.router.servers.rotation)
        self.iterate()
        self.assertIsNone(self.lease.why_not_held(self.now))
        self.run_until(124)
        self.assertRegex(self.lease.loss, "s0:1 did not respond")

    def test_the_wait_for_a_late_loop_shrinks_with_what_is_left_of_the_lease(self):
        for left, seconds in (25, 2), (10, 1), (0.2, 0.05), (-1, 0.05):
            self.assertAlmostEqual(patience(self.core, self.lease.until - left), seconds)

    def test_a_renewal_that_awaits_a_connection_is_dropped_at_the_release(self):
        own, overdue = Core(self.router.config, 12, 0.98), Overdue()
        overdue.collect(self.core)
        overdue.renew(own, bool)
        self.assertEqual([each.op for each in own.router.queue.requests], [wire.OP_EXTEND_ONLY])
        self.assertTrue(self.lease.cover.may_arrive)
        self.iterate(Release(self.lease).start)
        overdue.end_unwanted()
        self.assertEqual((own.router.queue.requests, self.lease.cover.may_arrive, self.lease.cover.sent_at), ({}, False, -inf))
