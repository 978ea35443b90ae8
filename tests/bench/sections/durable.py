"""One durable server against one etcd node, and against Redis with `appendfsync always`."""

from tests.bench.goals import Goals
from tests.bench.harness import Harness, Shape
from tests.bench.reports import NAMES, cell, figure, latency_ms, number, rate, ratio, runs_of, table

CLIENTS = 64
LEAST_TIMES = {"etcd": 5, "redis": 1}
SYSTEMS = ("loquet", *LEAST_TIMES)


def measure(harness: Harness) -> dict:
    def shapes(system: str) -> list[Shape]:
        return [Shape(CLIENTS), Shape(1, CLIENTS)] if system == "etcd" else [Shape(CLIENTS)]

    plan = {system: harness.variants(system + "-durable", shapes(system), 2) for system in harness.selected(*SYSTEMS)}
    return harness.alternate(plan, 11, most_s=120)


def render(data: dict) -> str:
    ours = runs_of(data, "loquet")

    def row(system: str) -> list[str]:
        return [
            NAMES[system], cell(data, system, lambda runs: figure(runs, rate)),
            cell(data, system, lambda runs: latency_ms(runs, "p50", "p99")),
            cell(data, system, lambda runs: number(ratio(ours, runs)) + "×") if ours and system != "loquet" else "",
        ]  # fmt: skip

    return table(["", "Pairs/s", "Acquire, p50 / p99 in ms", "Loquet's throughput relative to it"], [row(system) for system in SYSTEMS])


def judge(data: dict, goals: Goals) -> None:
    for rival, least in LEAST_TIMES.items():
        if (ours := runs_of(data, "loquet")) and (theirs := runs_of(data, rival)):
            goals.at_least("durable, %d clients: pairs/s over %s" % (CLIENTS, rival), ratio(ours, theirs), least, "%.2f")
