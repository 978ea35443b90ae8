"""Progress under contention: the longest pause between the grants of one key while a node is killed or frozen."""

import asyncio
import itertools
import random
import signal
import statistics
import time

from tests.bench import clusters, libraries
from tests.bench.goals import Goals
from tests.bench.harness import Harness, attempt
from tests.bench.many_clients import need, split
from tests.bench.reports import cell, median_and_maximum, table

WORKERS = 9
WAIT_S = 60
LEASE_S = 30
HOLD_S = 0.001
KILLS = 50
ETCD_KILLS = 26  # each takes several seconds
KILLS_PER_FREEZE = 3
SIGNALS = {"kill": signal.SIGKILL, "freeze": signal.SIGSTOP}

# Before and after a fault, every worker completes this many turns. The second turn after the fault was started after it, so no
# worker still depends on the failed node.
TURNS = 2
LEAST_AFTER_S = 0.25  # the key is watched for at least this long after a fault, which includes the cluster's own reaction
PATIENCE_S = WAIT_S + 10

GOAL_MEDIAN_MS = 100
GOAL_KILL_MS = 1000
GOAL_FREEZE_MEDIAN_MS = 1000
GOAL_FREEZE_MS = 3000

NAMES = {**libraries.NAMES, "etcd": "etcd's mutex, Go"}
KEEPS_ROWS = True  # see measure.py


class Turns:
    """What the workers on one key have observed."""

    def __init__(self) -> None:
        self.grants: list[float] = []  # their times
        self.completed = [0] * WORKERS
        self.failed: list[str] = []  # a message for each call that did not succeed
        self.violations: list[str] = []
        self.holders = 0
        self.token = 0
        self.is_over = False

    def enter(self, at: float, token: int) -> None:
        if self.holders:
            self.violations.append("two workers held the key at once")
        if token <= self.token:
            self.violations.append("token %d followed token %d" % (token, self.token))
        self.grants.append(at)
        self.holders, self.token = self.holders + 1, token

    def leave(self) -> None:
        self.holders -= 1

    def longest_pause_ms(self, fault_at: float) -> float:
        """Counts from the last grant before the fault."""
        return 1e3 * max(after - before for before, after in itertools.pairwise(self.grants) if after > fault_at)

    async def succeeds(self, call) -> bool:
        call.patience = PATIENCE_S
        await call
        need(call.word != "nothing", "the driver has exited")
        if call.word != "ok":
            self.failed.append("%s gave %s: %s" % (call.verb, call.word, call.text))
        return call.word == "ok"

    async def work(self, worker: int, client: libraries.Client, key: str) -> None:
        while not self.is_over:
            lock = client.acquire(key, wait=WAIT_S, lease=LEASE_S, keep=1)
            if not await self.succeeds(lock):
                await asyncio.sleep(0.01)
                continue
            self.enter(lock.ended, lock["token"])
            await asyncio.sleep(HOLD_S)
            self.leave()
            await self.succeeds(client.release(lock))
            self.completed[worker] += 1

    async def everyone_takes_turns(self, least_s: float, workers: list[asyncio.Task]) -> None:
        before, began = list(self.completed), time.monotonic()
        while time.monotonic() < began + least_s or any(now < then + TURNS for now, then in zip(self.completed, before)):
            need(time.monotonic() < began + PATIENCE_S, "a worker got no turn in %d s" % PATIENCE_S)
            for worker in (await asyncio.wait(workers, timeout=0.02, return_when=asyncio.FIRST_COMPLETED))[0]:
                worker.result()


async def fail_node(cluster: clusters.Cluster, program: libraries.Program, fault: str, role: str) -> dict:
    """Each fault gets new clients, because the old ones have left the node that failed last."""
    victim = cluster.leader if role == "leader" else (cluster.leader + random.randrange(1, clusters.NODES)) % clusters.NODES
    addresses = [split(address) for address in cluster.clients]
    clients = await asyncio.gather(*(libraries.Client(program).open(addresses) for _ in range(WORKERS)))
    turns, key = Turns(), "progress-" + program.name()
    workers = [asyncio.create_task(turns.work(number, client, key)) for number, client in enumerate(clients)]
    try:
        await turns.everyone_takes_turns(random.uniform(0, 0.1), workers)  # decouples the fault from the phase of the heartbeats
        fault_at = time.monotonic()
        cluster.processes[victim].send_signal(SIGNALS[fault])
        await turns.everyone_takes_turns(LEAST_AFTER_S, workers)
    finally:
        turns.is_over = True
    pause_ms = turns.longest_pause_ms(fault_at)
    await asyncio.gather(*workers)
    need(not turns.violations, "; ".join(turns.violations[:3]))
    cluster.kill(victim)
    cluster.restart(victim)
    await asyncio.gather(*(client.close().gives("ok") for client in clients))
    cluster.wait_ready()
    return {"role": role, "ms": pause_ms, "failed": turns.failed}


async def fail_nodes(cluster: clusters.Cluster, driver: libraries.Driver, counts: dict[str, int]) -> dict:
    found: dict[str, list[dict]] = {fault: [] for fault in counts}
    async with libraries.Program(driver) as program:
        for fault, count in counts.items():
            for role in itertools.islice(itertools.cycle(("leader", "follower")), count):
                found[fault].append(await fail_node(cluster, program, fault, role))
    return found


def run(harness: Harness, name: str, counts: dict[str, int]) -> dict:
    with harness.fresh("etcd" if name == "etcd" else "loquet") as cluster:
        driver = libraries.build_etcd() if name == "etcd" else libraries.build(name)
        cluster.wait_ready()
        return libraries.run(fail_nodes(cluster, driver, counts))


def measure(harness: Harness) -> dict:
    """Each run of the series NAME/FAULT is one fault."""
    data = {}
    for name in harness.selected(*(harness.options.client or libraries.FIVE), "etcd"):
        began, kills = time.monotonic(), harness.options.rounds or (ETCD_KILLS if name == "etcd" else KILLS)
        counts = {"kill": kills, "freeze": max(kills // KILLS_PER_FREEZE, min(kills, 2))}
        found = attempt(name, lambda: run(harness, name, counts))
        for fault in counts:
            runs, failures = ([], [found]) if isinstance(found, str) else (found[fault], [])
            data["%s/%s" % (name, fault)] = {"runs": runs, "failures": failures}
        print("  %s took %.0f s" % (name, time.monotonic() - began), flush=True)
        for message in failed_calls(data, name)[:3]:
            print("  %s: %s" % (name, message))
    return data


def names(data: dict) -> list[str]:
    return list(dict.fromkeys(key.partition("/")[0] for key in data))


def faults(data: dict, name: str, fault: str) -> list[dict]:
    return data["%s/%s" % (name, fault)]["runs"]


def failed_calls(data: dict, name: str) -> list[str]:
    return [message for fault in SIGNALS for run in faults(data, name, fault) for message in run["failed"]]


def pauses(data: dict, key: str, *roles: str) -> str:
    def text(runs: list[dict]) -> str:
        values = [run["ms"] for run in runs if run["role"] in roles]
        return median_and_maximum(values) if values else ""

    return cell(data, key, text)


def render(data: dict) -> str:
    rows = [
        [NAMES.get(name, name), pauses(data, name + "/kill", "leader"), pauses(data, name + "/kill", "follower"),
         pauses(data, name + "/freeze", "leader", "follower"), cell(data, name + "/kill", lambda _: str(len(failed_calls(data, name)))),
         " / ".join(str(len(faults(data, name, fault))) for fault in SIGNALS)]
        for name in names(data)
    ]  # fmt: skip
    head = ["Longest pause, median / maximum in ms", "Leader killed", "Follower killed", "Node frozen", "Calls unknown or failed"]
    return table([*head, "Kills / freezes"], rows)


def judge(data: dict, goals: Goals) -> None:
    for name in names(data):
        kills, freezes = ([run["ms"] for run in faults(data, name, fault)] for fault in SIGNALS)
        if name != "etcd" and kills:
            goals.at_most("%s: median pause after a kill, ms" % name, statistics.median(kills), GOAL_MEDIAN_MS, "%.0f")
            goals.below("%s: longest pause after a kill, ms" % name, max(kills), GOAL_KILL_MS, "%.0f")
            goals.below("%s: median pause with a frozen node, ms" % name, statistics.median(freezes), GOAL_FREEZE_MEDIAN_MS, "%.0f")
            goals.below("%s: longest pause with a frozen node, ms" % name, max(freezes), GOAL_FREEZE_MS, "%.0f")
            goals.require_none("%s: calls that were unknown or failed" % name, len(failed_calls(data, name)))
