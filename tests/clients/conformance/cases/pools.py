"""The "validate a pool" rule: the digest, the slot and its item, and pools through the attempts of a claim."""

import asyncio
import re
import struct

from .cancelling import start
from .claims import SETBACKS, abandoned, next_attempt, unknown

from tests.clients.conformance.case_fixture import case, took, until
from tests.clients.conformance.driver_process import need
from tests.support import frames

GPUS = ["gpu0", "gpu1", "gpu2"]
POOLS = {  # name -> (driver fields, limit, digest)
    "items": ({"items": GPUS}, 3, 0x9bde52d414ebf979),
    "size": ({"pool": 1024}, 1024, 0x0824f007b4dfe349),
    "reversed": ({"items": GPUS[::-1]}, 3, 0x8a4dd249c85b5b6d),
    "one_item": ({"items": ["7"]}, 1, 0x43e3137f98643147),
    "size_1": ({"pool": 1}, 1, 0x08328707b4eb6e3a),
    "largest": ({"pool": 65535}, 65535, 0x0a99c907b6f64763),
    "verbatim": ({"items": ["a,b", " a", "a", "A", "\xe9", "e\u0301", "\xa0", "\U0001f512"]}, 8, 0x33d42d75ab23fb4e),
    "longest_item": ({"items": ["x", "é" * 127 + "x"]}, 2, 0x47fd99cea2a1c23b),
    "many_items": ({"items": [f"w{number}" for number in range(300)]}, 300, 0xef8f2cf6ac1c1e62),
}
WRONG = {
    "too_large": {"pool": 65536}, "duplicate": {"items": ["a", "b", "a"]}, "empty_item": {"items": ["a", "", "b"]},
    "long_item": {"items": ["é" * 128]}, "tab": {"items": ["a\tb"]}, "return": {"items": ["a", "b\r"]},
    "delete": {"items": ["a\x7f"]}, "c1_control": {"items": ["a\x85b"]},
    "smaller_limit": {"items": GPUS, "limit": 2}, "larger_limit": {"pool": 3, "limit": 4}, "read_lock": {"items": GPUS, "limit": 65535},
    "read_lock_of_that_size": {"pool": 65535, "limit": 65535},
}
PAIR = {"items": GPUS, "count": 2}
WRONG_RESPONSES = {  # name -> (driver fields, response)
    "A": ({"items": GPUS}, lambda request: struct.pack(">cQQ", b"A", 7, request.number) + b"job\n"),
    "G": ({"items": GPUS}, lambda request: frames.slot_grant(request, 7, 0)),
    "G_to_Q": ({"limit": 3}, lambda request: frames.slot_grant(request, 7, 0)),
    "J_to_Q": ({"limit": 3}, lambda request: frames.slots_grant(request, 7, [0])),
    "M_to_Q": ({"limit": 3}, lambda request: frames.mismatch(request, b"differs")),
    "too_few": (PAIR, lambda request: frames.slots_grant(request, 7, [0])),
    "too_many": (PAIR, lambda request: frames.slots_grant(request, 7, [0, 1, 2])),
    "repeated": (PAIR, lambda request: frames.slots_grant(request, 7, [1, 1])),
    "descending": (PAIR, lambda request: frames.slots_grant(request, 7, [1, 0])),
    "at_the_limit": (PAIR, lambda request: frames.slots_grant(request, 7, [0, 3])),
    "beyond_a_size": ({"pool": 65535}, lambda request: frames.slots_grant(request, 7, [65535])),
    "F17_for_a_size": ({"pool": 3}, lambda request: frames.failure(request, frames.NEEDS_LIST)),
    "other_owner": ({"items": GPUS}, lambda request: frames.grant(request.but(number=request.number ^ 1 << 63), 7)),
    "other_key": ({"items": GPUS}, lambda request: frames.grant(request.but(key=b"jog"), 7)),
}


async def has_slot(call, token, *slots):
    await call.gives("ok")
    items = [call.asked["items"][slot] for slot in slots] if "items" in call.asked else []
    found, expected = (call["token"], call["slot"], call.fields.get("item")), (token, slots[0], items[0] if items else None)
    need(found == expected, f"the token, slot and item are {found}, not {expected}")
    found, expected = (call.fields.get("slots"), call.fields.get("items", "")), (",".join(map(str, slots)), "\n".join(items))
    need(found == expected, f"the slots and items are {found}, not {expected}")
    return call


async def grant_slots(s, call, request, *slots):
    s.serve("K")
    token = next(s.tokens)
    request.conn.send(frames.slots_grant(request, token, slots))
    return await has_slot(call, token, *slots)


@case("A pool is sent as its limit and digest, and the lock has the slot of the grant and its item", verb=("acquire", "try"))
async def encoding(s, verb):
    client = await s.start()
    for name, (fields, limit, digest) in POOLS.items():
        for slot in {0, limit // 2, limit - 1}:
            call = client.acquire(verb=verb, value=b"me", **fields)
            request = await s.next("A")
            need((request.limit, request.pool) == (limit, digest), f"the pool {name} has the limit {limit} and digest {digest}: {request}")
            need((request.value, request.key) == (b"me", b"job"), "the value or the key was changed")
            await grant_slots(s, call, request, slot)


@case("An acquire without a pool sends no digest and has no slot, also after one with a pool", limit=(1, 3))
async def no_pool(s, limit):
    s.serve("R")
    client = await s.start()
    await client.release(await s.hold(client, items=GPUS)).gives("ok")
    lock = await s.hold(client, limit=limit)
    need(not lock.request.pool, f"an acquire without a pool has a digest: {lock.request}")
    need(not {"slot", "item"} & set(lock.fields), f"a lock without a pool has {lock.fields}")


@case("An invalid pool is refused before anything is sent", argument=WRONG)
async def refused(s, argument):
    s.serve("A")
    client = await s.start()
    call = await client.acquire(**WRONG[argument]).gives("invalid")
    need(call.text.isprintable(), f"the message is {call.text!r}")
    await s.only(0, "A", 0)


@case("Each of several waiters gets its own slot, in whatever order and fragments the grants arrive")
async def several(s):
    client = await s.start()
    calls = [client.acquire(wait=20, value=bytes([slot]), pool=2571) for slot in range(3)]
    requests = sorted([await s.next("A") for _ in calls], key=lambda request: request.value)
    for index, slot in ((2, 0x0a0a), (0, 0x000a), (1, 0x0a00)):  # These slots contain line feeds.
        pings = []
        s.on_ping = pings.append  # A pong must not land inside the frame.
        for byte in frames.slots_grant(requests[index], 70 + index, [slot]):
            requests[index].conn.send(bytes([byte]))
            await asyncio.sleep(0.002)
        s.on_ping = s.pong
        for ping in pings:
            s.pong(ping)
        await has_slot(calls[index], 70 + index, slot)


@case("The lock keeps its slot through the second step of a long lease, and is released by its token")
async def long_lease(s):
    client = await s.start()
    call = client.acquire(items=GPUS, lease=1800)
    lock = await grant_slots(s, call, await s.next("A"), 2)
    release = client.release(lock)
    await s.expect_release(lock["token"])
    await release.gives("ok")


@case("A full pool is held, and F 16 is a final error that names the pool", verb=("acquire", "try"), wait=(0, 20))
async def mismatch(s, verb, wait):
    client = await s.start(2)
    s.on["A"] = lambda request: s.answer(request, "T")
    await client.acquire(verb=verb, items=GPUS).gives("none" if verb == "try" else "held")
    s.on["A"] = lambda request: s.fail(request, frames.OTHER_POOL)
    call = await client.acquire(verb=verb, wait=wait, items=GPUS).gives("mismatch")
    need(re.search("different.*order", call.text) and "pool" in call.text, f"the message does not explain the mismatch: {call.text!r}")
    await s.only(2, "A")
    await s.only(0, "Z", 0)
    s.serve("A")
    await client.acquire(items=GPUS).gives("ok")


@case("F 16 does not make an earlier unknown attempt definite")
async def mismatch_after_unknown(s):
    del s.on["Z"]
    call = (await s.start()).acquire(wait=20, items=GPUS)
    first = await s.next("A")
    first.conn.cut()
    second = await next_attempt(s, first)
    s.fail(second, frames.OTHER_POOL)
    await unknown(s, call)
    s.succeed(await abandoned(s, second))
    await s.only(2, "A", 0)


@case("A response that does not fit the acquire gives no lock, and its attempt is abandoned", response=WRONG_RESPONSES)
async def wrong_response(s, response):
    del s.on["Z"]
    fields, encode = WRONG_RESPONSES[response]
    call = (await s.start()).acquire(**fields)
    request = await s.next("A")
    request.conn.send(encode(request))
    await unknown(s, call)
    if not response.startswith("other_"):  # A client may ignore a response to nothing, but this is a protocol error.
        took(call, 0, 1)
        await until("the connection is closed", lambda: request.conn.closed, 2)
    s.succeed(await abandoned(s, request))


@case("The next attempt has the same pool, and the lock has the slot of that attempt", how=("reset", "half_grant", "F14", "F5", "bad_slot"))
async def superseded(s, how):
    call = (await s.start(2)).acquire(wait=20, items=GPUS)
    first = await s.next("A")
    if how == "bad_slot":
        first.conn.send(frames.slots_grant(first, 7, [3]))
    else:
        SETBACKS[how](first)  # The slot in half a grant is 0.
    second = await next_attempt(s, first)
    need(second.pool == first.pool, f"the next attempt has another pool: {second}")
    await grant_slots(s, call, second, 2)
    await s.only(0, "Z")


@case("Slots that are granted after the deadline are released", count=(1, 2))
async def late_grant(s, count):
    call = (await s.start()).acquire(wait=1, items=GPUS, count=count)
    request = await s.next("A")
    await s.next("C")
    await s.expect_release(s.grant(request))
    await call.gives("unknown")


@case("A slot whose grant races with a cancellation is released or abandoned")
async def crossing_grant(s):
    client = await start(s)
    s.serve("R")
    call = client.acquire(wait=20, items=GPUS)
    request = await s.next("A")
    await client.cancel(call)
    await until("C, or the end of the call", lambda: s.seen("C") or call.word)
    token = s.grant(request)
    await call.gives("cancelled", "unknown")
    await until("the slot is freed", lambda: s.seen("Z") or any(each.number == token for each in s.seen("R")))
