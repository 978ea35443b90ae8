"""Holds each page of the manual to its limit in word_limits.txt, and the limits to those of the whole manual."""

import re
import sys

from tests.static import tree
from tests.support import junit

LIMITS = "tests/static/word_limits.txt"
MANUAL = re.compile(r"(README|docs/[^/]*)\.md")
MOST_WORDS = 45_000
MOST_WORDS_PER_PAGE = 2200
SPECIFICATIONS = ("docs/guarantees.md", "docs/protocol.md")  # must be complete, so they may exceed MOST_WORDS_PER_PAGE


def page_faults(page: str, words: int, limit: int | None) -> list[str]:
    if limit is None:
        return [f"has no limit in {LIMITS}"]
    if limit > MOST_WORDS_PER_PAGE and page not in SPECIFICATIONS:
        return [f"its limit in {LIMITS} is above {MOST_WORDS_PER_PAGE}"]
    return [f"has {words} words, but its limit in {LIMITS} is {limit}"] if words > limit else []


def main() -> int:
    rows = (line.split() for line in tree.read(LIMITS).splitlines() if line and not line.startswith("#"))
    limits = {page: int(limit) for page, limit in rows}
    pages = [str(path) for path in tree.files() if MANUAL.fullmatch(str(path))]
    report = junit.Report("words")
    for page in pages:
        report.add(page, page_faults(page, len(tree.read(page).split()), limits.get(page)))
    faults = [f"{page} is not a page of the manual" for page in limits if page not in pages]
    if (total := sum(limits.values())) > MOST_WORDS:
        faults.append(f"the limits add up to {total} words, but the manual may have only {MOST_WORDS}")
    report.add(LIMITS, faults)
    return int(report.close())


if __name__ == "__main__":
    sys.exit(main())
