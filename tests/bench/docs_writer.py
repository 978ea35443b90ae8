"""Writes measured figures into docs/benchmarks.md and README.md, between `<!-- measured: NAME -->` and `<!-- end -->`."""

import pathlib
import re
from collections.abc import Collection

from tests.bench.reports import NAMES, cell, figure, rate, table


def merge_rows(old: str, new: str) -> str:
    """Returns the table `new` with the rows of `old` whose title it lacks, unless their headers differ."""
    if old.partition("\n")[0] != new.partition("\n")[0]:
        return new
    return "\n".join({row.split("|")[1]: row for row in (*old.split("\n"), *new.split("\n"))}.values())


def replace_blocks(page: pathlib.Path, blocks: dict[str, str], keeping_rows: Collection[str] = ()) -> None:
    """The blocks named in `keeping_rows` are tables, which are merged. Raises ValueError, and leaves the page unchanged, if it lacks
    the marks for one of the blocks."""
    text = page.read_text(encoding="utf-8")
    for name, block in blocks.items():
        mark = "<!-- measured: %s -->" % name
        found = list(re.finditer(re.escape(mark) + r"((?:(?!<!--).)*)<!-- end -->", text, flags=re.DOTALL))
        if len(found) != 1:
            raise ValueError("%s must contain %s once, followed by <!-- end -->" % (page, mark))
        if name in keeping_rows:
            block = merge_rows(found[0].group(1).strip(), block)
        text = "%s\n\n%s\n\n%s" % (text[: found[0].start(1)], block, text[found[0].end(1) :])
    page.write_text(text, encoding="utf-8")


def summary(throughput: dict) -> str:
    """Returns the README's table of throughput."""
    systems = ("loquet", "etcd", "zookeeper", "nats")
    return table(["Three nodes", *(NAMES[system] for system in systems)], [
        [title, *(cell(throughput, "%s/%s" % (system, key), lambda runs: figure(runs, rate)) for system in systems)]
        for title, key in (("Pairs/s, 64 clients", "64"), ("Pairs/s, pipelined", "pipelined"))
    ])  # fmt: skip
