"""Writes measured figures into the documentation, between `<!-- measured: NAME -->` and `<!-- end -->`.

Every block has an *origin*: the version and the processor that it was measured with. A page's block "origin", if it has one, states
the most common origin. Any other is stated in a caption.
"""

import functools
import pathlib
import re
import statistics
from collections.abc import Callable

from tests.bench.harness import CONNECTED
from tests.bench.reports import NAMES, cell, figure, rate, runs_of, table
from tests.bench.sections import calls
from tests.bench.sections.throughput import TUNED

BLOCK = re.compile(r"<!-- measured: (\w+) -->((?:(?!<!--).)*)<!-- end -->", flags=re.DOTALL)
COMMON, CAPTION = "Unless noted, figures were measured with ", "\n\nMeasured with "

# Only loads that are the same for every system. Each one pipelines at the depth that suits it.
# The clients connect to the leader in every row, so that no row picks the placement with the better ratio.
SUMMARY_ROWS = {
    **{load: load for load in CONNECTED},
    "2 ms, 64 connections, leader": "64 connections, 2 ms round trip between nodes",
    "30 ms, 64 connections, leader": "64 connections, 30 ms round trip between nodes",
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


def beside(ours: list[dict], measure: Callable[[dict], float], theirs: list[dict]) -> str:
    """Returns a rival's median and Loquet's multiple of it. That divides the medians as they are printed, so that a reader can check it."""
    if not ours or theirs is ours:
        return figure(theirs, measure)
    dividend, divisor = (float(figure(each, measure).replace(",", "")) for each in (ours, theirs))
    return "%s (%s×)" % (figure(theirs, measure), two_digits(dividend / divisor))


def summary(data: dict) -> str:
    """Returns the README's table of servers."""
    systems = ("loquet", *TUNED)
    return table(["Pairs/s", *(NAMES[system] for system in systems)], [
        [title, *(cell(data, f"{system}/{load}", functools.partial(beside, runs_of(data, "loquet/" + load), rate)) for system in systems)]
        for load, title in SUMMARY_ROWS.items()
    ])  # fmt: skip


def libraries(data: dict) -> str:
    """Returns the README's table of libraries, or "" unless they were measured against one server."""
    rows = []
    for client in ("python", "node", "go", "java"):
        ours, theirs = (f"{side}/{client}/lock/{calls.CROWD}" for side in ("loquet", "redis-durable"))
        if ours in data and data[ours]["nodes"] == 1:
            text = functools.partial(beside, runs_of(data, ours), calls.rate)
            rows.append([calls.CLIENTS[client], cell(data, ours, text), cell(data, theirs, text), data[ours]["rival"]])
    return table(["Pairs/s", "Loquet", "Redis", "Redis library"], rows) if rows else ""
