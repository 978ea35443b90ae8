"""Cases against a real loquetd. The server is queried afterward to verify what the client reported."""

import asyncio
from pathlib import Path
from time import monotonic as now

from .tls import PATTERNS, denied, lacks_right, wrong_client

from tests.clients.conformance.case_fixture import POLL, SLACK, REQUEST_TIMEOUT, case, each_to_its_end, sleep_until
from tests.clients.conformance.driver_process import Late, need
from tests.support import lqpki, lqserver, lqwire
from tests.support.lqproxy import Proxy

FAULTS = {  # name -> (network fault, step in bytes between the offsets at which it is injected)
    "cut": (Proxy.cut, 1),
    "delay": (lambda proxy: proxy.stall(2.5), 5),
    "freeze": (lambda proxy: proxy.stall(REQUEST_TIMEOUT + 0.5), 5),
}


async def serve(s, *options):
    server = lqserver.Server(*options)
    s.cleanup.push_async_callback(asyncio.to_thread, server.kill)
    return (await asyncio.to_thread(server.start)).address


class Observer:
    """Queries a real server for the holder of a key, over a separate connection."""

    async def connect(self, s, address):
        self.address, self.mutex, self.parser = address, asyncio.Lock(), lqwire.AnswerParser()
        self.reader, self.writer = await asyncio.open_connection(*address)
        s.cleanup.callback(self.writer.close)
        return self

    async def query(self, key="job"):
        async with self.mutex:
            self.writer.write(lqwire.look_frame(key.encode()))
            while not (answers := self.parser.feed(await self.reader.readuntil())):
                pass
            return answers[0]

    async def wait_until(self, what, holds, key="job"):
        deadline = now() + REQUEST_TIMEOUT
        while not holds(await self.query(key)):
            need(now() < deadline, f"timed out after {REQUEST_TIMEOUT} s waiting for: {what}", Late)
            await asyncio.sleep(POLL)


async def lock_cycle(s, observer, key, wait, traps):
    """Acquires, renews and releases through a proxy that injects the faults in `traps` (see Proxy.traps). Returns the
    proxy.
    """
    async def confirm(call, was_done):
        # After a cut there is time to supersede or resend. Only an acquire without a wait has no second attempt.
        may_fail = any(act is not Proxy.cut or call.verb == "acquire" and not wait for _, act in traps.values())
        await call.gives("ok", *(["unknown", "unavailable"] if may_fail else []), *(["lost"] if call.verb == "release" else []))
        if call.word == "unavailable" or (call.verb, call.word) == ("acquire", "unknown"):
            await sleep_until(max(now(), proxy.stalled_until) + SLACK)  # Let any delayed request reach the server.
        if call.verb == "release" and call.word in ("unknown", "unavailable"):
            need("background" in call.text, f"the error does not say that the release continues: {call.text!r}")
            await sleep_until(proxy.stalled_until)
            await observer.wait_until(f"{key} is released in the background", was_done, key)
            return call
        is_true = call.word == "unknown" or was_done(await observer.query(key)) == (call.word != "unavailable")
        need(is_true, f"{call.verb} of {key} gave {call.word}, which the server contradicts")
        return call

    proxy = await s.cleanup.enter_async_context(Proxy(observer.address))
    proxy.traps = dict(traps)
    client = await s.client([proxy.address], name="x")
    lock = await confirm(client.acquire(key, wait=wait, lease=60), lambda seen: seen.holders == 1)
    if lock.word == "ok":
        await confirm(client.renew(lock, 200), lambda seen: seen.left > 100_000)
        # A retried release may find the lock already released, and report "lost".
        await confirm(client.release(lock), lambda seen: seen.holders == 0)
    else:
        await observer.wait_until(f"{key} is free after {lock.word}", lambda seen: not seen.holders, key)
    await client.close()
    return proxy


@case("Wherever in the stream the network fails, the reported result is true, and no lost grant blocks the key",
      fault=FAULTS, direction=("up", "down"), wait=(0, 2))
async def at_each_byte(s, fault, direction, wait):
    async def with_fault(at):
        await asyncio.sleep(0.06 * at / step)
        proxy = await lock_cycle(s, observer, f"{at:03}", wait, {direction: (at, act)})
        need(not proxy.traps, "the fault was not injected", Late)  # A slow baseline includes pings.

    observer = await Observer().connect(s, await serve(s))
    act, step = FAULTS[fault]
    wait *= 5 if fault == "cut" else 1  # A stall must outlast the wait, but after a cut the call must have time to succeed.
    baseline = await lock_cycle(s, observer, "all", wait, {})
    await each_to_its_end(with_fault(at) for at in range(0, baseline.passed[direction], step))


@case("Readers share, a writer waits for them, and another client adopts its token")
async def readers_and_writer(s):
    observer = await Observer().connect(s, await serve(s))
    one, other = await s.client([observer.address], name="the readers"), await s.client([observer.address])
    readers = [await one.acquire(limit=65535, lease=30.5).gives("ok") for _ in range(2)]
    need("the readers" in (await other.acquire().gives("held")).text, "the holder is not named")
    writer = other.acquire(wait=300, lease=1800)
    await observer.wait_until("the writer waits", lambda seen: seen.waiters)
    who = await one.who().gives("ok")
    need((who["holders"], who["waiters"], who["limit"]) == (2, 1, 65535), f"who returned {who.fields}")
    for lock in readers:
        await one.release(lock).gives("ok")
    await writer.gives("ok")
    need((await observer.query()).left > 1_700_000, "the server has a shorter lease")
    await one.release(await one.adopt(writer["token"]).gives("ok")).gives("ok")
    await other.renew(writer).gives("lost")


@case("A lease beyond the server's max_lease is refused and leaves the key free")
async def too_long(s):
    observer = await Observer().connect(s, await serve(s))
    await (await s.client([observer.address])).acquire(lease=7200).gives("invalid")
    await observer.wait_until("the key is free", lambda seen: not seen.holders)


@case("Missing permissions and rejected certificates are explained in the error message")
async def tls_and_rights(s):
    ca = lqpki.Authority(s.folder())
    wrong = {flaw: wrong_client(ca, flaw) for flaw in PATTERNS}
    rights = Path(ca.folder) / "rights"
    rights.write_text("lock worker job\nsee worker seen\n")
    address = await serve(s, *ca.node().flags(), "--rights", rights, "--revoked", wrong["revoked"][1])
    client = await s.client([address], **ca.client().given())
    await client.release(await client.acquire(wait=5).gives("ok")).gives("ok")
    await client.who("seen").gives("ok")
    await lacks_right(s, client.acquire("seen"), "worker", "lock", "seen")
    await lacks_right(s, client.who("hidden"), "worker", "see", "hidden")
    await denied((await s.client([address])).acquire(), "TLS")
    for flaw, (files, _) in wrong.items():
        await denied((await s.client([address], **files.given())).acquire(wait=5), PATTERNS[flaw])
