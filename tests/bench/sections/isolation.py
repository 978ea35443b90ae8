"""What a flood of pipelined requests does to quiet clients, renewed locks, the leader and server memory."""

import concurrent.futures
import contextlib
import os
import subprocess
import time
from collections.abc import Iterator

from tests.bench import clusters, lqbench
from tests.bench.goals import Goals
from tests.bench.harness import Harness
from tests.bench.reports import cell, figure, latency_ms, median, number, runs_of, table
from tests.support import lqprograms
from tests.support.lqprocess import memory_bytes

FLOODS = (32, 320)  # connections
FLOOD_DEPTH = 16_000
QUIET_RATE = 200
MODES = {"standalone": "In-memory", "loquet": "Cluster"}
MOST_SLOWDOWN = 25  # of the quiet client's median beside the smaller flood

# For each quiet client: its index into the addresses, and its source address. The flood goes from 127.0.0.1 to the leader.
QUIET = {
    "Flooded node, same address": (0, "127.0.0.1"), "Flooded node, other address": (0, "127.0.0.2"),
    "Other node, same address": (1, "127.0.0.1"), "Other node, other address": (1, "127.0.0.3"),
}  # fmt: skip


def find_cli() -> str:
    return lqprograms.find("LOQUET")


@contextlib.contextmanager
def spawned(*command: object, **options) -> Iterator[subprocess.Popen]:
    with subprocess.Popen(list(map(str, command)), **options) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def renewed_lock(address: str, key: str) -> Iterator[subprocess.Popen]:
    """Holds a lock with a lease of 2 s. The process exits with 0 after its input is closed, unless it has lost the lock."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("LOQUET_")}
    with spawned(find_cli(), "run", "--lease", 2, key, "--", "sh", "-c", "echo held; exec cat", stdin=subprocess.PIPE,
                 stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env={**environment, "LOQUET_ENDPOINTS": address}) as job:  # fmt: skip
        if job.stdout.readline() != b"held\n":
            raise lqbench.BenchTrouble("`loquet run` did not get its lock")
        yield job


def quiet_clients(cluster: clusters.Loquet, seconds: float) -> dict[str, dict]:
    """Runs the quiet clients at the same time, in open loops. Keys of different lengths keep all clients apart."""

    def run(key_bytes: int, node: int, source: str) -> dict:
        report = lqbench.run("--target", cluster.addresses[node], "--source", source, "--connections", 1, "--depth", 4096,
                             "--rate", QUIET_RATE, "--key-bytes", key_bytes, "--warmup", 0, "--duration", seconds, timeout=90)  # fmt: skip
        if report["timeouts"] or report["busy"] or report["not_held"] or not report["acquire_us"]:
            raise lqbench.BenchTrouble("a quiet client was refused")
        return report

    places = {name: place for name, place in QUIET.items() if place[0] < len(cluster.addresses)}
    with concurrent.futures.ThreadPoolExecutor(len(places)) as pool:
        futures = {name: pool.submit(run, 20 + i, *place) for i, (name, place) in enumerate(places.items())}
        return {name: future.result() for name, future in futures.items()}


def beside_flood(harness: Harness, cluster: clusters.Loquet, connections: int) -> dict:
    def metrics() -> dict[str, float]:
        return cluster.metrics(cluster.leader)

    acquires = metrics()["loquet_acquires_total"]
    with spawned(lqbench.find_bench(), "--target", cluster.addresses[0], "--connections", connections, "--depth",
                 harness.size(FLOOD_DEPTH), "--duration", harness.seconds(4) + 120, stdout=subprocess.DEVNULL) as flood:  # fmt: skip
        cluster.wait_for("flood", lambda: metrics()["loquet_acquires_total"] > acquires)
        time.sleep(harness.seconds(1))
        before, began = metrics(), time.monotonic()
        quiet = quiet_clients(cluster, harness.seconds(3))
        after, seconds = metrics(), time.monotonic() - began
        if flood.poll() is not None or after["loquet_connections"] < connections:
            raise lqbench.BenchTrouble("the flood lost connections")
        operations = sum(after[name] - before[name] for name in ("loquet_acquires_total", "loquet_releases_total"))
        return {"flooded": quiet, "pairs_per_s": operations / 2 / seconds}


def run_once(harness: Harness, mode: str, connections: int) -> dict:
    with harness.fresh(mode) as cluster, contextlib.ExitStack() as stack:

        def term() -> float:
            return max(cluster.metrics(i).get("loquet_term", 0) for i in range(len(cluster.addresses)))

        jobs = [stack.enter_context(renewed_lock(address, "job-%d" % i)) for i, address in enumerate(cluster.addresses[:2])]
        first_term = term()
        found = {"calm": quiet_clients(cluster, harness.seconds(1)), **beside_flood(harness, cluster, connections)}
        for job in jobs:
            job.stdin.close()
        return {
            **found, "lost": sum(job.wait(30) != 0 for job in jobs), "jobs": len(jobs), "elections": int(term() - first_term),
            "peak_bytes": max(memory_bytes(pid, "VmHWM") for pid in cluster.pids),
        }  # fmt: skip


def measure(harness: Harness) -> dict:
    plan = {
        "%s/%d" % (mode, connections): {"": lambda mode=mode, connections=connections: run_once(harness, mode, connections)}
        for mode in MODES for connections in FLOODS
    }  # fmt: skip
    return harness.alternate(plan, 3)


def total(runs: list[dict], field: str) -> int:
    return sum(run[field] for run in runs)


def render(data: dict) -> str:
    latencies, effects = [], []
    for mode, title in MODES.items():
        keys = ["%s/%d" % (mode, connections) for connections in FLOODS]
        runs = [run for key in keys for run in runs_of(data, key)]
        for name in runs[0]["calm"] if runs else ():
            latencies.append([
                "%s: %s" % (title, name.lower()), latency_ms([run["calm"][name] for run in runs], "p50", "p99"),
                *(cell(data, key, lambda each: latency_ms([run["flooded"][name] for run in each], "p50", "p99")) for key in keys),
            ])  # fmt: skip
        texts = (
            lambda each: figure(each, lambda run: run["pairs_per_s"]), lambda each: "%d of %d" % (total(each, "lost"), total(each, "jobs")),
            lambda each: str(total(each, "elections")), lambda each: number(max(run["peak_bytes"] for run in each) / 1e6),
        )  # fmt: skip
        effects += [["%s, %d connections" % (title, n), *(cell(data, key, text) for text in texts)] for n, key in zip(FLOODS, keys)]
    return "\n\n".join((
        table(["Quiet client's acquire, p50 / p99 in ms", "Calm", *("Flood of %d connections" % n for n in FLOODS)], latencies),
        table(["Flood", "Pairs/s", "Renewed locks lost", "Elections", "Peak memory of a server, MB"], effects),
    ))  # fmt: skip


def judge(data: dict, goals: Goals) -> None:
    for mode, title in MODES.items():
        runs = runs_of(data, "%s/%d" % (mode, FLOODS[0]))
        for name in runs[0]["calm"] if runs else ():
            slowdown = median(runs, lambda run: run["flooded"][name]["acquire_us"]["p50"] / run["calm"][name]["acquire_us"]["p50"])
            goals.at_most("%s: %s: p50 over calm" % (title, name.lower()), slowdown, MOST_SLOWDOWN, "%.1f")
    runs = [run for series in data.values() for run in series["runs"]]
    goals.require_none("renewed locks lost beside a flood", total(runs, "lost"))
    goals.at_most("elections beside a flood", total(runs, "elections"), 0, "%d")
