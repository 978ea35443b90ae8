"""Measures every figure in the documentation, in about 105 minutes on two cores, and prints the tables and goals.

Each section's raw results are kept in FOLDER/SECTION.json. The output covers every section found there, so --only repeats one
section and keeps the others. With --only, --write-docs rewrites only those sections. If another system fails, its cells say so.
If a section fails, it keeps its text on the page, the run continues, and the last line names it.

LOQUETD, LOQUET and LQ_BENCH select the binaries; the default is the release build. measure.sh builds them first.
A missed goal is only printed. Exit status: 0 success, 1 a lost lock, a failed call or a regression, 2 a run of Loquet or a whole
section failed, for example on a wrong response, 64 invalid options, 69 a missing binary.
"""

import argparse
import contextlib
import importlib
import json
import os
import pathlib
import signal
import sys
import time
import traceback
from collections.abc import Iterator

from tests.bench import docs_writer, lqbench
from tests.bench.goals import Goals
from tests.bench.harness import TROUBLE, Harness
from tests.bench.reports import number, rate
from tests.bench.sections.calls import LOADS
from tests.bench.sections.machine import origin
from tests.support import lqprograms
from tests.support.lqprocess import allow_all_files

# A section NAME is the module sections.NAME, with measure(harness) and render(data), and optionally judge(data, goals). Its data
# maps "SYSTEM" or "SYSTEM/CASE" to a series (see reports.py). A section with KEEPS_ROWS is one table, whose rows on the page stay
# unless they were measured again.
BENCHMARKS, SIZING, RESULTS = "docs/internals/benchmarks.md", "docs/operate/sizing.md", "tests/bench/RESULTS.md"
# The default sections, in the order in which they run, and their pages. The comparison with the previous release is only printed.
PAGES = {
    "machine": BENCHMARKS, "throughput": BENCHMARKS, "latency": BENCHMARKS, "connections": RESULTS, "failover": BENCHMARKS,
    "delay": BENCHMARKS, "progress": BENCHMARKS, "holding": RESULTS, "disks": BENCHMARKS, "fleet": RESULTS, "isolation": RESULTS,
    "release": None, "standalone": RESULTS, "durable": RESULTS, "tls": RESULTS, "http": RESULTS, "waiters": RESULTS,
    "watchers": RESULTS, "notice": RESULTS, "calls": BENCHMARKS, "records": RESULTS, "capacity": SIZING, "values": SIZING,
}  # fmt: skip
SECTIONS = {name: importlib.import_module("tests.bench.sections." + name) for name in (*PAGES, "background")}
SUMMARIZED = ("throughput", "delay")  # in the README

# These sections continue with the warmed-up systems of the section before them.
REUSES_SYSTEMS = ("latency", "connections", "failover")

PREVIOUS_RELEASE = "0.14.0"
OTHERS = ("etcd", "zookeeper", "nats", "floor", "redis")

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
    add("--write-docs", nargs="?", const=root, type=pathlib.Path, metavar="ROOT", help="update the tables in the documentation")
    add("--out", type=pathlib.Path, default=root / "build/bench-results", metavar="FOLDER", help="for raw results (build/bench-results)")
    add("--dir", help="directory for the servers' data, on the disk to measure (TMPDIR)")
    add("--without", choices=(*OTHERS, "baseline", "twin"), action="append", default=[], metavar="SYSTEM",
        help="leave out %s, baseline (the previous release), or twin (its copy in calls)" % ", ".join(OTHERS))  # fmt: skip
    add("--etcd", default=str(root / "build/rivals/etcd"), metavar="PROGRAM", help="the etcd binary (build/rivals/etcd)")
    add("--nats", default=str(root / "build/rivals/nats-server"), metavar="PROGRAM", help="the NATS binary (build/rivals/nats-server)")
    baseline = "build/baseline/%s/bin/loquetd" % PREVIOUS_RELEASE
    add("--baseline", default=str(root / baseline), metavar="PROGRAM", help="an optimized loquetd to compare with (%s)" % baseline)
    add("--client", action="append", metavar="DRIVER",
        help="measure only this library, named as in tests/clients/conformance; calls also knows 'command' (all)")  # fmt: skip
    add("--load", choices=LOADS, action="append", metavar="LOAD", help="in calls, measure only this load: " + ", ".join(LOADS))
    add("--nodes", type=int, choices=(1, 3), default=1, help="in calls, one durable server as for Redis, or a cluster (1)")
    add("--rounds", type=int, help="rounds of every measurement (by section); in progress, the number of kills")
    add("--time-factor", type=float, default=1, metavar="X", help="multiplies the duration of every run (1)")
    add("--size-factor", type=float, default=1, metavar="X", help="scales large counts and rates, to try out the tools (1)")
    options = parser.parse_args()
    if not (options.time_factor > 0 and options.size_factor > 0 and (options.rounds is None or options.rounds > 0)):
        parser.error("--rounds, --time-factor and --size-factor must be positive")
    return options


@contextlib.contextmanager
def contained(name: str, failed: set[str]) -> Iterator[None]:
    """Adds the section to `failed` on any error, so that it does not cost the results of the others."""
    try:
        yield
    except Exception as error:
        print("measure: section %s failed: %s" % (name, error if isinstance(error, TROUBLE) else traceback.format_exc()), file=sys.stderr)
        failed.add(name)


def measure(options: argparse.Namespace, failed: set[str]) -> None:
    """Measures and stores the selected sections."""
    harness = Harness(options)
    options.out.mkdir(parents=True, exist_ok=True)
    print("load average before the run: %.2f" % os.getloadavg()[0], flush=True)
    try:
        for name in (name for name in SECTIONS if name in (options.only or PAGES)):
            began, path = time.monotonic(), options.out / (name + ".json")
            path.unlink(missing_ok=True)  # results of an earlier run must not pass for new ones
            with contained(name, failed):
                if name not in REUSES_SYSTEMS:
                    harness.stop()
                path.write_text(json.dumps({"origin": origin(PREVIOUS_RELEASE), "data": SECTIONS[name].measure(harness)}), encoding="utf-8")
            print("%s took %.0f s" % (name, time.monotonic() - began), flush=True)
    finally:
        harness.stop()


def write_docs(root: pathlib.Path, name: str, data: dict, measured_with: str) -> None:
    if page := PAGES.get(name):
        docs_writer.replace_block(root / page, name, SECTIONS[name].render(data), measured_with, hasattr(SECTIONS[name], "KEEPS_ROWS"))


def write_summary(root: pathlib.Path, paths: dict[str, pathlib.Path], measured_with: str) -> None:
    """Writes the README's table from the stored results of this origin, if they include the throughput."""
    stored = {name: json.loads(paths[name].read_text(encoding="utf-8")) for name in SUMMARIZED if name in paths}
    data = {name: each["data"] for name, each in stored.items() if each["origin"] == measured_with}
    if "throughput" in data:
        text = docs_writer.summary(data["throughput"] | data.get("delay", {}))
        docs_writer.replace_block(root / "README.md", "summary", text, measured_with, keeps_rows=True)


def describe(trial: dict | str) -> str:
    return "failed" if isinstance(trial, str) else number(rate(trial)) + " pairs/s"


def show(name: str, data: dict, measured_with: str, goals: Goals) -> bool:
    """Prints a section's tables and warnings, and adds its goals. Returns False if a run of any Loquet release failed."""
    print("\n## %s, with %s\n\n%s\n" % (name, measured_with, SECTIONS[name].render(data)))
    for key, series in data.items():
        if "trials" in series:
            print("variants of %s: %s" % (key, "; ".join("%s: %s" % (n, describe(r)) for n, r in series["trials"].items())))
        for failure in series["failures"]:
            print("failed: %s: %s" % (key, failure.partition("\n")[0]))
    busy = [run["others_busy"] for series in data.values() for run in series["runs"] if run.get("others_busy") is not None]
    if disturbed := sum(share > DISTURBED for share in busy):
        print("warning: in %d of %d runs, other processes used over %.0f%% of a core" % (disturbed, len(busy), DISTURBED * 100))
    if hasattr(SECTIONS[name], "judge"):
        SECTIONS[name].judge(data, goals)
    return not any(series["failures"] for key, series in data.items() if key.partition("/")[0] not in OTHERS)


def report(options: argparse.Namespace, failed: set[str]) -> int:
    """Shows the stored results, writes them to the docs if asked to, and returns the exit status."""
    goals, paths = Goals(), {name: path for name in SECTIONS if (path := options.out / (name + ".json")).exists()}
    if not paths and not failed:
        print("measure: %s has no results" % options.out, file=sys.stderr)
        return 2
    for name, path in paths.items():
        with contained(name, failed):
            stored = json.loads(path.read_text(encoding="utf-8"))
            if not show(name, stored["data"], stored["origin"], goals):
                failed.add(name)
            if options.write_docs and stored["data"] and name in (options.only or PAGES):
                write_docs(options.write_docs, name, stored["data"], stored["origin"])
                if name in SUMMARIZED:
                    write_summary(options.write_docs, paths, stored["origin"])
                if name == "calls" and (text := docs_writer.libraries(stored["data"])):
                    docs_writer.replace_block(options.write_docs / "README.md", "libraries", text, stored["origin"], keeps_rows=True)
    goals.show()
    sys.stdout.flush()
    if goals.violations:
        print("measure: requirements not met: %s" % "; ".join(goals.violations), file=sys.stderr)
    if failed:
        print("measure: to repeat what failed: %s" % " ".join("--only " + name for name in SECTIONS if name in failed), file=sys.stderr)
    return 2 if failed else 1 if goals.violations else 0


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
    failed: set[str] = set()
    try:
        if not options.report:
            measure(options, failed)
    except OSError as trouble:
        print("measure: %s" % trouble, file=sys.stderr)
        return 2
    return report(options, failed)


if __name__ == "__main__":
    sys.exit(main())
