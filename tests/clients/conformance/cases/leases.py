"""How long a client claims a lock, how it renews the lock, and how it reports a loss.

A client counts its lease from when it sent the request. Its claim must therefore end before `request.at`, the arrival
time, plus the lease.
"""

import asyncio
import signal
from time import monotonic as now

from tests.clients.conformance.case_fixture import MAX_CLAIMED_FRACTION, between, case, sleep_until, until
from tests.clients.conformance.driver_process import Failure, Late, need
from tests.support import frames


async def counts_from(client, lock, request):
    over = await client.claimed_until(lock) - (request.at + MAX_CLAIMED_FRACTION * request.lease)
    need(over <= 0.005, f"the client claims the lock for {over:.3f} s too long")
    need(over >= -0.25 * request.lease - 0.5, "the client claims far less than the lease", Late)


async def lost(client, lock):
    """Waits for the loss to be reported and returns its time. Checks that it is reported once and that the lock stays lost."""
    losses = await until("the loss is reported", lambda: client.losses(lock), kind=Failure)  # No stall excuses a missed loss.
    await client.check(lock).gives("lost")
    await asyncio.sleep(0.3)
    need(len(losses) == 1, "the loss was reported twice")
    return losses[0]


async def still_held(client, lock):
    await client.check(lock).gives("ok")
    need(not client.losses(lock), "a loss was reported")


@case("A lease is counted from the send time, minus a margin for clock error", kind="AK", lease=(8, 200))
async def from_the_send(s, kind, lease):
    client = await s.start()
    lock = client.acquire(lease=lease) if kind == "A" else await s.hold(client, lease=5)
    call = lock if kind == "A" else client.renew(lock, lease)
    request = await s.next(kind)
    await asyncio.sleep(1.3)
    s.serve("K")
    s.succeed(request)
    await call.gives("ok")
    await counts_from(client, lock, (s.seen("K") or [request])[-1])


@case("Without renewal a lock expires by the client's clock")
async def runs_out(s):
    client = await s.start()
    lock = await s.hold(client, lease=2)
    await still_held(client, lock)
    await sleep_until(lock.request.at + MAX_CLAIMED_FRACTION * 2 + 0.005)
    await client.check(lock).gives("lost")
    await s.only(0, "K", 0)


@case("After a wait longer than the lease, the acquire succeeds only if a renewal is confirmed", answer=("K", "N", "none"))
async def long_wait(s, answer):
    client = await s.start()
    call = client.acquire(wait=10, lease=2)
    request = await s.next("A")
    await asyncio.sleep(2.1)
    s.serve("R")
    s.grant(request)
    renewal = await s.next("K", 2)
    if answer != "none":
        s.answer(renewal, answer)
    if answer == "K":
        await counts_from(client, await call.gives("ok"), renewal)
    else:
        await call.gives("unknown", "lost")


@case("A lock is renewed at about a third of its lease, until it is released", lease=(3, 2.5))
async def renewed(s, lease):
    s.refuse_watches()
    s.serve("KR")
    client = await s.start()
    lock = await s.hold(client, lease=lease, keep=1)
    await until("four renewals", lambda: len(s.seen("K")) >= 4)
    for before, renewal in zip([lock.request] + s.seen("K"), s.seen("K")):
        need(renewal.number == lock["token"] and renewal.lease == lease, f"unexpected renewal: {renewal}")
        between("a renewal came", renewal.at - before.at, lease / 6, lease / 3)
    await still_held(client, lock)
    await client.release(lock).gives("ok")
    await client.check(lock).gives("lost")
    await s.only(len(s.seen("K")), "K", lease)
    need(not client.losses(lock), "a loss was reported after the release")


@case("A NOT_HELD response to a renewal is reported as a loss immediately")
async def taken_away(s):
    client = await s.start()
    lock = await s.hold(client, lease=5, keep=1)
    renewal = await s.next("K")
    s.answer(renewal, "N")
    between("the loss was reported", await lost(client, lock) - renewal.at, 0, 0.1)
    await s.only(1, "K", 2)
    s.on["R"] = lambda request: s.answer(request, "N")
    await client.release(lock).gives("lost")


NO_RENEWAL = {
    "silence": lambda s, request: None,
    "frozen": lambda s, request: setattr(request.conn.server, "is_frozen", True),
    "reset": lambda s, request: request.conn.cut(),
    "F1": lambda s, request: s.fail(request, frames.NO_RIGHT),
    "F4": lambda s, request: s.fail(request, frames.NO_LEADER),
    "other_token": lambda s, request: s.succeed(request.but(number=request.number + 1)),
    "other_key": lambda s, request: s.succeed(request.but(key=b"other")),
}


@case("Without a confirmed renewal the loss is reported shortly before the lease expires", answer=NO_RENEWAL)
async def not_confirmed(s, answer):
    s.on["K"] = lambda request: NO_RENEWAL[answer](s, request)
    client = await s.start(2)
    lock = await s.hold(client, lease=4, keep=1)
    after = await lost(client, lock) - lock.request.at
    need(2.5 <= after <= MAX_CLAIMED_FRACTION * 4, f"the loss was reported after {after:.2f} s of 4", Late)
    need(len(s.seen("K")) < 100, f"{len(s.seen('K'))} renewals, without a pause")


@case("A failed renewal is retried in time, and no loss is reported", answer=("silence", "frozen", "reset", "F4"))
async def second_try(s, answer):
    client = await s.start(2)
    lock = await s.hold(client, lease=5, keep=1)
    first = await s.next("K")
    s.serve("K")
    NO_RENEWAL[answer](s, first)
    await sleep_until(lock.request.at + 5.2)
    await still_held(client, lock)


@case("A lock that was reported lost stays lost, even if its renewal is confirmed later")
async def loss_is_final(s):
    client = await s.start()
    lock = await s.hold(client, lease=3, keep=1)
    await until("the loss is reported", lambda: client.losses(lock), kind=Failure)
    for renewal in s.seen("K"):
        s.succeed(renewal)
    await asyncio.sleep(0.2)
    await lost(client, lock)


@case("A process that was paused past its lease does not claim the lock when it resumes")
async def paused_holder(s):
    await s.listen()
    client = await s.isolated_client()
    lock = await s.hold(client, lease=2, keep=1)
    renewal = await s.next("K")
    client.program.process.send_signal(signal.SIGSTOP)
    await sleep_until(renewal.at + 2)
    s.succeed(renewal)
    check = client.check(lock)
    client.program.process.send_signal(signal.SIGCONT)
    await check.gives("lost")
    await lost(client, lock)


@case("While a renewal is unanswered, the shorter of the two leases counts", lease=(5, 100))
async def open_renewal(s, lease):
    client = await s.start()
    lock = await s.hold(client, lease=30)
    call = client.renew(lock, lease)
    renewal = await s.next("K")
    await counts_from(client, lock, renewal if lease < 30 else lock.request)
    s.succeed(renewal)
    await call.gives("ok")
    await counts_from(client, lock, renewal)


@case("An unanswered short renewal may still override a later, longer renewal, so the longer one is reported as unknown")
async def unanswered_renewal(s):
    client = await s.start(2)
    lock = await s.hold(client)
    call = client.renew(lock, 10)
    s.answer(await s.next("K"), "X")
    stray = await s.next("K")
    s.serve("K")
    stray.conn.cut()
    await call.gives("unknown")
    await client.renew(lock, 200).gives("unknown")
    await client.renew(lock, 10).gives("ok")
    await client.renew(lock, 200).gives("unknown")
    await still_held(client, lock)
    need(await client.claimed_until(lock) <= now() + 10, "the client relies on the longer lease")


@case("A NOT_HELD response is reported as lost", kind="RK")
async def not_held(s, kind):
    s.on[kind] = lambda request: s.answer(request, "N")
    client = await s.start()
    lock = await s.hold(client)
    await (client.release(lock) if kind == "R" else client.renew(lock)).gives("lost")
    await client.check(lock).gives("lost")


@case("A lock is not claimed once its release may have been sent")
async def open_release(s):
    client = await s.start()
    lock = await s.hold(client, keep=1)
    call = client.release(lock)
    request = await s.next("R")
    await client.check(lock).gives("lost")
    s.succeed(request)
    await call.gives("ok")


@case("A lock outlives its connection", end=("reset", "stop"))
async def connection_ends(s, end):
    s.serve("KR")
    client = await s.start()
    lock = await s.hold(client, lease=3, keep=1)
    if end == "reset":
        lock.request.conn.cut()
    else:
        lock.request.conn.end(frames.SHUTTING_DOWN)
    await asyncio.sleep(3.2)
    await still_held(client, lock)
    await client.release(lock).gives("ok")


@case("Adopting a token succeeds only after a server has confirmed it", answer="KN")
async def adopted(s, answer):
    client = await s.start()
    lock = client.adopt(2**63 + 5, lease=3, keep=1)
    request = await s.next("K")
    need((request.number, request.lease) == (2**63 + 5, 3), f"unexpected renewal: {request}")
    s.answer(request, answer)
    await lock.gives("ok" if answer == "K" else "lost")
    if answer == "K":
        await counts_from(client, lock, request)
        s.answer(await s.next("K"), "N")
        await lost(client, lock)
