"""This build's three-node cluster against those of the previous release and of a fixed baseline.

The fixed baseline shows whether small losses have added up. It lacks claims, so this build also runs without them.
It also runs with a full table of run records, which every snapshot copies.
"""

from collections.abc import Iterator
from typing import NamedTuple

from tests.bench.goals import Goals
from tests.bench.harness import BASELINES, PIPELINED, Harness, Shape
from tests.bench.reports import median_interval, ratio, ratios, runs_of, server_cpu, table
from tests.bench.sections.machine import version_of

LOADS = {"64 connections": Shape(64), "Pipelined": PIPELINED}
LEAST_RATIO = 0.97

# One loss is accepted: pipelined and without claims, 0.7.0 reached 0.92 of 0.3.0. That misses the goal, but is a regression only if the
# loss grows, so the row's limit is LEAST_RATIO times this ratio.
KNOWN_RATIOS = {"0.3.0, pipelined, without claims": 0.92}


class Comparison(NamedTuple):
    ours: str
    theirs: str
    has_same_requests: bool  # only then is a loss a regression
    note: str = ""


COMPARISONS = (
    Comparison("loquet", "baseline", has_same_requests=True),
    Comparison("with_runs", "baseline", has_same_requests=True, note=", with 4096 run records"),
    Comparison("loquet", "fixed_baseline", has_same_requests=False),
    Comparison("without_claims", "fixed_baseline", has_same_requests=True, note=", without claims"),
)


def measure(harness: Harness) -> dict:
    """Every round gets new clusters, because the interval needs independent rounds. Compared systems run back to back."""
    systems = ("with_runs", "baseline", "loquet", "fixed_baseline", "without_claims") if harness.selected("baseline") else ()
    versions = {system: version_of(getattr(harness.options, system)) for system in systems if system in BASELINES}
    plan = {"%s/%s" % (system, load): harness.variants(system, [shape], 2) for load, shape in LOADS.items() for system in systems}
    data = harness.alternate(plan, 15, between_rounds=harness.stop)
    return {key: {**series, "version": versions.get(key.partition("/")[0])} for key, series in data.items()}


def comparisons(data: dict) -> Iterator[tuple[Comparison, str, list[dict], list[dict]]]:
    """Yields the comparison, a title, and the runs of both builds."""
    for comparison in COMPARISONS:
        for load in LOADS:
            key = "%s/%s" % (comparison.theirs, load)
            if (ours := runs_of(data, comparison.ours + "/" + load)) and (theirs := runs_of(data, key)):
                yield comparison, "%s, %s%s" % (data[key]["version"], load.lower(), comparison.note), ours, theirs


def render(data: dict) -> str:
    """Gives only ratios, because this build's own figures are in the throughput table."""
    rows = []
    for _, title, ours, theirs in comparisons(data):
        interval = median_interval(ratios(ours, theirs))
        rows.append([title, "%.2f" % ratio(ours, theirs), "%.2f–%.2f" % interval if interval else "too few rounds",
                     "%.2f" % ratio(ours, theirs, server_cpu)])  # fmt: skip
    return table(["Relative to", "Pairs/s", "95% confidence interval", "Server CPU per pair"], rows)


def judge(data: dict, goals: Goals) -> None:
    for comparison, title, ours, theirs in comparisons(data):
        goals.at_least("pairs/s over " + title, ratio(ours, theirs), LEAST_RATIO, "%.3f")
        if not (interval := median_interval(ratios(ours, theirs))):
            print("warning: too few rounds to detect a regression against " + title)
        elif comparison.has_same_requests:
            high, least = interval[1], LEAST_RATIO * KNOWN_RATIOS.get(title, 1)
            goals.require("upper bound over " + title, high >= least, "%.3f" % high, "≥ %.3f" % least)
