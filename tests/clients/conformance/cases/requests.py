"""Encoding and decoding: the caller's arguments must reach the wire unchanged, and responses must reach the right caller."""

import asyncio
from time import monotonic as now

from tests.clients.conformance.case_fixture import Skipped, case
from tests.clients.conformance.driver_process import need
from tests.support import frames

KEYS = {"short": "k", "longest": "é" * 512, "controls": " a\0b\r\t%0A+ ", "astral": "\ufeff🔒/cafe\u0301"}
WRONG = {
    "empty_key": {"key": ""}, "long_key": {"key": "é" * 512 + "x"}, "line_feed": {"key": "a\nb"}, "short_lease": {"lease": 0.999},
    "long_lease": {"lease": 86400.001}, "long_wait": {"wait": 86400.001}, "limit": {"limit": 65536},
}
NUMBERS = {
    "seconds": {"wait": 255, "lease": 60}, "line_feeds": {"wait": 10, "lease": 10}, "milliseconds": {"lease": 2.57},
    "three": {"limit": 3}, "reader": {"limit": 65535, "wait": 5}, "day": {"wait": 86400},
}


async def lock_cycle(s, client, key="job", token=5):
    s.on["A"] = lambda request: s.grant(request, token)
    s.serve("KR")
    lock = await client.acquire(key).gives("ok")
    need(lock["token"] == token, f"the token is {lock['token']}, not {token}")
    await client.renew(lock).gives("ok")
    await client.release(lock).gives("ok")
    need([each.key for kind in "AKR" for each in s.seen(kind)] == [key.encode()] * 3, "the key was changed")
    need([each.number for kind in "KR" for each in s.seen(kind)] == [token] * 2, "the token was changed")


@case("Keys go over the wire byte for byte", key=KEYS)
async def keys(s, key):
    await lock_cycle(s, await s.start(), key=KEYS[key])


@case("Tokens have 64 bits, and may contain line feeds", token=(2**53 + 1, 0x0A0A0A0A0A0A0A0A, 2**64 - 1))
async def tokens(s, token):
    await lock_cycle(s, await s.start(), token=token)


@case("Waits, leases and limits are sent as the caller gave them", asked=NUMBERS)
async def numbers(s, asked):
    lock = await s.hold(await s.start(), **NUMBERS[asked])
    request = lock.request
    need((request.lease, request.limit) == (lock.asked["lease"], lock.asked["limit"]), f"unexpected acquire: {request}")
    need(0 <= lock.asked["wait"] - request.wait <= request.at - lock.began + 0.01, f"unexpected wait: {request}")


@case("Invalid arguments are refused before anything is sent", argument=WRONG)
async def refused(s, argument):
    s.serve("AK")
    await (await s.start()).acquire(**WRONG[argument]).gives("invalid")
    await s.only(0, "A", 0)


@case("Only a held key makes try return nothing", answer=("A", "T", "B", "F4", "reset"))
async def trying(s, answer):
    call = (await s.start()).acquire(verb="try")
    request = await s.next("A")
    word, act = {
        "A": ("ok", lambda: s.grant(request)), "T": ("none", lambda: s.answer(request, "T")), "B": ("busy", lambda: s.answer(request, "B")),
        "F4": ("unavailable", lambda: s.fail(request, frames.NO_LEADER)), "reset": ("unknown", request.conn.cut),
    }[answer]
    act()
    await call.gives(word)


@case("The message for a held key names the key and its holder", wait=(0, 1))
async def holder_is_named(s, wait):
    call = (await s.start()).acquire(wait=wait)
    s.answer(await s.next("C" if wait else "A"), "T")
    await call.gives("held")
    need(frames.OTHER_HOLDER in call.text and "job" in call.text, f"the message is {call.text!r}")


@case("The message for a key that the same client holds says so, but only while that client holds it", wait=(0, 1))
async def held_by_this_client(s, wait):
    async def is_said(client, key="job"):
        text = (await client.acquire(key, wait=wait).gives("held")).text
        need("reentrant" not in text or "another thread or task" in text, f"the message blames only reentrancy: {text!r}")
        return "is held by this client" in text

    s.serve("CR")
    client, other = await s.start(), await s.client()
    lock = await s.hold(client)
    s.on["A"] = lambda request: None if request.wait else s.answer(request, "T")
    need(await is_said(client), "the message does not say that this client holds the key")
    need(not await is_said(other) and not await is_said(client, "other"), "the message blames a client that does not hold the key")
    await client.release(lock).gives("ok")
    need(not await is_said(client), "the message blames a client that has released the key")


@case("A client may wait for a key that it holds, because another of its callers may release it")
async def waiting_for_this_client(s):
    s.serve("R")
    client = await s.start()
    lock = await s.hold(client)
    call = client.acquire(wait=20)
    request = await s.next("A")
    await client.release(lock).gives("ok")
    s.grant(request)
    await call.gives("ok")


@case("The response to a holder query is reported unchanged", holders=(0, 10))
async def who(s, holders):
    name = "::1 Zoë x".encode() if holders else b""  # The length is 10, so the length byte is a line feed.
    s.on["W"] = lambda request: request.conn.send(frames.holder(request, name, holders, 65535, 70000))
    call = await (await s.start()).who().gives("ok")
    need((call["holders"], call["waiters"]) == (holders, 70000), f"who returned {call.fields}")
    need(not holders or (call["limit"] == 65535 and "Zoë x" in call.fields["name"]), f"who returned {call.fields}")


@case("The address after the name of a holder with a certificate is not part of its name")
async def who_with_address(s):
    s.on["W"] = lambda request: request.conn.send(frames.holder(request, b"worker web-3 job  192.0.2.7", 1, 1, 0))
    call = await (await s.start()).who().gives("ok")
    need(call.fields["name"].endswith("web-3 job"), f"who returned {call.fields}")


@case("A client sends its name on each connection, before it acquires", name=("given", "default"))
async def names(s, name):
    said = []
    s.on["A"] = lambda request: (said.append(request.conn.name), s.grant(request))
    await s.listen()
    client = await s.client(**({"name": "billing, Zoë"} if name == "given" else {}))
    for wait in (0, 5):
        await client.acquire(f"job{wait}", wait=wait).gives("ok")
    due = "billing, Zoë" if name == "given" else f"/{s.program.process.pid} "
    need(all(due.encode() in (each or b"") for each in said), f"the client sent the names {said}")


@case("Responses may arrive in any order and in fragments of any size", piece=(1, 7, 4096), wait=(0, 20))
async def any_order(s, piece, wait):
    was_hurried = False

    async def answer_backwards(requests, answer):
        nonlocal was_hurried
        for conn in {request.conn for request in requests}:
            data = b"".join(answer(request) + frames.info(1, conn.server.level) for request in reversed(requests) if request.conn is conn)
            for at in range(0, len(data), piece):
                conn.send(data[at:at + piece])
                # If the machine is slow, skip the delay and send the remaining bytes at once, so that the client does
                # not retry.
                if now() < requests[0].at + 0.7:
                    await asyncio.sleep(0.001)
                elif at + piece < len(data):
                    was_hurried = True

    client = await s.start()
    locks = [client.acquire(wait=wait, lease=lease, limit=9) for lease in (30, 31, 32, 33)]
    await answer_backwards([await s.next("A") for _ in locks], lambda request: frames.grant(request, int(request.lease)))
    for lock in locks:
        need((await lock.gives("ok"))["token"] == lock.asked["lease"], "a grant reached the wrong caller")
    calls = [client.release(lock) for lock in locks]
    await answer_backwards([await s.next("R") for _ in locks], lambda request: frames.answer(request, "RN"[request.number % 2]))
    for call, word in zip(calls, ("ok", "lost") * 2):
        await call.gives(word)
    if was_hurried:
        raise Skipped("some fragments were sent together: the machine is too slow")


@case("Requests with the same token but different keys are kept apart")
async def same_token(s):
    client = await s.start()
    calls = {key.encode(): client.adopt(5, key) for key in ("one", "two")}
    first, second = await s.next("K"), await s.next("K")
    s.answer(second, "K")
    s.answer(first, "N")
    await calls[second.key].gives("ok")
    await calls[first.key].gives("lost")


@case("A client works at the lowest feature level that it supports, and at one that it does not know", level=(5, 9))
async def other_levels(s, level):
    client = await s.start(level=level)
    s.serve("C")
    await lock_cycle(s, client)
    del s.on["A"]
    await client.acquire(wait=0.7).gives("held")
