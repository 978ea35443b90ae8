"""The commands of docs/install.md. Tests take them from here, and run.py sees that none is left out."""

import re
import textwrap

from machines import TOP

taken = set()


def blocks():
    """{(heading, number from 0): commands}"""
    _, *parts = re.split(r"^## (.*)\n", (TOP / "docs/install.md").read_text(), flags=re.M)
    return {(heading, number): textwrap.dedent(block)
            for heading, text in zip(parts[::2], parts[1::2])
            for number, block in enumerate(re.findall(r"(?:^    .*\n)+", text, re.M))}


def commands(heading, number=0, **values):
    """`values` replace those that the block's first line gives its variables, as a reader would."""
    first, _, rest = blocks()[heading, number].partition("\n")
    taken.add((heading, number))
    for name, value in values.items():
        first = re.sub(r"\b%s=\S+" % name, "%s=%s" % (name, value), first)
    return first + "\n" + rest
