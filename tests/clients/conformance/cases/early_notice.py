"""The "notice a loss early" rule: a lock that is renewed automatically watches its key, and renews on every event.

With the lease of 60 s that most of these cases use, no timer causes a renewal, so each one is due to an event.
"""

import asyncio

from .leases import lost, still_held
from .observers import FINAL, INTERRUPTIONS

from tests.clients.conformance.case_fixture import between, case, sleep_until, took, until
from tests.clients.conformance.driver_process import Late, need
from tests.support import frames

WATCH_AFTER = 1  # seconds
KEPT = {  # ways to get an automatically renewed lock on "job"
    "exclusive": lambda client: client.acquire(lease=60, keep=1),
    "shared": lambda client: client.acquire(lease=60, keep=1, limit=2),
    "adopted": lambda client: client.adopt(5, lease=60, keep=1),
    "leader": lambda client: client.campaign(lease=60),
    "set": lambda client: client.acquire_all(["job", "a"], lease=60, keep=1),
}


async def watched(s, count=1, **fields):
    """Returns a client, its lock and the lock's watch, which has had no event yet."""
    del s.on["O"]
    s.serve("R")
    client = await s.start(count)
    lock = await s.hold(client, **{"lease": 60, "keep": 1, **fields})
    return client, lock, await s.next("O")


async def renewal_after_event(s, watch, **state):
    """Sends an event, and returns the renewal that must follow at once."""
    s.event(watch, **state)
    return await s.next("K", 1)


@case("A lock is watched after 1 s: for all changes if it is exclusive, and otherwise for forced releases", limit=(1, 2), wait=(0, 5))
async def starts(s, limit, wait):
    _, lock, watch = await watched(s, limit=limit, wait=wait)
    between("the watch came", watch.at - lock.request.at, WATCH_AFTER, WATCH_AFTER)
    need((watch.key, watch.mode) == (b"job", frames.EVERY_CHANGE if limit == 1 else frames.FORCED_RELEASES), f"unexpected watch: {watch}")


@case("Adopted locks, leaders and each key of a set are watched too", kind=("adopted", "leader", "set"))
async def other_locks(s, kind):
    s.serve("AKR")
    client = await s.start()
    lock = await KEPT[kind](client).gives("ok")
    await until("the watches", lambda: len(s.watches()) == (2 if kind == "set" else 1), 3)
    await asyncio.sleep(0.3)
    s.on["K"] = lambda request: s.answer(request, "N" if request.key == b"job" else "K")
    s.event(next(watch for watch in s.watches() if watch.key == b"job"), holders=0)
    await lost(client, lock)
    await until("the watches have ended", lambda: not s.watches(), 2)


@case("A lock that is held briefly, or not renewed automatically, is not watched", keep=(0, 1))
async def not_needed(s, keep):
    s.serve("R")
    client = await s.start()
    lock = await s.hold(client, lease=60, keep=keep)
    if keep:
        await client.release(lock).gives("ok")
    await s.expect_silence()
    need(not s.seen("O") and not s.seen("U"), "the client sent O or U", Late)


@case("The first event causes a renewal, because the lock may have been lost before the watch began", limit=(1, 2))
async def first_event(s, limit):
    client, lock, watch = await watched(s, limit=limit)
    renewal = await renewal_after_event(s, watch)
    need((renewal.op, renewal.number, renewal.lease) == ("X", lock["token"], 60), f"unexpected renewal: {renewal}")
    s.answer(renewal, "N")
    between("the loss was reported", await lost(client, lock) - renewal.at, 0, 0.1)
    await until("the watch has ended", lambda: not s.watches(), 2)


@case("Every event causes one renewal, and only its response decides whether the lock is lost")
async def only_a_hint(s):
    client, lock, watch = await watched(s)
    for state in ({}, {}, {"holders": 0}, {"name": b"10.1.2.3 successor"}):
        s.succeed(await renewal_after_event(s, watch, **state))
        await asyncio.sleep(0.1)
        await still_held(client, lock)
    await s.only(4, "K")
    s.answer(await renewal_after_event(s, watch), "N")
    await lost(client, lock)


@case("Events during a renewal cause one more, because that renewal may have been executed before them", cause=("event", "timer", "call"))
async def renewal_in_flight(s, cause):
    lease = 9 if cause == "timer" else 60
    client, lock, watch = await watched(s, lease=lease)
    first = await renewal_after_event(s, watch)
    if cause != "event":
        s.succeed(first)
        if cause == "call":
            client.renew(lock, lease)
        first = await s.next("K")
    count = len(s.seen("K"))
    for _ in range(20):
        s.event(watch)
    await asyncio.sleep(0.2)
    need(len(s.seen("K")) <= count + 1, f"{len(s.seen('K')) - count} renewals were sent while one was in flight")
    s.succeed(first)
    s.answer(await s.next("K", 1), "N")
    await lost(client, lock)


@case("A renewal that an event caused is retried, and its failure does not end the lock", answer=("F4", "reset"))
async def renewal_fails(s, answer):
    client, lock, watch = await watched(s, 2)
    renewal = await renewal_after_event(s, watch, holders=0)
    if answer == "F4":
        s.fail(renewal, frames.NO_LEADER)
    else:
        renewal.conn.cut()
    again = await s.next("K", 3)
    await still_held(client, lock)
    s.answer(again, "N")
    await lost(client, lock)


@case("If the watch is refused, the lock is renewed as usual and the watch is not retried", reason=FINAL)
async def refused(s, reason):
    s.serve("K")
    client, lock, watch = await watched(s, 2, lease=3)
    s.fail(watch, reason)
    await sleep_until(lock.request.at + 4.5)
    await still_held(client, lock)
    await s.only(1, "O", 0)
    await client.release(lock).gives("ok")


@case("A watch without a response delays no call")
async def unanswered(s):
    client, lock, _ = await watched(s)
    s.serve("AK")
    for start in (lambda: client.renew(lock, 60), lambda: client.acquire("other"), lambda: client.release(lock), client.close):
        took(await start().gives("ok"), 0, 0)


@case("A release ends the watch, and the client is idle again", when=("before_first_event", "after"))
async def released(s, when):
    client, lock, watch = await watched(s)
    if when == "after":
        s.succeed(await renewal_after_event(s, watch))
    await client.release(lock).gives("ok")
    s.event(watch, holders=0)
    await until("the watch has ended", lambda: not s.watches(), 2)
    await s.expect_silence()
    await s.only(int(when == "after"), "K", 0)
    need(not client.losses(lock), "a loss was reported after the release")


@case("The watch resumes after a failure, and its first event causes a renewal even if nothing seems changed", how=INTERRUPTIONS)
async def resumes(s, how):
    client, lock, first = await watched(s, 2)
    s.succeed(await renewal_after_event(s, first, revision=100))
    await client.who().gives("ok")  # This round trip ensures that the client has processed the response.
    INTERRUPTIONS[how](first)
    second = await s.next("O")
    await still_held(client, lock)
    s.answer(await renewal_after_event(s, second, revision=100), "N")
    await lost(client, lock)


@case("The watch leaves a frozen server long before the next renewal")
async def frozen(s):
    client, lock, first = await watched(s, 2)
    s.succeed(await renewal_after_event(s, first))
    first.conn.server.is_frozen = True
    s.serve("O")
    s.on["K"] = lambda request: s.answer(request, "N")
    between("the loss was reported", await lost(client, lock) - first.at, 0, 8.5)


@case("Shared locks of one client on one key are watched independently")
async def two_holders(s):
    s.serve("AKR")
    client = await s.start()
    first, second = [await client.acquire(limit=2, lease=60, keep=1).gives("ok") for _ in range(2)]
    await until("a renewal of each", lambda: len({each.number for each in s.seen("K")}) == 2, 3)
    await client.release(first).gives("ok")
    s.on["K"] = lambda request: s.answer(request, "N")
    for watch in s.watches():
        s.event(watch)
    await lost(client, second)
