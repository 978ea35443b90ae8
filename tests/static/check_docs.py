"""Checks that documentation points to what exists: relative links in Markdown, their #headings, and paths of the
project written as code (`tests/run.sh`). Also checks the pages and headings that messages, alerts and comments cite,
and the recipes that tests look up."""

import pathlib
import re
import sys

from tests.static import manual_lookups, tree
from tests.support import junit

LINK = re.compile(r"\[[^\]]*\]\(([^)\s]+)\)")
TOP = "|".join((*tree.FOLDERS, "deploy", "docs"))
CODE_PATH = re.compile(rf"`(?:\./)?((?:{TOP})/[A-Za-z0-9_./-]+)")
HEADING = re.compile(r"^#+\s+(.*?)\s*#*$")
CITATION = re.compile(r'(?:"(?P<before>[^"]+)" (?:in|of) )?(?P<page>docs/[\w/-]+\.md)'
                      r'(?:#(?P<anchor>[\w-]+)|(?:, | \()"(?P<after>[A-Z][^"]*)")?')
LINE_BREAK = re.compile(r"\n\s*(?:\*|#|//)? *")


def prose(text):
    """The lines outside fenced blocks, with their numbers."""
    fenced = False
    for number, line in enumerate(text.split("\n"), 1):
        if line.lstrip().startswith(("```", "~~~")):
            fenced = not fenced
        elif not fenced:
            yield number, line


def anchors(text):
    """The anchors that a page's headings get."""
    found = set()
    for _, line in prose(text):
        match = HEADING.match(line)
        if match:
            found.add(anchor_of(match.group(1)))
    return found


def anchor_of(heading: str) -> str:
    return re.sub(r"\s", "-", re.sub(r"[^\w\s-]", "", heading.lower()))


def link_fault(page, target):
    """`page` is absolute, or relative to the source tree."""
    if re.match(r"[a-z]+:", target):
        return None
    name, _, anchor = target.partition("#")
    path = (tree.ROOT / page.parent / name) if name else tree.ROOT / page
    if not path.exists():
        return f"link to {target}, which does not exist"
    if anchor and path.suffix == ".md" and anchor not in anchors(path.read_text(encoding="utf-8")):
        return f"link to {target}: no such heading"
    return None


def code_fault(target):
    """`protocol/base/lq_map` stands for header and source. Names in capitals stand for something to be filled in
    (test_NAME.c), so only their folder must exist."""
    path = target.rstrip(".")
    if re.search(r"[A-Z]{3}", path) and not path.endswith(("README.md", "CMakeLists.txt")):
        path = path.rpartition("/")[0]
    found = any((tree.ROOT / (path + suffix)).exists() for suffix in ("", ".h", ".c"))
    return None if found else f"names {target}, which does not exist"


def faults(page):
    for number, line in prose(tree.read(page)):
        found = [link_fault(page, target) for target in LINK.findall(line)]
        found += [code_fault(target) for target in CODE_PATH.findall(line)]
        for fault in found:
            if fault:
                yield f"line {number}: {fault}"


def citation_faults(text: str) -> list[str]:
    """Understands PAGE#ANCHOR, and a quoted heading before or after the page, which may be wrapped in a comment."""
    cited = [(match["page"], match["anchor"] or anchor_of(match["before"] or match["after"] or ""))
             for match in CITATION.finditer(LINE_BREAK.sub(" ", text))]
    return [fault for page, anchor in cited if (fault := link_fault(pathlib.PurePath("top"), f"{page}#{anchor}"))]


def main():
    tally = junit.Report("docs")
    for page in tree.with_suffix(".md"):
        tally.add(page, list(faults(page)))
    sources = (path for path in tree.files() if path.suffix != ".md" and path.parts[0] != "tests")
    texts = {path: (tree.ROOT / path).read_text(encoding="utf-8", errors="replace") for path in sources}
    tally.add("citations", [f"{path}: {fault}" for path, text in texts.items() if "docs/" in text for fault in citation_faults(text)])
    tally.add("recipes", list(manual_lookups.faults()))
    return tally.close()


if __name__ == "__main__":
    sys.exit(main())
