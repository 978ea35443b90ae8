"""The longest pause between two grants, and the locks lost, when all disks turn slow, and when the leader then restarts."""

import asyncio
import contextlib
import functools
import math
import re
import time

from tests.bench import clusters, failover_probe, libraries
from tests.bench.goals import Goals
from tests.bench.harness import Harness
from tests.bench.many_clients import split
from tests.bench.reports import NAMES, cell, median, number, runs_of, table
from tests.bench.slow_disk import SlowDisk

SYSTEMS = ("loquet", "etcd")
SYNCS_MS = {10: "10 ms", 300: "300 ms", 2000: "2 s"}

# Each phase lasts this many seconds plus this many syncs, and then until the next grant.
PHASE_S, PHASE_SYNCS = 4, 10

HOLDERS = 10  # each is a client with one lock
LEASE_S = 30  # the same as the session of etcd's driver
RENEWAL_S = LEASE_S / 3

Holder = tuple[libraries.Client, libraries.Call]

# The histogram in which each system times the syncs of its log.
HISTOGRAMS = {"loquet": "loquet_journal_write_seconds", "etcd": "etcd_disk_wal_fsync_duration_seconds"}


def sync_totals(cluster: clusters.Cluster) -> tuple[float, float]:
    """Returns the seconds that all nodes have spent in syncs, and the number of syncs."""
    addresses = cluster.admins if isinstance(cluster, clusters.Loquet) else cluster.clients
    text = "".join((clusters.fetch("http://%s/metrics" % address) or b"").decode() for address in addresses)
    seconds, count = (re.findall(r"(?m)^%s_%s (\S+)$" % (HISTOGRAMS[cluster.name], part), text) for part in ("sum", "count"))
    if len(count) != len(addresses):
        raise clusters.ClusterTrouble("a node of %s does not report its syncs" % cluster.name)
    return sum(map(float, seconds)), sum(map(float, count))


def verify_sync_ms(before: tuple[float, float], after: tuple[float, float], sync_ms: int) -> float:
    """Returns the mean sync time between two readings. A sync that began before the disk turned slow may lower it."""
    seen_ms = 1e3 * (after[0] - before[0]) / max(1, after[1] - before[1])
    if not 0.85 * sync_ms <= seen_ms <= 1.15 * sync_ms + 10:
        raise clusters.ClusterTrouble("its syncs took %.0f ms instead of %d ms" % (seen_ms, sync_ms))
    return seen_ms


def latest_leader(cluster: clusters.Cluster) -> int:
    """If etcd elects none, returns its first leader, so that the row still shows the locks that this has cost."""
    try:
        return cluster.wait_for("leader", lambda: cluster.leaders(getattr(cluster, "admins", cluster.clients)))[0]
    except clusters.ClusterTrouble:
        if cluster.name == "loquet" or any(process.poll() is not None for process in cluster.processes):
            raise
        return cluster.leader


async def hold(cluster: clusters.Cluster, programs: list[libraries.Program], spread_s: float) -> list[Holder]:
    """Acquires the locks over `spread_s`, so that a fault meets holders at every stage between two renewals."""
    holders = []
    for index in range(HOLDERS):
        client = await libraries.Client(programs[index % len(programs)]).open([split(address) for address in cluster.clients])
        holders.append((client, await client.acquire("held-%d" % index, wait=10, lease=LEASE_S, keep=1).gives("ok")))
        await asyncio.sleep(spread_s / HOLDERS)
    return holders


async def count_lost(holders: list[Holder], at: float) -> int:
    await asyncio.sleep(at - time.monotonic())
    return sum([(await client.check(lock).gives("ok", "lost")).word == "lost" for client, lock in holders])


async def run_phases(harness: Harness, cluster: clusters.Cluster, disk: SlowDisk, drivers: list[libraries.Driver], sync_ms: int) -> dict:
    sync_s = sync_ms / 1e3
    phase_s = harness.seconds(PHASE_S + PHASE_SYNCS * sync_s)

    async def observe(holders: list[Holder]) -> tuple[float, int]:
        """Counts the losses once a lock without a renewal has certainly ended."""
        count_at = time.monotonic() + harness.seconds(LEASE_S + 2)
        pause_s = await asyncio.to_thread(failover_probe.longest_pause, cluster.name, cluster.clients, phase_s, max(0.01, sync_s / 20))
        if cluster.name == "loquet" and pause_s == math.inf:
            raise clusters.ClusterTrouble("loquet granted no lock for %d s" % failover_probe.TIMEOUT_S)
        return pause_s * 1e3, await count_lost(holders, count_at)

    async with contextlib.AsyncExitStack() as stack:
        programs = [await stack.enter_async_context(libraries.Program(driver)) for driver in drivers]
        holders = await hold(cluster, programs, harness.seconds(RENEWAL_S))
        disk.sync_s = sync_s
        await asyncio.sleep(0.02)  # lets the last fast syncs finish
        before = sync_totals(cluster)
        slow_ms, slow_lost = await observe(holders)
        seen_ms = verify_sync_ms(before, sync_totals(cluster), sync_ms)
        leader = latest_leader(cluster)
        cluster.kill(leader)
        disk.call(cluster.restart, leader)
        restart_ms, lost = await observe(holders)
    return {"sync_ms": seen_ms, "slow_ms": slow_ms, "restart_ms": restart_ms, "slow_lost": slow_lost, "restart_lost": lost - slow_lost}


def run(harness: Harness, system: str, sync_ms: int) -> dict:
    with SlowDisk() as disk, contextlib.ExitStack() as stack:
        cluster = disk.call(stack.enter_context, harness.fresh(system))
        names = harness.options.client or libraries.FIVE
        drivers = [libraries.build_etcd()] if system == "etcd" else [libraries.build(name) for name in names]
        failover_probe.first_grant(system, cluster.clients)
        return libraries.run(run_phases(harness, cluster, disk, drivers, sync_ms))


def measure(harness: Harness) -> dict:
    plan = {
        "%s/%d" % (system, sync_ms): {"": functools.partial(run, harness, system, sync_ms)}
        for sync_ms in SYNCS_MS
        for system in harness.selected(*SYSTEMS)
    }
    return harness.alternate(plan, 1)


def time_ms(field: str, runs: list[dict]) -> str:
    ms = median(runs, lambda report: report[field])
    return "over " + number(failover_probe.TIMEOUT_S * 1e3) if ms == math.inf else number(ms)


def losses(runs: list[dict]) -> str:
    worst = max(runs, key=lambda report: report["slow_lost"] + report["restart_lost"])
    return "%(slow_lost)d + %(restart_lost)d" % worst


def render(data: dict) -> str:
    def row(system: str, sync_ms: int) -> list[str]:
        cells = (cell(data, "%s/%d" % (system, sync_ms), functools.partial(time_ms, field))
                 for field in ("sync_ms", "slow_ms", "restart_ms"))
        return ["%s, %s" % (SYNCS_MS[sync_ms], NAMES[system]), *cells, cell(data, "%s/%d" % (system, sync_ms), losses)]

    head = ["Times in ms", "Sync, as the system saw it", "Pause as the disks turn slow", "Pause as the leader restarts"]
    return table([*head, "Locks lost, of %d" % HOLDERS], [row(system, sync_ms) for sync_ms in SYNCS_MS for system in SYSTEMS])


def judge(data: dict, goals: Goals) -> None:
    for sync_ms, title in SYNCS_MS.items():
        if runs := runs_of(data, "loquet/%d" % sync_ms):
            goals.require_none("locks lost with syncs of " + title, sum(run["slow_lost"] + run["restart_lost"] for run in runs))
