"""The "bound the connections" rule: every wait reaches the server, however few connections the client may open."""

import collections
import os
import resource

from .quotas import CONNECTION_QUOTA

from tests.clients.conformance.case_fixture import case, until
from tests.clients.conformance.driver_process import Late, need

WAITING_CONNECTIONS = 64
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


@case("Thousands of waits are spread over about 64 connections", is_heavy=True)
async def thousands(s):
    count = s.program.driver.entry.get("waits", 2000)
    await s.listen()
    loads = await queue_and_grant(s, await s.isolated_client(), count)
    # The client has a few connections for other requests, and avoids a connection while its pong is outstanding.
    need(len(s.connections) <= WAITING_CONNECTIONS + 8, f"the client opened {len(s.connections)} connections", Late)
    need(max(loads.values()) <= 4 * count / WAITING_CONNECTIONS, f"{max(loads.values())} waits share a connection", Late)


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
