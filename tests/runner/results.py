"""Derives the result of each part (a build step or test suite) from its log and exit status, and totals the results.
Does no I/O."""

import collections
import dataclasses
import re

import failures
from plan import Part

# A part that cannot run on this machine prints a "needs ..." line and exits with 77. The status alone is ambiguous,
# because `loquet status` also exits with 77 for a degraded cluster.
SKIP_STATUS = 77
SKIP_LINE = re.compile(r"^(?:[\w-]+: )?(needs .*)\n*\Z", re.M)

# Only the end of a CI log may be kept, so the summary of each failed part must stay short.
MAX_NAMES = 5
MAX_NAME_LENGTH = 300

CTEST_PREFIX = re.compile(r"^\d+: ", re.M)
PLAIN = re.compile(r"^(\d+) passed, (\d+) failed", re.M)
CHECK = re.compile(r"^\d+%: Checks: (\d+), Failures: (\d+), Errors: (\d+)", re.M)
UNITTEST = re.compile(r"^Ran (\d+) tests? in .*\n\n(?:OK|FAILED)(.*)", re.M)


@dataclasses.dataclass
class Result:
    passed: int = 0
    failed: int = 0
    skipped: list[str] = dataclasses.field(default_factory=list)  # "test: reason"
    retried: list[str] = dataclasses.field(default_factory=list)
    problem: str = ""  # why the part failed
    did_run: bool = True
    failed_tests: list[str] = dataclasses.field(default_factory=list)  # as far as the log names them


def read_log(log: str) -> Result:
    log = CTEST_PREFIX.sub("", log)
    result = Result(skipped=re.findall(r"^skipped (.+: .*)", log, re.M), retried=re.findall(r"^retried (.+: .*)", log, re.M))
    for passed, failed in PLAIN.findall(log):
        result.passed += int(passed)
        result.failed += int(failed)
    for total, failed, errors in CHECK.findall(log):
        result.passed += int(total) - int(failed) - int(errors)
        result.failed += int(failed) + int(errors)
    for total, details in UNITTEST.findall(log):
        others = {name: int(number) for name, number in re.findall(r"(\w[\w ]*)=(\d+)", details)}
        result.passed += max(0, int(total) - sum(others.values()))
        result.skipped += ["a unittest case: see the log"] * (others.pop("skipped", 0) + others.pop("expected failures", 0))
        result.failed += sum(others.values())
    return result


def skipped_part(reason: str) -> Result:
    return Result(skipped=[f"the whole part: {reason}"], did_run=False)


def evaluate(part: Part, log: str, status: int, problem: str = "") -> Result:
    """Returns the part's result. `problem` is a failure that the runner detected itself, such as a timeout."""
    if status == SKIP_STATUS and not problem and not read_log(log).failed and (line := SKIP_LINE.search(log)):
        return skipped_part(line[1])
    result = Result() if part.counts == "-" else read_log(log)
    if problem:
        result.problem = problem
    elif status != 0:
        result.problem = f"exit status {status}"
    elif result.failed:
        result.problem = "some of its tests failed"
    elif part.counts != "-" and not result.passed:
        result.did_run = False
        result.problem = "" if result.skipped else "ran no test"
    if result.problem:
        result.failed = max(result.failed, 1)
        result.failed_tests = failures.failed_tests(log)
    return result


def require(results: dict[Part, Result], names: set[str]) -> None:
    """Marks each part in `names` as failed if it was skipped."""
    for part, result in results.items():
        if part.name in names and not result.did_run and not result.problem:
            result.failed, result.problem = 1, "it was skipped, but this run requires it"


def failure_lines(part: Part, result: Result) -> list[str]:
    """Returns the summary lines of a failed part. Each line names one failed test, if the log names any."""
    names = [name[:MAX_NAME_LENGTH] for name in result.failed_tests[:MAX_NAMES]]
    if len(result.failed_tests) > MAX_NAMES:
        names.append(f"and {len(result.failed_tests) - MAX_NAMES} more")
    heading = f"FAILED {part.name}: {result.problem}"
    return [f"{heading}: {name}" for name in names] or [heading]


def summary(results: dict[Part, Result]) -> list[str]:
    """Returns the summary lines. The "passed" total counts only test cases. The "failed" total counts failures of any kind."""
    passed: collections.Counter[str] = collections.Counter()
    for part, result in results.items():
        passed[part.counts] += result.passed
    skipped = [f"skipped {part.name}: {text}" for part, result in results.items() for text in result.skipped]
    retried = [f"retried {part.name}: {text}" for part, result in results.items() for text in result.retried]
    return [
        *skipped,
        *retried,
        *(line for part, result in results.items() if result.problem for line in failure_lines(part, result)),
        f"Not counted as passed: {len(skipped)} skipped, {len(retried)} retried, {passed['reruns']} reruns in other configurations, "
        f"{passed['seeds']} simulator seeds, {passed['files']} static file checks",
        f"{passed['tests']} passed, {sum(result.failed for result in results.values())} failed",
    ]
