"""Writes measured figures into docs/benchmarks.md and README.md, between `<!-- measured: NAME -->` and `<!-- end -->`."""

import pathlib
import re

from reports import NAMES, cell, figure, rate, table


def replace_blocks(page: pathlib.Path, blocks: dict[str, str]) -> None:
    """Raises ValueError, and leaves the page unchanged, if it lacks the marks for one of the blocks."""
    text = page.read_text(encoding="utf-8")
    for name, block in blocks.items():
        mark = "<!-- measured: %s -->" % name
        pattern = re.escape(mark) + r"(?:(?!<!--).)*<!-- end -->"
        text, count = re.subn(pattern, lambda _: "%s\n\n%s\n\n<!-- end -->" % (mark, block), text, flags=re.DOTALL)
        if count != 1:
            raise ValueError("%s must contain %s once, followed by <!-- end -->" % (page, mark))
    page.write_text(text, encoding="utf-8")


def summary(throughput: dict, failover: dict) -> str:
    """Returns the README's table."""
    systems = ("loquet", "etcd", "zookeeper")
    rows = (
        ("Pairs/s, 64 clients", throughput, "64", rate),
        ("Pairs/s, pipelined", throughput, "pipelined", rate),
        ("Failover after the leader is killed, ms", failover, "kill", lambda run: run["ms"]),
    )
    return table(["Three nodes", *(NAMES[system] for system in systems)], [
        [title, *(cell(data, "%s/%s" % (system, key), lambda runs: figure(runs, value)) for system in systems)]
        for title, data, key, value in rows
    ])  # fmt: skip
