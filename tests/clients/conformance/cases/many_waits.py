"""The "bound the connections" rule: every wait reaches the server, however few connections the client may open."""

import asyncio
import collections
import os
import resource
from time import monotonic as now

from .quotas import CONNECTION_QUOTA

from tests.clients.conformance.case_fixture import Weight, case, until
from tests.clients.conformance.driver_process import Late, need

WAITING_CONNECTIONS = 64
IDLE_TIMEOUT = 10  # seconds for which an unused connection for waits stays open
BATCH = 100  # waits started or granted at a time, so that a driver with a thread per call keeps up


async def queue_and_grant(s, client, count):
    """Starts `count` waits, grants them once all have arrived, and returns the number of waits on each connection."""
    calls, waits = [], []
    s.on["A"] = waits.append
    s.serve("K")
    while len(calls) < count:
        calls += [client.acquire(f"job{len(calls) + i}", wait=240, lease=60) for i in range(BATCH)]
        await until(f"{len(calls)} waits have arrived", lambda: len(waits) >= len(calls) or any(call.word for call in calls))
        for call in calls:
            need(not call.word, f"a wait ended with {call.word}: {call.text!r}")
    granted = {}
    for first in range(0, count, BATCH):
        granted.update((request.key.decode(), s.grant(request)) for request in waits[first:first + BATCH])
        await until("the grants have been delivered", lambda: sum(bool(call.word) for call in calls) >= len(granted))
    for call in calls:
        need((await call.gives("ok"))["token"] == granted[call.asked["key"]], "a grant reached the wrong caller")
    need(len(waits) == count, f"{len(waits)} acquires arrived, not {count}")
    return collections.Counter(request.conn for request in waits)


@case("Thousands of waits are spread over about 64 connections", weight=Weight.HEAVY)
async def thousands(s):
    count = s.program.driver.entry.get("waits", 2000)
    await s.listen()
    loads = await queue_and_grant(s, await s.isolated_client(), count)
    # The client has a few connections for other requests, and avoids a connection while its pong is outstanding.
    need(len(s.connections) <= WAITING_CONNECTIONS + 8, f"the client opened {len(s.connections)} connections", Late)
    need(max(loads.values()) <= 4 * count / WAITING_CONNECTIONS, f"{max(loads.values())} waits share a connection", Late)


@case("Connections for waits are reused by the next waits, and close once they have been unused for 10 s")
async def reuse(s):
    def still_open():
        return [conn for conn in s.connections if not conn.closed]

    client, used = await s.start(), set()
    for turn in range(3):
        calls = [client.acquire(f"job{turn}/{i}", wait=30) for i in range(48)]
        waits = [await s.next("A") for _ in calls]
        used.update(request.conn for request in waits)
        for request in waits:
            s.grant(request)
        for call in calls:
            await call.gives("ok")
        await asyncio.sleep(0.4)  # A client may look for unused connections only now and then.
        need(used <= set(still_open()), f"the client closed {len(used - set(still_open()))} of {len(used)} connections for waits", Late)
    # Eight waits fit on a connection, and a client may take one of them for its other requests.
    need(len(used) <= 48 / 8 + 2, f"the waits used {len(used)} connections", Late)

    # One caller needs a connection for its waits and one for other requests. It must not keep the rest alive.
    s.serve("AR")
    ended = now()
    while len(still_open()) > 2:
        need(now() < ended + IDLE_TIMEOUT + 3, f"{len(still_open())} connections are still open", Late)
        await client.release(await client.acquire(wait=30).gives("ok")).gives("ok")
        await asyncio.sleep(0.4)


@case("When the process runs out of file descriptors, waits share the connections that exist")
async def out_of_descriptors(s):
    await s.listen()
    client = await s.isolated_client()
    await s.hold(client, key="other", wait=5)
    pid = client.program.process.pid
    most = len(os.listdir(f"/proc/{pid}/fd")) + 3
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (most, most))
    await queue_and_grant(s, client, 200)


@case("At the connection quota, waits share the connections that exist", servers=(1, 3), quota=(1, 3))
async def at_the_quota(s, servers, quota):
    def admit(conn):
        admitted = sum(each.is_established and not each.closed for each in conn.server.connections())
        return conn.complete_handshake() if admitted < quota else conn.end(CONNECTION_QUOTA)

    s.on_probe = admit
    await s.listen(servers)
    await queue_and_grant(s, await s.isolated_client(), 100)
    need(len(s.connections) < 200, "the client redialed without a pause")
