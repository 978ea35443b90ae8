"""Mismatched and malformed responses. They must never produce a lock or a definite result, and the client must recover."""

from tests.clients.conformance.case_fixture import REQUEST_TIMEOUT, case, took, until
from tests.clients.conformance.driver_process import need
from tests.support import frames

MISMATCHED = {
    "other_owner": lambda request: frames.grant(request.but(number=request.number ^ 1 << 63), 7),
    "other_key": lambda request: frames.grant(request.but(key=b"jog"), 7),
    "no_key": lambda request: frames.grant(request.but(key=b""), 7),
    "no_utf8": lambda request: frames.grant(request.but(key=b"job\xff"), 7),
    "T_other_key": lambda request: frames.answer(request.but(key=b"jog"), "T"),
    "K": lambda request: frames.answer(request, "K"),
    "N": lambda request: frames.answer(request, "N"),
    "F_other_op": lambda request: frames.failure(request.but(op="R"), frames.NO_LEADER),
    "F_other_key": lambda request: frames.failure(request.but(key=b"jog"), frames.NO_LEADER),
}
GARBAGE = {
    "no_op": lambda request: b"\0\n" + frames.grant(request, 7),
    "endless_key": lambda request: frames.grant(request, 7)[:-1] + b"x" * 100_000,
    "endless_text": lambda request: b"E\6" + b"x" * 100_000,
}
# The first bytes of a web server are those of an H response.
OTHER_PROTOCOLS = {
    "http": b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n",
    "http_without_reason": b"HTTP/1.1 400 \r\n\r\n",
    "http_as_long_as_a_header": b"HTTP/1.1 400\r\n\r\n",
    "http_shorter_than_a_header": b"HTTP/1.1 400\n\n",
    "ssh": b"SSH-2.0-OpenSSH_9.2\r\n",
}


@case("A response that does not match the acquire is not taken as its result", response=MISMATCHED)
async def to_an_acquire(s, response):
    client = await s.start()
    call = client.acquire(wait=1)
    request = await s.next("A")
    request.conn.send(MISMATCHED[response](request))
    await call.gives("unknown")
    need(all(each.claim == request.claim for each in s.seen("A")), "the acquire was resent with another claim")
    s.inbox.clear()
    await s.hold(client, wait=5)


@case("A malformed frame closes the connection immediately", garbage=GARBAGE)
async def malformed_frame(s, garbage):
    client = await s.start()
    call = client.acquire()
    request = await s.next("A")
    request.conn.send(GARBAGE[garbage](request))
    took(await call.gives("unknown"), 0, 1)
    await until("the connection is closed", lambda: request.conn.closed, 2)
    await s.hold(client)


@case("A release response does not confirm a renewal, and vice versa", kind="RK")
async def swapped(s, kind):
    s.on[kind] = lambda request: s.answer(request, "K" if kind == "R" else "R")
    call = await s.start_call(await s.start(), kind)
    took(await call.gives("unknown"), 0, REQUEST_TIMEOUT)


@case("A duplicate grant does not make the client release a lock that is in use")
async def duplicate_grant(s):
    client = await s.start()
    lock = await s.hold(client)
    s.grant(lock.request, lock["token"])
    await s.only(0, "R")
    await s.hold(client, key="other")


@case("FAILED with an unknown reason is still definite")
async def new_reason(s):
    s.on["A"] = lambda request: s.fail(request, 200)
    await (await s.start(2)).acquire(wait=2).gives("unavailable", "invalid")
    need(len(s.seen("A")) < 100, "the client retried without a pause")


@case("Control characters from a server do not reach error messages", where="WE")
async def control_characters(s, where):
    text = b"10.1.2.3 \x1b[2J\r\x07\xff"
    s.on["W"] = lambda request: request.conn.send(frames.holder(request, text))
    s.on["A"] = lambda request: request.conn.send(frames.answer(request, "T") if where == "W" else frames.error(99, text[:-1]))
    call = await (await s.start()).acquire().gives(*(["held"] if where == "W" else ["unknown", "unavailable", "invalid"]))
    need(call.text.isprintable(), f"the message is {call.text!r}")


@case("The error says so if the endpoint speaks another protocol", greeting=OTHER_PROTOCOLS)
async def other_protocol(s, greeting):
    s.on_probe = lambda conn: conn.send(OTHER_PROTOCOLS[greeting])
    call = await (await s.start()).acquire().gives("unavailable")
    need("Loquet server" in call.text, f"the message is {call.text!r}")
