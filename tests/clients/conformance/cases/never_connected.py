"""The "say why there is no server" rule. Some runtimes have one log per process, so each case has its own process."""

import asyncio
import re

from tests.clients.conformance.case_fixture import between, case, sleep_until, until
from tests.clients.conformance.driver_process import need

WARNS_WITHIN = 5  # seconds
CAUSES = ("refused", "ready|leader", "time|respon|answer")


async def warned(client, call):
    first = (await until("the warning", client.warnings, WARNS_WITHIN + 1))[0]
    between("the warning came", first.at - call.began, 0, WARNS_WITHIN)
    return first.fields["text"]


@case("A client that has never reached a ready server logs each endpoint's cause, once", call=("wait", "observe"))
async def says_why(s, call):
    s.dead_server()
    await s.listen(ready=0)
    await s.listen(is_frozen=True)
    client = await s.isolated_client(log=1)
    first = client.acquire(wait=60) if call == "wait" else client.observe()
    text = await warned(client, first)
    for server, cause in zip(s.servers, CAUSES):
        need("%s:%d" % server.address in text, f"an endpoint is not named: {text!r}")
        need(re.search(cause, text, re.IGNORECASE), f"a cause ({cause}) is missing: {text!r}")
    client.acquire("other", wait=60)
    await sleep_until(first.began + WARNS_WITHIN + 2)
    need(len(client.warnings()) == 1, f"the client warned {len(client.warnings())} times")


@case("Only a client that needs a server and finds none warns, even if its call fails at once")
async def only_without_server(s):
    dead = s.dead_server()
    s.serve("A")
    await s.listen()
    served = await s.isolated_client(log=1)
    await served.acquire().gives("ok")
    unserved = await s.isolated_client(addresses=[dead.address], log=1)
    await asyncio.sleep(0.5)
    need(not unserved.warnings(), "a client that has made no call warned")
    call = await unserved.acquire().gives("unavailable")
    await warned(unserved, call)
    await sleep_until(call.began + WARNS_WITHIN)
    need(not served.warnings(), "a client that has a ready server warned")


@case("A server that closes the connection during the handshake, as the peer port or a proxy without a backend does, raises both doubts")
async def closed_in_handshake(s):
    s.on_probe = lambda conn: conn.end()
    call = await (await s.start()).acquire().gives("unavailable")
    need(re.search(r"\brunning\b.*\bport\b", call.text), f"the message is {call.text!r}")
