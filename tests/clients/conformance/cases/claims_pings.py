"""The "ping while you wait" rule: a waiting claim or a release leaves a server that is in doubt, but only for one that is ready."""

import asyncio
from time import monotonic as now

from .claims import abandoned, granted, next_attempt, other_server, unknown
from .stalls import stall

from tests.clients.conformance.case_fixture import between, case, sleep_until, until
from tests.clients.conformance.driver_process import Failure, Late, need
from tests.support import frames

PING_AFTER = DOUBT_AFTER = 1  # seconds
EARLY_PING_AFTER, EARLY_DOUBT_AFTER = 0.25, 0.5  # seconds
STAGGER = 0.25  # seconds; a race may begin with the doubted address


def pings_after(s, request):
    return [ping for ping in s.seen("P") if ping.conn is request.conn and ping.at >= request.at]


async def held_back_ping(s, request, which="later"):
    """Returns the next ping on the connection of `request`, or the next after the early one, without responding to it."""
    if which == "later":
        await until("the early ping", lambda: pings_after(s, request))
    pings = []
    s.on_ping = lambda ping: pings.append(ping) if ping.conn is request.conn else s.pong(ping)
    await until("a ping", lambda: pings)
    s.on_ping = s.pong
    return pings[0]


async def stayed(s, call, request):
    await asyncio.sleep(0.3)
    await s.only(1, "A", 0)
    need(not request.conn.closed, "the client closed the connection of its wait", Late)
    await granted(s, call, request)


@case("A waiting claim pings each second, and stops when it is granted")
async def each_second(s):
    call = (await s.start(2)).acquire(wait=20, lease=60)
    request = await s.next("A")
    await sleep_until(request.at + 3.5)
    times = [each.at for each in s.requests if each.conn is request.conn and each.at >= request.at] + [now()]
    between("a ping came", max(after - before for before, after in zip(times, times[1:])), 0, PING_AFTER)
    need(len(times) - 2 <= 4, f"{len(times) - 2} pings in 3.5 s", Late if len(times) < 12 else Failure)
    await stayed(s, call, request)
    await s.expect_silence(1.5)


@case("A wait leaves a server that is in doubt for one that is ready, and avoids its other connections", how=("frozen", "not_ready"))
async def leaves(s, how):
    client = await s.start(2)
    await s.hold(client, key="other")
    call = client.acquire(wait=20)
    first = await s.next("A")
    await until("the early ping", lambda: pings_after(s, first))
    began = now()
    if how == "frozen":
        first.conn.server.is_frozen = True
    else:
        first.conn.server.announce(0)
    second = await next_attempt(s, first)
    need(second.conn.server is not first.conn.server, "the next attempt went to the server that is in doubt")
    await granted(s, call, second)
    await until("the connection is closed", lambda: first.conn.closed, 1)
    between("the next attempt came", second.at - began, DOUBT_AFTER, DOUBT_AFTER + (PING_AFTER + STAGGER) * (how == "frozen"))
    await s.only(0, "Z")


@case("A new wait or a release leaves a frozen server after an early ping", kind="AR")
async def early_ping(s, kind):
    call = await s.start_call(await s.start(2), kind)
    first = await s.next(kind)
    first.conn.server.is_frozen = True
    second = await s.next(kind)
    need(second.conn.server is not first.conn.server, "the request was resent to the frozen server")
    between("the request moved", second.at - first.at, EARLY_PING_AFTER + EARLY_DOUBT_AFTER, EARLY_PING_AFTER + EARLY_DOUBT_AFTER)
    s.succeed(second)
    await call.gives("ok")


@case("A release stays on a server that responds to the early ping, or while no other responds sooner", slow=("commit", "network"))
async def early_ping_stays(s, slow):
    call = await s.start_call(await s.start(2), "R")
    release = await s.next("R")
    for server in s.servers:
        server.is_frozen = slow == "network"
    await sleep_until(release.at + 1.1)
    for server in s.servers:
        server.is_frozen = False
    s.succeed(release)
    await call.gives("ok")
    need(len(s.seen("R")) == 1, "the release was resent", Late)


@case("After a slow pong, the early ping is allowed four times as long")
async def early_ping_adapts(s):
    s.serve("AK")
    client = await s.start(2)
    locks = [await client.acquire(key).gives("ok") for key in "ab"]
    for lock, delay in zip(locks, (0.4, 0.9)):
        s.on_ping = lambda ping, delay=delay: asyncio.get_running_loop().call_later(delay, s.pong, ping)
        call = client.release(lock)
        release = await s.next("R")
        await sleep_until(release.at + EARLY_PING_AFTER + delay + 0.1)
        need(not s.inbox, "the release was resent", Late)
        s.succeed(release)
        await call.gives("ok")


@case("A client with one address does not doubt its server early")
async def early_ping_alone(s):
    call = (await s.start()).acquire(wait=20)
    request = await s.next("A")
    request.conn.is_mute = True
    await sleep_until(request.at + 1.1)
    request.conn.is_mute = False
    need(not request.conn.closed, "the client closed the connection of its wait", Late)
    await granted(s, call, request)


@case("All waits of a dead connection move to a new connection to the same server")
async def dead_connection(s):
    client = await s.start()
    calls = [client.acquire(f"job{i}", wait=20) for i in range(3)]
    attempts = [await s.next("A") for _ in calls]
    for request in attempts:
        request.conn.is_mute = True
    s.serve("AK")
    for call in calls:
        await call.gives("ok")
    later = s.seen("A")[3:]
    need(sorted((each.claim, each.attempt) for each in later) == sorted((each.claim, 2) for each in attempts),
         f"the next attempts were {list(map(str, later))}")
    between("the last attempt came", later[-1].at - attempts[-1].at, 0, PING_AFTER + DOUBT_AFTER + STAGGER)


@case("A wait stays on a server that is in doubt while no other is ready", how=("frozen", "not_ready"), other=("down", "not_ready"))
async def stays(s, how, other):
    call = (await s.start(2)).acquire(wait=20)
    request = await s.next("A")
    server = request.conn.server
    if other == "down":
        other_server(s, request).crash()
    else:
        other_server(s, request).announce(0)
    if how == "frozen":
        server.reads_after = 60
        for conn in server.connections():
            conn.transport.pause_reading()
    else:
        server.announce(0)
    await sleep_until(request.at + PING_AFTER + DOUBT_AFTER + 1.2)
    need(len(s.connections) < 100, "the client retried without a pause")
    # Only the connection of the wait recovers at first, so that it wins the race.
    if how == "frozen":
        request.conn.transport.resume_reading()
    else:
        request.conn.send(frames.info(1, server.level))
    await asyncio.sleep(0.3)
    server.ready, server.reads_after = 1, 0
    await stayed(s, call, request)


@case("A wait stays on a server that is late or not ready for less than a second", how=("late_pong", "not_ready"))
async def brief_trouble(s, how):
    call = (await s.start(2)).acquire(wait=20)
    request = await s.next("A")
    if how == "late_pong":
        ping = await held_back_ping(s, request)
        await sleep_until(ping.at + 0.4)
        s.pong(ping)
    else:
        request.conn.server.announce(0)
        await asyncio.sleep(0.4)
        request.conn.server.announce(1)
    await asyncio.sleep(DOUBT_AFTER)
    await stayed(s, call, request)


@case("On a slow link, a pong may take four times the round trip of the probe", which=("early", "later"))
async def slow_link(s, which):
    call = (await s.start(2, reads_after=0.7)).acquire(wait=20)
    request = await s.next("A")
    for server in s.servers:
        server.reads_after = 0
    ping = await held_back_ping(s, request, which)
    await sleep_until(ping.at + 1.8)
    s.pong(ping)
    await stayed(s, call, request)


@case("A client that was stopped reads its socket before it doubts a server", which=("early", "later"))
async def stopped_before_the_pong(s, which):
    await s.listen(2)
    client = await s.isolated_client()
    call = client.acquire(wait=20)
    request = await s.next("A")
    ping = await held_back_ping(s, request, which)
    await stall(client, 2.5, lambda: s.pong(ping))
    await asyncio.sleep(0.5)
    await stayed(s, call, request)


@case("A client that was stopped finds that its waiter left the queue, and continues; nothing was unknown")
async def stopped_and_silent(s):
    await s.listen(2)
    client = await s.isolated_client()
    call = client.acquire(wait=20)
    first = await s.next("A")
    await held_back_ping(s, first)
    await stall(client, 3, lambda: s.fail(first, frames.SILENT))
    s.answer(await next_attempt(s, first), "B")
    await call.gives("busy")
    await s.only(0, "Z")


@case("A client that was stopped past its deadline treats F 15 as a timeout", earlier=("none", "unknown"))
async def stopped_past_the_deadline(s, earlier):
    del s.on["Z"]
    await s.listen(2)
    client = await s.isolated_client()
    call = client.acquire(wait=3)
    request = await s.next("A")
    if earlier == "unknown":
        request.conn.cut()
        request = await next_attempt(s, request)
    await stall(client, 3.5, lambda: s.fail(request, frames.SILENT))
    if earlier == "unknown":
        await unknown(s, call)
        s.succeed(await abandoned(s, request))
    else:
        await call.gives("held")
        await s.only(0, "Z")
    await s.only(request.attempt, "A", 0)
