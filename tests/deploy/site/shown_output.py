"""Compares the output that a page shows with real output."""

import re

from tests.support import lqmanual


def normalize(text):
    """Hides numbers, durations and the widths of columns."""
    return re.sub(" +", " ", re.sub(r"\d[\d.]*( m?s\b| min\b)?", "N", text))


def assert_shown(page, heading, said):
    """Checks that `said` includes the section's only `text` block, in which "..." stands for any lines."""
    (shown,) = [block.text for block in lqmanual.section(page, heading).blocks if block.language == "text"]
    pattern = ".*".join(map(re.escape, normalize(shown).split("...\n")))
    assert re.search(pattern, normalize(said), re.S), f"{page} shows:\n{shown}\nbut the output is:\n{said}"
