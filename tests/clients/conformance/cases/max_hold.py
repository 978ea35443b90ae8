"""The "limit the hold time" rule."""

import asyncio

from .leases import lost, still_held

from tests.clients.conformance.case_fixture import between, case, sleep_until
from tests.clients.conformance.driver_process import need

MAX_HOLD = 1.5  # seconds
HELD = {
    "lock": lambda client, **fields: client.acquire(keep=1, **fields),
    "shared": lambda client, **fields: client.acquire(keep=1, limit=2, **fields),
    "set": lambda client, **fields: client.acquire_all(["job", "a"], keep=1, **fields),
    "leader": lambda client, **fields: client.campaign(**fields),
}


async def reached(s, client, lock):
    """Checks that the loss is reported at the maximum hold time after the latest grant."""
    at = await lost(client, lock)
    between("the loss was reported", at - lock.ended, MAX_HOLD - 0.2, MAX_HOLD)
    text = client.program.loss_texts[lock.asked["lock"]]
    need("maximum hold time" in text, f"the message is {text!r}")
    return at


@case("At its maximum hold time a lock is lost and no longer renewed, but only the application releases it", kind=HELD)
async def ends(s, kind):
    s.serve("AKR")
    client = await s.start()
    lock = await HELD[kind](client, lease=4, max_hold=MAX_HOLD).gives("ok")
    at = await reached(s, client, lock)
    await sleep_until(at + 1.6)
    need(not any(each.at > at + 0.3 for each in s.seen("K")), "the lock was renewed after its maximum hold time")
    need(not s.seen("R") and not s.seen("Z"), "the client released the lock itself")
    need(not s.watches(), "the lock is still watched")
    await client.release(lock).gives("ok", "lost")
    await s.only(2 if kind == "set" else 1, "R", 0.2)


@case("The maximum hold time counts from the grant, and is kept to even if no renewal is due")
async def from_the_grant(s):
    s.serve("K")
    client = await s.start()
    lock = client.acquire(wait=10, lease=60, keep=1, max_hold=MAX_HOLD)
    request = await s.next("A")
    await asyncio.sleep(1)
    s.grant(request)
    await reached(s, client, await lock.gives("ok"))


@case("The maximum hold time of a set counts from its last grant, however long the wait for that was")
async def from_the_last_grant(s):
    s.serve("KR")
    client = await s.start()
    lock = client.acquire_all(["a", "b"], wait=10, lease=60, keep=1, max_hold=MAX_HOLD)
    s.grant(await s.next("A"))
    request = await s.next("A")
    await asyncio.sleep(MAX_HOLD + 0.5)
    s.grant(request)
    await reached(s, client, await lock.gives("ok"))


@case("A lock is renewed until its maximum hold time, and a release before it is no loss")
async def not_reached(s):
    s.serve("KR")
    client = await s.start()
    lock = await s.hold(client, lease=2, keep=1, max_hold=3.5)
    await sleep_until(lock.began + 2.2)
    await still_held(client, lock)
    await client.release(lock).gives("ok")
    await sleep_until(lock.ended + 3.8)
    need(not client.losses(lock), "a loss was reported after the release")
