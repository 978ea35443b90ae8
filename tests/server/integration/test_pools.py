"""Pools and token checks, through any node."""

import time

from tests.support import lqwire
from tests.support.lqcase import LoquetCase, sleep_until

GPUS = (b"gpu0", b"gpu1", b"gpu2")
LONG_MS = 60000


class PoolCase(LoquetCase):
    any_node = True

    def fields(self, limit=3, items=GPUS, **more):
        return {"claim": self.random.randbytes(16), "limit": limit, "pool": lqwire.pool_digest(limit, items), **more}

    def take(self, connection, key, slot, **fields):
        """Acquires in a pool, has to get `slot`; returns the token."""
        answer = connection.claim(key, self.owner(), **self.fields(**fields))
        self.assertEqual((answer.op, answer.slot), ("G", slot), answer)
        return answer.token

    def join_queue(self, connection, key, **fields):
        connection.send(lqwire.claim_frame(key, self.owner(), wait_ms=LONG_MS, **self.fields(**fields)))
        self.settle(connection)

    def assertOtherPool(self, connection, key, **fields):
        answer = connection.claim(key, 1, **self.fields(**fields))
        self.assertEqual(answer, lqwire.not_done("Q", lqwire.REASON_OTHER_POOL, 1, key))


class Pools(PoolCase):
    def test_waiters_get_the_freed_slots_in_order(self):
        (c, first, second), key = self.connect_many(3), self.key()
        tokens = [self.take(c, key, slot) for slot in range(3)]
        self.assertEqual(c.claim(key, 1, **self.fields()), lqwire.timed_out(key, 1))
        self.join_queue(first, key)
        self.join_queue(second, key)
        for waiter, slot in (first, 2), (second, 1):
            self.assertReleased(c, key, tokens[slot])
            answer = waiter.receive()
            self.assertEqual((answer.op, answer.slot), ("G", slot))

    def test_another_list_order_or_size_is_refused_until_the_key_is_free(self):
        (c, other), key = self.connect_many(2), self.key()
        token = self.take(c, key, 0)
        self.assertOtherPool(other, key, items=GPUS[::-1])
        self.assertOtherPool(other, key, items=(), wait_ms=LONG_MS)
        self.assertOtherPool(other, key, limit=2, items=GPUS[:2])
        self.assertReleased(c, key, token)
        self.take(other, key, 0, items=GPUS[::-1])

    def test_a_waiter_alone_determines_the_pool(self):
        (c, waiter, other), key = self.connect_many(3), self.key()
        self.grant(c, key)
        self.join_queue(waiter, key)
        self.assertOtherPool(other, key, items=())

    def test_a_holder_without_a_pool_counts_but_has_no_slot(self):
        c, key = self.connect(), self.key()
        token = c.share(key, 1, limit=3).token
        self.take(c, key, 0)
        self.take(c, key, 1)
        self.assertEqual(c.claim(key, 2, **self.fields()), lqwire.timed_out(key, 2))
        self.assertEqual(c.check(key, token).slot, lqwire.NO_SLOT)

    def test_a_later_attempt_frees_the_slot_of_the_earlier_one(self):
        (c, other), key, claim = self.connect_many(2), self.key(), self.random.randbytes(16)
        self.take(c, key, 0)
        unseen = self.take(c, key, 1, claim=claim)
        self.take(other, key, 1, claim=claim, attempt=2)
        self.assertEqual(c.check(key, unseen).held, 0)


class Lists(PoolCase):
    def ask(self, connection, key, pool, **fields):
        return connection.take(key, self.owner(), self.random.randbytes(16), pool, **fields)

    def test_a_longer_list_joins_a_holder_that_sent_only_its_digest(self):
        (old, new), key, longer = self.connect_many(2), self.key(), (*GPUS, b"gpu3")
        self.take(old, key, 0)
        self.assertEqual(self.ask(new, key, longer, sends_list=False).code, lqwire.REASON_NEEDS_LIST)
        self.assertEqual(self.ask(new, key, longer, count=3).slots, (1, 2, 3))
        self.assertEqual([old.details(key, index).items for index in (0, 1)], [longer[:1], longer[1:]])
        answer = self.ask(new, key, (b"gpu0", b"GPU-1"), wait_ms=LONG_MS)
        self.assertEqual(answer.op, "M")
        self.assertRegex(answer.text, b"GPU-1.*gpu1")

    def test_the_longest_frames_fit(self):
        c, key, items = self.connect(), self.key().ljust(1024, b"k"), tuple(b"%0255d" % i for i in range(64))
        self.assertEqual(self.ask(c, key, items, count=64, value=b"v" * 1024).slots, tuple(range(64)))
        self.assertEqual(c.details(key).items, items)

    def test_a_longer_list_is_an_error(self):
        c = self.connect()
        c.send(lqwire.pool_frame(b"k", 1, b"c" * 16, 1)[:49] + (16385).to_bytes(2, "big") + bytes(2))
        self.assertEqual(c.receive().code, lqwire.ERROR_VALUE_TOO_LONG)


class Checks(PoolCase):
    def assertDoesNotHold(self, connection, key, token):
        self.assertEqual(connection.check(key, token, 1), lqwire.Answer("H", owner=1, held=0, left=0, slot=lqwire.NO_SLOT, key=key))

    def test_only_the_token_of_a_holder_of_this_key_holds_it(self):
        (c, resource), key = self.connect_many(2), self.key()
        foreign = self.grant(c, self.key())
        self.take(c, key, 0)
        token = self.take(c, key, 1, lease_ms=LONG_MS)
        answer = resource.check(key, token)
        self.assertEqual((answer.op, answer.held, answer.slot), ("H", 1, 1))
        self.assertTrue(LONG_MS - 1000 * lqwire.PATIENCE < answer.left <= LONG_MS * 1.02, answer)
        for other in (0, foreign, 2**64 - 1):
            self.assertDoesNotHold(resource, key, other)
        self.assertReleased(c, key, token)
        self.assertDoesNotHold(resource, key, token)

    def test_checks_do_not_keep_a_lease_alive(self):
        c, key = self.connect(), self.key()
        token = self.grant(c, key, lease=1)
        granted = time.monotonic()
        for step in range(6):
            sleep_until(granted + 0.15 * step)
            self.assertEqual(c.check(key, token).op, "H")
        sleep_until(granted + 1.5)
        self.assertDoesNotHold(c, key, token)
