"""Early notice: the time from a forced release until `loquet run` has stopped, or a client library has signaled the loss."""

import asyncio
import contextlib
import json
import os
import subprocess
import time

from tests.bench import clusters, libraries
from tests.bench.goals import Goals
from tests.bench.harness import Harness, settle
from tests.bench.many_clients import TIMEOUT_S, need, split
from tests.bench.reports import cell, median_and_maximum, table
from tests.support import lqprograms

LOCKS = 10
LEASE_S = 600  # so that no regular renewal can reveal the loss
MOST_MS = 100
COMMAND = "loquet run"
EXIT_LOST = 76


def force_release(cluster: clusters.Loquet, key: str, token: int) -> float:
    """Returns the time just before the request."""
    began = time.monotonic()
    body = json.dumps({"token": str(token)}).encode()
    need(clusters.fetch("http://%s/v1/lock/release?key=%s" % (cluster.leader_admin, key), body), "the forced release failed")
    return began


def await_watches(cluster: clusters.Loquet, count: int) -> None:
    """Also waits for the renewal that follows the first event."""
    cluster.wait_for_metric(cluster.entry, "loquet_watches", count)
    settle(cluster.pids)


def stop_commands(cluster: clusters.Loquet, keys: list[str]) -> list[float]:
    program = lqprograms.find("LOQUET")
    environment = {"PATH": os.environ["PATH"], "LOQUET_ENDPOINTS": cluster.clients[cluster.entry]}
    with contextlib.ExitStack() as stack:
        runs, times = [], []
        for key in keys:
            command = [program, "run", "--lease", str(LEASE_S), key, "--", "sh", "-c", "echo $LOQUET_TOKEN; exec sleep %d" % TIMEOUT_S]
            runs.append(stack.enter_context(subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=environment)))  # fmt: skip
            stack.callback(runs[-1].terminate)
        await_watches(cluster, len(keys))
        for key, run in zip(keys, runs):
            began = force_release(cluster, key, int(run.stdout.readline()))
            status = run.wait()  # has no timeout, because Python would then poll
            times.append(time.monotonic() - began)
            need(status == EXIT_LOST, "loquet run exited with %d" % status)
        return times


async def signal_losses(cluster: clusters.Loquet, keys: list[str], driver: libraries.Driver) -> list[float]:
    async with libraries.Program(driver) as program:
        client = await libraries.Client(program).open([split(cluster.clients[cluster.entry])])
        locks, times = [await client.acquire(key, wait=5, lease=LEASE_S, keep=1).gives("ok") for key in keys], []
        await_watches(cluster, len(keys))
        for key, lock in zip(keys, locks):
            began = await asyncio.to_thread(force_release, cluster, key, lock["token"])
            while not client.losses(lock):
                need(time.monotonic() < began + TIMEOUT_S, "the loss was not signaled")
                await asyncio.sleep(0.005)
            times.append(client.losses(lock)[0] - began)
        await client.close()
        return times


def lose_locks(harness: Harness, holder: str) -> dict:
    driver = None if holder == COMMAND else libraries.build(holder)
    keys = ["job-%d" % number for number in range(harness.size(LOCKS))]
    with harness.fresh("loquet") as cluster:
        times = stop_commands(cluster, keys) if driver is None else libraries.run(signal_losses(cluster, keys, driver))
    return {"ms": [seconds * 1e3 for seconds in times]}


def measure(harness: Harness) -> dict:
    holders = (COMMAND, *(harness.options.client or libraries.NAMES))
    return harness.alternate({holder: {"": lambda holder=holder: lose_locks(harness, holder)} for holder in holders}, 1)


def times_ms(runs: list[dict]) -> list[float]:
    return [ms for run in runs for ms in run["ms"]]


def render(data: dict) -> str:
    rows = [["`%s`" % name, cell(data, name, lambda runs: median_and_maximum(times_ms(runs)))] for name in data]
    return table(["Holder", "Median / maximum in ms"], rows)


def judge(data: dict, goals: Goals) -> None:
    for name, series in data.items():
        if series["runs"]:
            goals.at_most("%s: notice of a forced release, ms" % name, max(times_ms(series["runs"])), MOST_MS, "%.1f")
