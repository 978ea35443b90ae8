"""Tests lock_all through the public API."""

import asyncio
import itertools
import queue
import unittest
from concurrent.futures import ThreadPoolExecutor

import loquet
from loquet.testing import FakeServer
from support import TIMEOUT, Case, until


class Sets(unittest.TestCase):
    def setUp(self):
        self.server, self.events = FakeServer(), []
        self.addCleanup(self.server.close)
        self.client = self.server.client(on_event=self.events.append)

    def held(self):
        return {key: each.token for key in "abc" for each in self.server.holders(key)}

    def test_it_behaves_like_a_lock(self):
        with self.client.lock_all(iter("cabc"), lease=10) as locks:
            self.assertEqual((locks.tokens, repr(locks)), (self.held(), "<loquet.LockSet 'a' and 2 more held>"))
            self.assertRaisesRegex(loquet.Invalid, r"tokens\[key\]", getattr, locks, "token")
            locks.renew(100)
            self.assertGreater(locks.remaining, 50)
        locks.release()
        self.assertEqual((self.held(), locks.held, locks.lost.is_set()), ({}, False, False))
        for kind in ("acquired", "released"):
            self.assertEqual({each.key: each.token for each in self.events if each.kind == kind}, locks.tokens)

    def test_invalid_keys(self):
        for keys in ("abc", b"abc", None, [], ["a", ""], map(str, itertools.count())):
            self.assertRaises(loquet.Invalid, self.client.lock_all, keys)
        self.assertEqual(self.held(), {})

    def test_a_failure_names_its_key_and_frees_the_others(self):
        hold = self.server.hold("c", name="rival")
        with self.assertRaises(loquet.Held) as caught:
            self.client.lock_all(["a", "b", "c"])
        self.assertEqual((caught.exception.key, caught.exception.holder.name, self.held()), ("c", "rival", {"c": hold.token}))

    def test_the_other_keys_stay_held_after_a_loss_until_the_block_ends(self):
        losses = queue.Queue()
        with self.assertRaises(loquet.Lost) as caught, self.client.lock_all(["a", "b", "c"], on_lost=losses.put) as locks:
            self.server.force_release("b")
            seen = locks.lost.is_set(), locks.held, sorted(self.held()), losses.get(timeout=TIMEOUT).key
        self.assertEqual(seen, (True, False, ["a", "c"], "b"))
        self.assertEqual((caught.exception.key, caught.exception.certain, self.held(), losses.empty()), ("b", True, {}, True))

    def test_asyncio_cancellation_and_loss(self):
        async def main():
            async with self.server.async_client() as client:
                with self.server.hold("c"), self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(client.lock_all(["a", "b", "c"], wait=TIMEOUT), 0.05)
                await asyncio.to_thread(until, lambda: not self.held())
                with self.assertRaisesRegex(loquet.Lost, "'b'"):
                    async with client.lock_all(["a", "b"]):
                        self.server.force_release("b")
                        await asyncio.sleep(TIMEOUT)
                        self.fail("the block was not canceled")
                self.assertEqual(self.held(), {})

        asyncio.run(main())


class Linked(Case):
    """Only a real server has links."""

    def test_every_key_has_its_value_and_its_events(self):
        events = []
        with self.open(on_event=events.append).lock_all(["c", "a", "b"], value="v") as locks:
            self.assertEqual([self.other.election(key).leader().leader.text for key in "abc"], ["v"] * 3)
        until(lambda: len(events) >= 6)
        for kind in ("acquired", "released"):
            self.assertEqual({(each.key, each.token, each.server) for each in events if each.kind == kind},
                             {(key, token, self.endpoint) for key, token in locks.tokens.items()})

    def test_a_forked_child_leaves_the_keys_to_its_parent(self):
        self.finish(self.start("""
            import os, loquet
            client = loquet.Client()
            with client.lock_all(["a", "b", "c"]) as locks:
                if os.fork() == 0:
                    client.lock_all(["d", "e"]).release()
                    client.close()
                    os._exit(locks.held)
                assert os.wait()[1] == 0
                locks.renew()
        """))


class Contention(Case):
    def test_opposite_orders_do_not_deadlock(self):
        def work(keys):
            for _ in range(20):
                with self.other.lock_all(keys, wait=TIMEOUT) as locks:
                    tokens.append(locks.tokens["b"])

        tokens = []
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(work, map(list, ("abc", "cba", "ba", "bc"))))
        self.assertEqual((len(tokens), tokens), (80, sorted(tokens)))
