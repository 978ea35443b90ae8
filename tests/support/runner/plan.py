"""Selects which parts of the test suite (rows of parts.txt) to run, and which may run concurrently. Does no I/O."""

from __future__ import annotations

import dataclasses
import fnmatch
from collections.abc import Container

RUNS = {"quick": {"quick", "both"}, "all": {"all", "both"}, "release": {"all", "both", "release"}, "platforms": {"platforms"},
        "soak": {"soak"}}
# For each kind of part, the kinds that may run beside it.
BESIDE: dict[str, set[str]] = {
    "light": {"light", "timed", "batch"},
    "timed": {"light", "batch"},
    "heavy": {"batch"},
    "batch": {"light", "timed", "heavy", "batch"},
    "alone": set(),
}
MAX_RUNNING = 2  # batch parts, and as many others: one for each core
UNITS = ("tests", "reruns", "seeds", "files", "-")


@dataclasses.dataclass(frozen=True)
class Part:
    """A row of parts.txt."""

    name: str
    run: str
    kind: str
    limit_s: int
    counts: str
    needs: tuple[str, ...]
    command: tuple[str, ...]


@dataclasses.dataclass
class Table:
    parts: dict[str, Part] = dataclasses.field(default_factory=dict)
    groups: dict[str, list[str]] = dataclasses.field(default_factory=dict)  # the names of each group's parts

    def matching(self, pattern: str) -> list[str]:
        if matches := fnmatch.filter(self.parts, pattern):
            return matches
        raise ValueError(f"no part or group matches '{pattern}': see --list")


def rows(text: str) -> list[str]:
    return [line for line in text.splitlines() if line.strip() and not line.startswith("#")]


def parse(text: str) -> Table:
    table = Table()
    for line in rows(text):
        name, *fields = line.split()
        if name.removesuffix(":") in (*table.parts, *table.groups):
            raise ValueError(f"{name} is listed twice")
        if name.endswith(":"):
            table.groups[name[:-1]] = [match for pattern in fields for match in table.matching(pattern)]
            continue
        run, kind, limit, counts, needs, *command = fields
        part = Part(name, run, kind, int(limit), counts, () if needs == "-" else tuple(needs.split(",")), tuple(command))
        if run not in (*RUNS, "both") or kind not in BESIDE or counts not in UNITS or not command:
            raise ValueError(f"invalid row: {line}")
        if unknown := set(part.needs) - set(table.parts):
            raise ValueError(f"{name} needs {min(unknown)}, which is not listed before it")
        table.parts[name] = part
    return table


def select(table: Table, run: str, only: list[str]) -> list[Part]:
    """Returns the parts of `run`, a key of RUNS, or else those that `only` names, and their dependencies. A group stands
    for its parts in that run, and for those in "all" if the run is the quick one."""
    names = set() if only else {name for name, part in table.parts.items() if part.run in RUNS[run]}
    for word in only:
        if word in table.groups:
            matches = [name for name in table.groups[word] if table.parts[name].run in RUNS["all" if run == "quick" else run]]
        else:
            matches = [name for name in table.matching(word) if (table.parts[name].run == "soak") == (run == "soak")]
        if not matches:
            raise ValueError(f"'{word}' has no part in this run: see --list")
        names.update(matches)
    for part in reversed(table.parts.values()):
        if part.name in names:
            names.update(part.needs)
    return [part for part in table.parts.values() if part.name in names]


def remaining(parts: list[Part], passed: Container[Part]) -> list[Part]:
    """Returns the parts that have not passed, and the build and setup steps that they need, whose output may have changed since."""
    needed = {part.name for part in parts if part not in passed}
    for part in reversed(parts):
        if part.name in needed:
            needed.update(part.needs)
    return [part for part in parts if part not in passed or (part.name in needed and part.counts == "-")]


def next_part(waiting: list[Part], running: list[Part]) -> Part | None:
    """Returns the part to start now, or None."""
    unfinished = {part.name for part in waiting + running}
    for part in waiting:
        if unfinished.isdisjoint(part.needs) and all(other.kind in BESIDE[part.kind] for other in running):
            if sum((other.kind == "batch") == (part.kind == "batch") for other in running) < MAX_RUNNING:
                return part
    return None


def cpu_share(part: Part, running: list[Part]) -> float:
    """Returns the fraction of the current time that counts toward the limit of a running part."""
    if part.kind != "batch":
        return 1
    return 1 / len(running) if all(other.kind == "batch" for other in running) else 0


def soak_share(part: Part, waiting: list[Part], remaining_s: float) -> int:
    """Returns the seconds for a soak part: its share of the time that is left for it and the waiting soak parts."""
    return max(0, int(remaining_s * part.limit_s / sum(other.limit_s for other in (part, *waiting) if other.run == "soak")))
