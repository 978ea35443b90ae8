"""The "hold many locks" rule. What 100,000 locks cost is a matter for the benchmarks."""

import asyncio
from time import monotonic as now

from .leases import still_held

from tests.clients.conformance.case_fixture import Weight, case, sleep_until, until
from tests.clients.conformance.driver_process import need
from tests.support import frames

WATCHES_MAX = 512  # for early notice, per client
SET = 64  # keys


async def hold_sets(client, count, lease):
    calls = [client.acquire_all([f"shard/{i}/{k}" for k in range(SET)], wait=10, lease=lease, keep=1) for i in range(count)]
    return [await call.gives("ok") for call in calls]


@case("A client watches at most 512 locks, and the others take the watches that become free", weight=Weight.HEAVY)
async def watches_are_capped(s):
    s.serve("AKR")
    s.on["O"] = lambda watch: None  # An event would only cause a renewal.
    client = await s.start()
    sets = await hold_sets(client, WATCHES_MAX // SET + 1, lease=60)
    await until("the watches", lambda: len(s.watches()) >= SET)
    # A first watch that is merely late would look like one that took a free watch.
    await until("the last watch", lambda: len(s.watches()) >= WATCHES_MAX or now() > s.seen("O")[-1].at + 3)
    await sleep_until(max(each.ended for each in sets) + 1.3)
    count, watched = len(s.watches()), {each.key for each in s.watches()}
    need(count <= WATCHES_MAX, f"the client watches {count} locks")
    # The sets were acquired concurrently, so each may be watched only in part.
    freed, released = max(((sum(key.encode() in watched for key in each.asked["keys"]), each) for each in sets), key=lambda pair: pair[0])
    await client.release(released).gives("ok")
    await until("other locks take the free watches", lambda: len({each.key for each in s.watches()} - watched) >= freed, 3)


@case("The watches of locks make room for an observer that the server refuses", locks=(6, 12))
async def room_for_observers(s, locks):
    def admit(watch):
        return s.fail(watch, frames.MAX_WATCHES) if len(s.watches()) > 6 else s.succeed(watch)

    s.serve("AKR")
    s.on["O"] = admit
    client = await s.start()
    held = [await client.acquire(f"shard/{i}", lease=60, keep=1).gives("ok") for i in range(locks)]
    await until("the watches", lambda: len(s.seen("O")) >= 6)
    await sleep_until(held[-1].ended + 1.3)
    for key in "ab":
        await client.observe(key).notice(0)
    await asyncio.sleep(0.5)
    need(len(s.seen("O")) < 60, "the client retried its watches without a pause")
    for lock in held:
        await still_held(client, lock)


@case("Many locks survive the end of their server, on few connections", how=("crash", "stop"))
async def server_ends(s, how):
    s.serve("AKR")
    client = await s.start(2)
    sets = await hold_sets(client, 2, lease=5)
    await until("the watches", lambda: len(s.watches()) >= SET)
    server, opened = s.watches()[0].conn.server, len(s.connections)
    if how == "stop":
        server.announce(frames.EXPIRED)
        for conn in server.connections():
            conn.end(frames.SHUTTING_DOWN)
    server.crash()
    await asyncio.sleep(5)
    for each in sets:
        await still_held(client, each)
    need(len(s.connections) - opened < 20, f"the client opened {len(s.connections) - opened} connections")
