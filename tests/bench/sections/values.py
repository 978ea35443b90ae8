"""What a value adds to the memory of a lock, on an in-memory server."""

from tests.bench.goals import Goals
from tests.bench.harness import Harness
from tests.bench.reports import cell, median, number, runs_of
from tests.bench.sections.capacity import LOCKS, bytes_per_lock

GOAL_BYTES = 208  # of which a claim takes 32
CASES = {"loquet/plain": (), "loquet/value": ("--with-value",)}


def hold(harness: Harness, options: tuple[str, ...]) -> dict:
    with harness.fresh("standalone") as server:
        return {"bytes": bytes_per_lock(server, harness.size(LOCKS), *options)}


def measure(harness: Harness) -> dict:
    return harness.alternate({key: {"": lambda options=options: hold(harness, options)} for key, options in CASES.items()}, 1)


def render(data: dict) -> str:
    def added(runs: list[dict]) -> str:
        plain = runs_of(data, "loquet/plain")
        return number(median(runs, lambda run: run["bytes"]) - median(plain, lambda run: run["bytes"])) if plain else "failed"

    return "A 32-byte value that no other lock shares adds %s bytes to a lock." % cell(data, "loquet/value", added)


def judge(data: dict, goals: Goals) -> None:
    if runs := runs_of(data, "loquet/plain"):
        goals.at_most("bytes per lock without a value", median(runs, lambda run: run["bytes"]), GOAL_BYTES, "%.1f")
