"""The servers' cost of mTLS with 101 ACL rules. compare_tls.py measures the effect of clients whose certificates are refused."""

import contextlib

from tests.bench import compare_tls, servers
from tests.bench.harness import Harness
from tests.bench.reports import cell, figure, ratio, runs_of, table
from tests.bench.servers import lqwire

TITLES = {"single": "In-memory", "cluster": "Cluster"}
CONNECTIONS = 1000


def connect_many(setup: compare_tls.Setup, count: int) -> dict:
    context = setup.client.context()
    with setup.started("single") as nodes, contextlib.ExitStack() as stack:
        bytes_before, cpu_before = nodes[0].resident_bytes(), servers.cpu_us(nodes)
        for _ in range(count):
            stack.enter_context(lqwire.Connection(nodes[0].address, tls=context)).ping()
        cpu_us, grown = servers.cpu_us(nodes) - cpu_before, nodes[0].resident_bytes() - bytes_before
        return {"cpu_ms": cpu_us / count / 1e3, "kb": grown / count / 1e3}


def measure(harness: Harness) -> dict:
    with harness.folder() as folder:
        setup, seconds = compare_tls.Setup(folder), harness.seconds(0.4)
        data = harness.alternate({"connection": {"": lambda: connect_many(setup, harness.size(CONNECTIONS))}}, 1)
        for mode in servers.MODES:
            with servers.started(mode) as plain, setup.started(mode) as secure:
                data.update(harness.alternate({
                    mode + "/plain": {"": lambda: compare_tls.load(plain, {}, seconds)},
                    mode + "/tls": {"": lambda: compare_tls.load(secure, setup.client.environment(), seconds)},
                }, 7))  # fmt: skip
    return data


def render(data: dict) -> str:
    def times(mode: str) -> str:
        secure, plain = runs_of(data, mode + "/tls"), runs_of(data, mode + "/plain")
        return "%.2f" % ratio(secure, plain, lambda report: report["server_cpu_us_per_pair"]) if secure and plain else "failed"

    return table(["With mTLS", "Result"], [
        *(["%s: server CPU per pair, relative to plaintext" % title, times(mode)] for mode, title in TITLES.items()),
        ["Server CPU per new connection, ms", cell(data, "connection", lambda runs: figure(runs, lambda run: run["cpu_ms"]))],
        ["Memory per idle connection, kB", cell(data, "connection", lambda runs: figure(runs, lambda run: run["kb"]))],
    ])  # fmt: skip
