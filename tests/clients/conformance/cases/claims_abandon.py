"""The "abandon what stays unknown" rule."""

import asyncio

from .cancelling import stop
from .claims import SETBACKS, abandoned, next_attempt, unknown
from .releases import OUTAGE

from tests.clients.conformance.case_fixture import between, case, sleep_until, until
from tests.clients.conformance.driver_process import need
from tests.support import frames


async def unknown_attempt(s, servers=2, **fields):
    """Returns a client whose acquire has ended as unknown, and the attempt. The case must respond to Z."""
    del s.on["Z"]
    client = await s.start(servers)
    call = client.acquire(**fields)
    attempt = await s.next("A")
    attempt.conn.cut()
    await unknown(s, call)
    return client, attempt


@case("An abandon is resent to a ready server until it has a response", how=("reset", "F4", "F5", "E6", "frozen"))
async def resent(s, how):
    _, attempt = await unknown_attempt(s)
    first = await abandoned(s, attempt)
    if how == "frozen":
        first.conn.server.is_frozen = True
    else:
        SETBACKS[how](first)
    second = await abandoned(s, attempt)
    need(second.conn.server.ready, "the abandon went to the server that is not ready")
    s.succeed(second)


@case("Z, F 1, F 2 and F 3 end an abandon, and the client is idle again", answer=("Z", "F1", "F2", "F3"))
async def ended(s, answer):
    _, attempt = await unknown_attempt(s)
    request = await abandoned(s, attempt)
    request.conn.send(frames.answer(request, "Z") if answer == "Z" else frames.failure(request, int(answer[1])))
    await s.only(1, "Z", 0.5)
    await s.expect_silence(2)


@case("An abandon is resent with backoff through an outage that is longer than the lease", how=("crash", "F4"))
async def outlasts_lease(s, how):
    _, attempt = await unknown_attempt(s, servers=1, lease=2)
    first = await abandoned(s, attempt)
    if how == "crash":
        s.servers[0].crash()
    else:
        s.on["Z"] = SETBACKS["F4"]
        s.fail(first, frames.NO_LEADER)
    await sleep_until(attempt.at + OUTAGE)
    need(len(s.seen("Z")) + len(s.connections) < 200, "the client retried without a pause")
    s.on.pop("Z", None)
    s.servers[0].is_down = False
    s.servers[0].announce(1)
    s.succeed(await abandoned(s, attempt))


@case("An abandon without a response delays no call")
async def in_the_background(s):
    client, attempt = await unknown_attempt(s)
    request = await abandoned(s, attempt)
    lock = await s.hold(client)
    need(lock.request.claim != attempt.claim, "a claim was used for two calls")
    between("the acquire ended", lock.ended - lock.began, 0, 0)
    s.succeed(request)


@case("An attempt whose cancel gets no response is abandoned", why=("deadline", "cancel", "close"))
async def unanswered_cancel(s, why):
    del s.on["Z"]
    client = await s.start(2)
    call = client.acquire(wait=1 if why == "deadline" else 20)
    attempt = await s.next("A")
    results = () if why == "deadline" else await stop(client, call, why)
    s.succeed(await abandoned(s, attempt))
    await call.gives("unknown", *results)
    await s.only(1, "A", 0)


@case("A grant that races with ending the call is released or abandoned", how=("cancel", "close"))
async def crossing_grant(s, how):
    s.serve("R")
    client = await s.start()
    call = client.acquire(wait=20)
    attempt = await s.next("A")
    results = await stop(client, call, how)
    await until("C or Z", lambda: s.seen("C") or s.seen("Z"))
    token = s.grant(attempt)
    await call.gives("unknown", *results)
    await until("R or Z", lambda: any(each.number == token for each in s.seen("R")) or s.seen("Z"))


@case("Closing the client awaits a pending abandon, and resends it")
async def close_awaits(s):
    client, attempt = await unknown_attempt(s)
    first = await abandoned(s, attempt)
    closing = client.close()
    await asyncio.sleep(0.2)
    need(closing.word is None or closing.ended > closing.began + 1, "close did not await the abandon")
    first.conn.cut()
    s.succeed(await abandoned(s, attempt))
    await closing.gives("ok")


@case("Closing the client abandons a wait that follows an unknown attempt")
async def close_abandons(s):
    del s.on["Z"]
    s.serve("C")
    client = await s.start()
    call = client.acquire(wait=20)
    first = await s.next("A")
    first.conn.cut()
    second = await next_attempt(s, first)
    closing = client.close()
    s.succeed(await abandoned(s, second))
    await closing.gives("ok")
    await call.gives("closed", "cancelled", "unknown")


@case("Closing the client does not wait long for an abandon that gets no response")
async def close_is_bounded(s):
    client, attempt = await unknown_attempt(s)
    await abandoned(s, attempt)
    closing = await client.close()
    between("close ended", closing.ended - closing.began, 0, 5)
    await until("all connections are closed", lambda: all(conn.closed for conn in s.connections), 2)
