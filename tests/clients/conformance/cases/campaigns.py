"""The "campaign until canceled" rule, and the loop that campaigns again after each term."""

import asyncio

from . import tls
from .cancelling import stop
from .leases import counts_from, lost, still_held
from .two_clusters import connected_to_old

from tests.clients.conformance.case_fixture import MAX_CLAIMED_FRACTION, REQUEST_TIMEOUT, between, case, sleep_until, until
from tests.clients.conformance.driver_process import Late, need
from tests.support import frames

SETBACKS = {
    "T": lambda s, request: s.answer(request, "T"),
    "B": lambda s, request: s.answer(request, "B"),
    "F4": lambda s, request: s.fail(request, frames.NO_LEADER),
    "F5": lambda s, request: s.fail(request, frames.STOPPING),
    "F6": lambda s, request: s.fail(request, frames.QUARANTINE),
    "F7": lambda s, request: s.fail(request, 7),
    "E6": lambda s, request: request.conn.end(frames.SHUTTING_DOWN),
    "reset": lambda s, request: request.conn.cut(),
    "garbage": lambda s, request: request.conn.send(b"\0\n" + frames.grant(request, 7)),
    "frozen": lambda s, request: setattr(request.conn.server, "is_frozen", True),
}


async def candidacy(s):
    """Returns the next acquire, which must be a new, exclusive wait with the value."""
    request = await s.next("A")
    need((request.key, request.value, request.limit) == (b"job", b"me", 1) and request.wait, f"unexpected acquire: {request}")
    need(sum(each.number == request.number for each in s.seen("A")) == 1, "an owner was used twice")
    return request


async def elected(s, call, request):
    need(call.word is None, f"the campaign gave {call.word} without a grant: {call.text!r}")
    s.serve("K")
    token = s.grant(request)
    need((await call.gives("ok"))["token"] == token, f"the token is {call['token']}, not {token}")


async def term(call, index, word, token=None):
    notice = await call.notice(index)
    need(notice.word == word and (not token or notice.fields["token"] == str(token)), f"expected {word} {token or ''}, not {notice}")
    return notice


@case("A leader renews its lock until it resigns")
async def resigns(s):
    client = await s.start()
    call = client.campaign(lease=3)
    request = await candidacy(s)
    need(request.lease == 3, f"unexpected acquire: {request}")
    await elected(s, call, request)
    await sleep_until(request.at + 3.2)
    await still_held(client, call)
    release = client.release(call)
    await s.expect_release(call["token"])
    await release.gives("ok")
    await s.expect_silence()


@case("A leader is told when its lock is lost, and does not campaign again by itself")
async def deposed(s):
    client = await s.start()
    call = client.campaign(lease=3)
    await elected(s, call, await candidacy(s))
    s.on["K"] = lambda request: s.answer(request, "N")
    await lost(client, call)
    await s.only(1, "A")


@case("A campaign continues with a new acquire after every outcome that is not final", setback=SETBACKS)
async def continues(s, setback):
    call = (await s.start(2)).campaign()
    SETBACKS[setback](s, await candidacy(s))
    await elected(s, call, await candidacy(s))


@case("A campaign outlasts an outage that is longer than any timeout, with backoff", setback=("T", "B", "F4", "reset"))
async def long_outage(s, setback):
    s.on["A"] = lambda request: SETBACKS[setback](s, request)
    call = (await s.start(2)).campaign()
    await asyncio.sleep(REQUEST_TIMEOUT + 1)
    need(len(s.seen("A")) >= 2 and len(s.seen("A")) + len(s.connections) < 200, f"{len(s.seen('A'))} acquires in 6 s", Late)
    del s.on["A"]
    await elected(s, call, await candidacy(s))


@case("A campaign waits until a server can be used", outage=("down", "no_leader", "quarantine", "connection_quota"))
async def no_server_yet(s, outage):
    server, handshake = s.dead_server(), s.on_probe
    server.ready = int(outage in ("down", "connection_quota"))
    server.reason = frames.QUARANTINE if outage == "quarantine" else frames.NO_LEADER
    s.on["A"] = lambda request: s.fail(request, server.reason)
    if outage == "connection_quota":
        s.on_probe = lambda conn: conn.end(12)
    if outage != "down":
        await server.start()
    call = (await s.client()).campaign()
    await asyncio.sleep(REQUEST_TIMEOUT + 1)
    del s.on["A"]
    s.on_probe = handshake
    server.announce(1)
    if outage == "down":
        await server.start()
    await elected(s, call, await candidacy(s))


@case("A campaign sends nothing while two instances respond, and continues when one has gone")
async def two_instances(s):
    client, lock = await connected_to_old(s)
    del s.on["A"]
    call = client.campaign()
    await s.only(1, "A", 1.5)
    lock.request.conn.cut()
    await elected(s, call, await candidacy(s))


@case("A grant after a wait longer than the lease is a win only if a renewal confirms it", answer=("K", "N", "none"))
async def unconfirmed_grant(s, answer):
    s.serve("R")
    client = await s.start()
    call = client.campaign(lease=2)
    request = await candidacy(s)
    await asyncio.sleep(2.1)
    s.grant(request)
    renewal = await s.next("K", 2)
    if answer != "none":
        s.answer(renewal, answer)
    if answer == "K":
        await counts_from(client, await call.gives("ok"), renewal)
    else:
        await elected(s, call, await candidacy(s))


@case("After an unknown outcome, a holder with the candidate's own name and value is not a win")
async def unknown_is_not_a_win(s):
    call = (await s.start()).campaign()
    first = await candidacy(s)
    name = b"127.0.0.1 " + first.conn.name
    s.on.update(W=lambda query: query.conn.send(frames.holder(query, name)), O=lambda watch: s.event(watch, name=name, value=b"me"))
    first.conn.send(frames.grant(first, 7)[:-1])
    first.conn.end()
    second = await candidacy(s)
    await asyncio.sleep(0.5)
    await elected(s, call, second)


@case("A denied or invalid campaign ends with an error", reason=(1, 2, 3), verb=("campaign", "lead"))
async def refused(s, reason, verb):
    s.on["A"] = lambda request: s.fail(request, reason)
    await getattr(await s.start(2), verb)().gives("denied" if reason == frames.NO_RIGHT else "invalid")
    await s.only(1, "A")


@case("A campaign with an invalid argument ends with an error")
async def invalid(s):
    client = await s.start()
    for start in (client.campaign, client.lead):
        await start(key="a\nb").gives("invalid")
        await start(lease=0.999).gives("invalid")


@case("A TLS failure ends a campaign")
async def tls_failure(s):
    ca = await tls.listen(s)
    await tls.denied((await s.client(**ca.wrong("expired").given())).campaign(), "expired")


@case("Ending a campaign leaves the queue, and releases a racing grant", verb=("campaign", "lead"), how=("cancel", "close"), answer="TA")
async def ended(s, verb, how, answer):
    client = await s.start()
    call = getattr(client, verb)()
    request = await candidacy(s)
    results = await stop(client, call, how)
    cancel = await s.next("C")
    if answer == "A":
        await s.expect_release(s.grant(request))
    else:
        s.succeed(cancel)
    await call.gives(*results, *(["unknown"] if answer == "A" else []))
    need(not call.notices, "a term began after the campaign was ended")
    await s.only(1, "A")


@case("A campaign can be ended while it backs off", how=("cancel", "close"))
async def ended_in_backoff(s, how):
    s.on["A"] = lambda request: s.answer(request, "B")
    client = await s.start()
    call = client.campaign()
    await asyncio.sleep(3)
    results = await stop(client, call, how)
    await call.gives(*results)
    between("the campaign ended", call.ended - client.last_call.began, 0, 0.1)
    await s.expect_silence(1.5)


@case("After each lost term the client campaigns again, and it resigns when it is canceled")
async def repeated_terms(s):
    revoked = set()
    s.on["K"] = s.on["R"] = lambda request: s.answer(request, "N" if request.number in revoked else request.kind)
    client = await s.start(2)
    call = client.lead(lease=3)
    for index in (0, 2):
        token = s.grant(await candidacy(s))
        await term(call, index, "elected", token)
        revoked.add(token)
        await term(call, index + 1, "deposed")
    (await candidacy(s)).conn.cut()
    token = s.grant(await candidacy(s))
    await term(call, 4, "elected", token)
    await call.gives(*await stop(client, call))
    await term(call, 5, "deposed")
    await until("the release", lambda: any(each.number == token for each in s.seen("R")), 2)
    await s.only(4, "A")


@case("A term ends before its lease does if no renewal is confirmed")
async def term_expires(s):
    s.serve("CR")
    call = (await s.start()).lead(lease=4)
    request = await candidacy(s)
    await term(call, 0, "elected", s.grant(request))
    after = (await term(call, 1, "deposed")).at - request.at
    need(2.5 <= after <= MAX_CLAIMED_FRACTION * 4, f"the term ended after {after:.2f} s of 4", Late)
    await candidacy(s)


@case("Closing the client ends a term and the loop")
async def closed_while_leading(s):
    s.serve("AKR")
    client = await s.start()
    call = client.lead()
    await term(call, 0, "elected")
    await call.gives(*await stop(client, call, "close"))
    await term(call, 1, "deposed")
    await s.only(1, "A")
