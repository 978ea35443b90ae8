"""A restart of an in-memory server forgets its locks, but tokens grow across it."""

import signal
import time

from tests.support import lqwire
from tests.support.lqcase import LoquetCase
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
