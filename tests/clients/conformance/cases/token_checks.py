"""The "never guess a check" rule."""

import asyncio
from time import monotonic as now

from .claims import SETBACKS

from tests.clients.conformance.case_fixture import MAX_CLAIMED_FRACTION, REQUEST_TIMEOUT, case, took
from tests.clients.conformance.driver_process import Late, need
from tests.support import frames

NO_ANSWERS = {
    "other_owner": lambda request: frames.verdict(request.but(number=request.number ^ 1 << 63), 9),
    "other_key": lambda request: frames.verdict(request.but(key=b"jog"), 9),
    "held_2": lambda request: frames.verdict(request, 9, held=2),
    "N": lambda request: frames.answer(request.but(number=request.token), "N"),
    "T": lambda request: frames.answer(request, "T"),
    "silence": lambda request: b"",
}


async def reports(call, held, slot=None):
    await call.gives("ok")
    found = call["held"], call["slot"] if "slot" in call.fields else None
    need(found == (held, slot), f"the check gave held and slot {found}, not {(held, slot)}")
    need(held or call.fields.get("left", "0") == "0", "a token that is not held has a lease")
    return call


async def answered(s, call, left=None, slot=None):
    """Responds to the next check, as held if `left` is given, and expects `call` to report that."""
    request = await s.next("H")
    request.conn.send(frames.verdict(request, left, slot))
    await reports(call, int(left is not None), slot)
    return request


@case("A check sends its key and token with a fresh owner, reports the response, and sends nothing else")
async def encoding(s):
    client = await s.start()
    for key, token, left, slot in (("job", 1, 30, None), ("job", 1, None, None), ("job", 1, 0, 0), ("é" * 512, 2**53 + 1, 86400, 65534),
                                   ("job", 0x0a0a0a0a0a0a0a0a, 2.57, 2570), ("job", 2**64 - 1, None, None)):
        request = await answered(s, client.check_token(token, key), left, slot)
        need((request.key.decode(), request.token) == (key, token), f"unexpected check: {request}")
    need(len({request.number for request in s.seen("H")}) == 6, "an owner was used for two checks")
    await asyncio.sleep(0.3)
    need(all(request.op in "PIH" for request in s.requests), "a check caused another request")


@case("The remaining lease is counted from sending the check", left=(1, 200))
async def from_the_send(s, left):
    call = (await s.start()).check_token(7)
    request = await s.next("H")
    await asyncio.sleep(1.1)
    most = max(0, MAX_CLAIMED_FRACTION * left - (now() - request.at))
    request.conn.send(frames.verdict(request, left))
    await reports(call, 1)
    need(call["left"] / 1000 <= most + 0.005, f"the check reports {call['left'] / 1000 - most:.3f} s too long")
    need(call["left"] / 1000 >= 0.75 * left - (call.ended - call.began), "the check reports far less than the lease", Late)


@case("The server is asked even about the client's own lock", state=("held", "released"))
async def own_lock(s, state):
    s.serve("R")
    client = await s.start()
    lock = await s.hold(client)
    if state == "released":
        await client.release(lock).gives("ok")
    s.on["H"] = lambda request: request.conn.send(frames.verdict(request, None if state == "held" else 9))
    await reports(client.check_token(lock["token"]), int(state == "released"))


@case("Each check gets its own response, in whatever order they arrive")
async def out_of_order(s):
    client = await s.start()
    calls, requests = [], []
    for token in (7, 7, 8, 7):  # A check that starts later must not share the response of one in flight.
        calls.append(client.check_token(token))
        requests.append(await s.next("H"))
    for index, left, slot in ((3, None, None), (1, 9, 1), (2, 9, 2), (0, 9, 0)):
        requests[index].conn.send(frames.verdict(requests[index], left, slot))
    for call, expected in zip(calls, ((1, 0), (1, 1), (1, 2), (0, None))):
        await reports(call, *expected)


@case("A check is resent to a ready server", how=("reset", "F4", "F5", "E6", "frozen", "half_response"))
async def resent(s, how):
    call = (await s.start(2)).check_token(7)
    first = await s.next("H")
    if how == "frozen":
        first.conn.server.is_frozen = True
    elif how == "half_response":
        first.conn.send(frames.verdict(first, None)[:-1])
        first.conn.end()
    else:
        SETBACKS[how](first)
    second = await answered(s, call, 9, 1)
    need((second.token, second.key) == (7, b"job") and second.conn.server.ready, f"unexpected check: {second}")


@case("F 1, F 2 and F 3 are final errors", reason=(frames.NO_RIGHT, frames.RANGE, frames.LEVEL))
async def final(s, reason):
    s.on["H"] = lambda request: s.fail(request, reason)
    call = await (await s.start(2)).check_token(7).gives("denied" if reason == frames.NO_RIGHT else "invalid")
    need("'see'" not in call.text, f"the message names the wrong permission: {call.text!r}")
    await s.only(1, "H")


@case("Without a server that decides, a check fails", why=("no_leader", "quarantine", "down"))
async def outage(s, why):
    s.on["H"] = lambda request: s.fail(request, frames.QUARANTINE if why == "quarantine" else frames.NO_LEADER)
    call = (await s.start(is_down=why == "down")).check_token(7)
    took(await call.gives("unavailable", "unknown"), 0, REQUEST_TIMEOUT)
    need(len(s.seen("H")) < 100, "the client retried without a pause")


@case("A response that does not match the check is not taken as its result", response=NO_ANSWERS)
async def no_answer(s, response):
    s.on["H"] = lambda request: request.conn.send(NO_ANSWERS[response](request))
    call = (await s.start()).check_token(7)
    took(await call.gives("unavailable", "unknown"), 0, REQUEST_TIMEOUT)


@case("A check with an invalid key or token 0 is refused before anything is sent")
async def refused(s):
    client = await s.start()
    for key in ("", "a\nb", "x" * 1025):
        await client.check_token(7, key).gives("invalid")
    await client.check_token(0).gives("invalid")
    await s.only(0, "H", 0)
