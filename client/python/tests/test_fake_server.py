"""Tests loquet.testing, and compares it with a real server."""

import asyncio
import contextvars
import errno
import os
import pickle
import random
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import loquet
from loquet.testing import FakeHolder, FakeServer
from support import TIMEOUT, Case, until


class Controls(unittest.TestCase):
    def setUp(self):
        self.server = FakeServer()
        self.addCleanup(self.server.close)
        self.client = self.server.client(name="app")

    def test_a_client_can_be_attached_although_the_command_uses_other_servers(self):
        with tempfile.TemporaryDirectory() as folder, mock.patch.dict(os.environ, XDG_CONFIG_HOME=folder, LOQUET_CONFIG=""):
            os.mkdir(f"{folder}/loquet")
            with open(f"{folder}/loquet/loquet.conf", "w") as file:
                file.write('endpoints = "team.invalid";')
            client, async_client = loquet.Client(), loquet.AsyncClient()
        with mock.patch("loquet._io.network.Transport", side_effect=OSError(errno.EPERM, "must not dial")):
            for call in (lambda: client.lock("k"), lambda: asyncio.run(async_client.who("k"))) * 2:
                self.assertRaisesRegex(loquet.Invalid, "LOQUET_CONFIG=", call)
        self.server.attach(client)
        client.lock("k").release()

    def test_uses_no_socket_and_ignores_the_environment(self):
        with mock.patch("_socket.socket", None), mock.patch("loquet._io.native._socketpair", None), \
                mock.patch.dict(os.environ, LOQUET_TLS_CA="missing", LOQUET_ENDPOINTS="'"):
            client = self.server.client(name="app")
            with client.lock("k", wait=TIMEOUT) as lock:
                self.assertEqual(self.server.holders("k"), [FakeHolder("app", lock.token, 1)])
        self.assertIs(type(client), loquet.Client)
        self.assertRaisesRegex(TypeError, "FakeServer", pickle.dumps, client)

    def test_a_long_name_keeps_its_last_word(self):
        with self.server.hold("k", name="a" * 190 + " UTC+0100"):
            self.assertEqual(self.client.who("k").name, "a" * 181 + " UTC+0100")

    def test_contention(self):
        with ThreadPoolExecutor() as pool, self.server.hold("k", name="rival") as hold:
            self.assertRaisesRegex(loquet.Held, "by rival", self.client.lock, "k")
            self.assertRaises(loquet.LoquetError, self.client.lock, "k", wait=0.05)
            self.assertRaises(loquet.Held, self.server.hold, "k")
            until(lambda: self.server.waiters("k") == 0)
            waiting = pool.submit(self.client.lock, "k", wait=TIMEOUT)
            until(lambda: self.server.waiters("k") == 1)
        self.assertGreater(waiting.result().token, hold.token)

    def test_a_lease_expires_in_favor_of_a_waiter(self):
        self.server.hold("k", lease=0.1)
        self.client.lock("k", wait=TIMEOUT).release()

    def test_loss_is_known_at_once(self):
        for take in (self.server.expire, self.server.force_release):
            with self.assertRaises(loquet.Lost) as caught, self.client.lock("k") as lock:
                lost = lock.lost
                self.assertEqual(take("k"), 1)
                seen = lost.is_set(), lock.held
            self.assertEqual((seen, caught.exception.certain, take("k")), ((True, False), True, 0))

    def test_a_loss_is_not_reported_in_the_context_of_another_request(self):
        async def main():
            client = self.server.async_client(on_event=lambda event: seen.update({event.kind: request.get(None)}))
            lock = await client.lock("k")
            request.set("unrelated")
            self.server.expire(lock.key)

        request, seen = contextvars.ContextVar("request"), {}
        asyncio.run(main())
        self.assertIsNone(seen["lost"])

    def test_loss_cancels_an_async_block_at_its_next_await(self):
        async def main():
            async with self.server.async_client() as client, client.lock("k"):
                self.server.expire("k")
                await asyncio.sleep(0)
                passed.append(True)

        passed = []
        self.assertRaises(loquet.Lost, asyncio.run, main())
        self.assertEqual(passed, [])

    def test_outage(self):
        lock = self.client.lock("held")
        self.server.set_available(False)
        for wait in (0, 0.1):
            self.assertRaises(loquet.Unavailable, self.client.lock, "k", wait=wait)
        self.server.set_available(True)
        self.client.lock("k").release()
        lock.release()

    def test_failing_acquires(self):
        for error in (loquet.Busy, loquet.Unknown):
            self.server.fail_next_acquire(error)
            self.assertRaises(error, self.client.lock, "k")
            self.client.lock("k").release()
        self.assertRaises(loquet.Invalid, self.server.fail_next_acquire, loquet.Held)
        self.server.fail_next_acquire(loquet.Unknown)
        self.assertRaises(loquet.Unknown, self.client.lock, "k", wait=TIMEOUT)

    def test_a_lost_response_does_not_block_the_key(self):
        self.server.lose_next_response()
        with self.client.lock("k", wait=TIMEOUT, lease=200) as lock:
            self.assertEqual(self.server.holders("k"), [FakeHolder("app", lock.token, 1)])
        self.assertEqual(lock.token, 2)
        self.server.lose_next_response()
        self.assertRaisesRegex(loquet.Unknown, "abandoning", self.client.lock, "k", lease=200)
        self.client.close()
        self.assertEqual((self.server.holders("k"), self.server.hold("k").token), ([], 4))

    def test_a_set_holds_no_key_behind_one_that_it_waits_for(self):
        with ThreadPoolExecutor() as pool, self.server.hold("b") as hold:
            call = pool.submit(self.client.lock_all, "a b c".split(), wait=TIMEOUT)
            until(lambda: self.server.waiters("b"))
            self.assertEqual([len(self.server.holders(key)) for key in "ac"], [1, 0])
            hold.release()
            call.result().release()

    def test_faults_leave_no_key_of_a_set_blocked(self):
        self.server.lose_next_response()
        with self.client.lock_all(["a", "b"], wait=TIMEOUT, lease=200) as locks:
            self.assertEqual([each.token for each in self.server.holders("b")], [locks.tokens["b"]])
        for error in loquet.Busy, loquet.Unknown:
            self.server.fail_next_acquire(error)
            self.assertRaises(error, self.client.lock_all, ["a", "b"], lease=200)
        self.server.lose_next_response()
        self.assertRaises(loquet.Unknown, self.client.lock_all, ["a", "b"], lease=200)
        self.client.close()
        self.assertEqual(self.server.holders("a") + self.server.holders("b"), [])


class Attaching(Case):
    def test_a_client_in_use_returns_to_its_own_server(self):
        with self.other.lock("k") as lock:
            with FakeServer() as server:
                server.attach(self.other)
                self.other.lock("k")
                self.assertEqual(server.holders("k"), [FakeHolder("other", 1, 1)])
            self.assertTrue(self.other.check("k", lock.token))

    def test_an_async_client_that_each_test_closes(self):
        client = loquet.AsyncClient(self.endpoint, name="app")

        @client.locked("k")
        async def job():
            return server.holders("k")

        async def main():
            async with client:
                return await job()

        for _ in range(2):
            with FakeServer() as server:
                server.attach(client)
                self.assertEqual(asyncio.run(main()), [FakeHolder("app", 1, 1)])


class Player:
    """Plays a seeded sequence of operations, and records everything that an application could observe."""

    def __init__(self, clients, seed):
        self.clients, self.random = clients, random.Random(seed)
        self.locks, self.waits, self.log = [], {"a": [], "b": []}, []

    async def play(self, steps):
        self.observers = {key: self.clients[1].election(key).observe() for key in "ab"}
        self.observed = {key: await observer.__anext__() for key, observer in self.observers.items()}
        for _ in range(steps):
            client, key = self.random.choice(self.clients), self.random.choice("ab")
            step = self.random.choice([self.attempt, self.attempt, self.wait, self.cancel, self.release, self.release, self.release,
                                       self.renew, self.steal, self.attempt_both, self.check])
            try:
                outcome = await step(client, key)
            except loquet.LoquetError as error:
                outcome = type(error).__name__
            self.log.append((step.__name__, key, outcome, [await self.settle(each) for each in "ab"]))
        for client in self.clients:
            await client.aclose()
        await asyncio.gather(*self.waits["a"], *self.waits["b"], return_exceptions=True)
        return self.log

    def terms(self):
        return {"limit": self.random.choice([1, 1, 2, 3, loquet.SHARED]), "lease": self.random.choice([200, 200.5, 600, 4000]),
                "value": self.random.choice([None, "text", b"\n\xff"])}

    def pooled_terms(self):
        pool = self.random.choice([None, None, None, 2, 3, 5, ["p", "q"], ["p", "q", "r", "s"], ["p", "r"]])
        return {**self.terms(), **({"limit": None, "pool": pool, "count": self.random.choice([1, 1, 2])} if pool else {})}

    def pick(self, items):
        return items[self.random.randrange(1000) % len(items)] if items else None

    async def attempt(self, client, key):
        self.locks.append(await client.lock(key, **self.pooled_terms()))

    async def attempt_both(self, client, key):
        await (await client.lock_all(["b", "a"], **self.terms())).release()

    async def wait(self, client, key):
        self.waits[key].append(asyncio.ensure_future(client.lock(key, wait=200, **self.pooled_terms())))

    async def cancel(self, client, key):
        if task := self.pick(self.waits[key]):
            task.cancel()
            await asyncio.wait([task])

    async def release(self, client, key):
        if lock := self.pick([each for each in self.locks if each.key == key]):
            self.locks.remove(lock)
            await lock.release()

    async def renew(self, client, key):
        if lock := self.pick(self.locks):
            await lock.renew(self.terms()["lease"])

    async def check(self, client, key):
        if lock := self.pick(self.locks):
            result = await client.check(key, lock.token)
            return result.held, result.slot, lock.item

    async def steal(self, client, key):
        if lock := self.pick(self.locks):
            await (await client.adopt(lock.key, lock.token, lease=200)).release()

    async def settle(self, key):
        """Waits until the clients and the server agree on the number of waiters, and returns the state of the key."""
        deadline = asyncio.get_running_loop().time() + TIMEOUT
        while (status := await self.clients[0].status(key)).waiters != sum(not each.done() for each in self.waits[key]):
            assert asyncio.get_running_loop().time() < deadline, "the waiters did not settle"
        status = await self.clients[0].status(key)
        done = [each for each in self.waits[key] if each.done()]
        ended = [(self.waits[key].index(each), each.cancelled() or type(each.exception()).__name__) for each in done]
        granted = [each.result() for each in done if not each.cancelled() and not each.exception()]
        self.waits[key] = [each for each in self.waits[key] if each not in done]
        self.locks += granted
        order = [(index, lock.slots) for index, lock in sorted(enumerate(self.locks), key=lambda pair: pair[1].token)]
        holder = (first := status.holder) and (first.name, first.identity, first.limit, first.slots, first.items)
        return status.holders, status.waiters, holder, ended, order, await self.leader(key)

    async def leader(self, key):
        """Reads the state of the key, and waits until its observer agrees."""
        state = await self.clients[2].election(key).leader()
        while ((last := self.observed[key]).holders, last.leader) != (state.holders, state.leader):
            self.observed[key] = await asyncio.wait_for(self.observers[key].__anext__(), TIMEOUT)
            assert self.observed[key].revision > last.revision and not self.observed[key].reset
        return state.holders, state.leader


class Differential(Case):
    @mock.patch("loquet._limits.EARLY_NOTICE_AFTER", 0.01)
    def test_same_early_notice_as_a_real_server(self):
        with FakeServer() as fake:
            for holder, thief in ((self.open(), self.other), (fake.client(), fake.client())):
                lock = holder.lock("k", lease=200)
                until(lambda: holder._running("k")[0].core.watches)
                thief.adopt("k", lock.token, lease=200).release()
                self.assertTrue(lock.lost.wait(TIMEOUT))

    @mock.patch("loquet._limits.EARLY_NOTICE_AFTER", float("inf"))  # The step at which a holder notices a theft would depend on timing.
    def test_same_outcomes_as_a_real_server(self):
        mismatches = 0
        for seed in range(int(os.environ.get("LQ_SEEDS", 3))):
            fake, (_, endpoint) = FakeServer(), self.serve()
            real, simulated = (asyncio.run(Player([connect(name=name) for name in "xyz"], seed).play(150))
                               for connect in (lambda name: loquet.AsyncClient(endpoint, name=name), fake.async_client))
            for number, (expected, actual) in enumerate(zip(real, simulated)):
                self.assertEqual(actual, expected, f"seed {seed}, step {number}")
            self.assertLessEqual({"Held", "Lost", "Invalid"}, {entry[2] for entry in real})
            mismatches += repr(real).count("PoolMismatch")
        self.assertGreater(mismatches, 0)
