"""What a restart forgets and what it keeps: tokens grow across it; --quarantine grants nothing for a while."""

import signal
import time

from tests.support import lqwire
from tests.support.lqcase import EARLY, SLACK, LoquetCase, skip_if_past
from tests.support.lqserver import Server


class Tokens(LoquetCase):
    """In simple mode tokens start from the wall clock in microseconds, so that they grow across restarts."""

    spread = True

    def test_first_token_is_the_wall_clock_in_microseconds(self):
        token = self.grant(self.connect(), self.key())
        self.assertAlmostEqual(token / 1e6, time.time(), delta=60)

    def restart(self, end):
        key, last = self.key(), 0
        for _ in range(3):
            with Server() as server, lqwire.Connection(server.address) as c:
                for _ in range(500):
                    c.send(lqwire.acquire_frame(self.key(), 1))
                for answer in c.receive_many(500):
                    self.assertGreater(answer.token, last)
                last = max(last, answer.token)
                self.assertGreater(self.grant(c, key), last)  # and the lock itself was forgotten
                end(server)

    def test_grow_across_an_orderly_restart(self):
        self.restart(lambda server: server.stop())

    def test_grow_across_a_killed_server(self):
        def kill(server):
            server.send_signal(signal.SIGKILL)
            self.assertEqual(server.wait(), -signal.SIGKILL)

        self.restart(kill)


class Quarantine(LoquetCase):
    """Each test has a server of its own, 2 s in quarantine from its start; `spawned_at` is a moment before that."""

    spread = True
    LENGTH = 2
    options = ("--quarantine", str(LENGTH))

    def setUp(self):
        super().setUp()
        self.started = self.server.spawned_at

    def require_quarantine(self):
        skip_if_past(self.started + self.LENGTH, "the quarantine ended before the waiters were queued")

    def assertAfterQuarantine(self, when):
        self.assertGreaterEqual(when - self.started, self.LENGTH - EARLY, "granted during the quarantine")

    def test_waiters_are_granted_when_it_ends_in_their_order(self):
        key = self.key()
        waiters = self.connect_many(5)
        owners = []
        for w in waiters:
            owners.append(self.owner())
            w.send(lqwire.acquire_frame(key, owners[-1], 60))
            w.ping()
        self.require_quarantine()
        token = 0
        for w, owner in zip(waiters, owners):
            got, answer = lqwire.next_answer(waiters)
            self.assertEqual((got is w, answer.op, answer.owner), (True, "A", owner))
            self.assertGreater(answer.token, token)
            self.assertAfterQuarantine(w.when)
            self.assertLess(w.when - self.started, self.LENGTH + 2 * SLACK)
            token = answer.token
            self.assertReleased(w, key, token)

    def test_dead_and_half_closed_waiters(self):
        dying, closing, survivor = self.connect_many(3)
        key = self.key()
        for n, c in enumerate((dying, closing, survivor)):
            c.send(lqwire.acquire_frame(key, n, 60, 255))
            c.ping()
        dying.abort()
        closing.shutdown_write()
        survivor.ping()
        self.require_quarantine()
        self.assertEqual(closing.receive_to_end(), [lqwire.timed_out(key, 1)])
        self.assertLess(closing.when, self.started + self.LENGTH, "the response waited for the end of the quarantine")
        self.assertGrantedTo(survivor, key, 2)
        self.assertAfterQuarantine(survivor.when)
