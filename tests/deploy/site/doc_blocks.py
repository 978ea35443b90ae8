"""Extracts the code blocks from the documentation, and tracks which test runs each block."""

import dataclasses
import functools
import pathlib
import re

from markdown_it import MarkdownIt

ROOT = pathlib.Path(__file__).resolve().parents[3]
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


@dataclasses.dataclass(frozen=True)
class Block:
    page: str
    line: int
    heading: str
    language: str
    text: str

    def __str__(self):
        return f"{self.page}:{self.line} ({self.heading})"

    @property
    def has_commands(self):
        if self.language:
            return self.language in SHELLS
        if self.text.lstrip().startswith(NO_COMMANDS):
            return False
        is_ours = re.search(r"^(\$|sudo|loquetd?) [^=]", self.text, re.M)
        return bool(is_ours) or not OTHER_CODE.match(re.sub(r"^# .*\n", "", self.text, flags=re.M))

    @property
    def commands(self):
        """Returns the block's commands. If the block has "$ " prompts, the other lines are output and are omitted."""
        lines = re.split(r"(?<![\\|])(?<!&&)\n", self.text)
        return [line[2:] for line in lines if line.startswith("$ ")] or [line for line in lines if line.strip()]


def pages():
    found = [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("deploy/**/*.md")]
    return sorted(str(path.relative_to(ROOT)) for path in found)


def parse(text):
    return MarkdownIt().enable("table").parse(text)


def blocks_of(page, text):
    tokens, heading = parse(text), ""
    for at, token in enumerate(tokens):
        if token.type == "heading_open":
            heading = tokens[at + 1].content.replace("`", "")
        elif token.type in ("fence", "code_block"):
            yield Block(page, token.map[0] + 1, heading, token.info.strip(), token.content)


@functools.cache
def blocks(page):
    return list(blocks_of(page, (ROOT / page).read_text()))


def spans(page):
    """Returns the inline code spans of a page."""
    tokens = parse((ROOT / page).read_text())
    return [child.content for token in tokens for child in token.children or () if child.type == "code_inline"]


def block(page, beginning):
    found = [each for each in blocks(page) if each.text.startswith(beginning)]
    assert found, f"{page} has no block that begins with {beginning!r}"
    return found[0]


def commands_under(page, *headings):
    return [command for each in blocks(page) if each.heading in headings and each.has_commands for command in each.commands]


def covers(page, *headings):
    """Marks a test as covering the commands under these headings. lqshell.isolated fails the test unless it runs all of them."""

    def mark(test):
        test.covers = [*getattr(test, "covers", ()), *((page, heading) for heading in headings)]
        return test

    return mark
