"""Compares the output that a page shows with real output."""

import re

from tests.support import lqmanual


def normalize(text):
    """Hides numbers, IDs, durations, offsets from UTC and the widths of columns."""
    return re.sub(" +", " ", re.sub(r"\b[0-9a-f]{16}\b|(?<=UTC)[-+]\d{4}|\d+(\.\d+)*( m?s\b| min\b)?", "N", text))


def assert_shown(page, heading, said):
    """Checks that `said` includes the section's only `text` block, in which "..." stands for any lines."""
    (shown,) = [block.text for block in lqmanual.section(page, heading).blocks if block.language == "text"]
    pattern = ".*".join(map(re.escape, normalize(shown).split("...\n")))
    assert re.search(pattern, normalize(said), re.S), f"{page} shows:\n{shown}\nbut the output is:\n{said}"


def assert_transcript(block, said):
    """Checks that `said` includes the output that a block shows after its "$ " prompts, in which "..." stands for any text."""

    def tidy(text):
        return "\n".join(line.strip() for line in normalize(text).strip().splitlines())

    shown = re.sub(r"(?m)^\$ (.*\\\n)*.*", "...", block.text) if block.text.startswith("$ ") else ""
    pattern = ".*".join(re.escape(part.strip()) for part in tidy(shown).split("..."))
    assert re.search(pattern, tidy(said), re.S), f"{block} shows:\n{block.text}\nbut the output is:\n{said}"
