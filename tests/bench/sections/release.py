"""This build's three-node cluster against that of an earlier release."""

from tests.bench.goals import Goals
from tests.bench.harness import PIPELINED, Harness, Shape
from tests.bench.reports import cell, figure, rate, ratio, runs_of, server_cpu, table

LOADS = {"64 clients": Shape(64), "Pipelined": PIPELINED}
GOAL_RATIO = 0.97  # two runs of one build differ by about 5%, so confirm a result near this with more --rounds


def measure(harness: Harness) -> dict:
    systems = harness.selected("loquet", "baseline")
    plan = {"%s/%s" % (system, name): harness.variants(system, [shape], 1) for name, shape in LOADS.items() for system in systems}
    return harness.alternate(plan, 17)


def both(data: dict, name: str) -> tuple[list[dict], list[dict]]:
    return runs_of(data, "loquet/" + name), runs_of(data, "baseline/" + name)


def render(data: dict) -> str:
    """Gives only ratios for this build's throughput, because its own figures are in the throughput table."""

    def row(name: str) -> list[str]:
        ratios = ["%.2f" % ratio(*both(data, name), value) if all(both(data, name)) else "failed" for value in (rate, server_cpu)]
        return [name, cell(data, "baseline/" + name, lambda runs: figure(runs, rate)), *ratios]

    return table(["", "Previous release, pairs/s", "Throughput ratio", "Ratio of server CPU per pair"], [row(name) for name in LOADS])


def judge(data: dict, goals: Goals) -> None:
    for name in LOADS:
        if all(both(data, name)):
            goals.at_least("%s: pairs/s over the previous release" % name, ratio(*both(data, name)), GOAL_RATIO, "%.2f")
