"""Checks that the code that the invariants and the pages on the source cite exists, and so do the messages that the manual lists."""

import collections
import re
import sys

from tests.static import tree
from tests.support import junit, lqmanual

AUDIT = "docs/internals/audit.md"
# "`f` and `g` in `file.c`", or the table cells "`f`, `g` | `file.c`"
LOCATION = re.compile(r"((?:`\w+`,? (?:and )?)+)(?:in|\|) `([\w/]+\.c)`")
DEFINITION = re.compile(r"^\w[\w *]*[ *](\w+)\([^;{]*\n\{", re.MULTILINE)
UNIT_TEST = re.compile(r"^LQ_TEST\((\w+)", re.MULTILINE)
# A snapshot has a field of the same name. Outside consensus/table, the table is opaque.
COUNTER = r"(?<=\w)(?<!snapshot)(?:->|\.)last_token\b"
TOKEN_WRITE = re.compile(rf"(?:\+\+|--|&)[\w.>-]+{COUNTER}|{COUNTER} *(?:\+\+|--|[-+*/|&^]?=(?!=))")
INVARIANT = re.compile(r"Invariant\b.*?(?=\n *\*\n|\*/)", re.DOTALL)
QUOTATION = re.compile(r"[-|] (`[^`]*`(, )?)+")
FORM = re.compile(r"Invariant \(.+?\): .+ Check: (\w+(?:, \w+)*)\.")


def page_faults(page: str, sources: dict[str, str]) -> list[str]:
    """Checks the functions, the names of files without a folder, and the quoted C."""
    text = " ".join(re.sub(r"(?s)```.*?```", "", tree.read(page)).split())
    locations = LOCATION.findall(text)
    faults = [] if locations else ["names no function"]
    for names, path in locations:
        source = tree.read(path) if (tree.ROOT / path).is_file() else ""
        defined = DEFINITION.findall(source) + UNIT_TEST.findall(source)
        faults += [f"{path} does not define {name}" for name in re.findall(r"`(\w+)`", names) if name not in defined]
    names = {path.rpartition("/")[2] for path in sources}
    faults += [f"names {name}, which does not exist" for name in re.findall(r"`(\w+\.[ch])`", text) if name not in names]
    code = " ".join("".join(sources.values()).split())
    quotations = (" ".join(block.split()) for block in re.findall(r"(?s)```c\n(.*?)```", tree.read(page)))
    faults += [f"quotes '{quotation}', which no source file has" for quotation in quotations if quotation not in code]
    return faults + [f"gives no file for {name}" for name in re.findall(r"`([a-z]+_\w+)`", LOCATION.sub("", text))]


def token_writer_faults(sources: dict[str, str]) -> list[str]:
    """The page for auditors lists exactly the functions that write the token counter."""
    table = tree.read(AUDIT).partition("\n## Tokens only grow\n")[2].partition("|\n\n")[0]
    listed = {(name, path) for names, path in LOCATION.findall(table) for name in re.findall(r"`(\w+)`", names)}
    found = {(DEFINITION.findall(text[:write.start()])[-1], path) for path, text in sources.items()
             if path.startswith("consensus/table/") for write in TOKEN_WRITE.finditer(text)}
    return ([f"omits {name} in {path}, which writes the token counter" for name, path in sorted(found - listed)]
            + [f"lists {name} in {path}, which does not write the token counter" for name, path in sorted(listed - found)])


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
            checks.update(UNIT_TEST.findall(tree.read(path)))
        elif not path.startswith("tests/") and (comments := INVARIANT.findall(tree.read(path))):
            invariants[path] = comments
    report = junit.Report("citations")
    sources = {path: tree.read(path) for path in map(str, tree.with_suffix(".c", ".h")) if not path.startswith("tests/")}
    report.add("docs/internals/architecture.md", page_faults("docs/internals/architecture.md", sources))
    report.add(AUDIT, page_faults(AUDIT, sources) + token_writer_faults(sources))
    programs = (text for path, text in sources.items() if path.startswith(("server/", "consensus/", "client/c/", "client/cli/")))
    source = re.sub(r'"[\s\\]+"', "", "".join(programs))
    for page in "docs/operate/troubleshooting.md", "docs/operate/monitoring.md":
        report.add(page, message_faults(page, source))
    for layer in "consensus/replica", "consensus/table", "client/c/core":
        report.add(layer, [] if any(path.startswith(layer) for path in invariants) else ["states no invariant"])
    for path, comments in invariants.items():
        report.add(path, [fault for comment in comments for fault in invariant_faults(comment, checks)])
    return int(report.close())


if __name__ == "__main__":
    sys.exit(main())
