"""Links against a real server."""

from .links import require_links
from .real_server import Observer, serve

from tests.clients.conformance.case_fixture import case, each_to_its_end
from tests.clients.conformance.driver_process import need
from tests.support.lqproxy import Proxy


async def all_free(observer, keys):
    for key in keys:
        await observer.wait_until(f"{key} is free", lambda seen: not seen.holders, key)


@case("Wherever a cut falls in an attempt or its responses, the call gets all keys or leaves none blocked",
      direction=("up", "down"), wait=(0, 10))
async def cut_at_each_byte(s, direction, wait):
    async def is_cut_at(offset):
        keys = [f"{offset:03}{letter}" for letter in "ab"]
        proxy = await s.cleanup.enter_async_context(Proxy(observer.address))
        proxy.traps = {direction: (offset, Proxy.cut)}
        client = await s.client([proxy.address], name="x")
        call = await client.acquire_all(keys, wait=wait, lease=60).gives("ok", *([] if wait else ["unknown", "unavailable"]))
        was_cut, proxy.traps = not proxy.traps, {}
        if call.word == "ok":
            await client.release(call).gives("ok")
        await all_free(observer, keys)
        await client.close()
        return was_cut

    async def cut_until_the_end():
        for offset in offsets:
            if not await is_cut_at(offset):
                return

    require_links(s)
    observer, offsets = await Observer().connect(s, await serve(s)), iter(range(1000))
    await each_to_its_end(cut_until_the_end() for _ in range(4))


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
