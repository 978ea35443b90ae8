"""Cancelling a call or closing a client must not leak a waiter, a lock or a connection."""

import asyncio

from tests.clients.conformance.case_fixture import Skipped, between, case, took, until
from tests.clients.conformance.driver_process import need


async def start(s, **traits):
    if not s.program.can_cancel:
        raise Skipped("the client cannot cancel a call")
    return await s.start(**traits)


async def stop(client, call, how="cancel"):
    """Ends a call with "cancel" or "close". Returns the results that the call may then have."""
    if how == "close":
        client.close()
        return "closed", "cancelled"
    if (await client.cancel(call)).word == "unsupported":
        raise Skipped("the client cannot cancel a call")
    return ("cancelled",)


@case("Cancelling a wait removes it from the queue and does not affect other waits")
async def one_of_several(s):
    client = await start(s)
    calls = [client.acquire(f"job{i}", wait=20) for i in range(4)]
    requests = sorted([await s.next("A") for _ in calls], key=lambda request: request.key)
    asked = client.cancel(calls[0])
    cancel = await s.next("C")
    need((cancel.conn, cancel.number, cancel.key) == (requests[0].conn, requests[0].number, b"job0"),
         "the cancel does not match the acquire")
    s.succeed(cancel)
    between("the call ended", (await calls[0].gives("cancelled")).ended - asked.began, 0, 0.1)
    for request, call in zip(requests[1:], calls[1:]):
        s.grant(request)
        await call.gives("ok")


@case("A grant that races with a cancellation is released", wait=(0, 20))
async def crossing_grant(s, wait):
    client = await start(s)
    call = client.acquire(wait=wait, keep=1)
    request = await s.next("A")
    await client.cancel(call)
    await until("C, or the end of the call", lambda: s.seen("C") or call.word)
    await s.expect_release(s.grant(request))
    await call.gives("cancelled", "unknown")


@case("Cancelling between the two steps of a long lease releases the lock")
async def between_steps(s):
    client = await start(s)
    call = client.acquire(wait=20, lease=1800)
    token = s.grant(await s.next("A"))
    renewal = await s.next("K")
    await client.cancel(call)
    await until("R, or the end of the call", lambda: s.seen("R") or call.word)
    s.succeed(renewal)
    await s.expect_release(token)
    await call.gives("cancelled", "unknown")


@case("Cancelling does not wait for a frozen server, and the connection is closed")
async def frozen_server(s):
    client = await start(s)
    call = client.acquire(wait=60)
    request = await s.next("A")
    request.conn.server.is_frozen = True
    asked = client.cancel(call)
    between("the call ended", (await call.gives("cancelled", "unknown")).ended - asked.began, 0, 0.5)
    await until("the connection is closed", lambda: request.conn.closed)


@case("An acquire that is cancelled before it is sent is never sent", wait=(0, 20))
async def unsent(s, wait):
    probed = []
    s.on_probe = probed.append
    client = await start(s)
    call = client.acquire(wait=wait)
    await until("the probe", lambda: probed)
    client.cancel(call)
    await call.gives("cancelled")
    probed[0].complete_handshake()
    await s.only(0, "A")


@case("Cancelling a completed call does not affect its lock")
async def too_late(s):
    s.serve("K")
    client = await start(s)
    lock = await s.hold(client, wait=5, lease=3, keep=1)
    await client.cancel(lock).gives("ok")
    await until("a renewal", lambda: s.seen("K"))
    await client.check(lock).gives("ok")
    await s.only(0, "R", 0)


@case("Whenever a call is cancelled, each grant reaches the caller or is released", wait=(0, 20))
async def at_any_moment(s, wait):
    granted, told = set(), set()
    s.on["A"] = lambda request: granted.add(s.grant(request))
    s.serve("R")
    client = await start(s)
    for i in range(40):
        call = client.acquire(f"job{i}", wait=wait)
        for _ in range(i % 10):
            await asyncio.sleep(0)
        await client.cancel(call)
        if (await call.gives("ok", "cancelled", "unknown")).word == "ok":
            told.add(call["token"])
    await until("exactly the unclaimed grants are released", lambda: granted - told == {each.number for each in s.seen("R")}, 5)


@case("Closing a client stops its waits, renewals and connections", server=("answers", "frozen"))
async def closing(s, server):
    s.serve("CKR")
    client = await s.start()
    await s.hold(client, key="other", lease=3, keep=1)
    call = client.acquire(wait=60)
    await s.next("A")
    s.servers[0].is_frozen = server == "frozen"
    took(await client.close(), 0, 2.5)
    await call.gives("closed", "unknown" if server == "frozen" else "cancelled")
    await until("all connections are closed", lambda: all(conn.closed for conn in s.connections), 2)
    await s.only(len(s.seen("P")), "P", 1.5)


@case("A grant that races with closing the client is released")
async def grant_crosses_closing(s):
    client = await s.start()
    call = client.acquire(wait=60)
    await s.next("A")
    closing = client.close()
    await s.expect_release(s.grant(await s.next("C", 3)))
    await call.gives("closed", "cancelled", "unknown")
    await closing.gives("ok")
