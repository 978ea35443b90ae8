"""Writes measured figures into the documentation, between `<!-- measured: NAME -->` and `<!-- end -->`.

Every block has an *origin*: the version and the processor that it was measured with. A page's block "origin", if it has one, states
the most common origin. Any other is stated in a caption.
"""

import functools
import pathlib
import re
import statistics

from tests.bench.harness import CONNECTED, PIPELINED
from tests.bench.reports import NAMES, cell, figure, rate, runs_of, table
from tests.bench.sections.throughput import TUNED

BLOCK = re.compile(r"<!-- measured: (\w+) -->((?:(?!<!--).)*)<!-- end -->", flags=re.DOTALL)
COMMON, CAPTION = "Unless noted, figures were measured with ", "\n\nMeasured with "

IN_FLIGHT = PIPELINED.connections * PIPELINED.depth
SUMMARY_ROWS = {
    **{load: load for load in CONNECTED},
    "Pipelined": f"Pipelined, {IN_FLIGHT:,} in flight",
    "2 ms, 64 connections, leader": "64 connections, 2 ms round trip between nodes",
    "30 ms, 64 connections, all nodes": "64 connections on all nodes, 30 ms round trip",
}


def merge_rows(old: str, new: str) -> str:
    """Returns the table `new` with the rows of `old` whose title it lacks, unless their headers differ."""
    if old.partition("\n")[0] != new.partition("\n")[0]:
        return new
    return "\n".join({row.split("|")[1]: row for row in (*old.split("\n"), *new.split("\n"))}.values())


def replace_block(page: pathlib.Path, name: str, text: str, origin: str, keeps_rows: bool = False) -> None:
    """With `keeps_rows`, the block is a table, which is merged with an old one of the same origin. Raises ValueError, and leaves the
    page unchanged, if it lacks the block's marks."""
    old = page.read_text(encoding="utf-8")
    found = BLOCK.findall(old)
    if [each for each, _ in found].count(name) != 1:
        raise ValueError("%s must contain <!-- measured: %s --> once, followed by <!-- end -->" % (page, name))
    common = dict(found).get("origin", "").strip().removeprefix(COMMON)
    texts, origins = {}, {}
    for each, body in found:
        if each != "origin" and body.strip():
            texts[each], _, caption = body.strip().partition(CAPTION)
            origins[each] = caption or common
    origin += "."
    texts[name] = merge_rows(texts[name], text) if keeps_rows and origins.get(name) == origin else text
    origins[name] = origin
    common = common and statistics.mode(origins.values())
    bodies = {each: texts[each] + (CAPTION + origins[each] if origins[each] != common else "") for each in texts}
    bodies["origin"] = COMMON + common

    def rewrite(block: re.Match) -> str:
        return "<!-- measured: %s -->\n\n%s\n\n<!-- end -->" % (block[1], bodies[block[1]]) if block[1] in bodies else block[0]

    page.write_text(BLOCK.sub(rewrite, old), encoding="utf-8")


def two_digits(value: float) -> str:
    rounded = float("%.2g" % value)
    return format(rounded, ".0f" if rounded >= 10 else "#.2g")


def summary(data: dict) -> str:
    """Returns the README's table. Its ratios divide the medians as they are printed, so that a reader can check them."""

    def text(system: str, load: str, runs: list[dict]) -> str:
        shown, ours = figure(runs, rate), runs_of(data, "loquet/" + load)
        if load == "Pipelined" and (in_flight := runs[0]["shape"]["connections"] * runs[0]["shape"]["depth"]) != IN_FLIGHT:
            shown += f" with {in_flight:,} in flight"
        if system == "loquet" or not ours:
            return shown
        dividend, divisor = (float(figure(each, rate).replace(",", "")) for each in (ours, runs))
        return "%s (%s×)" % (shown, two_digits(dividend / divisor))

    systems = ("loquet", *TUNED)
    rows = [[title, *(cell(data, "%s/%s" % (system, load), functools.partial(text, system, load)) for system in systems)]
            for load, title in SUMMARY_ROWS.items()]  # fmt: skip
    return table(["Pairs/s", *(NAMES[system] for system in systems)], rows)
