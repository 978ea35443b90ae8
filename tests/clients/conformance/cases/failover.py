"""Server selection, and failover when the current server freezes or disappears."""

import asyncio
import statistics

from .claims import granted, next_attempt

from tests.clients.conformance.case_fixture import REQUEST_TIMEOUT, between, case, sleep_until, took, until
from tests.clients.conformance.driver_process import Late, need
from tests.support import frames


@case("Clients choose their first server at random")
async def spread(s):
    s.serve("A")
    await s.listen(4)
    for _ in range(14):  # The chance that all 14 pick the same server is 1 in 67 million.
        await (await s.client()).acquire().gives("ok")
        if len({request.conn.server for request in s.seen("A")}) > 1:
            return
    need(False, "all clients went to the same server")


@case("A working connection is reused, and is not pinged while the client has nothing to send", wait=(0, 5))
async def stays(s, wait):
    s.serve("AR")
    client = await s.start(3)
    for _ in range(10):
        await client.release(await client.acquire(wait=wait).gives("ok")).gives("ok")
    need(len({request.conn for request in s.seen("A") + s.seen("R")}) <= (2 if wait else 1), "the client used too many connections", Late)
    need(len({request.number for request in s.seen("A")}) == 10, "an owner was used twice")
    await s.only(len(s.seen("P")), "P", 3)


@case("A wait leaves a frozen server after 7 s although no other is ready, and continues when one is")
async def frozen_wait(s):
    call = (await s.start()).acquire(wait=60)
    first = await s.next("A")
    s.servers[0].is_frozen = True
    between("the connection was closed", await until("the connection is closed", lambda: first.conn.closed) - first.at, 5, 7.5)
    s.servers[0].is_frozen = False
    await granted(s, call, await next_attempt(s, first))


@case("A wait continues on its connection after a stall of its only server")
async def pause_of_the_server(s):
    call = (await s.start()).acquire(wait=60)
    request = await s.next("A")
    s.servers[0].reads_after = 60
    request.conn.transport.pause_reading()
    await sleep_until(request.at + 4.5)
    request.conn.transport.resume_reading()
    await sleep_until(request.at + 8)
    await s.only(1, "A", 0)
    await granted(s, call, request)


@case("A release or renewal is retried when its connection breaks", kind="RK", servers=(1, 2))
async def repeated(s, kind, servers):
    call = await s.start_call(await s.start(servers), kind)
    request = await s.next(kind)
    s.serve(kind)
    request.conn.cut()
    took(await call.gives("ok"), 0, 1)


@case("A resent release that finds its lock gone succeeds, because the lease was live")
async def released_by_first_attempt(s):
    call = await s.start_call(await s.start(2), "R")
    (await s.next("R")).conn.cut()
    s.answer(await s.next("R"), "N")
    await call.gives("ok")


@case("A release or renewal moves to another server after a third of its timeout", kind="RK")
async def moved(s, kind):
    call = await s.start_call(await s.start(2), kind)
    first = await s.next(kind)
    first.conn.server.is_frozen = True
    second = await s.next(kind)
    between("it was sent again", second.at - first.at, 0.5, REQUEST_TIMEOUT / 3)
    s.succeed(second)
    await call.gives("ok")


@case("An unanswered release or renewal is unknown, even if its retries are refused", kind="RK", later=("silence", "F4"))
async def unanswered(s, kind, later):
    call = await s.start_call(await s.start(2), kind)
    request = await s.next(kind)
    if later == "F4":
        s.on[kind] = lambda request: s.fail(request, frames.NO_LEADER)
        request.conn.cut()
    took(await call.gives("unknown"), 0, REQUEST_TIMEOUT)


@case("A request that every server refuses for lack of a leader is reported as unavailable", kind="RKW")
async def no_leader(s, kind):
    call = await s.start_call(await s.start(2), kind)
    s.on[kind] = lambda request: s.fail(request, frames.NO_LEADER)
    await s.expect_refused(call)


@case("With wait 0, a cluster without a leader is unavailable at once, and is used again when it has one")
async def leader_returns(s):
    s.on["A"] = lambda request: s.grant(request) if request.conn.server.ready else s.fail(request, frames.NO_LEADER)
    client = await s.start(3, ready=0)
    took(await client.acquire(verb="try").gives("unavailable"), 0, 1)
    s.servers[2].announce(1)
    await asyncio.sleep(0.5)
    await client.acquire().gives("ok")


@case("Servers that drop connections are redialed with backoff, however many calls are waiting")
async def no_storm(s):
    s.on_probe = lambda conn: conn.cut()
    client = await s.start(2)
    for call in [client.acquire(f"job{i}", wait=3) for i in range(16)]:
        await call.gives("unavailable")
    need(4 <= len(s.connections) <= 100, f"{len(s.connections)} connections in 3 s", Late)


@case("When a server shuts down, all its waits move to another server")
async def planned_stop(s):
    client = await s.start(2)
    calls = [client.acquire(f"job{i}", wait=20) for i in range(12)]
    requests = [await s.next("A") for _ in calls]
    # If a connection is slow to open, the client also dials the other server, and may send some waits there.
    server = statistics.mode(request.conn.server for request in requests)
    granted, *rest = [request for request in requests if request.conn.server is server]
    for request in requests:
        if request.conn.server is not server:
            s.grant(request)
    s.serve("A")
    server.announce(0)
    s.grant(granted)
    for request in rest[::2]:
        s.fail(request, frames.STOPPING)
    for conn in server.connections():
        conn.end(frames.SHUTTING_DOWN)
    for call in calls:
        await call.gives("ok")
    await s.only(len(calls) + len(rest), "A")
