"""Checks that the functions that the architecture page and the invariants cite exist, and so do the messages that the manual lists."""

import collections
import re
import sys

from tests.static import tree
from tests.support import junit, lqmanual

PAGE = "docs/architecture.md"
# "`f` and `g` in `file.c`", or the table cells "`f`, `g` | `file.c`"
LOCATION = re.compile(r"((?:`\w+`,? (?:and )?)+)(?:in|\|) `([\w/]+\.c)`")
DEFINITION = re.compile(r"^\w[\w *]*[ *](\w+)\([^;{]*\n\{", re.MULTILINE)
INVARIANT = re.compile(r"Invariant\b.*?(?=\n *\*\n|\*/)", re.DOTALL)
QUOTATION = re.compile(r"[-|] (`[^`]*`(, )?)+")
FORM = re.compile(r"Invariant \(.+?\): .+ Check: (\w+(?:, \w+)*)\.")


def page_faults() -> list[str]:
    text = " ".join(tree.read(PAGE).split())
    locations = LOCATION.findall(text)
    faults = [] if locations else ["names no function"]
    for names, path in locations:
        defined = DEFINITION.findall(tree.read(path)) if (tree.ROOT / path).is_file() else []
        faults += [f"{path} does not define {name}" for name in re.findall(r"`(\w+)`", names) if name not in defined]
    return faults + [f"gives no file for {name}" for name in re.findall(r"`([a-z]+_\w+)`", LOCATION.sub("", text))]


def message_faults(page: str, source: str) -> list[str]:
    """A list item or table row that begins with code spans quotes messages."""
    texts = (text for section in lqmanual.all_sections(page) for text in section.paragraphs)
    quoted = {words for text in texts if (match := QUOTATION.match(text)) for words in lqmanual.spans_in(match[0])}
    missing = [words for words in sorted(quoted - {"Connection refused"}) if words not in source]  # that is from the C library
    return [f"lists the message `{words}`, which no source file has" for words in missing] if quoted else ["lists no message"]


def invariant_faults(comment: str, checks: collections.Counter[str]) -> list[str]:
    text = " ".join(word for word in comment.split() if word != "*")
    if not (match := FORM.fullmatch(text)):
        return [f"expected 'Invariant (SOURCE): RULE Check: FUNCTION.', but found '{text}'"]
    return [f"{name} is defined {checks[name]} times, not once" for name in match[1].split(", ") if checks[name] != 1]


def main() -> int:
    checks: collections.Counter[str] = collections.Counter()
    invariants = {}
    for path in map(str, tree.with_suffix(".c", ".h")):
        if path.startswith("tests/sim/sim_"):
            checks.update(DEFINITION.findall(tree.read(path)))
        elif path.startswith("tests/unit/"):
            checks.update(re.findall(r"^LQ_TEST\((\w+)", tree.read(path), re.MULTILINE))
        elif not path.startswith("tests/") and (comments := INVARIANT.findall(tree.read(path))):
            invariants[path] = comments
    report = junit.Report("citations")
    report.add(PAGE, page_faults())
    sources = (path for path in tree.with_suffix(".c", ".h") if str(path).startswith(("server/", "consensus/", "client/c/", "client/cli/")))
    source = re.sub(r'"[\s\\]+"', "", "".join(map(tree.read, sources)))
    for page in "docs/troubleshooting.md", "docs/inspecting-locks.md":
        report.add(page, message_faults(page, source))
    for layer in "consensus/replica", "consensus/table", "client/c/core":
        report.add(layer, [] if any(path.startswith(layer) for path in invariants) else ["states no invariant"])
    for path, comments in invariants.items():
        report.add(path, [fault for comment in comments for fault in invariant_faults(comment, checks)])
    return int(report.close())


if __name__ == "__main__":
    sys.exit(main())
