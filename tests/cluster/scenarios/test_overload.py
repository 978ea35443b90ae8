"""Admission on real sockets. The server is frozen while the clients send, so the tests check order and not speed."""

import fcntl
import struct
import termios

from tests.support import lqcase, lqwire
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until

N_FLOODS = 16
N_EACH = 3000  # acquires per connection; they fit into the socket buffers


def unacknowledged_bytes(connection):
    return struct.unpack("i", fcntl.ioctl(connection.sock, termios.TIOCOUTQ, bytes(4)))[0]


class Overload:
    """Subclasses provide `target`, the server, and `open`, which connects to it."""

    def test_an_identity_with_one_connection_gets_as_much_as_one_with_many(self):
        connections = [self.open() for _ in range(N_FLOODS)] + [self.open(source="127.0.0.2")]
        batches = [b"".join(lqwire.acquire_frame(b"%x.%x" % (number, i), i) for i in range(N_EACH))
                   for number in range(len(connections))]
        first = self.grant(connections[0], self.key())
        for connection in connections:
            connection.ping()
        self.target.freeze()
        for connection, batch in zip(connections, batches):
            connection.send(batch)
        self.target.thaw()
        tokens = [[answer.token for answer in connection.receive_many(N_EACH)] for connection in connections]
        for own in tokens:
            self.assertEqual(own, sorted(own), "a connection's acquires stay in order")
        # With equal shares per connection, the single connection would finish last. With equal shares per identity, it
        # finishes after twice its own requests, plus what the others got before its first read.
        self.assertLess(tokens[-1][-1] - first, N_FLOODS * N_EACH // 2)

    def test_a_release_behind_the_read_ahead_survives_a_reset(self):
        holder, waiter, key = self.open(), self.open(), self.key()
        token = self.grant(holder, key, lease=200)
        owner = self.queue(waiter, key, wait=100)
        self.target.freeze()
        holder.send(4500 * lqwire.release_frame(b"x", 1) + lqwire.release_frame(key, token))
        wait_until("the server's kernel has the requests", lambda: unacknowledged_bytes(holder) == 0)
        holder.abort()
        self.target.thaw()
        answer = waiter.receive()
        self.assertEqual(answer, lqwire.granted(key, owner, answer.token))


class Standalone(Overload, lqcase.LoquetCase):
    def setUp(self):
        super().setUp()
        self.target, self.open = self.server, self.connect


class ThroughAFollower(Overload, ClusterCase):
    options = ("--election-ms=5000", "--origin-timeout-ms=60000")

    def setUp(self):
        super().setUp()
        self.target = self.cluster.followers()[0]

    def open(self, **kwargs):
        return self.to(self.target, **kwargs)
