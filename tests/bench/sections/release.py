"""This build's three-node cluster against that of the previous release.

This build also runs with a full table of full run records, which every snapshot writes.
"""

from collections.abc import Iterator

from tests.bench.goals import Goals
from tests.bench.harness import PIPELINED, Harness, Shape
from tests.bench.reports import median_interval, ratio, ratios, runs_of, server_cpu, table
from tests.bench.sections.machine import version_of

LOADS = {"64 connections": Shape(64), "Pipelined": PIPELINED}
LEAST_RATIO = 0.97
NOTES = {"loquet": "", "with_runs": ", with 4096 run records"}  # by system of this build


def measure(harness: Harness) -> dict:
    """Every round gets new clusters, because the interval needs independent rounds. Compared systems run back to back."""
    systems = ("with_runs", "baseline", "loquet") if harness.selected("baseline") else ()
    versions = {"baseline": version_of(harness.options.baseline)} if systems else {}
    plan = {"%s/%s" % (system, load): harness.variants(system, [shape], 2) for load, shape in LOADS.items() for system in systems}
    data = harness.alternate(plan, 15, between_rounds=harness.stop)
    return {key: {**series, "version": versions.get(key.partition("/")[0])} for key, series in data.items()}


def comparisons(data: dict) -> Iterator[tuple[str, list[dict], list[dict]]]:
    """Yields a title, and the runs of both builds."""
    for system, note in NOTES.items():
        for load in LOADS:
            key = "baseline/" + load
            if (ours := runs_of(data, system + "/" + load)) and (theirs := runs_of(data, key)):
                yield "%s, %s%s" % (data[key]["version"], load.lower(), note), ours, theirs


def render(data: dict) -> str:
    """Gives only ratios, because this build's own figures are in the throughput table."""
    rows = []
    for title, ours, theirs in comparisons(data):
        interval = median_interval(ratios(ours, theirs))
        rows.append([title, "%.2f" % ratio(ours, theirs), "%.2f–%.2f" % interval if interval else "too few rounds",
                     "%.2f" % ratio(ours, theirs, server_cpu)])  # fmt: skip
    return table(["Relative to", "Pairs/s", "95% confidence interval", "Server CPU per pair"], rows)


def judge(data: dict, goals: Goals) -> None:
    for title, ours, theirs in comparisons(data):
        goals.at_least("pairs/s over " + title, ratio(ours, theirs), LEAST_RATIO, "%.3f")
        if not (interval := median_interval(ratios(ours, theirs))):
            print("warning: too few rounds to detect a regression against " + title)
        else:
            goals.require("upper bound over " + title, interval[1] >= LEAST_RATIO, "%.3f" % interval[1], "≥ %.3f" % LEAST_RATIO)
