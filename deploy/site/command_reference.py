"""Generates the Markdown reference for loquet from its help, whose layout lq_help.h describes."""

import re
import subprocess
from pathlib import Path

from site_pages import fenced, plain
from tests.support import lqprograms

SOURCE = "the help of loquet (client/cli/options)"
INTRODUCTION = """# Commands

This page has the help of every `loquet` command and topic. `loquet help COMMAND` and `man loquet` print the same text.
[Run a command under a lock](../jobs/run.md) is the introduction, and shows how to connect to your servers.

Times are in seconds or have a unit, as in `500ms` or `1h30m`. Results go to standard output. Progress messages go to standard error, but
only on a terminal or with `--verbose`, so that cron sends no needless mail. For scripts, `--json` prints
[one object on one line](#loquet-help-json).

All commands share their [exit codes](#loquet-help-exit-codes). The code 70 means that the request may or may not have taken effect.
**If `acquire` exits with 70, do not start the work.** If `release` or `renew` exits with 70, retry it, unless the message says that the
token no longer holds the key.
"""
TITLE = re.compile(r"(\S.*):\n")
# The text of a row may be missing, or begin or continue on lines that are indented further. A long option has only one space after it.
ROW = re.compile(r"^  (--[\w-]+ \S+(?= )|\S.*?(?=  |$))(.*(?:\n {8,}.*)*)", re.M)
# A row of three columns: an exit code, a result in JSON, and their meaning.
OUTCOME = re.compile(r"(\w+)  +(\S.*)", re.S)
CODE = re.compile(r'(?<![\w"-])(--wait (?:forever|\d\w*)|--[a-z][\w=-]*|--(?=[, ])|-[a-zA-Z]\b|\$\{\S+\}|\$?\w+_[\w=]+|https?://[\w:/]*)')


def inline(text: str) -> str:
    """Converts plain text. Options and identifiers become code, and references to other help become links."""
    parts = re.split(r"(loquet help [a-z-]+)", " ".join(text.split()))
    return "".join(f"[`{part}`](#{part.replace(' ', '-')})" if at % 2 else plain(CODE.sub(r"`\1`", part)) for at, part in enumerate(parts))


def rows(text: str) -> str:
    """Converts rows to a list, or to a table if they are outcomes."""
    if rest := ROW.sub("", text).strip():
        raise ValueError(f"the help has a line that belongs to no row: {rest}")
    found = [(term, words.strip()) for term, words in ROW.findall(text)]
    outcomes = [(term, *match.groups()) for term, words in found if (match := OUTCOME.fullmatch(words))]
    if len(outcomes) == len(found):
        lines = "".join(f"| {code} | `{result}` | {inline(words)} |\n" for code, result, words in outcomes)
        return f"| Code | Result | Meaning |\n| --- | --- | --- |\n{lines}"
    return "".join(f"- `{term}`: {inline(words)}\n" if words else f"- `{term}`\n" for term, words in found)


def block(text: str) -> str:
    """Converts a paragraph, rows, a paragraph followed by rows, a table or a piece of code, with its title if it has one."""
    title = TITLE.match(text)
    heading, body = (f"**{inline(title[1])}**\n\n", text[title.end() :]) if title else ("", text)
    if title and title[1] == "Examples":
        return heading + fenced(re.sub(r"(?m)^  ", "", body), "sh")
    if body.startswith("    |"):
        return heading + re.sub(r"(?m)^    ", "", body) + "\n"
    if body.startswith(("usage: ", "    ")):
        return heading + fenced(re.sub(r"(?m)^(usage: |    )", "", body), "text")
    paragraph, indent, rest = f"\n{body}".partition("\n  ")
    parts = [f"{inline(paragraph)}\n" if paragraph else "", rows(indent + rest) if rest else ""]
    return heading + "\n".join(filter(None, parts))


def linked(text: str, prefix: str) -> str:
    """Links the term of each row to its section."""
    return re.sub(r"(?m)^- `(\S+)`", rf"- [`\1`](#{prefix}\1)", text)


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
