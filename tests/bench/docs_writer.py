"""Writes measured figures into the documentation, between `<!-- measured: NAME -->` and `<!-- end -->`."""

import pathlib
import re
from collections.abc import Collection

from tests.bench.reports import NAMES, cell, figure, rate, runs_of, table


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


def quotient(ours: list[dict], theirs: list[dict]) -> str:
    """Divides the rates as they are printed, and keeps two digits."""
    dividend, divisor = (float(figure(runs, rate).replace(",", "")) for runs in (ours, theirs))
    rounded = float("%.2g" % (dividend / divisor))
    return format(rounded, ".0f" if rounded >= 10 else "#.2g") + "×"


def summary(throughput: dict) -> str:
    """Returns the README's table: the quotients of the figures in the throughput table, so that a reader can check them."""

    def times(rival: str, load: str) -> str:
        ours = runs_of(throughput, "loquet/" + load)
        return cell(throughput, "%s/%s" % (rival, load), lambda theirs: quotient(ours, theirs) if ours else "failed")

    rivals = ("etcd", "zookeeper", "nats")
    return table(["Loquet's throughput relative to", *(NAMES[rival] for rival in rivals)], [
        [title, *(times(rival, load) for rival in rivals)] for title, load in (("64 clients", "64"), ("Pipelined", "pipelined"))
    ])  # fmt: skip
