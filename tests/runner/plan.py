"""Selects which parts of the test suite (rows of parts.txt) to run, and which may run concurrently. Does no I/O."""

import dataclasses
import fnmatch

RUNS = {"quick": {"quick", "both"}, "all": {"all", "both"}, "long": {"all", "both", "long"}}
KINDS = ("timed", "batch", "alone")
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


def parse(table: str) -> list[Part]:
    parts: dict[str, Part] = {}
    for line in table.splitlines():
        if not line.strip() or line.startswith("#"):
            continue
        name, run, kind, limit, counts, needs, *command = line.split()
        part = Part(name, run, kind, int(limit), counts, () if needs == "-" else tuple(needs.split(",")), tuple(command))
        if name in parts or run not in (*RUNS, "both") or kind not in KINDS or counts not in UNITS or not command:
            raise ValueError(f"invalid row: {line}")
        if unknown := set(part.needs) - set(parts):
            raise ValueError(f"{name} needs {min(unknown)}, which is not listed before it")
        parts[name] = part
    return list(parts.values())


def select(parts: list[Part], run: str, patterns: list[str]) -> list[Part]:
    """Returns the selected parts and their dependencies. `patterns` selects parts by name. If it is empty, `run`
    ("quick", "all" or "long") selects them."""
    names = set() if patterns else {part.name for part in parts if part.run in RUNS[run]}
    for pattern in patterns:
        matches = fnmatch.filter([part.name for part in parts], pattern)
        if not matches:
            raise ValueError(f"no part matches '{pattern}': see --list")
        names.update(matches)
    for part in reversed(parts):
        if part.name in names:
            names.update(part.needs)
    return [part for part in parts if part.name in names]


def next_part(waiting: list[Part], running: list[Part]) -> Part | None:
    """Returns the part to start now, or None. One timing-sensitive ("timed") part and one "batch" part may run
    together.
    """
    unfinished = {part.name for part in waiting + running}
    busy = {part.kind for part in running}
    if "alone" in busy:
        return None
    for part in waiting:
        if unfinished.isdisjoint(part.needs) and part.kind not in busy and not (part.kind == "alone" and running):
            return part
    return None
