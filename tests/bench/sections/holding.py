"""Many locks in one client: what each library loses and uses while the node that it is connected to ends."""

import asyncio
import math
import signal
import time

from tests.bench import clusters, libraries
from tests.bench.goals import Goals
from tests.bench.harness import Harness, cpu_seconds
from tests.bench.many_clients import need, split
from tests.bench.reports import cell, figure, table
from tests.support.lqprocess import memory_bytes

LOCKS = 100_000
LEASE_S = 30
CALLERS = 64
ACQUIRE_S = 120
OPEN_TRIES = 100  # each reaches the leader with a chance of a third
SIGNALS = {"kill": signal.SIGKILL, "stop": signal.SIGTERM}

# By default, a JVM lets garbage fill a share of the machine's memory.
JAVA_HEAP = "-Xmx192m"

GOAL_CORES = 1 / 3
GOAL_BYTES = 3000

KEEPS_ROWS = True  # see measure.py


def build(name: str) -> libraries.Driver:
    driver = libraries.build(name)
    if name == "java":
        driver.entry["run"].insert(1, JAVA_HEAP)
    return driver


async def open_on_leader(cluster: clusters.Loquet, program: libraries.Program) -> libraries.Client:
    """The client knows all nodes and picks one at random. The leader is the worst to lose, because an election follows."""
    for _ in range(OPEN_TRIES):
        cluster.wait_for_metric(cluster.leader, "loquet_connections", 0)
        client = await libraries.Client(program).open([split(address) for address in cluster.clients])
        await client.who().gives("ok")
        if [node for node in range(clusters.NODES) if cluster.metrics(node)["loquet_connections"]] == [cluster.leader]:
            return client
        await client.close().gives("ok")
    raise clusters.ClusterTrouble("none of %d clients connected to the leader" % OPEN_TRIES)


async def keep_locks(cluster: clusters.Loquet, driver: libraries.Driver, fault: str, count: int, lease_s: int) -> dict:
    async with libraries.Program(driver) as program:
        client, pid = await open_on_leader(cluster, program), program.process.pid
        idle_bytes = memory_bytes(pid)
        hold = client.call("hold", client=client.name, lock="all", key="shard/", count=count, callers=CALLERS, lease=lease_s)
        hold.patience = ACQUIRE_S
        await hold.gives("ok")
        await asyncio.sleep(lease_s / 3)  # until every lock has been renewed
        need(cluster.metrics(cluster.leader)["loquet_connections"], "the client left its node before the fault")

        began, began_cpu_s = time.monotonic(), cpu_seconds(pid)
        cluster.processes[cluster.leader].send_signal(SIGNALS[fault])
        await asyncio.sleep(lease_s * 4 / 3)  # so that a lock without a renewal has expired, despite the election
        cores = (cpu_seconds(pid) - began_cpu_s) / (time.monotonic() - began)
        need(cluster.processes[cluster.leader].poll() is not None, "the node is still running")

        held = (await client.call("held", lock="all").gives("ok"))["count"]
        held = min(held, int(cluster.metrics(cluster.entry)["loquet_locks"]))
        return {"lost": count - held, "cores": cores, "bytes": (memory_bytes(pid, "VmHWM") - idle_bytes) / count}


def run(harness: Harness, name: str, fault: str) -> dict:
    driver = build(name)
    with harness.fresh("loquet") as cluster:
        return libraries.run(keep_locks(cluster, driver, fault, harness.size(LOCKS), math.ceil(harness.seconds(LEASE_S))))


def measure(harness: Harness) -> dict:
    return harness.alternate({
        "%s/%s" % (name, fault): {"": lambda name=name, fault=fault: run(harness, name, fault)}
        for name in harness.options.client or libraries.NAMES for fault in SIGNALS
    }, 1)  # fmt: skip


def render(data: dict) -> str:
    columns = {
        "Locks lost": lambda runs: format(max(run["lost"] for run in runs), ","),
        "CPU, % of a core": lambda runs: figure(runs, lambda run: 100 * run["cores"]),
        "Memory per lock, kB": lambda runs: figure(runs, lambda run: run["bytes"] / 1e3),
    }
    return table(["Node killed / stopped", *columns], [
        [libraries.NAMES.get(name, name),
         *(" / ".join(cell(data, name + "/" + fault, text) for fault in SIGNALS) for text in columns.values())]
        for name in dict.fromkeys(key.partition("/")[0] for key in data)
    ])  # fmt: skip


def judge(data: dict, goals: Goals) -> None:
    for key, series in data.items():
        if runs := series["runs"]:
            goals.require_none("%s: locks lost" % key, max(run["lost"] for run in runs))
            goals.at_most("%s: cores for many locks" % key, max(run["cores"] for run in runs), GOAL_CORES, "%.3f")
            goals.at_most("%s: bytes per lock" % key, max(run["bytes"] for run in runs), GOAL_BYTES, "%.0f")
