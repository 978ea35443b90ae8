"""Fault injection test. All clients contend for the same keys, key sets, pool and election in a real cluster while its
nodes are killed, frozen, stopped and disconnected. The history checker (tests/support/judge) must find no violation in the results and
events that the clients reported, and no waiting call may report an unknown outcome before its time is up.

    python3 -m tests.clients.conformance.run_under_faults [DRIVER...] [--seed N]

Bursts of faults alternate with quiet periods for LQ_HURT_SECONDS (default 30, or 600 with LQ_LONG=1).
"""

import argparse
import asyncio
import collections
import contextlib
import json
import os
import random
import sys
import tempfile
import time

from tests.clients.conformance import suite_paths
from tests.clients.conformance.case_fixture import together, until
from tests.clients.conformance.driver_process import Client, Program, Failure, drivers
from tests.clients.conformance.simulated_elections import Observer
from tests.clients.conformance.simulated_pools import PoolUser, forgeries
from tests.support import junit
from tests.support.judge.case import Limits
from tests.support.judge.fault_free_time import STALL_S, Schedule, Unexcused
from tests.support.judge.history import ANY_NODE
from tests.support.judge.judge import judge, tell
from tests.support.lqcluster import Cluster
from tests.support.lqproxy import Proxy
from tests.support.lqseed import SEED
from tests.support.stall_monitor import StallMonitor

SECONDS = float(os.environ.get("LQ_HURT_SECONDS") or (600 if os.environ.get("LQ_LONG") else 30))
# the same limits as for libloquet in tests/clients/c/test_faults.py
LIMITS = Limits(busy=False, grace_ms=3000, late_ms=5000)
CLIENTS = 2  # per driver
# one simulated user per entry, for each client
WORKLOADS = (PoolUser.hurry, PoolUser.hurry, PoolUser.linger, PoolUser.elect, PoolUser.gather, PoolUser.share)
# Every driver must produce each of these.
WORK = ("acquired", "released", "renewed", "kept", "held", "elected", "read", "sets", "pooled", "checked")
MIN_OBSERVED = 20  # events per driver


class FaultInjector:
    """Injects faults into the cluster's nodes and into the proxies between the clients and the nodes."""

    def __init__(self, cluster, proxies, events, seed):
        self.cluster, self.proxies, self.events, self.random = cluster, proxies, events, random.Random(seed)
        self.acts = []

    async def _restart(self, node, end):
        await asyncio.to_thread(end)
        await asyncio.sleep(self.random.random())
        await asyncio.to_thread(lambda: node.start().wait_ready())

    async def kill(self, node):
        await self._restart(node, node.kill)

    async def stop(self, node):
        await self._restart(node, node.stop)

    async def freeze(self, node):
        await asyncio.to_thread(node.freeze)
        await asyncio.sleep(self.random.choice((0.5, 3, 10)))
        node.thaw()

    async def no_quorum(self, node):
        other = self.random.choice([each for each in self.cluster.nodes.values() if each is not node])
        await asyncio.gather(self.kill(node), self.kill(other))

    async def cut(self, node):
        for proxy in self.proxies:
            proxy.cut()

    async def stall(self, node):
        seconds = self.random.uniform(0.1, 3)
        for proxy in self.random.sample(self.proxies, self.random.randint(1, 3)):
            proxy.stall(seconds)
        await asyncio.sleep(seconds)

    def put(self, kind, **fields):
        self.events.append({"t": time.monotonic_ns(), "e": kind, **fields})

    async def inject_burst(self, deadline):
        """Cycles through all kinds of fault in random order until `deadline`. Most faults target the leader."""
        while True:
            self.acts = self.acts or self.random.sample([self.kill, self.stop, self.freeze, self.no_quorum, self.cut, self.stall], 6)
            act, fault, node = self.acts.pop(), len(self.events), self.cluster[self.random.randint(1, 3)]
            if self.random.random() < 0.7:
                node = await asyncio.to_thread(self.cluster.wait_for_leader)
            self.put("fault", id=fault, what=act.__name__, nodes=[node.id, ANY_NODE])
            await act(node)
            self.put("healed", id=fault)
            pause = self.random.uniform(0.5, 2)
            if time.monotonic() + pause >= deadline:
                return
            await asyncio.sleep(pause)


async def all_work(done, when):
    before = {name: counts.copy() for name, counts in done.items()}
    for name, counts in done.items():
        await until(f"{name} has {', '.join(WORK)} {when}", lambda: all(counts[what] > before[name][what] for what in WORK), 60)


async def converge(observers):
    """Waits until every observer has caught up with an event that one of them reports from now on."""
    before = max(observer.revision() for observer in observers)
    for observer in observers:
        await until(f"the observer {observer.name} passes revision {before}", lambda: observer.revision() > before)


async def direct(injector, schedule, done, observers):
    await all_work(done, "before the faults")
    for deadline in schedule.burst_deadlines():
        await injector.inject_burst(deadline)
        await asyncio.to_thread(schedule.wait_quiet)
        await converge(observers)
    injector.put("calm", within_s=6)
    await all_work(done, "after the faults")


async def connect(client):
    """Makes a client connect before the workload starts.

    Clients connect on first use. If all start at once, connecting can take longer than the workload's shortest wait.
    """
    lock = await client.acquire("warm-up", wait=10).gives("ok")
    await client.release(lock).gives("ok")


async def live(user, workload, is_over):
    """Runs a user. Users start at different times, because all their traffic passes through this process."""
    await asyncio.sleep(user.random.random())
    await connect(user.client)  # Its connections have been idle while slower clients connected, so it probes them first.
    await user.live(workload, is_over)


async def record(cluster, chosen, schedule, seed):
    """Runs the workload. Returns the history and the outcome counts of each driver."""
    events, users, observers, seeds = [], [], [], random.Random(seed)
    done = {driver.name: collections.Counter() for driver in chosen}
    async with contextlib.AsyncExitStack() as stack:
        proxies = [await stack.enter_async_context(Proxy(node.client)) for node in cluster.nodes.values()]
        programs = [await stack.enter_async_context(Program(driver)) for driver in chosen]
        schedule.monitor.watch_event_loop()
        for program in programs:
            for _ in range(CLIENTS):
                client, counts = Client(program), done[program.driver.name]
                await client.open([proxy.address for proxy in proxies], name=client.label, **suite_paths.tls_files())
                users += [(PoolUser(client, events, counts, random.Random(seeds.random())), workload) for workload in WORKLOADS]
                observers.append(Observer(client, events, counts, None))
        await together(connect(observer.client) for observer in observers)
        for observer in observers:
            observer.start()
        directing = asyncio.create_task(direct(FaultInjector(cluster, proxies, events, seed), schedule, done, observers))
        await together([directing, *(live(user, workload, directing.done) for user, workload in users)])
        for observer in observers:
            observer.record()
    events += schedule.stall_events()
    return sorted(events, key=lambda event: event["t"]), done


def would_be_caught(events, name):
    """Returns whether the history checker finds a violation once the releases of driver `name` are removed from `events`.

    Without its releases, the driver appears to hold locks that others were granted. If the checker finds no violation
    even then, the driver never contended with another driver, and the run proves nothing about it. Likewise, the
    checker must notice if the driver had reported slot 0 for every grant, or "not held" for every check.
    """
    def is_its(event):
        return event.get("client", "").startswith(name + "/")

    events = [event for event in events if "watch" not in event]
    if not all(rule in {each.rule for each in judge(forged, LIMITS).violations} for rule, forged in forgeries(events, is_its)):
        return False
    forged = [event for event in events[:20_000] if not (is_its(event) and event.get("op") == "R")]
    is_alone = all(is_its(event) for event in forged if "client" in event)
    return any(each.rule == "certain leases" and (is_alone or not all(map(is_its, each.events)))
               for each in judge(forged, LIMITS).violations)


def check_history(events, schedule, done, report):
    case = judge(events, LIMITS)
    tell(case)
    faults = collections.Counter(event["what"] for event in events if event["e"] == "fault")
    print("faults: " + ", ".join(f"{count} {what}" for what, count in sorted(faults.items())))
    unexcused = Unexcused(case, lambda user: user.partition("/")[0])
    problems = unexcused.problems(schedule.min_unexcused_s)
    print(unexcused)
    if case.violations or problems:
        with tempfile.NamedTemporaryFile("w", prefix="lq-clients-history-", delete=False) as file:
            file.writelines(json.dumps(event) + "\n" for event in events)
        problems = [f"{len(case.violations)} violations; the history is in {file.name}", *problems]
    report.add("the history", problems)
    for name, counts in done.items():
        print(f"{name}: " + ", ".join(f"{count} {what}" for what, count in sorted(counts.items())))
        is_idle = counts["acquired"] < SECONDS / 2 or counts["observed"] < MIN_OBSERVED or not would_be_caught(events, name)
        report.add(name, ["it did too little work to expose a violation"] if is_idle else [])


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="DRIVER")
    parser.add_argument("--seed", type=int, default=SEED)
    options = parser.parse_args()
    chosen = drivers(options.names)
    print(f"seed {options.seed}", flush=True)
    report = junit.Report("faults")
    try:
        with Cluster() as cluster, StallMonitor(STALL_S, disk=cluster.folder) as monitor:
            schedule = Schedule(SECONDS, LIMITS.grace_ms, monitor)
            events, done = asyncio.run(record(cluster, chosen, schedule, options.seed))
    except Failure as failure:
        report.add("the run", [str(failure)])
    else:
        check_history(events, schedule, done, report)
    return report.close()


if __name__ == "__main__":
    sys.exit(main())
