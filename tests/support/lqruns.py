"""Makes records of runs over the wire (docs/internals/protocol.md, "Runs"), in any number and state, and with any launch time."""

import struct
import time

from tests.support import lqwire

BEGIN, TAKE_OVER, FINISH, FORGET = 1, 2, 3, 4
NO_OFFSET = -2**31
RECORDS, ROWS = 4096, 32


def keys_of_fill(key_bytes):
    return [(b"jobs/nightly-%d" % n).ljust(key_bytes, b"-") for n in range(RECORDS)]


def fill(address, key_bytes=0):
    """Makes as many records as the servers keep, each with all its rows and the longest names. Holds none of their locks."""
    keys = keys_of_fill(key_bytes)
    with lqwire.Connection(address) as c:
        c.send(lqwire.name_frame(b"w" * 100))
        for first in range(0, RECORDS, 128):
            c.send(b"".join(lqwire.acquire_frame(key, n, lease=255) for n, key in enumerate(keys[first:first + 128])))
            grants = c.receive_many(128)
            for launched_ms in range(1, ROWS + 2):
                c.send(b"".join(lqwire.begin_run_frame(g.key, g.token, g.owner, launched_ms) for g in grants))
                assert {(answer.op, answer.code) for answer in c.receive_many(128)} == {("r", 0)}
            c.send(b"".join(lqwire.release_frame(g.key, g.token) for g in grants))
            c.receive_many(128)


class Host(lqwire.Connection):
    """Its runs are launched at `launched_ms`, each in a window of one millisecond. With `next_ms`, its steps are long."""

    def __init__(self, address, name=None, **options):
        super().__init__(address, **options)
        self.launched_ms = int(1000 * time.time())
        self.next_ms, self.grace_s, self.offset_s = None, 7200, NO_OFFSET
        self.tokens = {}
        if name is not None:
            self.send(lqwire.name_frame(name.encode()))

    def step_frame(self, key, token, kind, status=0):
        times = (0, 0, 0) if kind == FORGET else (self.launched_ms, self.launched_ms + 1, self.launched_ms)
        step = struct.pack(">BBQQQ", kind, status, *times)
        if self.next_ms is not None and kind != FORGET:
            step += struct.pack(">QIi", self.next_ms, self.grace_s, self.offset_s)
        return struct.pack(">cQQH", b"r", token, 1, len(step)) + step + key.encode() + b"\n"

    def step(self, key, kind, status=0):
        self.send(self.step_frame(key, self.tokens[key], kind, status))
        answer = self.receive()
        assert (answer.op, answer.code) == ("r", 0), answer

    def begin(self, key, kind=BEGIN, lease_ms=250_000):
        self.tokens[key] = self.share(key.encode(), 1, 10_000, lease_ms).token
        self.step(key, kind)

    def let_go(self, key):
        assert self.release(key.encode(), self.tokens[key]).op == "R"

    def run(self, key, status=0, kind=BEGIN):
        """With the status None, the run is lost."""
        self.begin(key, kind)
        if status is not None:
            self.step(key, FINISH, status)
        self.let_go(key)
