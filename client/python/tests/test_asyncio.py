"""Tests loquet.AsyncClient, especially cancellation."""

import asyncio
import functools
import gc
import socket
import sys
import threading
import time
import unittest
from unittest import mock

import loquet
from support import TIMEOUT, Case, until


def in_a_loop(test):
    async def run(self, errors):
        asyncio.get_running_loop().set_exception_handler(lambda _, error: errors.append(error))
        async with loquet.AsyncClient(self.endpoint) as client:
            await asyncio.wait_for(test(self, client), 2 * TIMEOUT)
        self.assertEqual(asyncio.all_tasks(), {asyncio.current_task()})

    @functools.wraps(test)
    def plain(self):
        errors = []
        asyncio.run(run(self, errors))
        gc.collect()
        self.assertEqual(errors, [])

    return plain


class Asyncio(Case):
    def test_a_slow_lookup_serves_later_event_loops(self):
        def resolve(host, port, **options):
            lookups.append(gate := threading.Event())
            if len(lookups) == 2:
                lookups[0].set()
            gate.wait(TIMEOUT)
            return real("127.0.0.1", port, **options)

        async def work(wait):
            async with client.lock("k", wait=wait):
                pass

        lookups, real, client = [], socket.getaddrinfo, loquet.AsyncClient("slow.invalid:" + self.endpoint.rpartition(":")[2])
        self.addCleanup(lambda: [gate.set() for gate in lookups])
        with mock.patch("socket.getaddrinfo", resolve), mock.patch("loquet._limits.LOOKUP_SLOW", 0):
            self.assertRaises(loquet.Unavailable, asyncio.run, work(0.1))
            for _ in range(2):  # The first lookup ends during the second call, and no other ends.
                asyncio.run(work(0))

    @in_a_loop
    async def test_a_task_that_is_cancelled_just_before_the_close_releases(self, client):
        async def work():
            async with client.lock("k"):
                began.set()
                await asyncio.Event().wait()

        began, task = asyncio.Event(), asyncio.create_task(work())
        await began.wait()
        task.cancel()
        await client.aclose()
        self.assertIsNone(self.other.who("k"))

    @in_a_loop
    async def test_loss_cancels_the_body_and_nothing_after_it(self, client):
        @client.locked("k", lease=3)
        async def job():
            self.force_release("k", loquet.current_lock().token)
            await asyncio.Event().wait()

        with self.assertRaises(loquet.Lost) as caught:
            await job()
        self.assertIsNone(caught.exception.__cause__)
        await asyncio.sleep(0.01)
        self.assertEqual(getattr(asyncio.current_task(), "cancelling", int)(), 0)
        self.assertRaises(TypeError, client.locked("k"), lambda: None)

    @in_a_loop
    async def test_the_body_finds_the_loss_itself(self, client):
        with self.assertRaises(loquet.Lost):
            async with client.lock("k") as lock:
                self.force_release("k", lock.token)
                await lock.renew()
        await asyncio.sleep(0.01)  # This would raise if a cancellation were still pending.
        self.assertTrue(lock.lost.is_set())

    @in_a_loop
    async def test_a_term_expires_while_the_loop_is_blocked(self, client):
        with self.assertRaisesRegex(loquet.Lost, "no renewal"):
            async with client.election("k", lease=2).campaign() as lock:
                time.sleep(1.8)
                held = lock.held
        self.assertFalse(held)

    @unittest.skipIf(sys.version_info < (3, 11), "tasks don't count their cancellations")
    @in_a_loop
    async def test_a_loss_swallows_no_other_cancellation(self, client):
        async def job():
            async with lock:
                await asyncio.Event().wait()

        lock = await client.lock("k")
        task = asyncio.create_task(job())
        self.force_release("k", lock.token)
        with self.assertRaises(loquet.Lost):
            await lock.renew()
        task.cancel()
        await asyncio.wait([task])
        self.assertTrue(task.cancelled())

    @in_a_loop
    async def test_cancellation_in_each_loop_iteration(self, _):
        """Cancels a task at every stage: connecting, queued, sent, granted, extending, working and releasing.

        The client is closed right after each cancellation.
        """
        async def job():
            async with client.lock("k", **options):
                await asyncio.sleep(0)

        for options in ({"lease": 200}, {"wait": TIMEOUT, "lease": 600}):
            for turns in range(1000):
                async with loquet.AsyncClient(self.endpoint) as client:
                    task = asyncio.create_task(job())
                    for _ in range(turns):
                        self.other.who("k")  # This round trip lets the server catch up.
                        await asyncio.sleep(0)
                    was_running = task.cancel()
                    await asyncio.wait([task])
                self.assertEqual(task.cancelled(), was_running)
                until(lambda: self.other.who("k") is None)
                if not was_running:
                    break
            task.result()

    @in_a_loop
    async def test_cancelled_waiters_leave_their_neighbours_alone(self, client):
        first = await client.lock("k")
        tasks = [asyncio.create_task(client.lock("k", wait=TIMEOUT, limit=loquet.SHARED)) for _ in range(400)]
        await asyncio.to_thread(self.await_waiters, "k", 400)
        for task in tasks[::2]:
            task.cancel()
        await first.release()
        await asyncio.gather(*tasks[1::2])
        await asyncio.to_thread(until, lambda: self.other.who("k").holders == 200)

    @in_a_loop
    async def test_two_loops_at_once_are_refused(self, client):
        async with client.lock("k") as lock:
            for call in (client.who("k"), lock.release()):
                with self.assertRaisesRegex(loquet.Invalid, "another event loop"):
                    await asyncio.to_thread(asyncio.run, call)

    def test_one_loop_after_another(self):
        self.finish(self.start("""
            import asyncio, loquet
            client = loquet.AsyncClient()
            first = asyncio.run(client.lock("a"))
            asyncio.run(client.lock("b"))
            assert not first.held
        """))
