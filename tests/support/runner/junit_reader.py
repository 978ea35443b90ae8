"""Parses JUnit XML as pytest, ctest, Maven, Node.js, gotestsum and the project's own programs write it. Does no I/O."""

import dataclasses
from xml.etree import ElementTree

# The children of a test case that give its outcome, the worst first. A case without any has passed.
OUTCOMES = {"failure": "failed", "error": "failed", "skipped": "skipped", "flakyFailure": "retried", "flakyError": "retried"}


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    outcome: str  # "passed", or a value of OUTCOMES
    message: str = ""  # one line
    output: str = ""
    count: int = 1  # how many tests, seeds or files a pass stands for


def read_case(element: ElementTree.Element) -> Case:
    group, name = element.get("classname", ""), element.get("name", "")
    status = element.get("status")  # Only ctest writes this.
    name = name if group in ("", name) else f"{group}.{name}"
    for tag, outcome in OUTCOMES.items():
        if (child := element.find(tag)) is not None:
            message = (child.get("message") or child.text or "").strip().partition("\n")[0]
            output = "\n".join(filter(None, (element.findtext("system-out"), child.text)))
            # ctest reports a program that it cannot find as skipped.
            return Case(name, "failed" if status == "notrun" else outcome, message, output)
    if status == "disabled":
        return Case(name, "skipped", status)
    # A case of ctest is a whole program, which lists its tests in a report of its own.
    return Case(name, "passed", count=0 if status == "run" else int(element.get("assertions", 1)))


def read(name: str, content: bytes) -> list[Case]:
    """Returns the cases of the report `name`. A report that is truncated or has no case becomes one failed case."""
    try:
        cases = [read_case(element) for element in ElementTree.fromstring(content).iter("testcase")]
    except (ElementTree.ParseError, ValueError) as error:
        return [Case(name, "failed", f"the report is damaged: {error}" if content else "the report is empty")]
    return cases or [Case(name, "failed", "the report lists no test")]
