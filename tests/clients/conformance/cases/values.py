"""A value reaches the wire unchanged, and is never dropped."""

from tests.clients.conformance.case_fixture import case
from tests.clients.conformance.driver_process import need
from tests.support import frames

VALUES = {
    "empty": b"", "text": "Zoë.example:8080".encode(), "line_feeds": b"\n" * 10, "nul": b"\0", "not_utf8": b"\xff\xc0\x80\xed\xa0\x80",
    "frame": b"job\nR\0\0\0\0\0\0\0\5job\n", "longest": bytes(range(256)) * 4,
}
CALLS = {
    "acquire": lambda client, value: client.acquire(wait=5, value=value),
    "try": lambda client, value: client.acquire(verb="try", value=value),
    "campaign": lambda client, value: client.campaign(value=value),
    "lead": lambda client, value: client.lead(value=value),
}


@case("A value goes over the wire byte for byte", verb=("acquire", "try", "campaign"))
async def exact(s, verb):
    s.serve("A")
    client = await s.start()
    for name, value in VALUES.items():
        await CALLS[verb](client, value).gives("ok")
        need((s.seen("A")[-1].value, s.seen("A")[-1].key) == (value, b"job"), f"the value {name} or its key was changed")


@case("An acquire with a value keeps its other arguments, even with the longest key", wait=(0, 300.5))
async def other_arguments(s, wait):
    lock = await s.hold(await s.start(), key="é" * 512, value=VALUES["longest"], wait=wait, lease=12.57, limit=2570)
    request = lock.request
    need((request.key.decode(), request.value) == ("é" * 512, VALUES["longest"]), "the value or the key was changed")
    need((request.lease, request.limit) == (12.57, 2570), f"unexpected acquire: {request}")
    need(0 <= wait - request.wait <= request.at - lock.began + 0.01, f"unexpected wait: {request}")


@case("A value of more than 1024 bytes is refused before anything is sent")
async def too_long(s):
    s.serve("A")
    client = await s.start()
    for start in CALLS.values():
        await start(client, "é".encode() * 512 + b"x").gives("invalid")
    await s.only(0, "A", 0)


@case("An acquire that moves to another server keeps its value")
async def moved(s):
    call = (await s.start(2)).acquire(wait=2, value=b"me")
    first = await s.next("A")
    s.serve("A")
    first.conn.server.announce(0)
    s.fail(first, frames.STOPPING)
    await call.gives("ok")
    need(all(request.value == b"me" for request in s.seen("A")), "the value was dropped")


@case("FAILED for an acquire with a value is matched by its opcode", reason=(frames.NO_RIGHT, frames.LEVEL, 11))
async def failed(s, reason):
    s.on["A"] = lambda request: s.fail(request, reason)
    call = (await s.start()).acquire(wait=5, value=b"\x1b[2J\r")
    await call.gives({frames.NO_RIGHT: "denied", frames.LEVEL: "invalid", 11: "busy"}[reason])
    need(call.text.isprintable(), f"the message is {call.text!r}")
