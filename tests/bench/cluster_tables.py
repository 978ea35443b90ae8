"""Formats the results of compare_cluster.py as Markdown, for the terminal and for docs/benchmarks.md."""

from collections.abc import Callable

import stall_probe
import tail_latency
from cluster_results import BESIDE, by_connections, cpu_without_client, p95, series
from reports import median, rate, ratio, server_cpu

NAMES = {
    "loquet-leader": "Loquet, leader", "loquet-spread": "Loquet, spread", "thread-leader": "Loquet `--disk-thread`, leader",
    "etcd-leader": "etcd, leader", "etcd-spread": "etcd, spread", "floor-leader": "floor, leader", "floor-relay": "floor, relay",
}  # fmt: skip
RATIOS = [(ours, theirs[i]) for i in (0, 1) for ours, theirs in BESIDE.items()] + [("loquet-leader", "thread-leader")]

# For each case: its description, and the name of the events that it counts.
CASES = {
    "etcd": ("etcd", ""),
    "floor": ("floor", ""),
    "loquet": ("Loquet, baseline", ""),
    "scrapes": ("every node is scraped once a second", "scrapes"),
    "segments": ("segments of %s" % tail_latency.SEGMENT_BYTES, "new segments"),
    "members": ("nodes join, become voters and leave", "changes"),
    "snapshots": ("{tenth:,} held, snapshots every %d entries" % tail_latency.SNAPSHOT_ENTRIES, "snapshots"),
    "held": ("{held:,} held", "locks"),
    "held-snapshots": ("{held:,} held, the leader takes snapshots continuously", "snapshots"),
}


def table(head: list, rows: list[list]) -> str:
    if not rows:
        return ""
    cells = [[str(cell) for cell in row] for row in (head, ["---"] * len(head), *rows)]
    widths = [max(map(len, column)) for column in zip(*cells)]
    return "\n".join("| %s |" % " | ".join(map(str.ljust, row, widths)) for row in cells)


def whole(reports: list[dict], *values: Callable) -> str:
    return " / ".join(format(median(reports, value), ",.0f") for value in values)


def times(reports: list[dict], of: str, *which: str) -> str:
    medians = (median(reports, lambda r: r[of][name]) / 1e3 for name in which)
    return " / ".join("%.*f" % (2 if ms < 10 else 0, ms) for ms in medians)


def speed_tables(shapes: dict) -> list[str]:
    present = next(iter(shapes.values()))

    def of(title: str, cell: Callable) -> str:
        return table([title, *shapes], [[NAMES[s], *(cell(shape[s]) for shape in shapes.values())] for s in NAMES if s in present])

    ratios = [["%s over %s" % (NAMES[a], NAMES[b]), *("%.2f" % ratio(shape[a], shape[b]) for shape in shapes.values())]
              for a, b in RATIOS if a in present and b in present]  # fmt: skip
    return [
        of("pairs/s by connections", lambda r: whole(r, rate)),
        table(["ratio of pairs/s", *shapes], ratios),
        of("acquire p50 / p95 / p99, ms", lambda r: times(r, "acquire_us", "p50", "p95", "p99")),
        of("CPU, µs per pair: servers / with kernel / machine",
           lambda r: whole(r, server_cpu, cpu_without_client, lambda report: report["machine_cpu_us_per_pair"])),
    ]


def contended_table(runs: dict, about: dict) -> str:
    rows = [[NAMES[s], whole(runs[s], rate), times(runs[s], "hand_over_us", "p50", "p95"), whole(runs[s], server_cpu)]
            for s in NAMES if s in runs]  # fmt: skip
    return table(["%d waiters on one key" % about["waiters"], "pairs/s", "handoff p50 / p95, ms", "server CPU, µs per pair"], rows)


def tails_table(runs: dict, about: dict) -> str:
    rows = []
    for case, (what, events) in CASES.items():
        if case in runs:
            rows.append([
                what.format(held=about["held"], tenth=about["held"] // 10),
                times(runs[case], "acquire_us", "p95", "max"),
                *("%.2f" % ratio(runs[case], runs[base], p95) if base in runs else "" for base in ("loquet", "floor")),
                events and "{}: {:,}".format(events, min(r["events"] for r in runs[case])),
            ])  # fmt: skip
    title = "%(tail_connections)d connections at the leader, %(tail_duration)g s" % about
    return table([title, "acquire p95 / max, ms", "p95 over baseline", "p95 over floor", "fewest events in a run"], rows)


def text(results: dict) -> str:
    about = results["about"]
    head = "%s.\nMedians of %d rounds of %g s; ratios are medians of the per-round ratios." % (
        "; ".join(about["versions"]), len(results["rounds"]), about["duration"])
    rings = [r["io_uring"] for runs in by_connections(results).values() for r in runs.get("loquet-leader", ())]
    if rings:
        head += "\nLoquet wrote its journal %s." % ("through io_uring" if all(rings) else "from a thread, because io_uring was unavailable")
    parts = [head, stall_probe.describe(results["probe"]), *speed_tables(by_connections(results)),
             contended_table(series(results, "contended"), about), tails_table(series(results, "tails"), about)]  # fmt: skip
    return "\n\n".join(part for part in parts if part)
