"""The largest pool against a semaphore of the same size."""

from goals import Goals
from harness import PIPELINED, Harness, load
from reports import cell, figure, rate, ratio, runs_of, server_cpu, table

SIZE = 65535
HELD = 57000  # leaves room for the acquires in flight
SYSTEMS = {"standalone": "Standalone server", "loquet": "Cluster"}
KINDS = {"semaphore": (), "pool": ("--pool",)}
LEAST_TIMES_SEMAPHORE = 0.9


def run(harness: Harness, system: str, kind: str) -> dict:
    with harness.fresh(system) as cluster:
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
        pool, semaphore = runs_of(data, system + "/pool"), runs_of(data, system + "/semaphore")
        if pool and semaphore:
            goals.at_least(system + ": pairs/s of a pool over a semaphore", ratio(pool, semaphore), LEAST_TIMES_SEMAPHORE, "%.2f")
