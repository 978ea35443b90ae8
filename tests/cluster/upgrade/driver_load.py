"""Runs conformance drivers against a cluster until standard input ends, and records a history for the checker.

The only argument is JSON: out, seed, addresses, and drivers, {name: entry as in a driver.json}.
"""

import asyncio
import collections
import contextlib
import itertools
import json
import random
import sys
from pathlib import Path

from tests.clients.conformance.case_fixture import together
from tests.clients.conformance.driver_process import Client, Driver, Program, need
from tests.clients.conformance.scripted_runs import due, never_starts, runs
from tests.clients.conformance.simulated_users import ANSWERS, LEASE, User, nanoseconds

HOUR = 3600
AT, DUE_MS = due(0)

_owners = itertools.count(1)


class HistoryFile:
    def __init__(self, file):
        self.file = file

    def append(self, event):
        self.file.write(json.dumps(event) + "\n")


class StrictUser(User):
    """A simulated client that never cancels and records every unknown acquire outcome, even one at the deadline."""

    def __init__(self, client, history, seed):
        super().__init__(client, history, collections.Counter(), random.Random(seed))

    async def acquire(self, key, limit, keep):
        wait = self.random.choice((0, 3))
        call = await self.client.acquire(key, wait=wait, lease=LEASE, limit=limit, keep=keep).gives("ok", "unknown", *ANSWERS)
        request = {"key": key, "owner": next(_owners)}
        self.put(call.began, "send", op="S", wait_ms=wait * 1000, lease_ms=LEASE * 1000, limit=limit, **request)
        if call.word == "ok":
            until = await self.client.claimed_until(call)
            self.put(call.ended, "recv", op="A", token=call["token"], until=nanoseconds(until), **request)
        elif call.word == "unknown":
            self.undecided("unknown")
        else:
            self.put(call.ended, "recv", op=ANSWERS[call.word], **request)
        return call


async def hold_throughout(client, finished):
    """Holds a semaphore with a long lease for the whole run. Then tests the client calls that StrictUser does not use."""
    name = client.program.driver.name
    lock = await client.acquire(name, lease=HOUR, limit=2).gives("ok")
    await finished
    holder = await client.who(name).gives("ok")
    need((holder["holders"], holder["limit"], holder.fields["name"].split()[-1]) == (1, 2, name), f"{name}: {holder.fields}")
    await client.acquire(name, verb="try").gives("none")
    await client.acquire(name, wait=1).gives("held")
    if client.program.can_cancel:
        waiting = client.acquire(name, wait=60)
        await client.cancel(waiting)
        await waiting.gives("cancelled")
    adopted = await client.adopt(lock["token"], name).gives("ok")
    await client.release(adopted).gives("ok")
    await client.renew(lock).gives("lost")


def pool_for(drivers):
    """Returns items for two grants to each driver, and one between those for test_programs.py to reserve."""
    return [f"gpu{n}" for n in range(2 * len(drivers) + 1)]


async def share_pool(client, items, taken, finished):
    """Holds an item of a short list throughout. At the end, takes one of the whole list, and meets a reservation."""
    first = await client.acquire("gpus", items=items[: len(items) // 2], lease=HOUR).gives("ok")
    await finished
    second = await client.acquire("gpus", items=items, lease=HOUR).gives("ok")
    await client.renew(first, lease=HOUR).gives("ok")
    taken += [first.fields["item"], second.fields["item"]]
    need(len(set(taken)) == len(taken) and items[len(items) // 2] not in taken, f"the drivers got {taken}")
    await client.acquire("frozen").gives("held")
    holder = await client.who("frozen").gives("ok")
    need("no deployments" in holder.fields["name"], f"{client.program.driver.name}: {holder.fields}")


async def schedule(client, names, finished):
    """Runs a daily job and a timer's, and fails another. At the end, skips the jobs of all drivers in `names`, and takes over its own
    failure."""
    name, any_time = client.program.driver.name, client.program.driver.entry["any_time"]
    await runs(client.scheduled(f"timer/{name}", at=any_time))
    await runs(client.scheduled(f"done/{name}", at=AT))
    first = await runs(client.scheduled(f"failed/{name}", at=AT, job="fail"), "failed")
    await finished
    for other in names:
        await never_starts(client.scheduled(f"done/{other}", at=AT), "none")
        await never_starts(client.scheduled(f"timer/{other}", at=any_time), "none")
    await never_starts(client.scheduled(f"failed/{name}", at=AT), "unfinished")
    second = await runs(client.scheduled(f"failed/{name}", at=AT, take_over=1))
    need((first["launched"], second["launched"], second["attempt"]) == (DUE_MS, DUE_MS, 2), f"{name}: {first} was taken over as {second}")


async def record(out, seed, addresses, drivers):
    stdin = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(stdin), sys.stdin)
    finished = asyncio.create_task(stdin.read())
    seeds, jobs, taken = random.Random(seed), [], []
    schedulers = [name for name, entry in drivers.items() if entry["scheduled"]]
    async with contextlib.AsyncExitStack() as stack:
        history = HistoryFile(stack.enter_context(open(out, "w", encoding="ascii")))
        for name, entry in drivers.items():
            program = await stack.enter_async_context(Program(Driver(name, Path(out).parent, entry)))
            client = await Client(program).open(map(tuple, addresses), name=name)
            jobs += [StrictUser(client, history, seeds.random()).live(way, finished.done) for way in (User.hurry, User.linger)]
            jobs += [hold_throughout(client, finished), share_pool(client, pool_for(drivers), taken, finished)]
            if name in schedulers:
                jobs.append(schedule(client, schedulers, finished))
        print("started", flush=True)
        await together(jobs)


if __name__ == "__main__":
    asyncio.run(record(**json.loads(sys.argv[1])))
