"""Tests derived keys, mistakes that get an explanation, async generators, hooks and logging, against the fake server."""

import asyncio
import contextlib
import contextvars
import copy
import gc
import logging
import os
import pickle
import queue
import sys
import unittest
from unittest import mock

import loquet
from loquet.testing import FakeServer
from support import TIMEOUT, until


class Faked(unittest.TestCase):
    def setUp(self):
        self.server = FakeServer()
        self.addCleanup(self.server.close)
        self.client = self.server.client(name="app")

    def run_async(self, test):
        async def main():
            async with self.server.async_client() as client:
                return await asyncio.wait_for(test(client), TIMEOUT)

        return asyncio.run(main())


class Keys(Faked):
    def test_forms_of_keys(self):
        def job(user, table="orders", *, options=None, **more):
            return loquet.current_lock().key

        def key_for(user, **_):
            return f"f/{user}"

        locked = self.client.locked
        for decorator, key in [(locked("{user}"), "{user}"), (locked(key="{user}"), "{user}"), (locked(key=key_for), "f/7"),
                               (locked(lambda user, **_: f"l/{user}"), "l/7"), (locked(template="{{{user:03}}}/{table}"), "{007}/orders"),
                               (locked(template="{user.real}/{options[a]}/{extra}"), "7/b/c")]:
            self.assertEqual(decorator(job)(7, options={"a": "b"}, extra="c"), key)

    def test_a_template_accepts_annotations_that_only_a_type_checker_can_resolve(self):
        header = "" if sys.version_info >= (3, 14) else "from __future__ import annotations\n"
        names = {"loquet": loquet}
        exec(header + "def job(user: Missing) -> loquet.Missing: return loquet.current_lock().key", names)
        self.assertEqual(self.client.locked(template="users/{user}")(names["job"])(3), "users/3")

    def test_async_template(self):
        async def test(client):
            @client.locked(template="users/{user}")
            async def job(user):
                return loquet.current_lock().key

            return await job(user=3)

        self.assertEqual(self.run_async(test), "users/3")

    def test_mistakes(self):
        def job(user):
            self.fail("the function ran without a lock")

        for options, pattern in [({}, "exactly one"), ({"key": "k", "template": "k"}, "exactly one"), ({"template": "{"}, "invalid"),
                                 ({"template": "{}"}, "name the parameters"), ({"template": "{name}"}, "no such parameter"),
                                 ({"template": "{user.id}"}, "cannot fill in"), ({"key": lambda user: user}, "must be a str")]:
            with self.subTest(pattern), self.assertRaisesRegex(loquet.Invalid, pattern):
                self.client.locked(**options)(job)(5)


class Mistakes(Faked):
    def test_acquire_on_a_lock_releases_it_and_explains(self):
        for kind in (loquet.Invalid, AttributeError):
            self.assertRaisesRegex(kind, "with client.lock", self.client.lock("k").acquire, blocking=False)
            self.assertEqual(self.server.holders("k"), [])
        with self.client.lock("k") as lock:
            self.assertRaises(loquet.Invalid, lock.acquire)
            lock.check()

    def test_acquire_on_an_async_lock(self):
        async def test(client):
            self.assertRaises(loquet.Invalid, client.lock("k").acquire)
            self.assertRaises(loquet.Invalid, (await client.lock("k")).acquire)

        self.run_async(test)
        self.assertEqual(self.server.holders("k"), [])

    def test_waiting_for_itself(self):
        with self.assertLogs("loquet", "WARNING") as logs, self.client.lock("k", limit=loquet.SHARED):
            self.client.lock("k", wait=TIMEOUT, limit=loquet.SHARED).release()
            with self.assertRaisesRegex(loquet.Held, "is held by this client: by another thread or task") as caught:
                self.client.lock("k")
            self.assertRaises(loquet.LoquetError, self.client.lock, "k", wait=0.05)
        self.assertEqual((len(logs.output), caught.exception.key), (1, "k"))
        self.assertIn("waiting for 'k' inside a block that holds it", logs.output[0])

    def test_tls_switch(self):
        for variable, option, is_on in [(" True\r", None, True), ("1", False, False), ("0", True, True), ("", None, False)]:
            with mock.patch.dict(os.environ, LOQUET_TLS=variable):
                self.assertEqual(loquet.Client(tls=option)._settings.tls is not None, is_on)
        with mock.patch.dict(os.environ, LOQUET_TLS="maybe"):
            self.assertRaisesRegex(loquet.Invalid, "LOQUET_TLS must be 1 or 0", loquet.Client)
        self.assertRaisesRegex(loquet.Invalid, "tls is False", loquet.Client, tls=False, ca="ca.pem")


class Tenant(loquet.Client):
    def __init__(self, prefix):
        super().__init__("127.0.0.1:1", name="tenant")
        self.prefix = prefix


class Subclasses(unittest.TestCase):
    def test_a_copy_keeps_the_attributes_of_a_subclass(self):
        for duplicate in (copy.copy, copy.deepcopy, lambda client: pickle.loads(pickle.dumps(client))):
            client = duplicate(Tenant("acme/"))
            self.assertEqual((repr(client), client.prefix), ("<loquet.Tenant 127.0.0.1:1>", "acme/"))


class DroppedClients(Faked):
    def test_a_dropped_async_client_closes_once_its_locks_are_released(self):
        async def test(_):
            lock = await self.server.async_client().lock("k")
            gc.collect()
            await lock.renew()
            await lock.release()
            del lock
            while self.server._state.sessions:
                gc.collect()
                await asyncio.sleep(0.01)

        self.run_async(test)


class AsyncGenerators(Faked):
    async def rows(self, client, then):
        async with client.lock("k"):
            yield 1
            await then()
            yield 2

    @staticmethod
    async def pass_time():
        for _ in range(3):
            await asyncio.sleep(0.01)

    def test_the_consumer_is_not_cancelled_but_the_resumed_generator_is(self):
        async def test(client, step):
            rows = self.rows(client, asyncio.Event().wait)
            await step(rows.__anext__())
            self.server.expire("k")
            await self.pass_time()
            with self.assertRaises(loquet.Lost):
                await step(rows.__anext__())
            await self.pass_time()

        for step in (lambda awaitable: awaitable, asyncio.ensure_future):
            self.run_async(lambda client: test(client, step))

    def test_a_consumer_that_has_left_is_not_disturbed(self):
        async def test(client):
            rows = self.rows(client, self.pass_time)
            await rows.__anext__()
            self.server.expire("k")
            await self.pass_time()
            await rows.aclose()

        self.run_async(test)

    def test_the_block_of_a_context_manager_is_still_cancelled(self):
        @contextlib.asynccontextmanager
        async def guard(client):
            async with contextlib.AsyncExitStack() as stack:
                yield await stack.enter_async_context(client.lock("k"))

        async def test(client):
            async with guard(client):
                self.server.expire("k")
                await asyncio.Event().wait()

        self.assertRaises(loquet.Lost, self.run_async, test)


class Reports(Faked):
    def test_events_and_their_fields(self):
        request, events = contextvars.ContextVar("request", default=None), queue.SimpleQueue()
        client = self.server.client(on_event=lambda event: events.put((event, request.get())))
        request.set("mine")
        with client.lock("k") as lock:
            lock.renew()
            client.try_lock("k")
        client.lock("gone")
        self.server.expire("gone")
        self.server.set_available(False)
        seen = sorted((events.get(timeout=TIMEOUT) for _ in range(8)), key=lambda each: (each[0].kind, each[0].key))
        self.assertEqual([(event.kind, event.key, type(event.error).__name__) for event, _ in seen], [
            ("acquire_failed", "k", "Held"), ("acquired", "gone", "NoneType"), ("acquired", "k", "NoneType"),
            ("connected", None, "NoneType"), ("disconnected", None, "Unavailable"), ("lost", "gone", "Lost"),
            ("released", "k", "NoneType"), ("renewed", "k", "NoneType")])
        for event, context in (seen[2], seen[6]):
            self.assertEqual((event.token, event.server, event.duration > 0, context), (lock.token, "fake:7311", True, "mine"))

    def test_a_hook_may_fail_and_use_the_client(self):
        def hook(event):
            if event.kind == "acquired":
                client.lock("inner").release()
                raise KeyError

        client = self.server.client(on_event=hook)
        with self.assertLogs("loquet", "WARNING") as logs, client.lock("k"):
            pass
        self.assertEqual((len(logs.output), self.server.holders("k")), (1, []))

    def test_a_hook_that_uses_the_client_misses_no_other_event(self):
        def hook(event):
            if event.kind == "lost" and event.key == "first":
                self.server.expire("second")
                client.lock("inner").release()
            seen.append((event.kind, event.key))

        seen, client = [], self.server.client(on_event=hook)
        client.lock("first"), client.lock("second")
        self.server.expire("first")
        until(lambda: ("lost", "first") in seen and ("lost", "second") in seen)

    def test_a_loss_is_reported_when_no_thread_can_be_started(self):
        errors = queue.SimpleQueue()
        lock = self.client.lock("k", on_lost=errors.put)
        with mock.patch("loquet._io.native.start_thread", side_effect=RuntimeError("can't start new thread")):
            self.server.expire("k")
            self.assertEqual(errors.get(timeout=TIMEOUT).key, lock.key)

    def test_another_thread_sees_the_lost_event_of_an_async_lock(self):
        async def test(client):
            lock = await client.lock("k")
            self.server.expire("k")
            return await asyncio.to_thread(lambda: lock.lost.is_set())

        self.assertTrue(self.run_async(test))

    def test_log_levels_and_flood_control(self):
        with self.assertLogs("loquet", "DEBUG") as logs:
            lock = self.client.lock("a\x1b")
            self.server.set_available(False)
            with mock.patch("loquet._limits.REQUEST_TIMEOUT", 0.05):
                self.assertRaises(loquet.LoquetError, lock.renew)
            self.server.set_available(True)
            for _ in range(30):
                self.client.lock("k")
                self.server.expire("k")
            until(lambda: len(logs.records) >= 13)
        self.assertEqual(sorted(record.levelno for record in logs.records), [logging.INFO] * 2 + [logging.WARNING] + [logging.ERROR] * 10)
        self.assertIn("cannot renew 'a?'", "".join(logs.output))
