"""The "validate a pool" rule: lists, counts and mismatches, and holders with items or a reservation."""

import re

from .cancelling import start
from .claims import SETBACKS, abandoned, next_attempt, unknown
from .pools import GPUS, PAIR, POOLS, grant_slots

from tests.clients.conformance.case_fixture import case, sleep_until, until
from tests.clients.conformance.driver_process import need
from tests.support import frames

LONGEST = [f"{number:02}" + "é" * 20 + "x" * 213 for number in range(64)]  # 16,384 bytes with the line feeds
LISTS = {  # name -> (items, whether the server can keep them)
    "verbatim": (POOLS["verbatim"][0]["items"], True),
    "most_items": ([f"w{number}" for number in range(256)], True),
    "too_many_items": ([f"w{number}" for number in range(257)], False),
    "longest": (LONGEST, True),
    "too_long": ([*LONGEST[1:], "a" * 127, "b" * 128], False),
}


async def ask_for_list(s, request, items=GPUS):
    """Responds with F 17, and returns the next attempt."""
    need(request.has_list and not request.list, f"a list is offered, and not sent before it is asked for: {request}")
    s.fail(request, frames.NEEDS_LIST)
    return has_list(await next_attempt(s, request), items)


def has_list(request, items=GPUS):
    need(request.has_list and request.list == "".join(item + "\n" for item in items).encode(), f"the list is missing or wrong: {request}")
    return request


def described(call):
    return [call.fields.get(name, "") for name in ("slots", "items", "reservation")]


@case("A pool is sent as J with its count, and the lock has all slots of the grant and their items")
async def encoding(s):
    client = await s.start()
    for name, count, slots in (("items", {}, [2]), ("items", {"count": 1}, [1]), ("items", {"count": 3}, [0, 1, 2]),
                               ("many_items", {"count": 2}, [10, 299]), ("largest", {"count": 64}, [*range(2570, 2633), 65534])):
        fields, limit, digest = POOLS[name]
        call = client.acquire(value=b"me", **fields, **count)
        request = await s.next("A")
        need((request.op, request.limit, request.pool, request.count, request.has_list, request.list, request.value)
             == ("J", limit, digest, len(slots), name == "items", b"", b"me"), f"unexpected acquire: {request}")
        await grant_slots(s, call, request, *slots)
    lock = await s.hold(client, limit=3)
    need(lock.request.op == "Q" and not any(described(lock)), f"an acquire without a pool was {lock.request}, and gave {lock.fields}")


@case("A list within the server's limits follows F 17, also without a wait, and each call starts without it")
async def limits(s):
    client = await s.start()
    for name, (items, fits) in [*LISTS.items(), ("verbatim", LISTS["verbatim"])]:
        call = client.acquire(items=items, value=b"me")
        request = await s.next("A")
        need(request.has_list == fits, f"the list {name} has has_list {request.has_list}")
        await grant_slots(s, call, await ask_for_list(s, request, items) if fits else request, len(items) - 1)
    await s.only(0, "Z", 0)


@case("F 17 is no failure of the server, and every later attempt has the list", how=("reset", "F15"))
async def later_attempts(s, how):
    call = (await s.start(2)).acquire(wait=20, **PAIR)
    first = await s.next("A")
    second = await ask_for_list(s, first)
    need(not first.conn.closed, "the client closed the connection after F 17")
    SETBACKS[how](second)
    await grant_slots(s, call, has_list(await next_attempt(s, second)), 0, 2)
    await s.only(0, "Z", 0)


@case("F 17 is definite, but makes no earlier unknown attempt definite", earlier=("none", "unknown"))
async def then_held(s, earlier):
    del s.on["Z"]
    call = (await s.start()).acquire(wait=20, items=GPUS)
    request = await s.next("A")
    if earlier == "unknown":
        request.conn.cut()
        request = await next_attempt(s, request)
    request = await ask_for_list(s, request)
    s.answer(request, "T")
    if earlier == "unknown":
        await unknown(s, call)
        s.succeed(await abandoned(s, request))
    else:
        await call.gives("held")


@case("After the deadline, F 17 ends the call, which does not know whether the key is held")
async def asked_too_late(s):
    call = (await s.start()).acquire(wait=1, items=GPUS)
    request = await s.next("A")
    await s.next("C")
    await sleep_until(request.at + 1)
    s.fail(request, frames.NEEDS_LIST)
    await call.gives("unavailable")
    await s.only(1, "A", 0.1)


@case("No attempt follows an F 17 that crosses a cancellation")
async def asked_while_cancelling(s):
    client = await start(s)
    call = client.acquire(wait=20, items=GPUS)
    request = await s.next("A")
    await client.cancel(call)
    await until("C, or the end of the call", lambda: s.seen("C") or call.word)
    s.fail(request, frames.NEEDS_LIST)
    await call.gives("cancelled", "unknown")
    await s.only(1, "A")


@case("F 17 for an attempt that had its list is a protocol error, and starts no tight loop", wait=(0, 2))
async def asked_again(s, wait):
    call = (await s.start()).acquire(wait=wait, items=GPUS)
    second = await ask_for_list(s, await s.next("A"))
    s.on["A"] = lambda request: s.fail(request, frames.NEEDS_LIST)
    s.take(second)
    await unknown(s, call)
    need(len(s.seen("A")) <= (100 if wait else 2), f"the client made {len(s.seen('A'))} attempts")
    await until("the connection is closed", lambda: second.conn.closed, 2)


@case("M is a final error with the server's text, and does not make an earlier unknown attempt definite")
async def mismatch(s):
    client = await s.start(2)
    text = "item 1 is 'gpü 1', not %s: " + "x" * 990 + " end"
    s.on["A"] = lambda request: request.conn.send(frames.mismatch(request, text.encode()))
    call = await client.acquire(wait=20, items=GPUS).gives("mismatch")
    need(re.search("different.*order", call.text) and text[:100] in call.text, f"the message lacks the server's text: {call.text!r}")
    await s.only(1, "A", 0.1)
    await s.only(0, "Z", 0)
    respond = s.on.pop("A")
    call = client.acquire(wait=20, items=GPUS)
    first = await s.next("A")
    first.conn.cut()
    respond(await next_attempt(s, first))
    await unknown(s, call)


@case("The text of M cannot control a terminal")
async def hostile_mismatch(s):
    s.on["A"] = lambda request: request.conn.send(frames.mismatch(request, b"a\x1b[2J\nb"))
    call = await (await s.start()).acquire(items=GPUS).gives("mismatch", "unknown")
    need(call.text.isprintable(), f"the message is {call.text!r}")


@case("An invalid count is refused before anything is sent")
async def wrong_count(s):
    s.serve("A")
    client = await s.start()
    for fields in ({"count": 2}, {"count": 2, "limit": 3}, {"count": 4, "items": GPUS}, {"count": 65, "pool": 100},
                   {"count": 257, "pool": 1000}):
        call = await client.acquire(**fields).gives("invalid")
        need("count" in call.text.lower(), f"the message does not name the count: {call.text!r}")
    await s.only(0, "A", 0)


@case("A holder has its slots, and its items if the server knows them all")
async def holder(s):
    client = await s.start()
    for items, expected in (([], ["", "", ""]), ([(10, "gpü,1"), (2570, "x" * 255)], ["10,2570", "gpü,1\n" + "x" * 255, ""]),
                            ([(0, ""), (1, "")], ["0,1", "", ""]), ([(0, "a"), (1, "")], ["0,1", "", ""])):
        call = await s.start_call(client, "W")
        request = await s.next("W")
        need((request.op, request.of_reservation) == ("Y", 0), f"unexpected query: {request}")
        request.conn.send(frames.holder(request, items=[(slot, item.encode()) for slot, item in items]))
        await call.gives("ok")
        need(described(call) == expected and call.fields["name"].endswith(frames.OTHER_HOLDER), f"the holder is {call.fields}")


@case("A reservation is a holder with a reason, and a refused acquire says who reserved the key and why")
async def reservation(s):
    def respond(request):
        request.conn.send(frames.holder(request, b"alice reserved: dep", left=2**32 - 1, reason=reason.encode(), reservations=1))

    reason = "deploy freeze %s, bis März"
    s.on.update(A=lambda request: s.answer(request, "T"), W=respond)
    client = await s.start()
    call = await client.who().gives("ok")
    need(described(call) == ["", "", reason], f"the holder is {call.fields}")
    call = await client.acquire().gives("held")
    need(all(word in call.text for word in ("reserved", "alice", reason)), f"the message does not describe the reservation: {call.text!r}")
    reason = "a\x1b[2J\nb"
    call = await client.acquire().gives("held")
    need(call.text.isprintable(), f"the message is {call.text!r}")
