"""The largest pool, and the longest list that servers store, each against a semaphore of the same size."""

from tests.bench.goals import Goals
from tests.bench.harness import PIPELINED, Harness, Shape, load
from tests.bench.reports import cell, figure, rate, ratio, runs_of, server_cpu, table

SIZE = 65535
HELD = 57000  # leaves room for the acquires in flight
ITEMS = 256
SYSTEMS = {"standalone": "Standalone server", "loquet": "Cluster"}
KINDS = {"semaphore": (), "pool": ("--pool",), "semaphore of 256": (), "pool of 256 items": ("--pool", "--items")}
BASELINES = {"pool": "semaphore", "pool of 256 items": "semaphore of 256"}
LEAST_TIMES_SEMAPHORE = 0.9


def run(harness: Harness, system: str, kind: str) -> dict:
    with harness.fresh(system) as cluster:
        if kind not in ("semaphore", "pool"):
            return load(cluster, Shape(16, ITEMS // 16), harness.seconds(2), "--claims", "--limit", ITEMS, *KINDS[kind])
        return load(cluster, PIPELINED, harness.seconds(2), "--claims", "--limit", SIZE, "--hold", harness.size(HELD), "--then-load",
                    *KINDS[kind])  # fmt: skip


def measure(harness: Harness) -> dict:
    plan = {
        f"{system}/{kind}": {"": lambda system=system, kind=kind: run(harness, system, kind)} for system in SYSTEMS for kind in KINDS
    }
    return harness.alternate(plan, 15)


def render(data: dict) -> str:
    rows = [
        [f"{title}, {kind}", *(cell(data, f"{system}/{kind}", lambda runs: figure(runs, value)) for value in (rate, server_cpu))]
        for system, title in SYSTEMS.items() for kind in KINDS
    ]  # fmt: skip
    return table(["", "Pairs/s", "Server CPU, µs per pair"], rows)


def judge(data: dict, goals: Goals) -> None:
    for system in SYSTEMS:
        for kind, baseline in BASELINES.items():
            pool, semaphore = runs_of(data, f"{system}/{kind}"), runs_of(data, f"{system}/{baseline}")
            if pool and semaphore:
                goals.at_least(f"{system}: pairs/s of a {kind} over a semaphore", ratio(pool, semaphore), LEAST_TIMES_SEMAPHORE, "%.2f")
