#!/usr/bin/python3
"""Summarizes JUnit reports in the format of tests/run.sh. Fails if a test failed or none passed.

usage: client/java/count_tests.py REPORT.xml...
"""

import sys
from xml.etree import ElementTree


def main() -> int:
    passed = failed = 0
    for case in (each for path in sys.argv[1:] for each in ElementTree.parse(path).iter("testcase")):
        name = f"{case.get('classname')}.{case.get('name')}"
        outcomes = [each for each in case if each.tag in ("failure", "error", "skipped")]
        if not outcomes:
            passed += 1
            continue
        reason = (outcomes[0].get("message") or outcomes[0].text or "see the log").strip().partition("\n")[0]
        is_skipped = outcomes[0].tag == "skipped"
        failed += not is_skipped
        print(f"{'skipped' if is_skipped else 'FAILED'} {name}: {reason}")
    print(f"{passed} passed, {failed} failed")
    return 0 if passed and not failed else 1


if __name__ == "__main__":
    sys.exit(main())
