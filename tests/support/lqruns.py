"""Makes records of runs over the wire (docs/internals/protocol.md, "Runs"), in any number and state, and with any launch time."""

import struct
import time

from tests.support import lqwire

BEGIN, TAKE_OVER, FINISH, FORGET = 1, 2, 3, 4


class Host(lqwire.Connection):
    """Its runs are launched at `launched_ms`, each in a window of one millisecond."""

    def __init__(self, address, name=None, **options):
        super().__init__(address, **options)
        self.launched_ms = int(1000 * time.time())
        self.tokens = {}
        if name is not None:
            self.send(lqwire.name_frame(name.encode()))

    def step(self, key, kind, status=0):
        times = (0, 0, 0) if kind == FORGET else (self.launched_ms, self.launched_ms + 1, self.launched_ms)
        self.send(struct.pack(">cQQHBBQQQ", b"r", self.tokens[key], 1, 26, kind, status, *times) + key.encode() + b"\n")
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
