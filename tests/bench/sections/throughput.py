"""Closed-loop throughput of three-node clusters: with one request per client, pipelined, and contended."""

from tests.bench.goals import Goals
from tests.bench.harness import PIPELINED, RIVALS, Harness, Shape
from tests.bench.reports import NAMES, cell, cpu_without_client, figure, latency_ms, median, rate, ratio, runs_of, server_cpu, table

CLIENTS = (1, 64, 256)
WAITERS = 16
COLUMNS = {"1": "1 client", "64": "64 clients", "256": "256 clients", "pipelined": "Pipelined", "contended": "Contended"}
TUNED = (*RIVALS, "nats")
SYSTEMS = ("loquet", "spread", "floor", *TUNED)
SKIPPED = (("floor", "contended"), ("nats", "contended"), ("spread", "256"))

# Goals, by number of clients.
LEAST_TIMES = {"etcd": {1: 1.6, 64: 8, 256: 8}, "floor": {1: 1, 64: 0.85, 256: 0.85}}
MOST_CPU_TIMES_FLOOR = {256: 1.5}
MOST_HAND_OVER_US = 600


def shapes_of(system: str, column: str) -> list[Shape]:
    """Returns the variants to try. Only the rivals have a choice, which includes multiplexing all clients over one connection."""
    first = PIPELINED if column == "pipelined" else Shape(WAITERS if column == "contended" else int(column))
    if system not in TUNED:
        return [first._replace(place="all nodes") if system == "spread" else first]
    if column == "pipelined":
        return [first, Shape(16, 64), Shape(16, 64, "all nodes"), Shape(1, 1024)]
    multiplexed = [Shape(1, first.connections)] if column not in ("1", "contended") else []
    return [first, first._replace(place="all nodes"), *multiplexed]


def measure(harness: Harness) -> dict:
    plan = {}
    for column in COLUMNS:
        options = ("--keys", "shared", "--wait", 60) if column == "contended" else ()
        for system in harness.selected(*SYSTEMS):
            if (system, column) not in SKIPPED:
                server = "loquet" if system == "spread" else system
                plan["%s/%s" % (system, column)] = harness.variants(server, shapes_of(system, column), 1, *options)
    data = harness.alternate(plan, 5)
    harness.stop("nats")  # the sections that take over the other systems do not use it
    return data


def render(data: dict) -> str:
    def rates(system: str) -> list[str]:
        return [NAMES[system], *(cell(data, "%s/%s" % (system, column), lambda runs: figure(runs, rate)) for column in COLUMNS)]

    def costs(system: str) -> list[str]:
        return [
            NAMES[system], *(cell(data, "%s/%d" % (system, n), lambda runs: latency_ms(runs, "p50", "p99")) for n in CLIENTS[:2]),
            cell(data, system + "/contended", lambda runs: latency_ms(runs, "p50", "p99", of="hand_over_us")),
            *(cell(data, system + column, lambda runs: figure(runs, server_cpu)) for column in ("/256", "/pipelined")),
        ]  # fmt: skip

    chosen = [["%s, best variant" % NAMES[s], *(data.get("%s/%s" % (s, c), {}).get("variant", "") for c in COLUMNS)] for s in TUNED]
    head = ["", "Acquire, 1 client", "Acquire, 64 clients", "Handoff", "CPU, 256 clients", "CPU, pipelined"]
    return "\n\n".join((
        table(["Pairs/s", *COLUMNS.values()], [rates(system) for system in SYSTEMS] + chosen),
        "Latency is p50 / p99 in ms. CPU is that of the three servers, in µs per pair.",
        table(head, [costs(system) for system in SYSTEMS]),
    ))  # fmt: skip


def judge(data: dict, goals: Goals) -> None:
    for n in CLIENTS:
        ours, floor = runs_of(data, "loquet/%d" % n), runs_of(data, "floor/%d" % n)
        for other, least in LEAST_TIMES.items():
            theirs = runs_of(data, "%s/%d" % (other, n))
            if ours and theirs:
                goals.at_least("%s: pairs/s over %s" % (COLUMNS[str(n)], other), ratio(ours, theirs), least[n], "%.2f")
        if ours and floor and n in MOST_CPU_TIMES_FLOOR:
            for what, cpu in (("server CPU", server_cpu), ("CPU with kernel", cpu_without_client)):
                goals.at_most("%d clients: %s over floor" % (n, what), ratio(ours, floor, cpu), MOST_CPU_TIMES_FLOOR[n], "%.2f")
    for system in ("loquet", "spread"):
        if runs := runs_of(data, system + "/contended"):
            p50 = median(runs, lambda report: report["hand_over_us"]["p50"])
            goals.at_most("%s: handoff p50, µs" % NAMES[system], p50, MOST_HAND_OVER_US, "%.0f")
