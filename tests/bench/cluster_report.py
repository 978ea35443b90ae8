#!/usr/bin/python3
"""Prints the tables and goals of the results that compare_cluster.sh kept with --out, and exits with 1 if a goal is missed."""

import argparse
import os
import pathlib
import statistics
import sys

import cluster_picture
import cluster_results
import cluster_tables
import lqbench
from cluster_results import BESIDE, by_connections, cpu_without_client, p95, series
from goals import Goals
from reports import check_clean, median, ratio, server_cpu, warn_if_disturbed

# By connections, like with like.
LEAST_TIMES_ETCD = {1: 1.6, 64: 8, 256: 8}
LEAST_TIMES_FLOOR = {1: 1, 16: 1, 64: 0.85, 256: 0.85}
MOST_CPU_TIMES_FLOOR = {256: 1.5}

MOST_HAND_OVER_US = 600
MOST_TAIL_TIMES = 2

PICTURE = "cluster-latency.svg"
BEGIN = "<!-- compare_cluster.sh --write-docs writes from here -->\n"
END = "<!-- to here -->\n"


def judge_speed(goals: Goals, n: int, runs: dict) -> None:
    for ours, (etcd, floor) in BESIDE.items():
        if ours not in runs:
            continue
        for theirs, least in ((floor, LEAST_TIMES_FLOOR), (etcd, LEAST_TIMES_ETCD)):
            if theirs in runs and n in least:
                goals.at_least("%s at %d: pairs/s over %s" % (ours, n, theirs), ratio(runs[ours], runs[theirs]), least[n], "%.2f")
        if floor in runs and n in MOST_CPU_TIMES_FLOOR:
            for what, cpu in (("server CPU", server_cpu), ("CPU with kernel", cpu_without_client)):
                times = ratio(runs[ours], runs[floor], cpu)
                goals.at_most("%s at %d: %s over %s" % (ours, n, what, floor), times, MOST_CPU_TIMES_FLOOR[n], "%.2f")


def judge_tails(goals: Goals, runs: dict) -> None:
    """A tail that the floor has in the same round is the machine's. A case that did not happen proves nothing."""
    bases = [max(map(p95, calm)) for calm in zip(*(runs[name] for name in ("loquet", "floor") if name in runs))]
    for case, reports in runs.items():
        if "events" in reports[0]:
            times = statistics.median(p95(report) / base for report, base in zip(reports, bases))
            goals.at_most("%s: p95 over the higher of calm and floor" % case, times, MOST_TAIL_TIMES, "%.2f")
            goals.at_least("%s: rounds in which it happened" % case, sum(r["events"] > 0 for r in reports), len(reports), "%d")


def judge(results: dict) -> Goals:
    goals = Goals()
    for n, runs in by_connections(results).items():
        judge_speed(goals, n, runs)
    for name, reports in series(results, "contended").items():
        if name in BESIDE:
            goals.at_most("%s: hand-over p50, µs" % name, median(reports, lambda r: r["hand_over_us"]["p50"]), MOST_HAND_OVER_US, "%.0f")
    judge_tails(goals, series(results, "tails"))
    return goals


def write_docs(results: dict, folder: str) -> None:
    page = pathlib.Path(folder, "benchmarks.md")
    before, _, rest = page.read_text(encoding="utf-8").partition(BEGIN)
    _, end, after = rest.partition(END)
    if not end:
        raise ValueError("%s lacks the lines %s and %s" % (page, BEGIN.strip(), END.strip()))
    calm = series(results, "tails")
    if not cluster_picture.SYSTEMS.keys() <= calm.keys():
        raise ValueError("the picture needs the tails of loquet, etcd and floor, which this run did not measure")
    parts = [cluster_tables.text(results), "![Acquire latency over one run: Loquet, the floor and etcd](%s)" % PICTURE]
    page.with_name(PICTURE).write_text(cluster_picture.draw(calm, results["about"]["tail_duration"]), encoding="utf-8")
    page.write_text("%s%s\n%s\n\n%s%s" % (before, BEGIN, "\n\n".join(parts), END, after), encoding="utf-8")


def show(results: dict, docs: str | None = None) -> int:
    """Prints everything, and writes it into the folder `docs`; the exit status."""
    reports = [report for one in results["rounds"] for shape in one.values() for report in shape.values()]
    check_clean(reports)
    print("\n" + cluster_tables.text(results) + "\n")
    warn_if_disturbed({"calm": [report for report in reports if "events" not in report]})
    good = judge(results).show()
    if docs:
        write_docs(results, docs)
    return 0 if good else 1


def add_docs_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--write-docs", nargs="?", const=os.path.join(lqbench.ROOT, "docs"), metavar="FOLDER",
                        help="write the tables into benchmarks.md there, and %s beside it (docs/)" % PICTURE)  # fmt: skip


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", help="what --out was")
    add_docs_option(parser)
    options = parser.parse_args()
    try:
        return show(cluster_results.load(options.folder), options.write_docs)
    except (OSError, ValueError) as trouble:
        sys.exit("cluster_report: %s" % trouble)


if __name__ == "__main__":
    sys.exit(main())
