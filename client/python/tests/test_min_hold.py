"""What the conformance suite cannot show of `keep_at_least`: the decorators, cancellation, an outage and the fake server."""

import asyncio
import unittest
from datetime import timedelta
from unittest import mock

import loquet
from loquet.testing import FakeServer
from support import until


class MinimumHold(unittest.TestCase):
    def setUp(self):
        self.server, self.events = FakeServer(), []
        self.addCleanup(self.server.close)
        self.client = self.server.client(on_event=lambda event: event.key and self.events.append((event.kind, event.error)))

    def test_a_failed_call_is_not_repeated(self):
        job = self.client.locked("k", keep_at_least=timedelta(minutes=1))(lambda: 1 / 0)
        self.assertRaises(ZeroDivisionError, job)
        self.assertEqual(self.events, [("acquired", None), ("released", None)])
        self.assertRaises(loquet.Held, job)
        self.server.expire("k")
        self.assertRaises(ZeroDivisionError, job)

    def test_an_async_call_is_not_repeated(self):
        async def main():
            async with self.server.async_client() as client:
                job = client.locked("k", keep_at_least=60)(asyncio.sleep)
                await job(0)
                await job(0)

        self.assertRaises(loquet.Held, asyncio.run, main())

    def test_invalid_times_fail_when_decorating(self):
        for time in (-1, 0.5, True, "60", float("nan"), 86401):
            self.assertRaisesRegex(loquet.Invalid, "keep_at_least", self.client.locked, "k", keep_at_least=time)

    def test_an_interrupted_acquire_keeps_nothing(self):
        def interrupt(event):
            if event.kind == "acquired":
                raise KeyboardInterrupt

        client = self.server.client(on_event=interrupt)
        self.assertRaises(KeyboardInterrupt, client.lock, "a", keep_at_least=250)
        self.assertRaises(KeyboardInterrupt, client.lock_all, ["b", "c"], keep_at_least=250)
        until(lambda: not any(map(self.server.holders, "abc")))

    def test_a_job_that_ends_in_an_outage_does_not_keep_its_whole_lease(self):
        lock = self.client.lock("k", lease=250, keep_at_least=1)
        self.server.set_available(False)
        with mock.patch("loquet._limits.REQUEST_TIMEOUT", 0.1):
            self.assertRaisesRegex(loquet.LoquetError, "in the background", lock.release)
        self.server.set_available(True)
        until(lambda: not self.server.holders("k"))
