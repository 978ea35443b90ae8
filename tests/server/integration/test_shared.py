"""S, L and W: several holders of a key, times in milliseconds, and who holds it; beside clients that know none of them."""

import time

from tests.support import lqwire
from tests.support.lqcase import SLACK, LoquetCase, sleep_until
from tests.support.lqwait import wait_until

READER = 65535
HOUR = 3600000
DAY = 24 * HOUR


class SharedCase(LoquetCase):
    any_node = True

    def setUp(self):
        super().setUp()
        c = self.connect()
        wait_until("a new cluster raises its level by itself", lambda: c.probe().level >= 2, c.patience, 0.05)

    def share(self, c, key, limit=READER, lease_ms=30000):
        """Acquires beside others, has to get A; returns the token."""
        owner = self.owner()
        answer = c.share(key, owner, 0, lease_ms, limit)
        self.assertEqual(answer, lqwire.granted(key, owner, answer.token))
        return answer.token

    def queue_shared(self, c, key, limit=READER, wait_ms=60000, lease_ms=30000):
        owner = self.owner()
        c.send(lqwire.share_frame(key, owner, wait_ms, lease_ms, limit))
        self.settle(c)
        return owner

    def assertFull(self, c, key, limit):
        owner = self.owner()
        self.assertEqual(c.share(key, owner, 0, 30000, limit), lqwire.timed_out(key, owner))


class Holders(SharedCase):
    def test_readers_and_a_writer(self):
        a, b, c, key = self.connect(), self.connect(), self.connect(), self.key()
        first, second = self.share(a, key), self.share(b, key)
        self.assertGreater(second, first)
        writer = self.queue(c, key)  # a plain A
        self.assertFull(a, key, READER)  # nobody overtakes
        reader = self.queue_shared(a, key)
        self.assertReleased(a, key, first)
        self.settle(c)
        self.assertIsNone(c.try_receive(0), "a writer beside a reader")
        self.assertReleased(b, key, second)
        token = self.assertGrantedTo(c, key, writer, above=second)
        self.assertIsNone(a.try_receive(0), "a reader beside a writer")
        self.assertReleased(c, key, token)
        self.assertReleased(a, key, self.assertGrantedTo(a, key, reader, above=token))
        self.assertFree(c, key)

    def test_at_most_three(self):
        connections, key = self.connect_many(4), self.key()
        tokens = [self.share(c, key, 3) for c in connections[:3]]
        self.assertFull(connections[3], key, 3)
        self.assertFull(connections[3], key, 4)  # while holders with 3 are left, 3 counts
        owner = self.queue_shared(connections[3], key, 3)
        self.assertReleased(connections[1], key, tokens[1])
        self.assertGrantedTo(connections[3], key, owner, above=tokens[2])

    def test_the_smallest_limit_counts(self):
        c, key = self.connect(), self.key()
        three = [self.share(c, key, 3) for _ in range(2)]
        four = self.share(c, key, 4)
        self.assertFull(c, key, 4)
        self.assertReleased(c, key, three[0])
        self.assertReleased(c, key, three[1])
        for _ in range(3):
            self.share(c, key, 4)
        self.assertFull(c, key, 4)
        self.assertFull(c, key, 1)
        self.assertReleased(c, key, four)

    def test_each_token_is_a_part(self):
        c, key = self.connect(), self.key()
        a, b = self.share(c, key), self.share(c, key)
        self.assertReleased(c, key, a)
        self.assertNotHeld(c, key, a)
        self.assertEqual(c.renew(key, a), lqwire.not_held(key, a))
        self.assertEqual(c.renew(key, b), lqwire.renewed(key, b))
        self.assertHeld(c, key)
        self.assertReleased(c, key, b)
        self.assertFree(c, key)

    def test_a_plain_holder_shares_with_nobody(self):
        c, key = self.connect(), self.key()
        token = self.grant(c, key)
        self.assertFull(c, key, READER)
        owner = self.queue_shared(c, key)
        self.assertReleased(c, key, token)
        self.assertGrantedTo(c, key, owner, above=token)

    def test_many_readers_behind_a_writer(self):
        writer, readers, key = self.connect(), self.connect_many(4), self.key()
        token = self.grant(writer, key)
        for c in readers:
            c.send(b"".join(lqwire.share_frame(key, owner, 60000, 60000, READER) for owner in range(500)))
            self.settle(c)
        self.assertReleased(writer, key, token)
        tokens = {c.receive().token for c in readers for _ in range(500)}
        self.assertEqual(len(tokens - {None}), 2000)
        self.assertEqual(writer.look(key).holders, 2000)
        for c in readers:
            c.send(b"".join(lqwire.release_frame(key, t) for t in list(tokens)[:500]))
            self.assertEqual({a.op for a in c.receive_many(500)}, {"R"})
            tokens -= set(list(tokens)[:500])
        self.assertFree(writer, key)

    def test_each_reader_has_a_connection(self):
        """More than one turn of the server can write to: the others hear of their grants at once, too."""
        writer, readers, key = self.connect(), self.connect_many(600), self.key()
        token = self.grant(writer, key)
        for owner, c in enumerate(readers):
            c.send(lqwire.share_frame(key, owner, 60000, 60000, READER))
        for c in readers[::50] + readers[-1:]:
            self.settle(c)
        start = time.monotonic()
        self.assertReleased(writer, key, token)
        for owner, c in enumerate(readers):
            self.assertGrantedTo(c, key, owner, above=token)
        self.assertLess(max(c.when for c in readers) - start, SLACK)

    def test_who_leaves_makes_room(self):
        """A writer that gives up lets the readers behind it in, beside those who hold the key."""
        a, b, c, key = self.connect(), self.connect(), self.connect(), self.key()
        self.share(a, key)
        writer = self.queue(b, key)
        reader = self.queue_shared(c, key)
        b.send(lqwire.cancel_frame(key, writer))
        self.assertEqual(b.receive(), lqwire.timed_out(key, writer))
        self.assertGrantedTo(c, key, reader)


class Times(SharedCase):
    spread = True

    def test_a_wait_ends_in_time(self):
        a, c, key = self.connect(), self.connect(), self.key()
        self.grant(a, key)
        for wait_ms in (1, 70, 1300):
            owner, start = self.owner(), time.monotonic()
            self.assertEqual(c.share(key, owner, wait_ms), lqwire.timed_out(key, owner))
            self.assertGreaterEqual(c.when - start, wait_ms / 1000 - 0.001)
            self.assertLess(c.when - start, wait_ms / 1000 + SLACK)

    def test_a_lease_ends(self):
        a, c, key, start = self.connect(), self.connect(), self.key(), time.monotonic()
        self.share(a, key, lease_ms=1300)
        owner = self.queue(c, key)
        self.assertGrantedTo(c, key, owner)
        self.assertNotEarly(c.when - start, 1.3)
        self.assertLess(c.when - start, 1.3 + SLACK)

    def test_renewed_for_as_long_as_it_had(self):
        c, key, start = self.connect(), self.key(), time.monotonic()
        token = self.share(c, key, lease_ms=2500)
        sleep_until(start + 1)
        self.assertEqual(c.prolong(key, token), lqwire.renewed(key, token))
        renewed, left = time.monotonic(), c.look(key).left
        self.assertTrue(2500 - 1000 * (time.monotonic() - renewed) - 50 <= left <= 2600, left)
        self.assertEqual(c.prolong(key, token, HOUR), lqwire.renewed(key, token))
        self.assertGreater(c.look(key).left, HOUR - 60000)
        self.assertEqual(c.renew(key, token, lease=1), lqwire.renewed(key, token))
        self.assertLessEqual(c.look(key).left, 1000)

    def test_long_leases_and_waits(self):
        a, c, key = self.connect(), self.connect(), self.key()
        token = self.share(a, key, 1, HOUR)
        owner = self.queue_shared(c, key, wait_ms=DAY)
        self.assertReleased(a, key, token)
        self.assertGrantedTo(c, key, owner)


class Refused(SharedCase):
    def test_out_of_range(self):
        c, key, n = self.connect(), self.key(), self.owner()
        token = self.share(c, key)
        for wait_ms, lease_ms, limit in (
            (DAY + 1, 1000, 1),
            (0xFFFFFFFF, 1000, 1),
            (0, 0, 1),
            (0, 999, 1),
            (0, DAY + 1, 1),
            (0, HOUR + 1, 1),  # max_lease
            (0, 1000, 0),
        ):
            with self.subTest(wait=wait_ms, lease=lease_ms, limit=limit):
                self.assertEqual(
                    c.share(key, n, wait_ms, lease_ms, limit), lqwire.not_done("S", lqwire.REASON_OUT_OF_RANGE, n, key)
                )
        for lease_ms in (1, 999, HOUR + 1, DAY + 1, 0xFFFFFFFF):
            with self.subTest(renewal=lease_ms):
                self.assertEqual(
                    c.prolong(key, token, lease_ms), lqwire.not_done("L", lqwire.REASON_OUT_OF_RANGE, token, key)
                )
        self.assertEqual(c.look(key, 1000), lqwire.not_done("W", lqwire.REASON_OUT_OF_RANGE, 1000, key))
        self.assertReleased(c, key, token)
        self.assertQuiet(c)

    def test_in_the_order_of_their_token(self):
        c, key = self.connect(), self.key()
        token = self.share(c, key)
        c.send(
            lqwire.prolong_frame(key, token, 5000)
            + lqwire.prolong_frame(key, token, 1)
            + lqwire.prolong_frame(key, token, HOUR + 1)
            + lqwire.prolong_frame(key, token)
            + lqwire.release_frame(key, token)
            + lqwire.prolong_frame(key, token)
        )
        no = lqwire.not_done("L", lqwire.REASON_OUT_OF_RANGE, token, key)
        yes = lqwire.renewed(key, token)
        self.assertEqual(
            c.receive_many(6), [yes, no, no, yes, lqwire.released(key, token), lqwire.not_held(key, token)]
        )


class Who(SharedCase):
    def test_a_free_key(self):
        c, key = self.connect(), self.key()
        for index in (0, 999):
            answer = c.look(key, index)
            self.assertEqual((answer.holders, answer.waiters, answer.name), (0, 0, b""))

    def test_holders_by_their_place(self):
        a, b, c, key = self.connect(), self.connect(), self.connect(), self.key()
        a.send(lqwire.name_frame(b"web-3/4711 \x1b deploy"))
        tokens = [self.share(a, key, 7), self.share(b, key, 5)]
        self.queue(c, key)
        first, second, none = (b.look(key, i) for i in range(3))
        for answer in (first, second):
            self.assertEqual((answer.holders, answer.limit, answer.waiters), (2, 5, 1))
            self.assertLess(answer.held, 1000 * SLACK)
            self.assertTrue(30000 - 1000 * SLACK <= answer.left <= 30000 * 65 // 64, answer.left)
        self.assertRegex(first.name.decode(), "^[0-9a-f.:]+ web-3/4711 \ufffd deploy$")
        self.assertRegex(second.name.decode(), "^[0-9a-f.:]+$")
        self.assertEqual((none.holders, none.waiters, none.name), (2, 1, b""))
        self.assertReleased(b, key, tokens[0])
        self.assertEqual(b.look(key).name, second.name)

    def test_a_name_counts_for_what_follows(self):
        c, one, other = self.connect(), self.key(), self.key()
        c.send(
            lqwire.name_frame(b"before")
            + lqwire.acquire_frame(one, 1)
            + lqwire.name_frame("na\u0308chher".encode())
            + lqwire.acquire_frame(other, 2)
        )
        c.receive_many(2)
        self.assertTrue(c.look(one).name.endswith(b" before"))
        self.assertTrue(c.look(other).name.endswith(" n\u00e4chher".encode()))

    def test_who_stands_after_an_end(self):
        """An expired holder is none."""
        c, key = self.connect(), self.key()
        self.share(c, key, lease_ms=1000)
        time.sleep(1.1)
        self.assertEqual(c.look(key).holders, 0)


class Endings(SharedCase):
    def test_end_of_input(self):
        a, c, key = self.connect(), self.connect(), self.key()
        token, owner = self.share(a, key, 2), self.owner()
        c.send(
            lqwire.share_frame(key, owner, 60000, 5000, 1)
            + lqwire.prolong_frame(key, token, 5000)
            + lqwire.look_frame(key)
        )
        c.shutdown_write()
        answers = c.receive_to_end()
        self.assertEqual(sorted(a.op for a in answers), ["K", "T", "W"])
        self.assertReleased(a, key, token)

    def test_cancelled(self):
        a, c, key = self.connect(), self.connect(), self.key()
        self.grant(a, key)
        owner = self.queue_shared(c, key)
        c.send(lqwire.cancel_frame(key, owner))
        self.assertEqual(c.receive(), lqwire.timed_out(key, owner))


class MaxLease(LoquetCase):
    options = ("--max-lease", "1m")

    def test_each_is_told_as_it_can_be(self):
        c, key, owner = self.connect(), self.key(), self.owner()
        token = self.grant(c, key, lease=60)
        self.assertEqual(c.acquire(self.key(), owner, lease=61).op, "B")
        c.send(lqwire.renew_frame(key, token, 61))
        self.assertErrorEnd(c, lqwire.ERROR_LEASE_TOO_LONG)
        c = self.connect()
        c.probe()
        c.send(lqwire.acquire_frame(key, owner, lease=61))
        self.assertEqual(c.receive(), lqwire.not_done("A", lqwire.REASON_OUT_OF_RANGE, owner, key))
        c.send(lqwire.renew_frame(key, token, 61))
        self.assertEqual(c.receive(), lqwire.not_done("K", lqwire.REASON_OUT_OF_RANGE, token, key))
        self.assertEqual(c.share(key, owner, 0, 60001), lqwire.not_done("S", lqwire.REASON_OUT_OF_RANGE, owner, key))
        self.assertReleased(c, key, token)
