"""This build against an earlier release, as three-node clusters."""

from goals import Goals
from harness import PIPELINED, Harness, Shape
from reports import cell, figure, rate, ratio, runs_of, server_cpu, table

# For each load: its shape, and the goal for the ratio of throughput. Two runs of one build differ by about 5%.
LOADS = {"64 clients": (Shape(64), 0.95), "Pipelined": (PIPELINED, 1.5)}


def measure(harness: Harness) -> dict:
    plan = {
        "%s/%s" % (system, name): harness.variants(system, [shape], 1)
        for name, (shape, _) in LOADS.items() for system in harness.selected("loquet", "baseline")
    }  # fmt: skip
    return harness.alternate(plan, 17)


def both(data: dict, name: str) -> tuple[list[dict], list[dict]]:
    return runs_of(data, "loquet/" + name), runs_of(data, "baseline/" + name)


def render(data: dict) -> str:
    """Gives only ratios for this build, because its own figures are in the throughput table."""
    rows = [
        [name, cell(data, "baseline/" + name, lambda runs: figure(runs, rate)),
         *("%.2f" % ratio(*both(data, name), value) if all(both(data, name)) else "failed" for value in (rate, server_cpu))]
        for name in LOADS
    ]  # fmt: skip
    return table(["", "Previous release, pairs/s", "Throughput ratio", "Ratio of server CPU per pair"], rows)


def judge(data: dict, goals: Goals) -> None:
    for name, (_, least) in LOADS.items():
        if all(both(data, name)):
            goals.at_least("%s: pairs/s over the previous release" % name, ratio(*both(data, name)), least, "%.2f")
