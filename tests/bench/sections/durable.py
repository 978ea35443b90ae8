"""One durable server against one etcd node, and against Redis with `appendfsync always`."""

from tests.bench.goals import Goals
from tests.bench.harness import CONNECTED, Harness
from tests.bench.reports import NAMES, cell, figure, latency_ms, number, rate, ratio, runs_of, table

LEAST_TIMES = {"etcd": 5, "redis": 1}
SYSTEMS = ("loquet", *LEAST_TIMES)


def measure(harness: Harness) -> dict:
    plan = {
        "%s/%s" % (system, load): harness.variants(system + "-durable", [shape], 2)
        for load, shape in CONNECTED.items() for system in harness.selected(*SYSTEMS)
    }  # fmt: skip
    return harness.alternate(plan, 7)


def render(data: dict) -> str:
    def row(system: str, load: str) -> list[str]:
        key, ours = "%s/%s" % (system, load), runs_of(data, "loquet/" + load)
        return [
            "%s, %s" % (NAMES[system], load), cell(data, key, lambda runs: figure(runs, rate)),
            cell(data, key, lambda runs: latency_ms(runs, "p50", "p99")),
            cell(data, key, lambda runs: number(ratio(ours, runs)) + "×") if ours and system != "loquet" else "",
        ]  # fmt: skip

    rows = [row(system, load) for load in CONNECTED for system in SYSTEMS]
    return table(["", "Pairs/s", "Acquire, p50 / p99 in ms", "Loquet's throughput relative to it"], rows)


def judge(data: dict, goals: Goals) -> None:
    for load in CONNECTED:
        for rival, least in LEAST_TIMES.items():
            if (ours := runs_of(data, "loquet/" + load)) and (theirs := runs_of(data, "%s/%s" % (rival, load))):
                goals.at_least("durable, %s: pairs/s over %s" % (load, rival), ratio(ours, theirs), least, "%.2f")
