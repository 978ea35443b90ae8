"""Closed-loop throughput of three-node clusters: with one request per client, pipelined, and contended."""

from tests.bench.goals import Goals
from tests.bench.harness import CONNECTED, PIPELINED, RIVALS, Harness, Shape
from tests.bench.reports import (
    NAMES, cell, cpu_without_client, figure, figure_and_range, latency_ms, median, rate, ratio, runs_of, server_cpu, table,
)  # fmt: skip

HEADLINE = {**CONNECTED, "Pipelined": PIPELINED}  # the loads that get most of the time
LOADS = {**HEADLINE, "1 client": Shape(1), "256 connections": Shape(256), "Contended": Shape(16)}
TUNED = (*RIVALS, "nats")
SYSTEMS = ("loquet", "spread", "floor", *TUNED)
SKIPPED = ("floor/Contended", "nats/Contended", "spread/64 on one connection", "spread/256 connections")

LEAST_TIMES = {
    "etcd": {"1 client": 1.6, **dict.fromkeys((*CONNECTED, "256 connections"), 8)},
    "floor": {"1 client": 1, "64 connections": 0.85, "256 connections": 0.85},
}
MOST_CPU_TIMES_FLOOR = 1.5  # at 256 connections
MOST_HAND_OVER_US = 600


def shapes_of(system: str, load: str) -> list[Shape]:
    """Returns the variants to try. A rival may choose its nodes, and a shorter pipeline, since Loquet's can overload it."""
    leader, spread = LOADS[load], LOADS[load]._replace(place="all nodes")
    if system not in TUNED:
        return [spread if system == "spread" else leader]
    if load == "Pipelined":
        return [leader, Shape(16, 64), Shape(16, 64, "all nodes"), Shape(1, 1024)]
    return [leader, spread]


def measure(harness: Harness) -> dict:
    def alternate(loads: list[str], rounds: int, seconds: float) -> dict:
        plan = {}
        for load in loads:
            options = ("--keys", "shared", "--wait", 60) if load == "Contended" else ()
            for system in harness.selected(*SYSTEMS):
                if (key := "%s/%s" % (system, load)) not in SKIPPED:
                    plan[key] = harness.variants("loquet" if system == "spread" else system, shapes_of(system, load), seconds, *options)
        return harness.alternate(plan, rounds)

    # The short runs come first, so that they add to the warm-up of the long ones.
    data = alternate([load for load in LOADS if load not in HEADLINE], 3, 2) | alternate(list(HEADLINE), 5, 4)
    harness.stop("nats")  # the sections that take over the other systems do not use it
    return data


def render(data: dict) -> str:
    def pairs(system: str, load: str) -> str:
        return cell(data, "%s/%s" % (system, load), lambda runs: (figure_and_range if load in HEADLINE else figure)(runs, rate))

    def costs(system: str) -> list[str]:
        return [
            NAMES[system],
            *(cell(data, system + load, lambda runs: latency_ms(runs, "p50", "p99")) for load in ("/1 client", "/64 connections")),
            cell(data, system + "/Contended", lambda runs: latency_ms(runs, "p50", "p99", of="hand_over_us")),
            *(cell(data, system + load, lambda runs: figure(runs, server_cpu)) for load in ("/256 connections", "/Pipelined")),
        ]  # fmt: skip

    rates = [[NAMES[system], *(pairs(system, load) for load in LOADS)] for system in SYSTEMS]
    chosen = [["%s, best variant" % NAMES[s], *(data.get("%s/%s" % (s, load), {}).get("variant", "") for load in LOADS)] for s in TUNED]
    head = ["", "Acquire, 1 client", "Acquire, 64 connections", "Handoff", "CPU, 256 connections", "CPU, pipelined"]
    return "\n\n".join((
        table(["Pairs/s", *LOADS], rates + chosen),
        "Latency is p50 / p99 in ms. CPU is that of the three servers, in µs per pair.",
        table(head, [costs(system) for system in SYSTEMS]),
    ))  # fmt: skip


def judge(data: dict, goals: Goals) -> None:
    for other, loads in LEAST_TIMES.items():
        for load, least in loads.items():
            if (ours := runs_of(data, "loquet/" + load)) and (theirs := runs_of(data, "%s/%s" % (other, load))):
                goals.at_least("%s: pairs/s over %s" % (load, other), ratio(ours, theirs), least, "%.2f")
    if (ours := runs_of(data, "loquet/256 connections")) and (floor := runs_of(data, "floor/256 connections")):
        for what, cpu in (("server CPU", server_cpu), ("CPU with kernel", cpu_without_client)):
            goals.at_most("256 connections: %s over floor" % what, ratio(ours, floor, cpu), MOST_CPU_TIMES_FLOOR, "%.2f")
    for system in ("loquet", "spread"):
        if runs := runs_of(data, system + "/Contended"):
            p50 = median(runs, lambda report: report["hand_over_us"]["p50"])
            goals.at_most("%s: handoff p50, µs" % NAMES[system], p50, MOST_HAND_OVER_US, "%.0f")
