"""Generates the Markdown reference for loquet from its help, whose layout lq_help.h describes."""

import re
import subprocess
from pathlib import Path

from site_pages import fenced, plain
from tests.support import lqprograms

SOURCE = "the help of loquet (client/cli/options)"
INTRODUCTION = """# Commands

This page has the help of every `loquet` command and topic. `loquet help COMMAND` and `man loquet` print the same text, and
[Command line](../command-line.md) is the introduction.
"""
TITLE = re.compile(r"(\S.*):\n")
# The text of a row may begin, and may continue, on lines that are indented further. A long option has only one space after it.
ROW = re.compile(r"^  (--[\w-]+ \S+(?= )|\S.*?(?=  |$))\s+(\S.*(?:\n {8,}.*)*)", re.M)
CODE = re.compile(r'(?<![\w"-])(--wait (?:forever|\d\w*)|--[a-z][\w=-]*|--(?=[, ])|-[a-zA-Z]\b|\$?\w+_[\w=]+|https?://[\w:/]*)')


def inline(text: str) -> str:
    """Converts plain text. Options and identifiers become code, and references to other help become links."""
    parts = re.split(r"(loquet help [a-z-]+)", " ".join(text.split()))
    return "".join(f"[`{part}`](#{part.replace(' ', '-')})" if at % 2 else plain(CODE.sub(r"`\1`", part)) for at, part in enumerate(parts))


def block(text: str) -> str:
    """Converts a paragraph, a list of rows, a table or a piece of code, with its title if it has one."""
    title = TITLE.match(text)
    heading, body = (f"**{inline(title[1])}**\n\n", text[title.end() :]) if title else ("", text)
    if title and title[1] == "Examples":
        return heading + fenced(re.sub(r"(?m)^  ", "", body), "sh")
    if body.startswith("    |"):
        return heading + re.sub(r"(?m)^    ", "", body) + "\n"
    if body.startswith(("usage: ", "    ")):
        return heading + fenced(re.sub(r"(?m)^(usage: |    )", "", body), "text")
    if body.startswith("  "):
        if rest := ROW.sub("", body).strip():
            raise ValueError(f"the help has a line that belongs to no row: {rest}")
        return heading + "".join(f"- `{term}`: {inline(words)}\n" for term, words in ROW.findall(body))
    return f"{heading}{inline(body)}\n"


def linked(rows: str, prefix: str) -> str:
    """Links the term of each row to its section."""
    return re.sub(r"(?m)^- `(\S+)`", rf"- [`\1`](#{prefix}\1)", rows)


def page(root: Path) -> str:
    loquet = lqprograms.find("LOQUET")

    def blocks(*words: str) -> list[str]:
        text = subprocess.run([loquet, "help", *words], check=True, capture_output=True, text=True).stdout
        return text.rstrip().split("\n\n")

    lists = [each for each in blocks() if re.match(r".* commands:\n", each)]
    commands = [name for each in lists for name, _ in ROW.findall(each)] + ["help", "completion"]
    topics = next(each for each in blocks("help") if each.startswith("Topics:\n"))
    parts = [INTRODUCTION, *(linked(block(each), "loquet-") for each in lists), linked(block(topics), "loquet-help-")]
    for name in commands:
        own = [each for each in blocks(name) if not each.startswith(("Global options:", "Topics:", "See also:"))]
        parts += [f"## loquet {name}\n", *map(block, own)]
    for name, _ in ROW.findall(topics):
        own = [each for each in blocks(name) if not each.startswith("Options of particular commands:")]
        parts += [f"## loquet help {name}\n", *map(block, own)]
    return re.sub(rf"\(#loquet-help-({'|'.join(commands)})\)", r"(#loquet-\1)", "\n".join(parts))
