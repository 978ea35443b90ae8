"""10,000 HTTP acquires that wait for one key, and then are either served in FIFO order or all disconnect."""

import json
import socket

from tests.bench import clusters, many_clients
from tests.bench.goals import Goals
from tests.bench.harness import Harness
from tests.bench.many_clients import KEY, LEASE_MS, SYSTEMS, need, post
from tests.bench.reports import cell, figure, spread_cell, table
from tests.bench.servers import lqwire
from tests.support.lqprocess import memory_bytes

ENDINGS = ("served", "disconnected")


def token_from(waiter: socket.socket) -> int:
    head, _, body = many_clients.receive(waiter, b"}\n").partition(b"\r\n\r\n")
    need(head.startswith(b"HTTP/1.1 200 ") and json.loads(body).get("key") == KEY, "unexpected response: %r" % body)
    return int(json.loads(body)["token"])


def serve(waiters: list[socket.socket], token: int) -> None:
    """Lets each waiter release its grant. A grant out of order is never released, so the run then times out."""
    for waiter in waiters:
        previous, token = token, token_from(waiter)
        need(token > previous, "token %d came after token %d" % (token, previous))
        waiter.sendall(post("/v1/release", key=KEY, token=str(token)))
        need(token_from(waiter) == token, "the response to a release has another token")


def enqueue(cluster: clusters.Loquet, waiters: list[socket.socket]) -> None:
    """Sends only once all connections are accepted, so that the server reads the requests in this order."""
    cluster.wait_for_metric(cluster.entry, "loquet_http_connections", len(waiters))
    request = post("/v1/acquire", key=KEY, wait_ms=LEASE_MS, lease_ms=LEASE_MS)
    for waiter in waiters:
        waiter.sendall(request)
    cluster.wait_for_metric(cluster.entry, "loquet_waiters", len(waiters))


def wait(harness: Harness, system: str, ending: str) -> dict:
    count = harness.size(many_clients.COUNT)
    with many_clients.started(harness, system) as cluster, many_clients.control_connection(cluster) as holder:
        token = holder.share(KEY.encode(), 1, lease_ms=LEASE_MS).token
        need(token, "the key was not granted")
        before = memory_bytes(cluster.pids[cluster.entry])
        with many_clients.connected(cluster.http_address(cluster.entry), count) as waiters:
            enqueue(cluster, waiters)
            grown = memory_bytes(cluster.pids[cluster.entry]) - before
            if ending == "served":
                holder.send(lqwire.release_frame(KEY.encode(), token))
                serve(waiters, token)
            else:
                many_clients.disconnect_at_once(cluster, waiters)
            cluster.wait_for_metric(cluster.leader, "loquet_waiters", 0)
            return {"bytes": grown / count, "iteration_ms": cluster.longest_iteration_ms()}


def measure(harness: Harness) -> dict:
    return harness.alternate({
        "%s/%s" % (system, ending): {"": lambda system=system, ending=ending: wait(harness, system, ending)}
        for system in SYSTEMS for ending in ENDINGS
    }, 3)  # fmt: skip


def render(data: dict) -> str:
    return table(["", "Bytes per waiting request", "Longest iteration if served, ms", "Longest iteration if disconnected, ms"], [
        [title, cell(data, system + "/served", lambda runs: figure(runs, lambda run: run["bytes"])),
         *(spread_cell(data, "%s/%s" % (system, ending), "iteration_ms") for ending in ENDINGS)]
        for system, title in SYSTEMS.items()
    ])  # fmt: skip


def judge(data: dict, goals: Goals) -> None:
    for system, title in SYSTEMS.items():
        for ending in ENDINGS:
            many_clients.judge_iterations(data, "%s/%s" % (system, ending), "%s, waiters %s" % (title, ending), goals)
