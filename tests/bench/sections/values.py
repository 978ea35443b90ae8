"""What a value adds to the memory of a lock, on a standalone server."""

from tests.bench.goals import Goals
from tests.bench.harness import Harness
from tests.bench.reports import cell, figure, median, runs_of, table
from tests.bench.sections.capacity import LOCKS, bytes_per_lock

GOAL_BYTES = 208  # of which a claim takes 32
CASES = {"loquet/plain": ("Without a value", ()), "loquet/value": ("With a 32-byte value of its own", ("--with-value",))}


def hold(harness: Harness, options: tuple[str, ...]) -> dict:
    with harness.fresh("standalone") as server:
        return {"bytes": bytes_per_lock(server, harness.size(LOCKS), *options)}


def measure(harness: Harness) -> dict:
    return harness.alternate({key: {"": lambda options=options: hold(harness, options)} for key, (_, options) in CASES.items()}, 1)


def render(data: dict) -> str:
    rows = [[title, cell(data, key, lambda runs: figure(runs, lambda run: run["bytes"]))] for key, (title, _) in CASES.items()]
    return table(["Memory per lock on a standalone server", "Bytes"], rows)


def judge(data: dict, goals: Goals) -> None:
    if runs := runs_of(data, "loquet/plain"):
        goals.at_most("bytes per lock without a value", median(runs, lambda run: run["bytes"]), GOAL_BYTES, "%.1f")
