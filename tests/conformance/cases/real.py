"""A real loquetd, which is asked afterwards whether the client told the truth."""

import asyncio
from pathlib import Path

import lqpki
import lqserver
import lqwire
from program import need
from proxy import Proxy
from scene import SLACK, TRANSPORT, case, sleep_until, together, until

from .tls import WORDS, denied, wrong_client

HARMS = {  # what is done to the network, and at every how many bytes
    "cut": (Proxy.cut, 1),
    "delay": (lambda proxy: proxy.stall(1.5), 5),
    "freeze": (lambda proxy: proxy.stall(TRANSPORT + 0.5), 5),
}


async def serve(s, *options):
    server = lqserver.Server(*options)
    s.cleanup.callback(server.kill)
    return (await asyncio.to_thread(server.start)).address


def look(address, key):
    with lqwire.Connection(address) as conn:
        conn.send(lqwire.look_frame(key.encode()))
        return conn.match(lambda answer: answer.op == "W")


async def life(s, address, key, wait, traps):
    """Acquires, renews and releases through a proxy with these traps; returns the proxy."""
    async def truth():
        await sleep_until(proxy.stalled_until + SLACK)
        return look(address, key)

    proxy = await s.cleanup.enter_async_context(Proxy(address))
    proxy.traps = dict(traps)
    trouble = ("unknown", "unavailable") if traps else ()
    client = await s.client([proxy.address], name="x")
    lock = await client.acquire(key, wait=wait, lease=60).gives("ok", *trouble)
    need(lock.word == "unknown" or (await truth()).holders == (lock.word == "ok"), f"{key}: acquire gave {lock.word}, which is not so")
    if lock.word == "ok":
        call = await client.renew(lock, 200).gives("ok", *trouble)
        need(call.word == "unknown" or ((await truth()).left > 60_000) == (call.word == "ok"), f"{key}: renew gave {call.word} wrongly")
        call = await client.release(lock).gives("ok", "lost", *trouble)  # a repeated release may find itself done
        need(call.word == "unknown" or (await truth()).holders == (call.word == "unavailable"), f"{key}: release gave {call.word} wrongly")
    await client.close()
    return proxy


@case("At whichever byte the network fails, what the caller is told is so", harm=HARMS, direction=("up", "down"), wait=(0, 1))
async def at_each_byte(s, harm, direction, wait):
    async def harmed(at):
        await asyncio.sleep(0.06 * at / step)
        proxy = await life(s, address, f"{at:03}", wait, {direction: (at, act)})
        need(not proxy.traps, "the network was not harmed")

    address = await serve(s)
    act, step = HARMS[harm]
    unharmed = await life(s, address, "all", wait, {})
    await together(harmed(at) for at in range(0, unharmed.passed[direction], step))


@case("Readers share, a writer waits for them, and another client adopts its token")
async def readers_and_writer(s):
    address = await serve(s)
    one, other = await s.client([address], name="the readers"), await s.client([address])
    readers = [await one.acquire(limit=65535, lease=30.5).gives("ok") for _ in range(2)]
    need("the readers" in (await other.acquire().gives("held")).text, "the holder is not named")
    writer = other.acquire(wait=300, lease=1800)
    await until("the writer waits", lambda: look(address, "job").waiters)
    who = await one.who().gives("ok")
    need((who["holders"], who["waiters"], who["limit"]) == (2, 1, 65535), f"who tells {who.fields}")
    for lock in readers:
        await one.release(lock).gives("ok")
    await writer.gives("ok")
    need(look(address, "job").left > 1_700_000, "the server knows a shorter lease")
    await one.release(await one.adopt(writer["token"]).gives("ok")).gives("ok")
    await other.renew(writer).gives("lost")


@case("A lease beyond the server's max_lease is refused, and blocks nobody")
async def too_long(s):
    address = await serve(s)
    await (await s.client([address])).acquire(lease=7200).gives("invalid")
    await until("the key is free", lambda: not look(address, "job").holders, 2)


@case("The server's rights and its refusals of certificates reach the caller in words")
async def tls_and_rights(s):
    ca = lqpki.Authority(s.folder())
    wrong = {flaw: wrong_client(ca, flaw) for flaw in WORDS}
    rights = Path(ca.folder) / "rights"
    rights.write_text("lock worker job\nsee worker seen\n")
    address = await serve(s, *ca.node().flags(), "--rights", rights, "--revoked", wrong["revoked"][1])
    client = await s.client([address], **ca.client().given())
    await client.release(await client.acquire(wait=5).gives("ok")).gives("ok")
    await client.who("seen").gives("ok")
    await denied(client.acquire("seen"), "worker lacks the right 'lock' on 'seen'")
    await denied(client.who("hidden"), "worker lacks the right 'see' on 'hidden'")
    await denied((await s.client([address])).acquire(), "TLS")
    for flaw, (files, _) in wrong.items():
        await denied((await s.client([address], **files.given())).acquire(wait=5), WORDS[flaw])
