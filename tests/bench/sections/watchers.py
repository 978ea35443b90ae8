"""Time until 10,000 watchers of one key, each on its own connection, have seen a new leader."""

import json
import socket
import time
from collections.abc import Callable
from typing import NamedTuple

from tests.bench import clusters, many_clients
from tests.bench.goals import Goals
from tests.bench.harness import Harness, settle
from tests.bench.many_clients import KEY, SYSTEMS, need
from tests.bench.reports import runs_of, spread_cell, table
from tests.bench.servers import lqwire

VALUE = "https://web-3.example:8443"
MOST_NOTIFIED_MS = 500


def binary_value(data: bytes) -> str:
    event = lqwire.AnswerParser().feed(data)[-1]
    need((event.op, event.key) == ("O", KEY.encode()), "not an event: %r" % (event,))
    return event.value.decode()


def sse_value(data: bytes) -> str:
    state = json.loads(data.rpartition(b"data: ")[2].partition(b"\n")[0])
    need(state.get("key") == KEY, "not an event: %r" % data)
    return state["holder"]["value"] if state["holders"] else ""


class Protocol(NamedTuple):
    title: str
    address: Callable[[clusters.Loquet], str]
    request: bytes
    event_end: bytes
    value_of: Callable[[bytes], str]  # the leader's value in an event, or "" without a leader


PROTOCOLS = {
    "binary": Protocol("binary", lambda cluster: cluster.clients[cluster.entry], lqwire.watch_frame(KEY.encode(), 1),
                       KEY.encode() + b"\n", binary_value),
    "sse": Protocol("SSE", lambda cluster: cluster.http_address(cluster.entry),
                    b"GET /v1/watch?key=%s HTTP/1.1\r\nHost: localhost\r\n\r\n" % KEY.encode(), b"\n\n\r\n", sse_value),
}  # fmt: skip
CASES = {"%s/%s" % (system, name): "%s, %s" % (title, each.title) for system, title in SYSTEMS.items() for name, each in PROTOCOLS.items()}


def await_value(watchers: list[socket.socket], protocol: Protocol, value: str) -> float:
    """Returns the time at which every watcher had received an event. The events are checked only afterwards."""
    events = [many_clients.receive(watcher, protocol.event_end) for watcher in watchers]
    ended = time.monotonic()
    for event in set(events):
        need(protocol.value_of(event) == value, "an event lacks the value %r: %r" % (value, event))
    return ended


def notify(harness: Harness, key: str) -> dict:
    system, _, name = key.partition("/")
    protocol, count = PROTOCOLS[name], harness.size(many_clients.COUNT)
    with many_clients.started(harness, system) as cluster, many_clients.control_connection(cluster) as candidate:
        with many_clients.connected(protocol.address(cluster), count) as watchers:
            for watcher in watchers:
                watcher.sendall(protocol.request)
            await_value(watchers, protocol, "")
            settle(cluster.pids)
            began = time.monotonic()
            candidate.send(lqwire.value_frame(KEY.encode(), 1, VALUE.encode(), lease_ms=many_clients.LEASE_MS))
            ended = await_value(watchers, protocol, VALUE)
            many_clients.disconnect_at_once(cluster, watchers)
        return {"notified_ms": (ended - began) * 1e3, "iteration_ms": cluster.longest_iteration_ms()}


def measure(harness: Harness) -> dict:
    return harness.alternate({key: {"": lambda key=key: notify(harness, key)} for key in CASES}, 3)


def render(data: dict) -> str:
    rows = [[title, spread_cell(data, key, "notified_ms"), spread_cell(data, key, "iteration_ms")] for key, title in CASES.items()]
    return table(["Median / maximum in ms", "Last notification", "Longest iteration"], rows)


def judge(data: dict, goals: Goals) -> None:
    for key, title in CASES.items():
        if runs := runs_of(data, key):
            goals.at_most(title + ": last notification, ms", max(run["notified_ms"] for run in runs), MOST_NOTIFIED_MS, "%.0f")
        many_clients.judge_iterations(data, key, title, goals)
