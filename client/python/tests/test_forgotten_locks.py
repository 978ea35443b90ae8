"""Tests what becomes of a lock that is dropped, held for too long, or released during an outage."""

import asyncio
import gc
import logging
import queue
import unittest
from datetime import timedelta
from unittest import mock

import loquet
from loquet.testing import FakeServer
from support import TIMEOUT, until


class Fake(unittest.TestCase):
    def setUp(self):
        self.server = FakeServer()
        self.addCleanup(self.server.close)
        self.client, self.warnings = self.server.client(), []
        handler = logging.Handler(logging.WARNING)
        handler.emit = lambda record: self.warnings.append(record.getMessage())
        logging.getLogger("loquet").addHandler(handler)
        self.addCleanup(logging.getLogger("loquet").removeHandler, handler)


class MaximumHoldTime(Fake):
    def test_every_kind_of_lock_is_lost_and_stays_held_until_its_release(self):
        client, losses = self.client, queue.SimpleQueue()
        for take in (lambda **options: client.lock("k", limit=2, **options), lambda **options: client.lock("k", renew=False, **options),
                     lambda **options: client.lock_all(["j", "k"], **options),
                     lambda **options: client.adopt("k", client.lock("k", renew=False).token, **options),
                     lambda on_lost, **options: client.election("k", **options).campaign(on_lost=on_lost)):
            lock = take(max_hold=timedelta(milliseconds=50), on_lost=losses.put)
            self.assertLessEqual(lock.remaining, 0.05)
            self.assertIn("maximum hold time", str(losses.get(timeout=TIMEOUT)))
            self.assertEqual((lock.held, len(self.server.holders("k"))), (False, 1))
            self.assertRaisesRegex(loquet.Lost, "maximum hold time", lock.release)
            self.assertEqual(self.server.holders("j") + self.server.holders("k"), [])
        self.assertTrue(losses.empty())

    def test_decorated_functions(self):
        @self.client.locked("k", max_hold=0.05)
        def blocking():
            loquet.current_lock().lost.wait(TIMEOUT)

        async def main():
            async with self.server.async_client() as client:
                await client.locked("k", max_hold=0.05)(asyncio.sleep)(TIMEOUT)

        for call in (blocking, lambda: asyncio.run(main())):
            self.assertRaisesRegex(loquet.Lost, "maximum hold time", call)
            self.assertEqual(self.server.holders("k"), [])

    def test_invalid_times(self):
        for time in (0, -1, True, "1", float("nan"), float("inf")):
            for call in (self.client.lock, self.client.election, self.client.locked):
                self.assertRaisesRegex(loquet.Invalid, "max_hold", call, "k", max_hold=time)


@mock.patch("loquet._limits.EARLY_NOTICE_AFTER", 0.05)
class Leaks(Fake):
    def test_a_dropped_lock_is_logged_once_and_still_renewed_and_reported_lost(self):
        events, losses = [], queue.SimpleQueue()
        client = self.server.client(on_event=events.append)
        kept = client.lock("kept", lease=1)
        client.lock("handed over", renew=False)
        client.lock_all(["a", "b"], lease=1)
        lost = client.lock("k", lease=1, on_lost=losses.put).lost
        until(lambda: sum(each.kind == "renewed" and each.key == "k" for each in events) >= 3)
        self.assertEqual(sorted(each.partition(":")[0] for each in self.warnings), ["lock 'a' was leaked", "lock 'k' was leaked"])
        self.assertEqual({each.kind for each in events}, {"connected", "acquired", "renewed"})
        self.server.expire("k")
        self.assertEqual((losses.get(timeout=TIMEOUT).key, lost.is_set(), kept.held), ("k", True, True))

    def test_a_dropped_async_lock_keeps_its_client_open(self):
        async def main():
            await self.server.async_client().lock("k", lease=1)
            gc.collect()
            await asyncio.to_thread(until, lambda: self.warnings)
            self.assertEqual(self.server.watches("k"), 1)

        asyncio.run(main())
        self.assertRegex(*self.warnings, "'k' was leaked")


@mock.patch("loquet._limits.REQUEST_TIMEOUT", 0.5)
class Releases(Fake):
    def test_a_set_is_released_after_the_outage(self):
        locks = self.client.lock_all(["a", "b"], wait=TIMEOUT, lease=200)
        self.server.set_available(False)
        self.assertRaisesRegex(loquet.LoquetError, "continues in the background", locks.release)
        self.server.set_available(True)
        until(lambda: not self.server.holders("a") + self.server.holders("b"))
        locks.release()

    @mock.patch("loquet._limits.CLOSE_TIMEOUT", 0.01)
    def test_the_release_of_a_dropped_client_continues(self):
        async def main():
            async with self.server.async_client().lock("k", wait=TIMEOUT, lease=200):
                self.server.set_available(False)
            gc.collect()
            await asyncio.sleep(0.1)
            self.server.set_available(True)
            await asyncio.to_thread(until, lambda: not self.server.holders("k"))

        with mock.patch("loquet._reporter.logger.disabled", True):  # A record would refer to the client through its error.
            asyncio.run(main())
