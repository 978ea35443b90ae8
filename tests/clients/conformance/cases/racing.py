"""The "race connections" rule: servers that accept connections but never respond must not fail an acquire of a free key."""

import asyncio

from tests.clients.conformance.case_fixture import case, until
from tests.clients.conformance.driver_process import Late, need


def freeze_first(s, count):
    """Makes the first `count` servers that the client dials ignore their probes."""
    def on_probe(conn):
        if conn.server not in list(dict.fromkeys(each.server for each in s.connections))[:count]:
            conn.complete_handshake()
    s.on_probe = on_probe


@case("A frozen server among three does not fail a short wait", wait=(0, 0.9, 2))
async def one_frozen(s, wait):
    freeze_first(s, 1)
    s.serve("A")
    await (await s.start(3)).acquire(wait=wait).gives("ok")
    await s.only(1, "A", 0)


@case("The stagger shrinks so that every address is tried in the first half of the wait", wait=(0, 1.8))
async def all_but_one_frozen(s, wait):
    freeze_first(s, 9)
    s.serve("A")
    await (await s.start(10)).acquire(wait=wait).gives("ok")
    await s.only(1, "A", 0)


@case("A short wait speeds up the race that a long wait has started")
async def shortest_wait_counts(s):
    freeze_first(s, 11)
    s.serve("A")
    client = await s.start(12)
    patient = client.acquire("other", wait=60)
    await until("the first connection", lambda: s.connections)
    await client.acquire(wait=1.8).gives("ok")
    await patient.gives("ok")


@case("An earlier attempt stays in the race, and wins if it is the first to respond", wait=(0, 8))
async def slow_server_wins(s, wait):
    probed = []
    s.on_probe = probed.append
    s.serve("A")
    call = (await s.start(3)).acquire(wait=wait)
    await until("a probe at every server", lambda: len({conn.server for conn in probed}) == 3)
    probed[0].complete_handshake()
    await call.gives("ok")


@case("The winner of a race is dialed first the next time")
async def winner_is_remembered(s):
    freeze_first(s, 2)
    client = await s.start(3)
    winner = (await s.hold(client)).request.conn.server
    before = len(s.connections)
    calls = [client.acquire(f"job{i}", wait=20) for i in range(9)]  # Nine waits need a new connection.
    for request in [await s.next("A") for _ in calls]:
        s.grant(request)
    for call in calls:
        await call.gives("ok")
    need(s.connections[before].server is winner, "the client dialed a frozen server first", Late)


@case("A server that responds at once is the only one dialed")
async def no_race_without_need(s):
    await s.hold(await s.start(3))
    await asyncio.sleep(0.5)
    need(len({conn.server for conn in s.connections}) == 1, "the client dialed other servers", Late)
