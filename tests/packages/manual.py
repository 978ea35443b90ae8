"""The commands of docs/install.md, and Debian's in docs/disaster-recovery.md. Tests take them from here, and run.py sees that
none is left out."""

import re
import textwrap

from machines import TOP

PAGES = {"docs/install.md": r"^## (.*)\n", "docs/disaster-recovery.md": r"^### (Debian: .*)\n"}

taken = set()


def blocks():
    """{(heading, number from 0): commands}"""
    return {(heading, number): textwrap.dedent(block)
            for page, pattern in PAGES.items()
            for heading, text in re.findall(pattern + r"((?:[^#\n].*\n|\n)*)", (TOP / page).read_text(), re.M)
            for number, block in enumerate(re.findall(r"(?:^    .*\n)+", text, re.M))}


def commands(heading, number=0, **values):
    """`values` replace those that the block's first line gives its variables, as a reader would."""
    first, _, rest = blocks()[heading, number].partition("\n")
    taken.add((heading, number))
    for name, value in values.items():
        first = re.sub(r"\b%s=\S+" % name, "%s=%s" % (name, value), first)
    return first + "\n" + rest
