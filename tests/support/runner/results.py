"""Derives the result of each part (a build step or test suite) from its reports and exit status, and totals the results.
Does no I/O."""

import collections
import dataclasses
import fnmatch

from tests.support.runner.junit_reader import Case
from tests.support.runner.plan import BESIDE, Part, rows

# A part that cannot run on this machine reports a skip and exits with 77. The status alone is ambiguous, because
# `loquet status` also exits with 77 for a degraded cluster.
SKIP_STATUS = 77

# Only the end of a CI log may be kept, so what is printed for each failed part must stay short.
MAX_NAMES = 5
MAX_NAME_LENGTH = 300
EXCERPT_LINES = 60
LONGEST_PARTS = 10


@dataclasses.dataclass
class Result:
    cases: list[Case] = dataclasses.field(default_factory=list)
    problem: str = ""  # why the part failed
    did_run: bool = True
    elapsed_s: float = dataclasses.field(default=0, compare=False)
    cpu_s: float = dataclasses.field(default=0, compare=False)
    idle_s: float = dataclasses.field(default=0, compare=False)  # of the cores, divided among the parts that ran meanwhile

    def having(self, outcome: str) -> list[Case]:
        return [case for case in self.cases if case.outcome == outcome]

    @property
    def passed(self) -> int:
        return sum(case.count for case in self.having("passed"))

    @property
    def failed(self) -> int:
        return max(len(self.having("failed")), int(bool(self.problem)))


def skipped_part(reason: str) -> Result:
    return Result([Case("the whole part", "skipped", reason)], did_run=False)


def evaluate(part: Part, cases: list[Case], status: int, problem: str = "") -> Result:
    """Returns the part's result. `problem` is a failure that the runner detected itself, such as a timeout."""
    result = Result(cases)
    if problem:
        result.problem = problem
    elif status in (0, SKIP_STATUS) and result.having("skipped") and not result.passed and not result.failed:
        result.did_run = False
    elif status != 0:
        result.problem = f"exit status {status}"
    elif result.failed:
        result.problem = "some of its tests failed"
    elif part.counts != "-" and not result.passed:
        result.problem = "ran no test" if cases else "wrote no report"
    return result


def require(result: Result) -> None:
    """Fails a part that was skipped as a whole."""
    if not result.did_run and not result.problem:
        result.problem = "it was skipped, but this run requires it"


def forbid_skips(part: Part, result: Result, allowed: str) -> None:
    """Turns each skip into a failure unless it matches a row of `allowed`, the text of skips.txt."""
    patterns = [row.split(maxsplit=2) for row in rows(allowed)]
    for i, case in enumerate(result.cases):
        fields = (part.name, case.name, case.message)
        if case.outcome == "skipped" and not any(all(map(fnmatch.fnmatchcase, fields, row)) for row in patterns):
            result.cases[i] = dataclasses.replace(case, outcome="failed")
            result.problem = result.problem or "a skip is not in tests/skips.txt"


def excerpt(result: Result, log: str) -> list[str]:
    """Returns the last lines of output of the first few failed tests, or the end of the log if they have none."""
    cases = [case for case in result.having("failed") if case.output.strip()][:MAX_NAMES]
    lines = [line for case in cases for line in (f"{case.name}:", *case.output.splitlines()[-(EXCERPT_LINES // len(cases)):])]
    return lines or log.splitlines()[-EXCERPT_LINES:]


def describe(case: Case) -> str:
    return f"{case.name}: {case.message}".removesuffix(": ")[:MAX_NAME_LENGTH]


def failure_lines(part: Part, result: Result) -> list[str]:
    """Returns the summary lines of a failed part. Each line names one failed test, if the reports name any."""
    names = [describe(case) for case in result.having("failed")]
    if len(names) > MAX_NAMES:
        names[MAX_NAMES:] = [f"and {len(names) - MAX_NAMES} more"]
    heading = f"FAILED {part.name}: {result.problem}"
    return [f"{heading}: {name}" for name in names] or [heading]


def timings(results: dict[Part, Result]) -> list[str]:
    """Returns the longest parts of a long run, the two sums that bound its duration, and when the cores were idle.

    A batch part counts with its CPU time, because it waits while other parts run.
    """
    if len(results) <= LONGEST_PARTS:
        return []
    seconds = {part: result.cpu_s if part.kind == "batch" else result.elapsed_s for part, result in results.items()}
    longest = sorted(seconds, key=lambda part: -seconds[part])[:LONGEST_PARTS]
    serial_s = sum(seconds[part] for part in results if "timed" not in BESIDE[part.kind])
    idlest = sorted(results, key=lambda part: -results[part].idle_s)[:MAX_NAMES]
    return [
        "Longest parts: " + ", ".join(f"{part.name} {seconds[part]:.0f} s{' CPU' if part.kind == 'batch' else ''}" for part in longest),
        f"Parts that exclude each other: {serial_s:.0f} s. All parts: {sum(result.cpu_s for result in results.values()):.0f} s CPU",
        f"Idle cores: {sum(result.idle_s for result in results.values()):.0f} s, most during "
        + ", ".join(f"{part.name} {results[part].idle_s:.0f} s" for part in idlest),
    ]


def summary(results: dict[Part, Result]) -> list[str]:
    """Returns the summary lines. The "passed" total counts only test cases. The "failed" total counts failures of any kind."""
    passed: collections.Counter[str] = collections.Counter()
    for part, result in results.items():
        passed[part.counts] += result.passed
    skipped, retried = ([f"{outcome} {part.name}: {describe(case)}" for part, result in results.items() for case in result.having(outcome)]
                        for outcome in ("skipped", "retried"))
    return [
        *skipped,
        *retried,
        *(line for part, result in results.items() if result.problem for line in failure_lines(part, result)),
        f"Not counted as passed: {len(skipped)} skipped, {len(retried)} retried, {passed['reruns']} reruns in other configurations, "
        f"{passed['seeds']} simulator seeds, {passed['files']} static file checks",
        f"{passed['tests']} passed, {sum(result.failed for result in results.values())} failed",
    ]
