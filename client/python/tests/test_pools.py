"""Tests pools and token checks, against a real server and the fake one. The conformance suite covers the wire."""

import asyncio
import pickle
import unittest
from concurrent.futures import ThreadPoolExecutor

import loquet
from loquet.testing import FakeServer
from support import TIMEOUT, Case, until

GPUS = ["gpu0", "gpu1", "gpu2"]


class Scenarios:
    """What both servers must do alike. `self.client` and `self.other` are clients, and `self.open_async` returns one."""

    def test_the_lowest_free_slot(self):
        locks = [self.client.lock("k", pool=GPUS) for _ in GPUS]
        self.assertEqual([(lock.slot, lock.item) for lock in locks], list(enumerate(GPUS)))
        self.assertIsNone(self.client.try_lock("k", pool=GPUS))
        locks[2].release(), locks[0].release()
        self.assertEqual([self.client.try_lock("k", pool=tuple(GPUS)).item for _ in range(2)], ["gpu0", "gpu2"])
        self.assertEqual(locks[2].item, "gpu2")  # for cleanup and logs

    def test_a_size_has_no_items_and_a_plain_holder_no_slot(self):
        plain, pooled = self.client.lock("k", limit=2), self.client.lock("k", pool=2)
        self.assertEqual((plain.slot, plain.item, pooled.slot, pooled.item), (None, None, 0, None))
        self.assertIsNone(self.client.try_lock("k", pool=2))
        self.assertIsNone(self.other.adopt("k", pooled.token).slot)

    def test_a_waiter_gets_the_slot_of_an_expired_holder(self):
        self.other.lock("k", pool=GPUS[:2])
        expiring = self.other.lock("k", pool=GPUS[:2], lease=1, renew=False)
        self.assertTrue(self.client.check("k", expiring.token))
        self.assertEqual(self.client.lock("k", pool=GPUS[:2], wait=TIMEOUT).item, "gpu1")
        self.assertFalse(self.client.check("k", expiring.token))

    def test_a_holder_or_waiter_with_another_pool(self):
        def refused():
            for pool in (GPUS[::-1], GPUS[1:], 3):
                with self.assertRaisesRegex(loquet.PoolMismatch, "'k' use a different list.*order") as raised:
                    self.client.try_lock("k", pool=pool, wait=TIMEOUT)
                self.assertEqual(pickle.loads(pickle.dumps(raised.exception)).key, "k")

        with ThreadPoolExecutor() as threads, self.other.lock("k"):
            waiting = threads.submit(self.other.lock, "k", pool=GPUS, wait=TIMEOUT)
            until(lambda: self.other.status("k").waiters == 1)
            refused()
        with waiting.result():
            refused()
        self.assertEqual(self.client.lock("k", pool=GPUS[::-1]).item, "gpu2")

    def test_a_count_waits_for_all_its_slots_and_is_passed_only_beyond_its_pool(self):
        with ThreadPoolExecutor() as threads, self.other.lock("k", pool=GPUS, count=2):
            waiting = threads.submit(self.other.lock, "k", pool=GPUS, count=3, wait=TIMEOUT)
            until(lambda: self.other.status("k").waiters == 1)
            self.assertIsNone(self.client.try_lock("k", pool=GPUS))
            lock = self.client.try_lock("k", pool=[*GPUS, "gpü3", "gpu4"], count=2)
            self.assertEqual((lock.slot, lock.item, lock.slots, lock.items), (3, "gpü3", (3, 4), ("gpü3", "gpu4")))
            holder = self.client.who("k", 1)
            self.assertEqual((holder.slots, holder.items, holder.reservation), (lock.slots, lock.items, None))
        self.assertEqual(waiting.result().items, tuple(GPUS))

    def test_sizes_agree_and_a_count_counts_as_holders(self):
        self.other.lock("k", pool=2, count=2)
        self.assertIsNone(self.client.try_lock("k", limit=9))
        self.assertEqual(self.client.lock("k", pool=3).slots, (2,))

    def test_a_list_that_the_server_cannot_keep_does_not_grow(self):
        many = [str(number) for number in range(257)]
        self.other.lock("k", pool=many)
        self.assertEqual(self.client.who("k").items, ())
        self.assertRaises(loquet.PoolMismatch, self.client.lock, "k", pool=[*many, "x"])

    def test_check(self):
        plain, pooled = self.other.lock("k", limit=3, lease=20), self.other.lock("k", pool=GPUS)
        result = self.client.check("k", f" {plain.token}\n")
        self.assertTrue(result and result.held and result.slot is None and 0 < result.remaining < 20, result)
        self.assertEqual(self.client.check("k", pooled.token).slot, 0)
        plain.release()
        for key, token in (("k", plain.token), ("other", pooled.token), ("k", 2**64 - 1)):
            self.assertEqual(self.client.check(key, token), loquet.TokenCheck(False, 0, None))
        self.assertFalse(self.client.check("k", plain.token))

    def test_the_decorator_reads_its_pool_once(self):
        @self.client.locked("k", pool=(f"gpu{number}" for number in range(3)))
        def items(depth):
            return [loquet.current_lock().item, *(items(depth - 1) if depth else [])]

        self.assertEqual((items(2), items(0)), (GPUS, ["gpu0"]))
        self.assertEqual(self.client.locked("k", pool=3, count=2)(lambda: loquet.current_lock().slots)(), (0, 1))

    def test_asyncio(self):
        async def main():
            async with self.open_async() as client, client.lock("k", pool=GPUS) as first:
                @client.locked("k", pool=iter(GPUS), count=2)
                async def items():
                    return loquet.current_lock().items

                self.assertEqual((first.item, await items(), await items()), ("gpu0", ("gpu1", "gpu2"), ("gpu1", "gpu2")))
                self.assertIsNone(await client.try_lock("k", pool=GPUS, count=3))
                self.assertEqual((await client.check("k", first.token)).slot, 0)
                self.assertFalse(await client.check("other", first.token))
                with self.assertRaises(loquet.PoolMismatch):
                    await client.try_lock("k", pool=3)

        asyncio.run(main())


class RealServer(Scenarios, Case):
    def setUp(self):
        super().setUp()
        self.client, self.open_async = self.open(), lambda: loquet.AsyncClient(self.endpoint)


class Fake(Scenarios, unittest.TestCase):
    def setUp(self):
        self.server = FakeServer()
        self.addCleanup(self.server.close)
        self.client, self.other, self.open_async = self.server.client(), self.server.client(), self.server.async_client

    def test_hold(self):
        with self.server.hold("k", pool=GPUS) as hold:
            self.assertEqual((hold.slot, hold.item, self.client.lock("k", pool=GPUS).item), (0, "gpu0", "gpu1"))
            self.assertEqual([holder.slot for holder in self.server.holders("k")], [0, 1])
            self.assertRaises(loquet.PoolMismatch, self.server.hold, "k", pool=3)
            self.assertTrue(self.client.check("k", hold.token))
        self.assertFalse(self.client.check("k", hold.token))
        self.assertEqual(self.server.hold("k", pool=GPUS, count=2).items, ("gpu0", "gpu2"))
        self.assertEqual([holder.slots for holder in self.server.holders("k")], [(1,), (0, 2)])

    def test_a_lost_grant_does_not_keep_its_slot(self):
        self.server.lose_next_response()
        self.assertEqual(self.client.lock("k", pool=GPUS, wait=TIMEOUT).slot, 0)
        self.assertEqual(len(self.server.holders("k")), 1)

    def test_a_failed_check_is_an_error(self):
        token = self.server.hold("k").token
        self.client.close()
        with self.assertRaises(loquet.Closed) as raised:
            self.client.check("k", token)
        self.assertEqual(raised.exception.key, "k")

    def test_a_changed_list_changes_no_lock(self):
        items = list(GPUS)
        lock = self.client.lock("k", pool=items)
        items.reverse()
        self.assertEqual(lock.item, "gpu0")
        self.assertRaises(loquet.PoolMismatch, self.client.lock, "k", pool=items)

    def test_invalid_pools(self):
        for pool, message in (
            ("gpu0,gpu1", r"write \['a', 'b'\]"), ("4", "size as an int"), (b"ab", "list of str"), (2.0, "list of str or an int"),
            (True, "size of a pool .* not True"), (0, "from 1 to 65535"), (65536, "from 1 to 65535"), ({"a", "b"}, r"sorted\(\)"),
            ([], "1 to 65535 items"), (map(str, range(10**9)), "1 to 65535 items"), (range(4), "pass the size"),
            ([["a"]], "must be a str"), (["a", "b", "a"], "'a' twice"), ("a,,b".split(","), r"pool\[1\] must be 1 to 255 bytes"),
            (["a\n"], r"control characters, not 'a\\n'"), (["\ud800"], "UTF-8"), (["é" * 128], "255 bytes"),
        ):
            with self.subTest(message):
                with self.assertRaisesRegex(loquet.Invalid, message) as raised:
                    self.client.lock("k", pool=pool)
                self.assertEqual(raised.exception.key, "k")
                self.assertRaisesRegex(loquet.Invalid, message, self.client.locked, "k", pool=pool)

    def test_invalid_counts(self):
        for arguments in ({"count": 1}, *({"pool": GPUS, "count": count} for count in (0, True, 1.0, 4))):
            for call in (self.client.lock, self.client.locked):
                self.assertRaisesRegex(loquet.Invalid, "count (needs a pool|must be .* 1 to 3)", call, "k", **arguments)

    def test_a_pool_sets_the_limit(self):
        for limit in (1, 4, loquet.SHARED):
            self.assertRaisesRegex(loquet.Invalid, f"remove limit={limit}", self.client.lock, "k", pool=GPUS, limit=limit)
        self.assertEqual(self.client.lock("k", pool=GPUS, limit=3).slot, 0)
        self.assertRaises(TypeError, self.client.lock_all, ["a", "b"], pool=GPUS)

    def test_invalid_checks(self):
        for key, token in (("k", None), ("k", ""), ("k", True), ("k", 0), ("k", 1.0), ("k", 2**64), ("", 1)):
            self.assertRaises(loquet.Invalid, self.client.check, key, token)
