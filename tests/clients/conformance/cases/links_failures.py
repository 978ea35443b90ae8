"""Attempts with links that fail or are given up. No part of one may be kept, and no key may stay blocked."""

import asyncio

from .cancelling import stop
from .claims import DEFINITE, UNKNOWN, other_server, unknown
from .key_sets import KEYS, all_released
from .links import confirmations, grant, holds, next_chain, refuse, start

from tests.clients.conformance.case_fixture import CANCEL_MARGIN, REQUEST_TIMEOUT, case, took, until
from tests.clients.conformance.driver_process import need
from tests.support import frames

PARTS = {  # name -> (the response to each frame: granted, refused or none; what follows)
    "reset": ("---", UNKNOWN["reset"]),
    "first_then_reset": ("A--", UNKNOWN["reset"]),
    "links_then_reset": ("-AA", UNKNOWN["reset"]),
    "all_but_a_byte": ("-AA", UNKNOWN["half_grant"]),
    "refusal_then_reset": ("AF-", UNKNOWN["reset"]),
    "first_then_error": ("A--", DEFINITE["E6"]),
    "link_then_error": ("-A-", DEFINITE["E6"]),
    "hole": ("AFA", lambda first: None),
    "hole_at_the_start": ("FAA", lambda first: None),
}


async def respond_in_part(s, chain, how):
    """Returns {key: token} for the grants."""
    responses, then = PARTS[how]
    tokens = {}
    for request, response in zip(chain, responses):
        if response == "A":
            tokens.update(grant(s, [request]))
        elif response == "F":
            s.fail(request, frames.NOT_LINKED if request.op == "n" else frames.SILENT)
    await asyncio.sleep(0.1)  # A reset would discard what the client has yet to read.
    then(chain[0])
    return tokens


async def retry_of(s, chain, keys=KEYS):
    again = await next_chain(s, keys)
    need((again[0].claim, again[0].attempt) == (chain[0].claim, chain[0].attempt + 1), f"{again[0]} does not follow {chain[0]}")
    return again


def is_abandoned(s, request):
    return any((each.key, each.claim) == (request.key, request.claim) and each.attempt >= request.attempt for each in s.seen("Z"))


async def all_freed(s, requests, tokens):
    """Waits until each of these frames has been abandoned, or its grant released."""
    def is_freed(request):
        return is_abandoned(s, request) or any(each.number == tokens.get(request.key) for each in s.seen("R"))

    await until("every key is released or abandoned", lambda: all(map(is_freed, requests)), REQUEST_TIMEOUT)


@case("An attempt with incomplete or impossible responses is unknown: the next asks for all keys, and only its grants count", how=PARTS)
async def superseded(s, how):
    s.serve("KR")
    call = (await start(s, 2)).acquire_all(KEYS, wait=20, keep=1)
    chain = await next_chain(s)
    stale = await respond_in_part(s, chain, how)
    await holds(call, grant(s, await retry_of(s, chain)))
    await s.only(0, "Z", 0.3)
    need(not any(each.number in stale.values() for each in s.seen("K")), "a grant of the earlier attempt was renewed")


@case("Without a wait, such an attempt ends the call as unknown, and every key is freed", how=PARTS)
async def no_wait(s, how):
    s.serve("R")
    call = (await start(s, 2)).acquire_all(KEYS)
    chain = await next_chain(s)
    tokens = await respond_in_part(s, chain, how)
    await unknown(s, call)
    await all_freed(s, chain, tokens)
    await s.only(1, "A", 0)


@case("An Error before any grant is still definite")
async def error_without_a_grant(s):
    call = (await start(s, 2)).acquire_all(KEYS)
    first, *links = await next_chain(s)
    refuse(s, links)
    DEFINITE["E6"](first)
    await call.gives("unavailable")
    await s.only(0, "Z")


@case("Every retry carries all links", how=("F5", "F15", "F14"))
async def retried(s, how):
    call = (await start(s, 2)).acquire_all(KEYS, wait=20)
    chain = await next_chain(s)
    refuse(s, chain[1:])
    {**DEFINITE, **UNKNOWN}[how](chain[0])
    await holds(call, grant(s, await retry_of(s, chain)))
    await s.only(0, "Z", 0.3)


@case("After an unknown attempt, exactly the keys that the final grant does not cover are abandoned", covered=(1, 2))
async def not_covered(s, covered):
    call = (await start(s)).acquire_all(KEYS, wait=20)
    chain = await next_chain(s)
    chain[0].conn.cut()
    again = await retry_of(s, chain)
    tokens = grant(s, again[:covered])
    for link in again[covered:]:
        s.fail(link, 12)  # max_requests, which refuses a link before the log
    rest = await next_chain(s, KEYS[covered:])
    await all_freed(s, chain[covered:], {})
    await holds(call, {**tokens, **grant(s, rest)})
    await asyncio.sleep(0.2)
    abandoned = {(each.key, each.claim) for each in s.seen("Z")}
    need(abandoned == {(each.key, each.claim) for each in chain[covered:]}, f"the abandons were {list(map(str, s.seen('Z')))}")


@case("A retry on a server that is still at level 6 has no links, so the earlier attempt's links are abandoned", then="AB")
async def retry_at_level_6(s, then):
    call = (await start(s, 2)).acquire_all(KEYS, wait=20)
    chain = await next_chain(s)
    lagging = other_server(s, chain[0])
    lagging.level = 6
    for conn in lagging.connections():
        conn.cut()
    chain[0].conn.server.crash()
    first, = await retry_of(s, chain, KEYS[:1])
    s.serve("A")
    s.succeed(first) if then == "A" else s.answer(first, "B")
    await call.gives("ok" if then == "A" else "unknown")
    await all_freed(s, chain[1:], {})
    await s.only(2 if then == "A" else 3, "Z", 0.2)


@case("After an unknown attempt, a refusal leaves the call unknown, and every key is abandoned")
async def stays_unknown(s):
    call = (await start(s)).acquire_all(KEYS, wait=20)
    chain = await next_chain(s)
    chain[0].conn.cut()
    again = await retry_of(s, chain)
    s.answer(again[0], "B")
    refuse(s, again[1:])
    await unknown(s, call)
    await all_freed(s, [again[0], *chain[1:]], {})


@case("At the deadline, an attempt whose links were refused is canceled, and its timeout is definite")
async def timeout(s):
    s.serve("C")
    call = (await start(s)).acquire_all(KEYS, wait=1)
    refuse(s, (await next_chain(s))[1:])
    took(await call.gives("held"), 1, 1)
    await s.only(0, "Z", 0.2)


@case("An attempt that lacks one response at the deadline is pending, and all its keys are freed", last=("granted", "silent"))
async def deadline(s, last):
    s.serve("KR")
    call = (await start(s)).acquire_all(KEYS, wait=1)
    chain = await next_chain(s)
    tokens = grant(s, chain[:2])
    await s.next("C")
    if last == "granted":
        await asyncio.sleep(0.2)  # The client's timer may have been early.
        tokens.update(grant(s, chain[2:]))
    took(await unknown(s, call), 1, 1 + CANCEL_MARGIN)
    await all_freed(s, chain, tokens)


@case("Grants that race with ending the call are all freed", how=("cancel", "close"), before=(0, 2), then=("granted", "silent"))
async def ended(s, how, before, then):
    s.serve("R")
    client = await start(s)
    call = client.acquire_all(KEYS, wait=20, keep=1)
    chain = await next_chain(s)
    tokens = grant(s, chain[:before])
    await asyncio.sleep(0.1)
    results = await stop(client, call, how)
    await until("C or Z", lambda: s.seen("C") or s.seen("Z"))
    if then == "granted":
        tokens.update(grant(s, chain[before:]))
    await call.gives("unknown", *results)
    await all_freed(s, chain, tokens)


@case("Ending the call while its keys are being confirmed releases them all", how=("cancel", "close"))
async def ended_while_confirming(s, how):
    s.serve("R")
    client = await start(s)
    call = client.acquire_all(KEYS, wait=20, lease=1800)
    tokens = grant(s, await next_chain(s))
    renewals = await confirmations(s, tokens)
    s.succeed(renewals[1])
    results = await stop(client, call, how)
    await until("R, or the end of the call", lambda: s.seen("R") or call.word)
    s.succeed(renewals[0])
    s.succeed(renewals[2])
    await call.gives("unknown", *results)
    await all_released(s, tokens)
