"""Many locks of many clients: how many are lost while all disks are slow for a minute."""

import asyncio
import contextlib
import time

from tests.bench import clusters, libraries
from tests.bench.goals import Goals
from tests.bench.harness import Harness
from tests.bench.many_clients import split
from tests.bench.reports import cell, figure, runs_of, table
from tests.bench.sections.disks import LEASE_S, RENEWAL_S, sync_totals, verify_sync_ms
from tests.bench.slow_disk import SlowDisk

CLIENTS, LOCKS_EACH, CALLERS = 100, 400, 8
SYNC_MS, SLOW_S = 2000, 60
ACQUIRE_S = 120


def per_node(cluster: clusters.Loquet, metric: str) -> list[int]:
    return [int(cluster.metrics(node)[metric]) for node in range(clusters.NODES)]


async def hold(harness: Harness, cluster: clusters.Loquet, program: libraries.Program) -> list[libraries.Client]:
    """The clients start over one renewal interval, so that their renewals never pause."""
    clients, calls = [libraries.Client(program) for _ in range(harness.size(CLIENTS))], []
    for client in clients:
        await client.open([split(address) for address in cluster.clients])
        calls.append(client.call("hold", client=client.name, lock="of-" + client.name, key="shard/%s/" % client.name,
                                 count=LOCKS_EACH, callers=CALLERS, lease=LEASE_S))  # fmt: skip
        await asyncio.sleep(harness.seconds(RENEWAL_S) / len(clients))
    for call in calls:
        call.patience = ACQUIRE_S
        await call.gives("ok")
    return clients


async def keep_locks(harness: Harness, cluster: clusters.Loquet, disk: SlowDisk, driver: libraries.Driver) -> dict:
    async with libraries.Program(driver) as program:
        clients = await hold(harness, cluster, program)
        await asyncio.sleep(harness.seconds(RENEWAL_S))
        connections = [sum(per_node(cluster, "loquet_connections"))]

        disk.sync_s, ends = SYNC_MS / 1e3, time.monotonic() + harness.seconds(SLOW_S)
        await asyncio.sleep(disk.sync_s / 4)  # lets the last fast syncs finish
        before = sync_totals(cluster)
        while time.monotonic() < ends:
            await asyncio.sleep(1)
            connections.append(sum(per_node(cluster, "loquet_connections")))
        seen_ms = verify_sync_ms(before, sync_totals(cluster), SYNC_MS)
        disk.sync_s = 0
        await asyncio.sleep(harness.seconds(RENEWAL_S))

        locks = len(clients) * LOCKS_EACH
        held = sum([(await client.call("held", lock="of-" + client.name).gives("ok"))["count"] for client in clients])
        return {"locks": locks, "lost": locks - min(held, *per_node(cluster, "loquet_locks")), "sync_ms": seen_ms,
                "calm_connections": connections[0], "peak_connections": max(connections)}  # fmt: skip


def run(harness: Harness) -> dict:
    driver = libraries.build((harness.options.client or ["c"])[0])
    with SlowDisk() as disk, contextlib.ExitStack() as stack:
        cluster = disk.call(stack.enter_context, harness.fresh("loquet"))
        return libraries.run(keep_locks(harness, cluster, disk, driver))


def measure(harness: Harness) -> dict:
    return harness.alternate({"loquet": {"": lambda: run(harness)}}, 1)


def render(data: dict) -> str:
    rows = {
        "Locks lost": lambda runs: "{lost:,} of {locks:,}".format(**max(runs, key=lambda run: run["lost"])),
        "Sync, as the nodes saw it, ms": lambda runs: figure(runs, lambda run: run["sync_ms"]),
        "Connections before": lambda runs: format(max(run["calm_connections"] for run in runs), ","),
        "Connections at the peak": lambda runs: format(max(run["peak_connections"] for run in runs), ","),
    }
    return table(["A minute of slow syncs", "Result"], [[title, cell(data, "loquet", text)] for title, text in rows.items()])


def judge(data: dict, goals: Goals) -> None:
    if runs := runs_of(data, "loquet"):
        goals.require_none("locks of many clients lost on slow disks", sum(run["lost"] for run in runs))
