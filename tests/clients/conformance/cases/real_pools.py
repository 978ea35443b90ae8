"""Pools, reservations and token checks against a real server."""

import asyncio

from .pool_lists import described
from .pools import GPUS, has_slot
from .real_elections import serve_with_admin
from .real_server import Observer, serve
from .token_checks import reports

from tests.clients.conformance.case_fixture import case
from tests.clients.conformance.driver_process import need
from tests.support.lqproxy import Proxy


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


@case("A list grows while it is used, and a count is granted together")
async def growth(s):
    address = await serve(s)
    observer, client = await Observer().connect(s, address), await s.client([address])
    locks = await fill(client)
    longer = [*GPUS, "gpu3"]
    call = client.acquire(wait=20, items=longer, count=2)
    await observer.wait_until("a waiter", lambda seen: seen.waiters == 1)
    await client.release(locks[1]).gives("ok")
    await has_slot(call, (await call.gives("ok"))["token"], 1, 3)
    refused = await client.acquire(items=["gpu0", "other"]).gives("mismatch")
    need("gpu1" in refused.text, f"the message does not say where the lists differ: {refused.text!r}")
    for lock in locks[::2]:
        await client.release(lock).gives("ok")
    holder = await client.who().gives("ok")
    need(described(holder) == ["1,3", "gpu1\ngpu3", ""], f"the holder is {holder.fields}")


@case("A reserved item is not granted, and the holder query and the error give the reason")
async def reservation(s):
    server = await serve_with_admin(s)
    client = await s.client([server.address])
    status, body = await asyncio.to_thread(server.reserve, "job", item="gpu1", pool=GPUS, reason="broken fan", by="ann")
    need(status == 200, f"the reservation failed: {body}")
    holder = await client.who().gives("ok")
    need(described(holder) == ["1", "gpu1", "broken fan"], f"the holder is {holder.fields}")
    refused = await client.acquire(items=GPUS, count=3).gives("held")
    need(all(refused.text.count(word) == 1 for word in ("reserved", "broken fan", "(ann)")), f"the message is {refused.text!r}")
    lock = await client.acquire(items=GPUS, count=2).gives("ok")
    await has_slot(lock, lock["token"], 0, 2)
