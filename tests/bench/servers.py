"""A single loquetd or a cluster of three, alike, for the scripts that measure both; and what their processes used."""

import contextlib
import signal
import ssl
import time
from typing import Iterator, Optional, Sequence

from tests.bench import clusters, lqbench
from tests.support import lqadmin, lqcluster, lqprograms, lqserver, lqwire
from tests.support.lqwait import TimedOut, wait_until

MODES = ("single", "cluster")

# What ends a measurement, and says why.
TROUBLE = (lqbench.BenchTrouble, clusters.ClusterTrouble, lqserver.ServerTrouble, TimedOut, lqwire.Silence, lqwire.Ended)

Server = lqserver.Server


@contextlib.contextmanager
def started(mode: str, options: Sequence[str] = (), tls: Optional[ssl.SSLContext] = None) -> Iterator[list[Server]]:
    """Servers that are ready, the leader first."""

    def prepare(server: Server) -> None:
        server.program = lqprograms.find("LOQUETD")
        server.tls = tls

    if mode == "single":
        server = Server(*options) if tls is None else lqadmin.Single(*options)
        prepare(server)
        with server:
            yield [server]
    else:
        with lqcluster.Cluster(options=options, prepare=prepare) as cluster:
            leader = cluster.wait_for_leader()
            yield sorted(cluster.running(), key=lambda node: node is not leader)


def target(server: Server) -> str:
    return "%s:%d" % server.address


def cpu_us(servers: Sequence[Server]) -> float:
    """Of all their threads so far. The number of the clock is what clock_getcpuclockid(3) gives, which Python lacks."""
    return sum(time.clock_gettime_ns(~server.pid << 3 | 2) for server in servers) / 1000


def longest_turn_us(server: Server) -> int:
    """CPU time of the longest turn since the start of a server that has --turn-stats."""

    def told() -> list[str]:
        return [line for line in server.lines if "msg=turns" in line]

    seen = len(told())
    server.send_signal(signal.SIGUSR1)
    lines = wait_until("a line msg=turns after SIGUSR1", lambda: told()[seen:])
    return int(lqserver.parse_logfmt(lines[-1])["longest_us"])
