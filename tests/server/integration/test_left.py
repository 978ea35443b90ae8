"""Clients that close their connection while they wait: a key that is freed afterwards is for the living, also when the
server was too busy to look at once."""

import time

from tests.support import lqwire
from tests.support.lqcase import LoquetCase, simple_mode_only, sleep_until

ROUNDS = 30


class Left(LoquetCase):
    any_node = True

    def close_then_release(self, start_waiting):
        holder = self.connect(node=0)
        for i in range(ROUNDS):
            with self.subTest(i):
                key = self.key()
                token = self.grant(holder, key)
                waiter = self.connect(node=0)
                start_waiting(waiter, key)
                waiter.close()
                self.assertReleased(holder, key, token)
                again = self.grant(holder, key, wait=5)  # the server may still be releasing a grant to the waiter
                self.assertReleased(holder, key, again)

    def test_close_then_release(self):
        self.close_then_release(lambda waiter, key: self.queue(waiter, key, lease=60))

    @simple_mode_only
    def test_close_before_the_acquire_is_queued(self):
        """Needs a server of its own. Under overload, the release overtakes the acquire, which then finds the key free."""
        self.close_then_release(lambda waiter, key: waiter.send(lqwire.acquire_frame(key, 1, 60, 60)))


class LeftBusy(LoquetCase):
    """The server finds all of it at the same time."""

    def test_acquire_and_close_then_release(self):
        holder = self.connect()
        for i in range(ROUNDS):
            with self.subTest(i):
                key = self.key()
                token = self.grant(holder, key)
                self.server.freeze()
                waiter = self.connect()
                waiter.send(lqwire.acquire_frame(key, 1, 60, 60))
                waiter.close()
                holder.send(lqwire.release_frame(key, token))
                self.server.thaw()
                self.assertEqual(holder.receive(), lqwire.released(key, token))
                self.assertFree(holder, key)

    def test_close_then_expiry(self):
        holder, waiter = self.connect_many(2)
        key = self.key()
        self.grant(holder, key, lease=1)
        granted = time.monotonic()
        self.queue(waiter, key)
        self.server.freeze()
        waiter.close()
        sleep_until(granted + 1.1)
        self.server.thaw()
        self.assertFree(holder, key)
