"""What many holders of one key cost, on a single server and in a cluster.

10,000 readers wait behind a writer, spread over all nodes: the time from its release until the last of them has read its
grant, and the longest turn of any node's loop from its start until then.

LOQUETD names the program; the default is that of the release build. Exits with 1 if a goal is missed.
"""

import argparse
import contextlib
import os
import statistics
import sys
import time

from tests.bench import lqbench, servers
from tests.bench.goals import Goals
from tests.bench.servers import lqwire
from tests.support.lqprocess import allow_all_files
from tests.support.lqwait import wait_until

READER = 65535
LEASE_MS = WAIT_MS = 600_000
FEW = 10

GOAL_ALL_IN_MS = 1000
GOAL_TURN_US = 10_000


def reader_frames(key: bytes, count: int) -> bytes:
    return b"".join(lqwire.share_frame(key, owner, WAIT_MS, LEASE_MS, READER) for owner in range(count))


def expect(connection: lqwire.Connection, op: str, count: int) -> list[int]:
    """The tokens of the next answers, which have to be of this kind."""
    answers = connection.receive_many(count)
    for answer in answers:
        if answer.op != op:
            raise lqbench.BenchTrouble("expected %s, got %r" % (op, answer))
    return [answer.token for answer in answers]


def let_in_ms(nodes: list[servers.Server], n_readers: int, n_connections: int) -> float:
    key = b"document"
    with contextlib.ExitStack() as stack:
        writer = stack.enter_context(lqwire.Connection(nodes[0].address))
        token = writer.acquire(key, 1, lease=255).token
        readers = []
        for i in range(n_connections):
            connection = stack.enter_context(lqwire.Connection(nodes[i % len(nodes)].address))
            count = len(range(i, n_readers, n_connections))
            connection.send(lqwire.name_frame(b"web-3/%d reader" % i) + reader_frames(key, count))
            readers.append((connection, count))
        wait_until("all readers wait", lambda: writer.look(key).waiters == n_readers)
        began = time.monotonic()
        writer.send(lqwire.release_frame(key, token))
        for connection, count in readers:
            expect(connection, "A", count)
        return (time.monotonic() - began) * 1000


def measure_readers(goals: Goals, mode: str, options: argparse.Namespace) -> None:
    for n_connections in options.connections or (FEW, options.readers):
        times_ms, turns_us = [], []
        for _ in range(options.rounds):
            with servers.started(mode, ["--turn-stats", "--max-waiters-per-key=%d" % options.readers]) as nodes:
                times_ms.append(let_in_ms(nodes, options.readers, n_connections))
                turns_us.append(max(map(servers.longest_turn_us, nodes)))
        shape = "%s, %d connections" % (mode, n_connections)
        print("%s: %d readers are in after %s ms; longest turn %s µs"
              % (shape, options.readers, [round(ms) for ms in times_ms], turns_us), flush=True)  # fmt: skip
        goals.at_most(shape + ": all in, ms (median)", statistics.median(times_ms), GOAL_ALL_IN_MS, "%.0f")
        goals.at_most(shape + ": longest turn, CPU µs (median)", statistics.median(turns_us), GOAL_TURN_US, "%d")


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mode", choices=servers.MODES, action="append", help="only this one")
    parser.add_argument("--rounds", type=int, default=5, help="(5)")
    parser.add_argument("--readers", type=int, default=10_000, help="(10000)")
    parser.add_argument("--connections", type=int, action="append", help="of the readers (10, and one for each)")
    return parser.parse_args()


def main() -> int:
    options = parse()
    goals = Goals()
    allow_all_files()
    print("%d processors, load %.2f" % (os.cpu_count(), os.getloadavg()[0]))
    try:
        for mode in options.mode or servers.MODES:
            measure_readers(goals, mode, options)
    except (*servers.TROUBLE, OSError) as trouble:
        sys.exit("crowds: %s" % trouble)
    return 0 if goals.show() else 1


if __name__ == "__main__":
    sys.exit(main())
