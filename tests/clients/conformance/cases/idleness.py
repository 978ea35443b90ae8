"""The "probe after idleness" rule: a connection that died while it was idle must not make an acquire unknown."""

import asyncio

from tests.clients.conformance.case_fixture import case, until
from tests.clients.conformance.driver_process import Late, need

IDLE = 1  # seconds without input after which a connection is pinged before an acquire
FATES = {  # name -> (number of servers, what happens to each idle connection)
    "frozen": (2, lambda conn: setattr(conn.server, "is_frozen", True)),
    "dropped": (1, lambda conn: setattr(conn, "is_mute", True)),
    "reset": (1, lambda conn: setattr(conn, "is_forgotten", True)),
}


async def idle_client(s, servers=1, wait=0):
    """Returns a client whose connections have been idle for longer than IDLE, and a lock that it holds."""
    s.serve("AKR")
    client = await s.start(servers)
    lock = await client.acquire("other", wait=wait).gives("ok")
    await asyncio.sleep(IDLE + 0.5)
    return client, lock


def start_call(client, lock, kind):
    return client.who() if kind == "W" else client.release(lock) if kind == "R" else client.renew(lock)


def strike(s, fate):
    for conn in [each for each in s.connections if each.server is s.seen("A")[0].conn.server]:
        FATES[fate][1](conn)


@case("An acquire of a free key succeeds although the idle connection has died", fate=FATES, wait=(0, 1.5))
async def dead_connection(s, fate, wait):
    client, _ = await idle_client(s, FATES[fate][0], wait)
    strike(s, fate)
    await client.acquire(wait=wait).gives("ok")
    await s.only(2, "A", 0)


@case("An acquire that is held back until its deadline is definitely not granted")
async def no_other_server(s):
    client, _ = await idle_client(s, wait=1)
    strike(s, "frozen")
    await client.acquire(wait=1).gives("unavailable")
    await s.only(1, "A", 0)


@case("One ping serves all acquires, and they use the old connection if its pong is the first response")
async def one_ping_for_all(s):
    client, _ = await idle_client(s)
    held_back = []
    s.on_ping, s.on_probe = held_back.append, lambda conn: None
    calls = [client.acquire(f"job{i}") for i in range(6)]
    await until("a ping", lambda: held_back)
    await s.only(1, "A")
    need(len(held_back) == 1, f"the client sent {len(held_back)} pings", Late)
    s.pong(held_back[0])
    for call in calls:
        await call.gives("ok")


@case("A release, renewal or query does not wait for a pong", kind="RKW")
async def not_held_back(s, kind):
    client, lock = await idle_client(s)
    s.on_ping = s.on_probe = lambda unused: None
    await start_call(client, lock, kind).gives("ok")


@case("A release, renewal or query is resent if the idle connection has died", kind="RKW", fate=("frozen", "reset"))
async def resent(s, kind, fate):
    client, lock = await idle_client(s, FATES[fate][0])
    s.on[kind] = lambda request: None if request.conn.server.is_frozen else s.succeed(request)
    strike(s, fate)
    await start_call(client, lock, kind).gives("ok")


@case("A connection in use is not pinged")
async def busy_connection(s):
    s.serve("A")
    client = await s.start()
    for i in range(10):
        await client.acquire(f"job{i}").gives("ok")
        await asyncio.sleep(0.25)
    for before, request in zip(s.requests, s.requests[1:]):
        is_early = request.op == "P" and before.kind == "A" and request.at - before.at < 0.9 * IDLE
        need(not is_early, f"the client sent a ping {request.at - before.at:.2f} s after an acquire", Late)
