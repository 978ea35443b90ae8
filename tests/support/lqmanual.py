"""Finds the manual's recipes by page and heading, so that its prose and the order of its sections can change freely.

Every lookup goes through section(). Where its arguments are constants, tests/static/check_docs.py repeats it, and so reports a
renamed heading at once. The quick run has no Markdown library, so this parses the part of CommonMark that the manual uses.
"""

from __future__ import annotations

import dataclasses
import functools
import pathlib
import re
from collections.abc import Callable, Iterator
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
HEADING = re.compile(r"#{1,6} +(.*)")
FENCE = re.compile(r"(`{3,}|~{3,})([^`]*)")
LIST_MARKER = re.compile(r"([-*+]|\d+[.)]) +")
SPAN = re.compile(r"(?<![`\\])(`+)(?!`)(.+?)(?<!`)\1(?!`)")
SHELLS = ("sh", "bash", "shell", "console")
# Matches the start of a code block that is not shell code. If a block names no language and does not match, it is
# treated as shell commands, so that no command goes untested.
OTHER_CODE = re.compile(
    r"""\s*( [\w.]+\ +:?=\ | [{\["<] | [\w.]+\( | [\w-]+:(\s|$) | \#include | //\ | /\*\ | \d[\w.]+\s | [A-Z_]{2,}\s
           | ([\w/]+/)?lq_\w+(,|\s\s) | [\w/]+/\s | \w+\ ->\s
           | (struct|enum|const|import|from|with|async|await|func|def|see|lock|admin)\s )""",
    re.X,
)
NO_COMMANDS = ("client\n", "header (fixed size", "1 open client=")


class NotInManual(LookupError):
    pass


@dataclasses.dataclass(frozen=True)
class Block:
    page: str
    line: int
    heading: str
    language: str
    text: str

    def __str__(self) -> str:
        return f"{self.page}:{self.line} ({self.heading})"

    @property
    def has_commands(self) -> bool:
        if self.language:
            return self.language in SHELLS
        if self.text.lstrip().startswith(NO_COMMANDS):
            return False
        is_ours = re.search(r"^(\$|sudo|loquetd?) [^=]", self.text, re.M)
        return bool(is_ours) or not OTHER_CODE.match(re.sub(r"^# .*\n", "", self.text, flags=re.M))

    @property
    def commands(self) -> list[str]:
        """Returns the block's commands. If the block has "$ " prompts, the other lines are output and are omitted."""
        lines = re.split(r"(?<![\\|])(?<!&&)\n", self.text)
        return [line[2:] for line in lines if line.startswith("$ ")] or [line for line in lines if line.strip()]


@dataclasses.dataclass
class Section:
    """What lies between a heading and the next one of any level."""

    page: str
    heading: str
    blocks: list[Block] = dataclasses.field(default_factory=list)
    paragraphs: list[str] = dataclasses.field(default_factory=list)  # also list items and table rows, each as one line

    @property
    def spans(self) -> list[str]:
        return [span for paragraph in self.paragraphs for span in spans_in(paragraph)]


# ---- Parsing


def spans_in(text: str) -> list[str]:
    return [match[2].strip() for match in SPAN.finditer(text)]


def indent_of(line: str) -> int:
    return len(line) - len(line.lstrip(" "))


def read_block(lines: list[str], start: int, margin: int) -> tuple[str, str, int]:
    """Returns the language and text of the code block at lines[start], and the index of the line after it."""
    rest = range(start + 1, len(lines))
    if indent_of(lines[start]) >= margin + 4:
        end = next((at for at in rest if lines[at].strip() and indent_of(lines[at]) < margin + 4), len(lines))
        return "", "\n".join(line[margin + 4 :] for line in lines[start:end]).rstrip("\n") + "\n", end
    [(fence, language)] = FENCE.findall(lines[start])
    end = next((at for at in rest if lines[at].strip().startswith(fence) and not lines[at].strip(fence[0] + " ")), len(lines))
    return language.strip(), "".join(line[margin:] + "\n" for line in lines[start + 1 : end]), end + 1


def parse(page: str, text: str) -> list[Section]:
    found, lines, at = [Section(page, "")], text.splitlines(), 0
    margins = [0]  # of the page and the open list items
    in_paragraph = False
    while at < len(lines):
        words, indent, current = lines[at].strip(), indent_of(lines[at]), found[-1]
        heading, marker, fence = HEADING.match(words), LIST_MARKER.match(words), FENCE.fullmatch(words)
        at += 1
        if not words:
            in_paragraph = False
        elif in_paragraph and not (heading or marker or fence or words.startswith("|")):
            current.paragraphs[-1] += " " + words
        else:
            margins = [margin for margin in margins if margin <= indent]
            if fence or (indent >= margins[-1] + 4 and not in_paragraph):
                language, code, end = read_block(lines, at - 1, margins[-1])
                current.blocks.append(Block(page, at, current.heading, language, code))
                at, in_paragraph = end, False
            elif heading:
                found.append(Section(page, heading[1].replace("`", "")))
                in_paragraph = False
            else:
                current.paragraphs.append(words)
                margins += [indent + marker.end()] if marker else []
                in_paragraph = True
    return found


# ---- Whole pages, for checks that nothing goes untested


def pages() -> list[str]:
    found = [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("deploy/**/*.md")]
    return sorted(str(path.relative_to(ROOT)) for path in found)


@functools.cache
def all_sections(page: str) -> list[Section]:
    return parse(page, (ROOT / page).read_text(encoding="utf-8"))


def all_blocks(page: str) -> Iterator[Block]:
    return (found for each in all_sections(page) for found in each.blocks)


def all_spans(page: str) -> Iterator[str]:
    return (found for each in all_sections(page) for found in each.spans)


# ---- Lookups


def only(found: list[Any], place: str, what: str) -> Any:
    if len(found) != 1:
        raise NotInManual(f"{place} must have one {what}, but has {len(found)}")
    return found[0]


def section(page: str, heading: str) -> Section:
    """`page` is relative to the source tree. `heading` has no backticks."""
    return only([each for each in all_sections(page) if each.heading == heading], page, f'heading "{heading}"')


def sections(page: str, *headings: str) -> list[Section]:
    return [section(page, heading) for heading in headings]


def block(page: str, heading: str, beginning: str = "") -> Block:
    """Returns the section's only code block, or the only one with this beginning."""
    found = [each for each in section(page, heading).blocks if each.text.startswith(beginning)]
    return only(found, f'"{heading}" in {page}', f"code block that begins with {beginning!r}" if beginning else "code block")


def span(page: str, heading: str, beginning: str) -> str:
    """Returns the section's only code span with this beginning. The section may repeat it."""
    found = {each for each in section(page, heading).spans if each.startswith(beginning)}
    return only(list(found), f'"{heading}" in {page}', f"code span that begins with {beginning!r}")


def recipes(page: str, heading: str) -> list[str]:
    """Returns the texts of the section's code blocks, without diagrams and output."""
    if found := [each.text for each in section(page, heading).blocks if each.language != "text"]:
        return found
    raise NotInManual(f'"{heading}" in {page} has no code block')


def commands_under(page: str, *headings: str) -> list[str]:
    commands: list[str] = []
    for each in sections(page, *headings):
        if not (found := [one for one in each.blocks if one.has_commands]):
            raise NotInManual(f'"{each.heading}" in {page} has no commands')
        commands += [command for one in found for command in one.commands]
    return commands


def rows(page: str, heading: str) -> list[list[str]]:
    """Returns the cells of the section's tables, without their headers."""
    found: list[list[str]] = []
    for row in section(page, heading).paragraphs:
        if re.fullmatch(r"\|[-:| ]+", row):
            found.pop()
        elif row.startswith("|"):
            found.append([cell.strip().replace(r"\|", "|") for cell in re.split(r"(?<!\\)\|", row)[1:-1]])
    return found


def covers(page: str, *headings: str) -> Callable[[Any], Any]:
    """Marks a test as covering the commands under these headings. lqshell.isolated fails the test unless it runs all of them."""
    commands_under(page, *headings)

    def mark(test: Any) -> Any:
        test.covers = [*getattr(test, "covers", ()), *((page, heading) for heading in headings)]
        return test

    return mark


LOOKUPS = (section, sections, block, span, recipes, commands_under, rows, covers)
