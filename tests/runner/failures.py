"""Finds the names and the output of the failed tests in the log of a failed part. Does no I/O."""

import dataclasses
import re

EXCERPT_LINES = 60
MIN_LINES_PER_TEST = 10

# The lines of `ctest --verbose`. Tests run in parallel, so ctest prefixes each line of output with the test's number.
CTEST_START = re.compile(r" *Start +(\d+): (\S+)")
CTEST_OUTPUT = re.compile(r"(\d+): (.*)")
CTEST_END = re.compile(r" *\d+/\d+ Test +#(\d+): \S+ \.*[ *]*(.*?)(?:\*+Exception:)? +[\d.]+ sec")
CTEST_PASSED_LIST = re.compile(r"^The following tests passed:\n(?:\t.*\n)*", re.M)

# Check reports a failure (F) or an error (E) as FILE:LINE:F:GROUP:TEST:ITERATION: MESSAGE.
CHECK_FAILURE = re.compile(r"^(?:.*/)?([^/:\n]+:\d+):[FE]:[^:\n]*:(\w+):(\d+): (.*)", re.M)
# The failure lines of the project's own runners, the simulator and Ninja, of unittest, of Go, and of TAP (Node.js).
# The second group is the indented output that follows.
OTHER_FAILURE = re.compile(r"^(?:FAILED:? (?!\()|={70}\n(?:FAIL|ERROR): |--- FAIL: |not ok \d+ - )(.+)((?:\n    .*)*)", re.M)
EXCEPTION = re.compile(r"^    ([\w.]+(?:Error|Exception|Expired): .+)", re.M)


@dataclasses.dataclass
class CtestTest:
    name: str
    status: str = "did not finish"
    output: list[str] = dataclasses.field(default_factory=list)


def failed_ctest_tests(log: str) -> list[CtestTest]:
    """Returns the tests that ctest started and did not report as passed."""
    tests: list[CtestTest] = []
    running: dict[str, CtestTest] = {}
    for line in log.splitlines():
        if match := CTEST_START.fullmatch(line):
            running[match[1]] = CtestTest(match[2])
            tests.append(running[match[1]])
        elif (match := CTEST_OUTPUT.fullmatch(line)) and match[1] in running:
            running[match[1]].output.append(match[2])
        elif (match := CTEST_END.fullmatch(line)) and match[1] in running:
            running.pop(match[1]).status = match[2]
    return [test for test in tests if test.status != "Passed"]


def failed_cases(output: str) -> list[str]:
    """Returns the failed test cases that `output` names, without duplicates, each with its last exception if it has one."""
    checks = [f"{name}[{iteration}] at {place}: {message}" for place, name, iteration, message in CHECK_FAILURE.findall(output)]
    others = [": ".join([name, *EXCEPTION.findall(details)[-1:]]) for name, details in OTHER_FAILURE.findall(output)]
    return list(dict.fromkeys(checks + others))


def failed_tests(log: str) -> list[str]:
    """Returns one line for each failed test that the log names."""
    names = [f"{test.name}: {case}" for test in failed_ctest_tests(log) for case in failed_cases("\n".join(test.output)) or [test.status]]
    return names or failed_cases(log)


def excerpt(log: str) -> list[str]:
    """Returns the last lines of output of the first few failed ctest tests. Returns the end of the log if there are none."""
    tests = failed_ctest_tests(log)[:EXCERPT_LINES // MIN_LINES_PER_TEST]
    lines = [line for test in tests for line in (f"{test.name}: {test.status}", *test.output[-(EXCERPT_LINES // len(tests)):])]
    return lines or CTEST_PASSED_LIST.sub("", log).splitlines()[-EXCERPT_LINES:]
