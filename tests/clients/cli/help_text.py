"""Parses the help of loquet."""

import re


def section(text: str, title: str) -> list[str]:
    """Returns the lines below a title, up to the next blank line."""
    return f"\n{text}".partition(f"\n{title}:\n")[2].partition("\n\n")[0].splitlines()


def terms(text: str, title: str) -> list[str]:
    """Returns the first word of each row below a title."""
    return re.findall(r"^  (\S+)", "\n".join(section(text, title)), re.M)


def commands_of(overview: str) -> list[str]:
    return [name for title in re.findall(r"^(\S.* commands):$", overview, re.M) for name in terms(overview, title)]


def topics_of(overview: str) -> list[str]:
    return overview.partition("\nTopics: ")[2].strip().split(", ")


def options_of(text: str) -> set[str]:
    """Returns the options that a page lists, each in its own row or several in one."""
    return {name for row in re.findall(r"^  (--[\w-]+(?:, --[\w-]+)*)", text, re.M) for name in row.split(", ")}
