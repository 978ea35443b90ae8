"""An in-memory server against Redis."""

from tests.bench.goals import Goals
from tests.bench.harness import Harness, Shape
from tests.bench.reports import NAMES, cell, figure, rate, ratio, runs_of, server_cpu, table

SYSTEMS = ("standalone", "redis")
DEPTHS = (1, 16)

# Goals, by depth. At depth 1, every server mostly pays for the kernel's sockets.
LEAST_TIMES_REDIS = {1: 0.95, 16: 3.0}


def measure(harness: Harness) -> dict:
    plan = {
        "%s/%d" % (system, depth): harness.variants(system, [Shape(64, depth)], 1)
        for depth in DEPTHS for system in harness.selected(*SYSTEMS)
    }  # fmt: skip
    return harness.alternate(plan, 3)


def render(data: dict) -> str:
    columns = [(depth, *column) for column in (("Pairs/s", rate), ("Server CPU, µs per pair", server_cpu)) for depth in DEPTHS]
    rows = [
        [NAMES[system], *(cell(data, "%s/%d" % (system, depth), lambda runs: figure(runs, value)) for depth, _, value in columns)]
        for system in SYSTEMS
    ]
    return table(["", *("%s, depth %d" % (title, depth) for depth, title, _ in columns)], rows)


def judge(data: dict, goals: Goals) -> None:
    for depth in DEPTHS:
        runs = {system: runs_of(data, "%s/%d" % (system, depth)) for system in SYSTEMS}
        ours, what = runs["standalone"], "standalone, depth %d: " % depth
        if ours and runs["redis"]:
            goals.at_least(what + "pairs/s over redis", ratio(ours, runs["redis"]), LEAST_TIMES_REDIS[depth], "%.2f")
            goals.at_most(what + "CPU over redis", ratio(ours, runs["redis"], server_cpu), 1, "%.2f")
