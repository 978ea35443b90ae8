"""Links against a real server."""

import asyncio

from .links import require_links
from .real_server import Observer, serve

from tests.clients.conformance.case_fixture import case, each_to_its_end
from tests.clients.conformance.driver_process import Late, need
from tests.support.lqproxy import Proxy


async def all_free(observer, keys):
    for key in keys:
        await observer.wait_until(f"{key} is free", lambda seen: not seen.holders, key)


@case("Wherever a cut falls in an attempt or its responses, the call gets all keys or leaves none blocked",
      direction=("up", "down"), wait=(0, 10))
async def cut_at_each_byte(s, direction, wait):
    async def connected():
        proxy = await s.cleanup.enter_async_context(Proxy(observer.address))
        return proxy, await s.client([proxy.address], name="x")

    async def with_cut(at):
        await asyncio.sleep(0.05 * at)
        keys = [f"{at:03}{letter}" for letter in "abc"]
        proxy, client = await connected()
        proxy.traps = {direction: (at, Proxy.cut)}
        call = await client.acquire_all(keys, wait=wait, lease=60).gives("ok", *([] if wait else ["unknown", "unavailable"]))
        need(not proxy.traps, "the fault was not injected", Late)  # A slow baseline includes pings.
        if call.word == "ok":
            await client.renew(call, 60).gives("ok")
            await client.release(call).gives("ok")
        await all_free(observer, keys)
        await client.close()

    require_links(s)
    observer = await Observer().connect(s, await serve(s))
    baseline, client = await connected()
    await client.acquire_all(["alla", "allb", "allc"], wait=wait).gives("ok")
    await each_to_its_end(with_cut(at) for at in range(baseline.passed[direction]))


@case("While a set waits for a key, it holds the keys before that one, and none beyond")
async def held_key(s):
    require_links(s)
    observer = await Observer().connect(s, await serve(s))
    client, other = await s.client([observer.address]), await s.client([observer.address])
    obstacle = await other.acquire("c").gives("ok")
    watcher = other.observe("d")
    await watcher.notice(0)
    call = client.acquire_all(list("abcde"), wait=20)
    await observer.wait_until("the set waits", lambda seen: seen.waiters, "c")
    holders = [(await observer.query(key)).holders for key in "abde"]
    need(holders == [1, 1, 0, 0] and len(watcher.notices) == 1, f"the holders are {holders}, and the events {watcher.notices}")
    await other.release(obstacle).gives("ok")
    await client.release(await call.gives("ok")).gives("ok")
    await all_free(observer, "abcde")


@case("Of two calls without a wait that race for the same keys, one wins")
async def race(s):
    require_links(s)
    address = await serve(s)
    clients = [await s.client([address]) for _ in range(2)]
    for turn in range(20):
        calls = [client.acquire_all([f"{turn}/{k}" for k in range(8)]) for client in clients]
        words = sorted([(await call.gives("ok", "held")).word for call in calls])
        need(words == ["held", "ok"], f"the calls gave {words}")


@case("A set of 64 long keys, whose attempt takes the server several reads, is granted")
async def largest(s):
    require_links(s)
    client = await s.client([await serve(s)])
    lock = await client.acquire_all([f"{k:02}".ljust(480, "x") for k in range(64)]).gives("ok")
    await client.release(lock).gives("ok")
