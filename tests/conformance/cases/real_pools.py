"""Pools and token checks against a real server."""

from driver_process import need
from lqproxy import Proxy
from case_fixture import case

from .pools import GPUS, has_slot
from .real_server import Observer, serve
from .token_checks import reports


async def fill(client):
    locks = [await client.acquire(items=GPUS, lease=60).gives("ok") for _ in GPUS]
    return [await has_slot(lock, lock["token"], slot) for slot, lock in enumerate(locks)]


@case("Holders get the lowest free slot, another pool is refused, and a check follows the holder")
async def slots(s):
    client = await s.client([await serve(s)])
    locks = await fill(client)
    await client.acquire(items=GPUS).gives("held")
    for other in ({"items": GPUS[::-1]}, {"pool": 3}):
        await client.acquire(wait=20, **other).gives("mismatch")
    check = await reports(client.check_token(locks[1]["token"]), 1, 1)
    need(0 < check["left"] <= 60_000, f"the check gave a lease of {check['left']} ms")
    await reports(client.check_token(locks[1]["token"], "other"), 0)
    for slot in (2, 1):
        await client.release(locks[slot]).gives("ok")
    successor = await client.acquire(items=GPUS).gives("ok")
    await has_slot(successor, successor["token"], 1)
    await reports(client.check_token(locks[1]["token"]), 0)


@case("If the grant of a slot is lost, the next attempt gets a slot that the server confirms")
async def lost_grant(s):
    address = await serve(s)
    observer, others = await Observer().connect(s, address), await s.client([address])
    proxy = await s.cleanup.enter_async_context(Proxy(address))
    locks = await fill(others)
    call = (await s.client([proxy.address])).acquire(wait=60, lease=60, items=GPUS)
    await observer.wait_until("a waiter", lambda seen: seen.waiters == 1)
    proxy.stall(0.3)
    await others.release(locks[1]).gives("ok")
    await observer.wait_until("the grant", lambda seen: seen.waiters == 0)
    proxy.cut()
    await call.gives("ok")
    await has_slot(call, call["token"], 1)
    await reports(others.check_token(call["token"]), 1, 1)
