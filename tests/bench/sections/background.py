"""Tail latency while a cluster does background work (tail_latency.py). This section runs only on request."""

import statistics

from tests.bench import tail_latency
from tests.bench.goals import Goals
from tests.bench.harness import Harness, Shape, load
from tests.bench.reports import latency_ms, p95, runs_of, table

LOCKS = 1_000_000
MOST_TAIL_TIMES = 2
CASES = {
    "floor": "Floor",
    "loquet": "No background work",
    "segments": "Journal segments of %s" % tail_latency.SEGMENT_BYTES,
    "snapshots": "A tenth of the locks held, snapshots every %d entries" % tail_latency.SNAPSHOT_ENTRIES,
    "held": "All locks held",
    "held-snapshots": "All locks held, the leader takes snapshots continuously",
}


def run_once(harness: Harness) -> dict:
    def measure_one(cluster) -> dict:
        return load(cluster, Shape(64), harness.seconds(2))

    found = {}
    for system in ("floor", "loquet"):
        with harness.fresh(system) as cluster:
            found[system] = measure_one(cluster)
    with harness.folder() as folder:
        return {**found, **dict(tail_latency.run(folder, measure_one, max(10, harness.size(LOCKS))))}


def measure(harness: Harness) -> dict:
    return harness.alternate({"loquet": {"": lambda: run_once(harness)}}, 5)


def render(data: dict) -> str:
    runs = runs_of(data, "loquet")
    rows = [[title, latency_ms([run[case] for run in runs], "p95", "max") if runs else "failed"] for case, title in CASES.items()]
    return table(["64 clients", "Acquire p95 / maximum, ms"], rows)


def judge(data: dict, goals: Goals) -> None:
    """A tail that the floor has in the same round is the machine's. A case whose background work did not happen proves nothing."""
    runs = runs_of(data, "loquet")
    for case in (case for case in runs[0] if "events" in runs[0][case]) if runs else ():
        times = statistics.median(p95(run[case]) / max(p95(run["loquet"]), p95(run["floor"])) for run in runs)
        goals.at_most("%s: p95 over the higher of calm and floor" % case, times, MOST_TAIL_TIMES, "%.2f")
        goals.at_least("%s: rounds in which it happened" % case, sum(run[case]["events"] > 0 for run in runs), len(runs), "%d")
