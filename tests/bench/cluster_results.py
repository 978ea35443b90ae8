"""The file in which compare_cluster.py keeps all that it measured:

    {"about": {...}, "probe": {...}, "rounds": [{SHAPE: {SERIES: report of lq_bench}}]}

A shape is a number of connections or "contended", with series SYSTEM-PLACE; or "tails", with the calm systems and the cases of
tails.py. Only whole rounds are kept, so the reports of two series pair up round by round.
"""

import json
import os

FILE = "results.json"

# What a series of the cluster is compared with.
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
    """The reports of each series, by round; empty if the shape was not measured."""
    return {name: [r[shape][name] for r in results["rounds"]] for name in results["rounds"][0].get(shape, {})}


def by_connections(results: dict) -> dict[int, dict[str, list[dict]]]:
    return {n: series(results, str(n)) for n in sorted(int(shape) for shape in results["rounds"][0] if shape.isdigit())}


def p95(report: dict) -> float:
    return report["acquire_us"]["p95"]


def cpu_without_client(report: dict) -> float:
    """µs a pair of the whole machine but for the load generator: the servers, and what the kernel does for them elsewhere."""
    return report["machine_cpu_us_per_pair"] - report["client_cpu_us_per_pair"]
