"""Closed-loop throughput of the HTTP API on three nodes, beside the binary protocol and etcd's HTTP lock API."""

from tests.bench.goals import Goals
from tests.bench.harness import Harness, Shape
from tests.bench.reports import cell, figure, latency_ms, rate, ratio, runs_of, server_cpu, table

SHAPE = Shape(64)
TITLES = {"loquet": "Loquet, binary protocol", "http": "Loquet, HTTP", "etcd": "etcd, HTTP"}
LEAST_TIMES = {"loquet": 0.5, "etcd": 3}


def measure(harness: Harness) -> dict:
    plan = {system: harness.variants(system, [SHAPE], 1) for system in ("loquet", "http")}
    if harness.selected("etcd"):
        plan["etcd"] = harness.variants("etcd-http", [SHAPE, SHAPE._replace(place="all nodes")], 1)
    return harness.alternate(plan, 7)


def render(data: dict) -> str:
    """Gives only a ratio for the binary protocol, because its own figures are in the throughput table."""
    binary = runs_of(data, "loquet")
    columns = (
        lambda runs: figure(runs, rate), lambda runs: "%.2f" % ratio(runs, binary) if binary else "failed",
        lambda runs: latency_ms(runs, "p50", "p99"), lambda runs: figure(runs, server_cpu),
    )  # fmt: skip
    return table(["", "Pairs/s", "Relative to Loquet's binary protocol", "Acquire p50 / p99, ms", "Server CPU, µs per pair", "Variant"], [
        [TITLES[system], *(cell(data, system, text) for text in columns), data.get(system, {}).get("variant", "")]
        for system in ("http", "etcd")
    ])  # fmt: skip


def judge(data: dict, goals: Goals) -> None:
    for other, least in LEAST_TIMES.items():
        if (ours := runs_of(data, "http")) and (theirs := runs_of(data, other)):
            goals.at_least("HTTP: pairs/s over " + TITLES[other], ratio(ours, theirs), least, "%.2f")
