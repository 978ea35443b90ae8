"""What the sections with 10,000 clients share: their servers, their plain sockets, and the goal for event loop iterations."""

import contextlib
import json
import os
import signal
import socket
from collections.abc import Iterator

from tests.bench import clusters
from tests.bench.goals import Goals
from tests.bench.harness import Harness
from tests.bench.lqbench import BenchTrouble
from tests.bench.reports import runs_of
from tests.bench.servers import lqwire

COUNT = 10_000
MOST_ITERATION_MS = 10
TIMEOUT_S = 30
LEASE_MS = 600_000
KEY = "leader"
SYSTEMS = {"standalone": "In-memory", "loquet": "Through a follower"}


def need(holds: object, problem: str) -> None:
    if not holds:
        raise BenchTrouble(problem)


def split(address: str) -> tuple[str, int]:
    host, port = address.split(":")
    return host, int(port)


def started(harness: Harness, system: str) -> contextlib.AbstractContextManager:
    return harness.fresh(system, "--turn-stats", *clusters.HTTP)


def control_connection(cluster: clusters.Loquet) -> lqwire.Connection:
    """Returns a binary connection to the leader."""
    return lqwire.Connection(split(cluster.addresses[0]), patience=TIMEOUT_S)


@contextlib.contextmanager
def connected(address: str, count: int) -> Iterator[list[socket.socket]]:
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(count)]
        for each in sockets:
            each.settimeout(TIMEOUT_S)
            each.connect(split(address))
        yield sockets


def disconnect_at_once(cluster: clusters.Loquet, sockets: list[socket.socket]) -> None:
    """Pauses the entry node meanwhile, so that it finds all connections closed in one poll. Returns once it has closed them too."""
    node, left = cluster.processes[cluster.entry], cluster.metrics(cluster.entry)["loquet_connections"] - len(sockets)
    node.send_signal(signal.SIGSTOP)
    try:
        os.waitid(os.P_PID, node.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)
        for each in sockets:
            each.close()
    finally:
        node.send_signal(signal.SIGCONT)
    cluster.wait_for_metric(cluster.entry, "loquet_connections", left)


def receive(connection: socket.socket, end: bytes) -> bytes:
    """Reads until the input ends with `end`."""
    data = b""
    while not data.endswith(end):
        more = connection.recv(4096)
        need(more, "the server closed a connection")
        data += more
    return data


def post(path: str, **fields: object) -> bytes:
    body = json.dumps(fields)
    head = "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n" % (path, len(body))
    return (head + body).encode()


def judge_iterations(data: dict, key: str, title: str, goals: Goals) -> None:
    if runs := runs_of(data, key):
        goals.at_most(title + ": longest iteration, ms", max(run["iteration_ms"] for run in runs), MOST_ITERATION_MS, "%.1f")
