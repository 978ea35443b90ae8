"""Draws latency over time as an SVG, with one panel per system on a shared logarithmic scale. The image has its own
background so that it stays readable when the page's color scheme differs from the reader's system."""

import math
from collections.abc import Callable

from tests.bench.reports import p95

LINES = {"max": "longest", "p95": "p95", "p50": "median"}
LEFT, TOP, WIDTH, HEIGHT, GAP = 64, 64, 220, 200, 28

HEAD = """<svg xmlns="http://www.w3.org/2000/svg" width="800" height="300" viewBox="0 0 800 300" role="img">
<title>{title}</title>
<style>
  rect {{ fill: #fff }}
  text {{ font: 13px sans-serif; fill: #1f2328 }}
  path {{ fill: none; stroke-linejoin: round; stroke-linecap: round }}
  .grid {{ stroke: #8884 }}
  .max {{ stroke: #888 }}
  .p95 {{ stroke: #d9730d; stroke-width: 2.5 }}
  .p50 {{ stroke: #2f81f7; stroke-width: 1.5 }}
  @media (prefers-color-scheme: dark) {{ rect {{ fill: #0d1117 }} text {{ fill: #e6edf3 }} }}
</style>
<rect width="800" height="300"/>
<text x="12" y="22">{title}</text>"""


def label(x: float, y: float, words: str, anchor: str = "start") -> str:
    return '<text x="%.0f" y="%.0f" text-anchor="%s">%s</text>' % (x, y, anchor, words)


def line(slices: list, which: str, height_of: Callable) -> str:
    """Returns the SVG path for one latency statistic. An interval without responses leaves a gap in the line."""
    steps = []
    for i, piece in enumerate(slices):
        if piece:
            point = "%.0f,%.0f" % ((i + 0.5) * WIDTH / len(slices), height_of(piece[which]))
            steps.append(point if i and slices[i - 1] else "M%s %s" % (point, point))
    return '<path class="%s" d="%s"/>' % (which, " ".join(steps))


def ticks_around(values: list[float]) -> list[int]:
    steps = [m * 10**e for e in range(10) for m in (1, 3)]
    low, high = max(s for s in steps if s <= min(values)), min(s for s in steps if s > max(values))
    return [s for s in steps if low <= s <= high]


def draw(runs: dict[str, list[dict]]) -> str:
    """Returns the SVG for the reports of up to three systems, by title. Each panel shows the system's run with the median p95."""
    reports = [sorted(each, key=p95)[len(each) // 2] for each in runs.values()]
    seconds = round(reports[0]["seconds"], 1)
    ticks = ticks_around([piece[which] for r in reports for piece in r["slices_us"] if piece for which in LINES])

    def height_of(us: float) -> float:
        return TOP + HEIGHT * math.log(ticks[-1] / us) / math.log(ticks[-1] / ticks[0])

    out = [HEAD.format(title="Acquire latency with %d clients, in intervals of %.0f ms" % (
        reports[0]["shape"]["connections"], seconds * 1e3 / len(reports[0]["slices_us"])))]
    for i, (which, name) in enumerate(LINES.items()):
        out.append('<path class="%s" d="M%d,18 h20"/>%s' % (which, 520 + 92 * i, label(546 + 92 * i, 22, name)))
    out += [label(LEFT - 6, height_of(us) + 4, "%g ms" % (us / 1e3), "end") for us in ticks]
    for i, (name, report) in enumerate(zip(runs, reports)):
        panel = [
            label(0, TOP - 10, name),
            '<path class="grid" d="%s"/>' % " ".join("M0,%.0f h%d" % (height_of(us), WIDTH) for us in ticks),
            *(line(report["slices_us"], which, height_of) for which in LINES),
            label(0, TOP + HEIGHT + 20, "0"),
            label(WIDTH, TOP + HEIGHT + 20, "%g s" % seconds, "end"),
        ]
        out += ['<g transform="translate(%d)">' % (LEFT + i * (WIDTH + GAP)), *("  " + part for part in panel), "</g>"]
    return "\n".join(out) + "\n</svg>\n"
