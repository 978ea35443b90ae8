#!/usr/bin/python3
"""Measures every figure in docs/benchmarks.md, in about 40 minutes on two cores, and prints the tables and goals.

Each section's raw results are kept in FOLDER/SECTION.json. The output covers every section found there, so --only repeats one
section and keeps the others. If another system fails, its cells say so and the run continues.

LOQUETD, LOQUET and LQ_BENCH select the binaries; the default is the release build. measure.sh builds them first.
Exit status: 0 success, 1 a goal was missed, 2 a run of Loquet or a whole section failed, 64 invalid options, 69 a missing binary.
"""

import argparse
import importlib
import json
import os
import pathlib
import signal
import sys
import time

import pythonpath  # noqa: F401
import docs_writer
import lqbench
import lqprograms
from goals import Goals
from harness import TROUBLE, Harness
from lqprocess import allow_all_files
from reports import number, rate

# A section NAME is the module section_NAME, with measure(harness) and render(data), and optionally judge(data, goals) and
# pictures(data). Its data maps "SYSTEM" or "SYSTEM/CASE" to a series (see reports.py). A section with KEEPS_ROWS is one table, whose
# rows on the page stay unless they were measured again.
ON_THE_PAGE = (
    "machine", "throughput", "latency", "connections", "failover", "progress", "holding", "disks", "isolation", "release",
    "standalone", "pools", "tls", "http", "waiters", "watchers", "notice", "capacity", "values",
)  # fmt: skip
SECTIONS = {name: importlib.import_module("section_" + name) for name in (*ON_THE_PAGE, "background")}

# These sections continue with the warmed-up systems of the section before them.
REUSES_SYSTEMS = ("latency", "connections", "failover")

OTHERS = ("etcd", "zookeeper", "floor", "redis", "echo", "baseline")

# A run counts as disturbed if other processes and kernel threads used more than this fraction of a core.
DISTURBED = 0.5


class Parser(argparse.ArgumentParser):
    def error(self, message):
        self.print_usage(sys.stderr)
        self.exit(64, "%s: %s\n" % (self.prog, message))


def parse() -> argparse.Namespace:
    root = pathlib.Path(lqbench.ROOT)
    parser = Parser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--only", choices=SECTIONS, action="append", metavar="SECTION", help="measure only this section: " + ", ".join(SECTIONS))
    add("--report", action="store_true", help="measure nothing, and show the stored results")
    add("--write-docs", nargs="?", const=root, type=pathlib.Path, metavar="ROOT", help="update docs/benchmarks.md, its chart and README.md")
    add("--out", type=pathlib.Path, default=root / "build/bench-results", metavar="FOLDER", help="for raw results (build/bench-results)")
    add("--dir", help="directory for the servers' data, on the disk to measure (TMPDIR)")
    add("--without", choices=OTHERS, action="append", default=[], metavar="SYSTEM", help="leave out " + ", ".join(OTHERS))
    add("--etcd", default="etcd", metavar="PROGRAM", help="the etcd binary (the one in PATH)")
    add("--baseline", default=str(root / "build/baseline/0.3.0/bin/loquetd"), metavar="PROGRAM",
        help="an optimized loquetd of the previous release (build/baseline/0.3.0/bin/loquetd)")  # fmt: skip
    add("--baseline-source", type=pathlib.Path, metavar="FOLDER", help="its source tree, for its libraries (source, beside its bin)")
    add("--client", action="append", metavar="DRIVER", help="measure only this library, named as in tests/conformance (all)")
    add("--rounds", type=int, help="rounds of every measurement (by section); in progress, the number of kills")
    add("--time-factor", type=float, default=1, metavar="X", help="multiplies the duration of every run (1)")
    add("--size-factor", type=float, default=1, metavar="X", help="scales large counts and rates, to try out the tools (1)")
    options = parser.parse_args()
    if not (options.time_factor > 0 and options.size_factor > 0 and (options.rounds is None or options.rounds > 0)):
        parser.error("--rounds, --time-factor and --size-factor must be positive")
    return options


def measure(options: argparse.Namespace) -> bool:
    """Measures and stores the selected sections. Returns False if one of them failed as a whole."""
    harness, is_complete = Harness(options), True
    options.out.mkdir(parents=True, exist_ok=True)
    print("load average before the run: %.2f" % os.getloadavg()[0], flush=True)
    try:
        for name in (name for name in SECTIONS if name in (options.only or ON_THE_PAGE)):
            began, path = time.monotonic(), options.out / (name + ".json")
            if name not in REUSES_SYSTEMS:
                harness.stop()
            path.unlink(missing_ok=True)  # results of an earlier run must not pass for new ones
            try:
                path.write_text(json.dumps(SECTIONS[name].measure(harness)), encoding="utf-8")
            except TROUBLE as trouble:
                print("measure: section %s failed: %s" % (name, trouble), file=sys.stderr)
                is_complete = False
            print("%s took %.0f s" % (name, time.monotonic() - began), flush=True)
    finally:
        harness.stop()
    return is_complete


def write_docs(root: pathlib.Path, results: dict[str, dict]) -> None:
    blocks = {name: SECTIONS[name].render(data) for name, data in results.items() if name in ON_THE_PAGE}
    keeping_rows = [name for name in blocks if hasattr(SECTIONS[name], "KEEPS_ROWS")]
    docs_writer.replace_blocks(root / "docs/benchmarks.md", blocks, keeping_rows)
    if "throughput" in results:
        docs_writer.replace_blocks(root / "README.md", {"summary": docs_writer.summary(results["throughput"])})
    write_pictures(root / "docs", results)


def write_pictures(folder: pathlib.Path, results: dict[str, dict]) -> None:
    for name, data in results.items():
        for file, picture in SECTIONS[name].pictures(data).items() if hasattr(SECTIONS[name], "pictures") else ():
            (folder / file).write_text(picture, encoding="utf-8")


def describe(trial: dict | str) -> str:
    return "failed" if isinstance(trial, str) else number(rate(trial)) + " pairs/s"


def show(results: dict[str, dict]) -> int:
    """Prints the tables, warnings and goals, and returns the exit status."""
    goals, has_failed = Goals(), False
    for name, data in results.items():
        print("\n## %s\n\n%s\n" % (name, SECTIONS[name].render(data)))
        for key, series in data.items():
            if "trials" in series:
                print("variants of %s: %s" % (key, "; ".join("%s: %s" % (n, describe(r)) for n, r in series["trials"].items())))
            for failure in series["failures"]:
                print("failed: %s: %s" % (key, failure.partition("\n")[0]))
                has_failed |= key.partition("/")[0] not in OTHERS
        busy = [run["others_busy"] for series in data.values() for run in series["runs"] if run.get("others_busy") is not None]
        if disturbed := sum(share > DISTURBED for share in busy):
            print("warning: in %d of %d runs, other processes used over %.0f%% of a core" % (disturbed, len(busy), DISTURBED * 100))
        if hasattr(SECTIONS[name], "judge"):
            SECTIONS[name].judge(data, goals)
    are_met = goals.show()
    return 2 if has_failed else 0 if are_met else 1


def main() -> int:
    options = parse()
    signal.signal(signal.SIGTERM, lambda *unused: sys.exit(130))
    allow_all_files()
    try:
        if not options.report:
            lqbench.find_bench()
            lqprograms.find("LOQUETD")
    except lqprograms.NotBuilt as trouble:
        print("measure: %s" % trouble, file=sys.stderr)
        return 69
    try:
        is_complete = options.report or measure(options)
        paths = {name: options.out / (name + ".json") for name in SECTIONS}
        results = {name: json.loads(path.read_text(encoding="utf-8")) for name, path in paths.items() if path.exists()}
        if not results:
            raise ValueError("%s has no results" % options.out)
        status = show(results)
        write_pictures(options.out, results)
        if options.write_docs:
            write_docs(options.write_docs, results)
    except TROUBLE as trouble:
        print("measure: %s" % trouble, file=sys.stderr)
        return 2
    return status if is_complete else 2


if __name__ == "__main__":
    sys.exit(main())
