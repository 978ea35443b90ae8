"""A value reaches the wire unchanged, is never dropped, and is sent only to servers that support it."""

import re

from tests.clients.conformance.case_fixture import LEVEL_3, case
from tests.clients.conformance.driver_process import need
from tests.support import frames

VALUES = {
    "text": "Zoë.example:8080".encode(), "line_feeds": b"\n" * 10, "nul": b"\0", "not_utf8": b"\xff\xc0\x80\xed\xa0\x80",
    "frame": b"job\nR\0\0\0\0\0\0\0\5job\n", "longest": bytes(range(256)) * 4,
}
OLDER_SERVERS = {"0.1.0": {"is_old": True}, "0.2.0": {"level": 2}, "level2": {"level": 2, "instance": 7}}
CALLS = {
    "acquire": lambda client, value: client.acquire(wait=5, value=value),
    "try": lambda client, value: client.acquire(verb="try", value=value),
    "campaign": lambda client, value: client.campaign(value=value),
    "lead": lambda client, value: client.lead(value=value),
}
ALL_CALLS = {**CALLS, "leader": lambda client, value: client.leader(), "observe": lambda client, value: client.observe()}


@case("A value goes over the wire byte for byte", verb=("acquire", "try", "campaign"), also_level_4=True)
async def exact(s, verb):
    s.serve("A")
    client = await s.start(**LEVEL_3)
    for name, value in VALUES.items():
        await CALLS[verb](client, value).gives("ok")
        need((s.seen("A")[-1].value, s.seen("A")[-1].key) == (value, b"job"), f"the value {name} or its key was changed")


@case("An acquire with a value keeps its other arguments, even with the longest key", wait=(0, 300.5), also_level_4=True)
async def other_arguments(s, wait):
    lock = await s.hold(await s.start(**LEVEL_3), key="é" * 512, value=VALUES["longest"], wait=wait, lease=12.57, limit=2570)
    request = lock.request
    need((request.key.decode(), request.value) == ("é" * 512, VALUES["longest"]), "the value or the key was changed")
    need((request.lease, request.limit) == (12.57, 2570), f"unexpected acquire: {request}")
    need(0 <= wait - request.wait <= request.at - lock.began + 0.01, f"unexpected wait: {request}")


@case("A value of more than 1024 bytes is refused before anything is sent")
async def too_long(s):
    s.serve("A")
    client = await s.start(**LEVEL_3)
    for start in CALLS.values():
        await start(client, "é".encode() * 512 + b"x").gives("invalid")
    await s.only(0, "A", 0)


@case("An empty value works with every server", server=OLDER_SERVERS)
async def empty(s, server):
    s.serve("A")
    client = await s.start(**OLDER_SERVERS[server])
    for verb in ("acquire", "campaign"):
        await CALLS[verb](client, b"").gives("ok")


@case("Below feature level 3, values and watches are refused with the reason", server=OLDER_SERVERS)
async def unsupported(s, server):
    s.serve("A")
    client = await s.start(**OLDER_SERVERS[server])
    for start in ALL_CALLS.values():
        call = await start(client, b"me").gives("invalid")
        need(re.search("level|upgrade", call.text, re.IGNORECASE), f"the message does not say what to do: {call.text!r}")
    await s.only(0, "A", 0)
    await client.acquire().gives("ok")


@case("Values and watches work as soon as the feature level is raised")
async def level_is_raised(s):
    s.serve("A")
    client = await s.start(level=2, instance=7)
    await client.acquire(value=b"me").gives("invalid")
    s.servers[0].level = 3
    s.servers[0].announce(1)
    await client.who().gives("ok")  # This round trip ensures that the client has processed the INFO frame.
    await client.acquire(value=b"me").gives("ok")
    await client.leader().gives("ok")


@case("An acquire that moves to another server keeps its value, or fails", level=(2, 3))
async def moved(s, level):
    call = (await s.start(2, **LEVEL_3)).acquire(wait=2, value=b"me")
    first = await s.next("A")
    s.serve("A")
    next(server for server in s.servers if server is not first.conn.server).level = level
    first.conn.server.announce(0)
    s.fail(first, frames.STOPPING)
    await call.gives(*(["ok"] if level == 3 else ["invalid", "unavailable"]))
    need(all(request.value == b"me" for request in s.seen("A")), "the value was dropped")


@case("FAILED for an acquire with a value is matched by its opcode", reason=(frames.NO_RIGHT, frames.LEVEL, 11), also_level_4=True)
async def failed(s, reason):
    s.on["A"] = lambda request: s.fail(request, reason)
    call = (await s.start(**LEVEL_3)).acquire(wait=5, value=b"\x1b[2J\r")
    await call.gives({frames.NO_RIGHT: "denied", frames.LEVEL: "invalid", 11: "busy"}[reason])
    need(call.text.isprintable(), f"the message is {call.text!r}")
