"""Expiry in simple mode: lazy take-over, the sweep, and how promptly a waiter is served."""

import statistics
import time

from tests.support import lqwire
from tests.support.lqcase import EARLY, LoquetCase, sleep_until


class NeverSwept(LoquetCase):
    """The sweep is an hour away: an expired key stays registered until somebody asks for it."""

    options = ("--sweep-ms", "3600000")
    spread = True

    def test_release_of_an_expired_key_gets_r(self):
        c, other = self.connect_many(2)
        keys = [self.key() for _ in range(3)]
        tokens = {k: self.grant(c, k, lease=1) for k in keys}
        sleep_until(time.monotonic() + 1.2)
        for k in keys:
            self.assertNotHeld(other, k, tokens[k] + 100)
            self.assertReleased(other, k, tokens[k])
            self.assertNotHeld(c, k, tokens[k])
            self.assertFree(other, k)

    def test_take_over_in_place(self):
        c, other = self.connect_many(2)
        key = self.key()
        old = self.grant(c, key, lease=1)
        sleep_until(time.monotonic() + 1.2)
        self.assertEqual(c.renew(key, old, 200), lqwire.not_held(key, old))
        new = self.grant(other, key)
        self.assertGreater(new, old)
        self.assertNotHeld(c, key, old)
        self.assertEqual(c.renew(key, old, 200), lqwire.not_held(key, old))
        self.assertHeld(c, key)
        self.assertReleased(other, key, new)


class SweptOften(LoquetCase):
    options = ("--sweep-ms", "20")
    spread = True

    def test_expired_key_is_gone(self):
        c = self.connect()
        keys = [self.key() for _ in range(50)]
        tokens = {k: self.grant(c, k, lease=1) for k in keys}
        sleep_until(time.monotonic() + 1.6)
        for k in keys:
            self.assertNotHeld(c, k, tokens[k])
            self.assertEqual(c.renew(k, tokens[k], 200), lqwire.not_held(k, tokens[k]))
            self.assertGreater(self.assertFree(c, k), tokens[k])

    def test_keys_with_waiters_are_handed_on_not_swept(self):
        c = self.connect()
        keys = [self.key() for _ in range(20)]
        tokens = {k: self.grant(c, k, lease=1) for k in keys}
        heads, tails = self.connect_many(2)
        firsts = {k: self.queue(heads, k, lease=1) for k in keys}
        seconds = {k: self.queue(tails, k, lease=60) for k in keys}
        for waiter, owners in ((heads, firsts), (tails, seconds)):
            for _ in keys:
                answer = waiter.receive()
                self.assertEqual((answer.op, answer.owner), ("A", owners[answer.key]))
                self.assertGreater(answer.token, tokens[answer.key])
                tokens[answer.key] = answer.token
        for k in keys:
            self.assertReleased(c, k, tokens[k])
        self.assertQuiet(heads, tails)


class SweptByDefault(LoquetCase):
    spread = True

    def test_within_five_seconds(self):
        c = self.connect()
        key, early = self.key(), self.key()
        token = self.grant(c, key, lease=1)
        other = self.grant(c, early, lease=255)
        sleep_until(time.monotonic() + 1 + 5 + 0.5)
        self.assertNotHeld(c, key, token)
        self.assertReleased(c, early, other)


class Prompt(LoquetCase):
    """A waiting client is granted within 50 ms of expiry, and never before it. Best of three rounds, as other processes
    may take the processor away; the rounds have many samples at odd distances, so that a coarse timer can't pass."""

    alone = True
    SAMPLES = 24

    def one_round(self):
        holder, waiter = self.connect_many(2)
        grants, late = {}, []
        for n in range(self.SAMPLES):
            key = self.key()
            waiting = lqwire.acquire_frame(key, n, 60, 60)
            sent = time.monotonic()
            self.grant(holder, key, lease=1)
            grants[key] = (sent, holder.when)
            waiter.send(waiting)
            sleep_until(time.monotonic() + 0.0237)
        for _ in grants:
            answer = waiter.receive()
            sent, received = grants[answer.key]
            self.assertEqual(answer.op, "A")
            self.assertGreaterEqual(waiter.when - sent, 1 - EARLY, "granted before the lease ended")
            late.append(waiter.when - received - 1)
        return late

    def test_within_50_ms(self):
        rounds = []
        for _ in range(3):
            late = self.one_round()
            rounds.append("median %.1f ms, worst %.1f ms" % (statistics.median(late) * 1e3, max(late) * 1e3))
            if max(late) <= 0.050:
                return
        self.fail("granted more than 50 ms after expiry in each of three rounds: " + "; ".join(rounds))
