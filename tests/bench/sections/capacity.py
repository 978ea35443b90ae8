"""What locks and connections cost in memory, and how a cluster with a million locks performs, backs up and restarts."""

import contextlib
import time
import urllib.request

from tests.bench import clusters, lqbench
from tests.bench.harness import PIPELINED, Harness, load, settle
from tests.bench.reports import cell, figure, rate, table
from tests.bench.servers import lqwire
from tests.support.lqprocess import memory_bytes

LOCKS = 1_000_000
CONNECTIONS = 10_000

# For each row: its series, field and title.
ROWS = (
    ("standalone", "bytes_per_lock", "Memory per lock on an in-memory server, bytes"),
    ("loquet", "bytes_per_lock", "Memory per lock on a cluster node, including its log, bytes"),
    ("loquet", "bytes_per_connection", "Memory per idle connection, without the kernel's socket, bytes"),
    ("loquet", "pairs_per_s", "Pipelined pairs/s on other keys"),
    ("loquet", "snapshot_mb", "Size of a snapshot, MB"),
    ("loquet", "snapshot_s", "Time to write and download a snapshot for a backup, s"),
    ("loquet", "follower_restart_s", "Restart of a killed follower, s"),
    ("loquet", "cluster_restart_s", "Restart after all nodes were killed, s"),
)


def bytes_per_connection(cluster: clusters.Loquet, count: int) -> float:
    pid, (host, port) = cluster.pids[cluster.leader], cluster.addresses[0].split(":")
    before = memory_bytes(pid)
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            stack.enter_context(lqwire.Connection((host, int(port)))).ping()
        return (memory_bytes(pid) - before) / count


def bytes_per_lock(cluster: clusters.Loquet, locks: int, *options: str) -> float:
    """Acquires the locks and leaves them held. Returns the growth of the largest node."""
    before = [memory_bytes(pid) for pid in cluster.pids]
    lqbench.run("--target", cluster.addresses[0], "--hold", locks, "--lease", 255, "--wait", 0, "--connections", 4, "--depth", 256,
                "--name", "web-3/4711 deploy", *lqbench.claim_options(cluster.addresses[0]), *options)  # fmt: skip
    settle(cluster.pids)
    return max(memory_bytes(pid) - empty for pid, empty in zip(cluster.pids, before)) / locks


def restart_s(cluster: clusters.Loquet, nodes: list[int], locks: int) -> float:
    """Kills the nodes, and returns the time from their start until they are ready and have every lock again."""
    for node in nodes:
        cluster.kill(node)
    began = time.monotonic()
    for node in nodes:
        cluster.restart(node)
    cluster.wait_ready()
    cluster.wait_for("complete lock table", lambda: all(cluster.metrics(node)["loquet_locks"] >= locks for node in nodes))
    return time.monotonic() - began


def run_standalone(harness: Harness) -> dict:
    with harness.fresh("standalone") as server:
        return {"locks": harness.size(LOCKS), "bytes_per_lock": bytes_per_lock(server, harness.size(LOCKS))}


def run_cluster(harness: Harness) -> dict:
    locks = harness.size(LOCKS)
    with harness.fresh("loquet") as cluster:
        found = {"bytes_per_connection": bytes_per_connection(cluster, harness.size(CONNECTIONS))}
    with harness.fresh("loquet") as cluster:
        found["bytes_per_lock"] = bytes_per_lock(cluster, locks)
        began = time.monotonic()
        with urllib.request.urlopen("http://%s/v1/snapshot" % cluster.leader_admin, timeout=60) as response:
            found["snapshot_mb"] = len(response.read()) / 1e6
        found["snapshot_s"] = time.monotonic() - began
        found["pairs_per_s"] = rate(load(cluster, PIPELINED, harness.seconds(2)))
        found["follower_restart_s"] = restart_s(cluster, [(cluster.leader + 1) % clusters.NODES], locks)
        found["cluster_restart_s"] = restart_s(cluster, list(range(clusters.NODES)), locks)
    return {"locks": locks, **found}


def measure(harness: Harness) -> dict:
    return harness.alternate({"standalone": {"": lambda: run_standalone(harness)}, "loquet": {"": lambda: run_cluster(harness)}}, 3)


def render(data: dict) -> str:
    locks = next((run["locks"] for series in data.values() for run in series["runs"]), LOCKS)
    rows = [[title, cell(data, key, lambda runs: figure(runs, lambda run: run[field]))] for key, field, title in ROWS]
    return table(["With {:,} locks held".format(locks), "Result"], rows)
