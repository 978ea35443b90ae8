#!/usr/bin/python3
"""All clients contend for the same keys of a real cluster, whose nodes are killed, frozen, stopped and cut off. The judge
(tests/judge) must find no lie in what their callers were told.

    tests/conformance/hurt.py [DRIVER...] [--seed N]

Faults go on for LQ_HURT_SECONDS: 30, or 600 with LQ_LONG=1.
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

import places
from case import Limits
from history import ANY_NODE
from judge import judge, tell
from lqcluster import Cluster
from program import Client, Program, Wrong, drivers
from proxy import Proxy
from scene import together, until
from users import User, nanoseconds

SECONDS = float(os.environ.get("LQ_HURT_SECONDS") or (600 if os.environ.get("LQ_LONG") else 30))
LIMITS = Limits(busy=False, grace_ms=3000, late_ms=5000)  # as for libloquet alone, in tests/client/test_faults.py
BUSY = 0.25  # seconds of standing still that can spoil the shortest wait of a user
CLIENTS = 2  # of each driver
WAYS = (User.hurry, User.hurry, User.linger)  # the users of each client
WORK = ("acquired", "released", "renewed", "kept", "held")  # each driver must have had each of these


class Harm:
    """What is done to a cluster, and to the network in front of it."""

    def __init__(self, cluster, proxies, events, seed):
        self.cluster, self.proxies, self.events, self.random = cluster, proxies, events, random.Random(seed)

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

    async def no_majority(self, node):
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

    async def go_on(self):
        """In rounds of all kinds, mostly to the leader."""
        end, acts = time.monotonic() + SECONDS, []
        while time.monotonic() < end:
            acts = acts or self.random.sample([self.kill, self.stop, self.freeze, self.no_majority, self.cut, self.stall], 6)
            act, fault, node = acts.pop(), len(self.events), self.cluster[self.random.randint(1, 3)]
            if self.random.random() < 0.7:
                node = await asyncio.to_thread(self.cluster.wait_for_leader)
            self.put("fault", id=fault, what=act.__name__, nodes=[node.id, ANY_NODE])
            await act(node)
            self.put("healed", id=fault)
            await asyncio.sleep(self.random.uniform(0.5, 4))


async def all_work(done, when):
    before = {name: counts.copy() for name, counts in done.items()}
    for name, counts in done.items():
        await until(f"{name} has {', '.join(WORK)} {when}", lambda: all(counts[what] > before[name][what] for what in WORK), 60)


async def direct(harm, done):
    await all_work(done, "before the faults")
    await harm.go_on()
    await asyncio.sleep(LIMITS.grace_ms / 1000)
    harm.put("calm", within_s=6)
    await all_work(done, "after the faults")


def stalls_as_faults(programs):
    """A machine that stands still excuses what a fault does: a result that is late or decides nothing, but no lie."""
    for number, (began, ended) in enumerate(stall for program in programs for stall in program.stalls if stall[1] - stall[0] > BUSY):
        yield {"t": nanoseconds(began), "e": "fault", "id": f"busy{number}", "what": "busy machine", "nodes": [ANY_NODE]}
        yield {"t": nanoseconds(ended), "e": "healed", "id": f"busy{number}"}


async def record(cluster, chosen, seed):
    """The history, and what each driver has done."""
    events, lives, seeds = [], [], random.Random(seed)
    done = {driver.name: collections.Counter() for driver in chosen}
    async with contextlib.AsyncExitStack() as stack:
        proxies = [await stack.enter_async_context(Proxy(node.client)) for node in cluster.nodes.values()]
        programs = [await stack.enter_async_context(Program(driver)) for driver in chosen]
        for program in programs:
            program.watch()
            for _ in range(CLIENTS):
                client = await Client(program).open([proxy.address for proxy in proxies], **places.tls_files())
                lives += [(User(client, events, done[program.driver.name], random.Random(seeds.random())), way) for way in WAYS]
        directing = asyncio.create_task(direct(Harm(cluster, proxies, events, seed), done))
        await together([directing, *(user.live(way, directing.done) for user, way in lives)])
    events += stalls_as_faults(programs)
    return sorted(events, key=lambda event: event["t"]), done


def would_be_caught(events, name):
    """Whether the judge objects if this driver had gone on claiming what it released. If not, it contended with no other."""
    def is_its(event):
        return event.get("client", "").startswith(name + "/")

    forged = [event for event in events[:20_000] if not (is_its(event) and event.get("op") == "R")]
    is_alone = all(is_its(event) for event in forged if "client" in event)
    return any(each.rule == "certain leases" and (is_alone or not all(map(is_its, each.events)))
               for each in judge(forged, LIMITS).violations)


def count_failures(events, done):
    case = judge(events, LIMITS)
    tell(case)
    faults = collections.Counter(event["what"] for event in events if event["e"] == "fault")
    print("faults: " + ", ".join(f"{count} {what}" for what, count in sorted(faults.items())))
    if case.violations:
        with tempfile.NamedTemporaryFile("w", prefix="lq-clients-history-", delete=False) as file:
            file.writelines(json.dumps(event) + "\n" for event in events)
        print(f"FAILED: the history is in {file.name}")
    failed = int(bool(case.violations))
    for name, counts in done.items():
        print(f"{name}: " + ", ".join(f"{count} {what}" for what, count in sorted(counts.items())))
        if counts["acquired"] < SECONDS / 2 or not would_be_caught(events, name):
            print(f"FAILED: {name} did too little for a lie to show")
            failed += 1
    return failed


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="DRIVER")
    parser.add_argument("--seed", type=int, default=random.getrandbits(32))
    options = parser.parse_args()
    chosen = drivers(options.names)
    print(f"seed {options.seed}", flush=True)
    try:
        with Cluster() as cluster:
            events, done = asyncio.run(record(cluster, chosen, options.seed))
    except Wrong as wrong:
        print(f"FAILED: {wrong}\n0 passed, 1 failed")
        return 1
    failed = count_failures(events, done)
    print(f"{1 + len(done) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
