"""Remembers which parts have passed on which source tree, for --resume. The record lies among the part's reports, so it goes
when the part starts again."""

from __future__ import annotations

import contextlib
import hashlib
import os
import pathlib

from tests.static import tree
from tests.support.runner import junit_reader, results
from tests.support.runner.plan import Part

# The prefixes of the variables that decide what a part tests. The seed only picks a sample.
VARIABLES = ("LQ_", "SIM_", "FUZZ_")
IGNORED = ("LQ_SEED", "LQ_JOBS", "LQ_ONLY")


def fingerprint() -> str:
    """Identifies the source tree, with its uncommitted changes, and the settings."""
    settings = sorted(item for item in os.environ.items() if item[0].startswith(VARIABLES) and item[0] not in IGNORED)
    files = []
    for path in tree.files():
        with contextlib.suppress(FileNotFoundError):  # such as an editor's temporary file
            files.append((str(path), os.access(tree.ROOT / path, os.X_OK), hashlib.sha256((tree.ROOT / path).read_bytes()).digest()))
    return hashlib.sha256(repr((settings, files)).encode()).hexdigest()


def stamp(part: Part, source: str) -> str:
    """--only also narrows the drivers of the conformance parts."""
    return source + (os.environ.get("LQ_ONLY", "") if "conformance" in part.command[0] else "")


def record(part: Part, logs: pathlib.Path, source: str) -> None:
    (logs / part.name / "passed").write_text(stamp(part, source))


def recall(part: Part, logs: pathlib.Path, source: str) -> results.Result | None:
    """Returns the part's latest result if it passed on `source`."""
    path = logs / part.name / "passed"
    if not path.is_file() or path.read_text() != stamp(part, source):
        return None
    reports = sorted(path.parent.glob("*.xml"))
    return results.evaluate(part, [case for report in reports for case in junit_reader.read(report.name, report.read_bytes())], 0)
