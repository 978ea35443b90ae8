"""Reads and writes the file in which compare_cluster.py stores its measurements:

    {"about": {...}, "probe": {...}, "rounds": [{SHAPE: {SERIES: lq_bench report}}]}

A shape is a workload, and a series is one setup that is measured under it:
- If the shape is a connection count or "contended", its series are named SYSTEM-PLACE.
- The shape "tails" has a series for each undisturbed system, and one for each case in tail_latency.py.

A round measures every series once. Only complete rounds are stored, so the reports of two series can be paired round
by round.
"""

import json
import os

FILE = "results.json"

# The baselines that each Loquet series is compared with.
BESIDE = {
    "loquet-leader": ("etcd-leader", "floor-leader"),
    "loquet-spread": ("etcd-spread", "floor-relay"),
}


def save(folder: str, results: dict) -> None:
    path = os.path.join(folder, FILE)
    with open(path + ".new", "w", encoding="utf-8") as f:
        json.dump(results, f)
    os.replace(path + ".new", path)


def load(folder: str) -> dict:
    with open(os.path.join(folder, FILE), encoding="utf-8") as f:
        return json.load(f)


def series(results: dict, shape: str) -> dict[str, list[dict]]:
    """Returns each series' reports in round order, or an empty dict if the shape was not measured."""
    return {name: [r[shape][name] for r in results["rounds"]] for name in results["rounds"][0].get(shape, {})}


def by_connections(results: dict) -> dict[int, dict[str, list[dict]]]:
    return {n: series(results, str(n)) for n in sorted(int(shape) for shape in results["rounds"][0] if shape.isdigit())}


def p95(report: dict) -> float:
    return report["acquire_us"]["p95"]


def cpu_without_client(report: dict) -> float:
    """Returns the machine's CPU time in µs per acquire/release pair, excluding the load generator. The result includes
    kernel work that is not charged to the server processes.
    """
    return report["machine_cpu_us_per_pair"] - report["client_cpu_us_per_pair"]
