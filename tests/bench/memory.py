"""The longest turn of the server's loop while the table grows to a million locks, is swept and shrinks. Prints a table;
exits with 1 if a goal is missed.

LOQUETD and LQ_BENCH name the programs; the defaults are those of the release build. Sanitizers make all figures
meaningless.
"""

import argparse
import os
import socket
import struct
import sys
import time

from tests.bench import lqbench, servers
from tests.bench.goals import Goals
from tests.bench.servers import longest_turn_us, target
from tests.support.lqprocess import cpu_ticks

KEY_BYTES = 32
GROWN = 1_100_000  # beyond a million, so that no lucky size of the hash table decides

GOAL_TURN_US = 10_000

SETTLE_SECONDS = 60


def settle(server):
    """Waits until the server neither works nor changes in size (over half a second); its resident bytes then."""
    deadline = time.monotonic() + SETTLE_SECONDS
    before = None
    calm = 0
    while time.monotonic() < deadline:
        now = (server.resident_bytes(), cpu_ticks(server.pid))
        calm = calm + 1 if before is not None and now[0] == before[0] and now[1] - before[1] <= 1 else 0
        if calm >= 5:
            return now[0]
        before = now
        time.sleep(0.1)
    sys.exit("memory: the server did not come to rest in %d s" % SETTLE_SECONDS)


def hold(server, count, lease):
    """Leaves `count` locks held in the server, by clients with names; the seconds it took."""
    name = ("--name", "web-3/4711 deploy")
    report = lqbench.run("--target", target(server), "--hold", count, "--lease", lease, "--key-bytes", KEY_BYTES,
                         "--connections", 4, "--depth", 64, "--wait", 0, *name, *lqbench.claim_options(target(server)))
    return report["hold"]["seconds"]


class Sentinels:
    """Locks that tell whether the sweep has passed: a release of an expired key is answered with R if it was still
    there and with N if not. Each asks once, since the release itself removes the key."""

    COUNT = 1000

    def __init__(self, server, lease):
        self.socket = socket.create_connection(server.address, timeout=10)
        self.stream = self.socket.makefile("rwb")
        self.tokens = [self._acquire(self._key(i), lease) for i in range(self.COUNT)]

    @staticmethod
    def _key(i):
        return b"sentinel-%d" % i

    def _acquire(self, key, lease):
        self.stream.write(b"A" + struct.pack(">BBQ", 0, lease, 1) + key + b"\n")
        self.stream.flush()
        answer = self.stream.read(17 + len(key) + 1)
        if answer[:1] != b"A":
            sys.exit("memory: expected A for %r, got %r" % (key, answer))
        return answer[1:9]

    def wait_until_swept(self, seconds):
        deadline = time.monotonic() + seconds
        for i, token in enumerate(self.tokens):
            key = self._key(i)
            self.stream.write(b"R" + token + key + b"\n")
            self.stream.flush()
            answer = self.stream.read(9 + len(key) + 1)
            if answer[:1] == b"N":
                self.socket.close()
                return
            if time.monotonic() > deadline:
                break
            time.sleep(0.1)
        sys.exit("memory: expired locks were not swept within %d s" % seconds)


def measure_turns(goals, options):
    lease = options.turns_lease
    with servers.started("single", ["--turn-stats", "--sweep-ms=1000"]) as (server,):
        empty = settle(server)
        longest_turn_us(server)
        begin = time.monotonic()
        seconds = hold(server, GROWN, lease)
        sentinels = Sentinels(server, lease)
        if time.monotonic() - begin > lease - 1:
            sys.exit("memory: the first locks expired before the last were taken: --turns-lease above %d" % lease)
        full = server.resident_bytes()
        growing = longest_turn_us(server)
        time.sleep(max(0, begin + seconds + lease - time.monotonic()))  # the last lease ends: nothing to ask before
        sentinels.wait_until_swept(60)
        swept = settle(server)
        shrinking = longest_turn_us(server)
        server.stop()
    print("%9d locks: grew from %.1f to %.1f MB in %.1f s, swept to %.1f MB; longest turn %d µs, then %d µs"
          % (GROWN, empty / 1e6, full / 1e6, seconds, swept / 1e6, growing, shrinking))
    goals.at_most("longest turn while growing, CPU µs", growing, GOAL_TURN_US, "%d")
    goals.at_most("longest turn while sweeping and shrinking, CPU µs", shrinking, GOAL_TURN_US, "%d")


def parse():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n\n")[0])
    parser.add_argument("--turns-lease", type=int, default=30, help="seconds that the 1.1 M locks live (30)")
    return parser.parse_args()


def main():
    options = parse()
    goals = Goals()
    print("%d processors, load %.2f" % (os.cpu_count(), os.getloadavg()[0]))
    try:
        measure_turns(goals, options)
    except servers.TROUBLE as trouble:
        sys.exit("memory: %s" % trouble)
    return 0 if goals.show() else 1


if __name__ == "__main__":
    sys.exit(main())
