"""Links, which ask for the later keys of a set together with the first. A *chain* is the frames of one such attempt.

The scripted server checks every link: it must follow its predecessor in one write, and share its fields.
"""

import asyncio
import itertools

from .key_sets import FAILURES, KEYS, ORDERS, all_released
from .leases import counts_from, lost, still_held
from .max_hold import MAX_HOLD, reached
from .min_hold import ends_with_hold, require_option

from tests.clients.conformance.case_fixture import Skipped, case, sleep_until, until
from tests.clients.conformance.driver_process import Late, need
from tests.clients.conformance.scripted_server import LEVEL_LINKS
from tests.support import frames

REFUSALS = ("F18", "F1", "F2", "F4", "F7", "F12", "F200", "B")


def require_links(s):
    if not s.program.driver.entry.get("links"):
        raise Skipped("the client sends no links")


async def start(s, count=1, level=LEVEL_LINKS):
    require_links(s)
    return await s.start(count, level=level)


async def next_chain(s, keys=KEYS):
    """Returns the frames of the next attempt, which must ask for exactly these keys."""
    first = await s.next("A")
    chain = [first, *(link for link in s.seen("n") if link.number == first.number)]
    asked = [each.key.decode() for each in chain]
    need(asked == list(keys), f"the attempt asks for {asked}, not for {keys}")
    return chain


def grant(s, requests):
    """Returns {key: token}."""
    return {request.key: s.grant(request) for request in requests}


def refuse(s, links):
    for link in links:
        s.fail(link, frames.NOT_LINKED)


async def holds(call, tokens):
    """Checks that the call succeeds with these tokens."""
    await call.gives("ok")
    expected = ",".join(str(tokens[key.encode()]) for key in call.asked["keys"])
    need(call.fields["tokens"] == expected, f"the tokens are {call.fields}, not {tokens}")
    return call


async def confirmations(s, tokens):
    """Returns a renewal of each token. None gets a response before all have arrived."""
    def arrived():
        return {each.number: each for each in s.seen("K") if each.number in tokens.values()}

    await until("a renewal of every key at once", lambda: len(arrived()) == len(tokens), 1)
    return [arrived()[token] for token in tokens.values()]


@case("One attempt asks for all keys, in the order of their bytes and with the caller's options", keys=ORDERS)
async def one_write(s, keys):
    s.serve("R")
    client = await start(s)
    call = client.acquire_all(ORDERS[keys], wait=20, lease=40.5, limit=3)
    chain = await next_chain(s, sorted(set(ORDERS[keys]), key=str.encode))
    need(chain[0].wait and (chain[0].lease, chain[0].limit) == (40.5, 3), f"unexpected acquire: {chain[0]}")
    tokens = grant(s, chain)
    await still_held(client, await holds(call, tokens))
    await client.release(call).gives("ok")
    await all_released(s, tokens)
    await s.only(1, "A", 0)
    await s.only(0, "Z", 0)


@case("An attempt has its response when all its frames have theirs, in any order", granted=(0, 1, 2, 3))
async def any_order(s, granted):
    client = await start(s)
    for order in itertools.permutations(range(3)):
        call = client.acquire_all(KEYS)
        chain, tokens = await next_chain(s), {}
        for at in order:
            await asyncio.sleep(0.05)
            need(call.word is None and s.seen("A")[-1] is chain[0], "the client acted on a part of the responses")
            if at < granted:
                tokens.update(grant(s, [chain[at]]))
            elif at:
                refuse(s, [chain[at]])
            else:
                s.answer(chain[at], "T")
        if 0 < granted < 3:
            tokens.update(grant(s, await next_chain(s, KEYS[granted:])))
        await (holds(call, tokens) if granted else call.gives("held"))
    need(not s.seen("R") and not s.seen("Z"), "a key was released or abandoned")


@case("Whatever refused a link, its key is the next first key, with a new claim", refusal=REFUSALS)
async def refused_link(s, refusal):
    call = (await start(s)).acquire_all(KEYS, wait=20)
    first, middle, last = await next_chain(s)
    tokens = grant(s, [first])
    middle.conn.send(frames.answer(middle, "B") if refusal == "B" else frames.failure(middle, int(refusal[1:])))
    refuse(s, [last])
    chain = await next_chain(s, KEYS[1:])
    need(chain[0].claim != first.claim and chain[0].attempt == 1 and chain[0].wait, f"unexpected acquire: {chain[0]}")
    await holds(call, {**tokens, **grant(s, chain)})
    await s.only(0, "Z", 0.2)


@case("If every key is held when its turn comes, each waits with a claim of its own")
async def all_held(s):
    call, tokens = (await start(s)).acquire_all(KEYS, wait=20), {}
    for at in range(3):
        first, *links = await next_chain(s, KEYS[at:])
        refuse(s, links)
        await s.only(at + 1, "A", 0.3)
        tokens.update(grant(s, [first]))
    await holds(call, tokens)
    need(len({each.claim for each in s.seen("A")}) == 3, "a claim was used for two first keys")


@case("The error of a later key comes from its own acquire, and the linked keys are released", failure=("F1", "F2", "T", "B"))
async def middle_key_fails(s, failure):
    s.serve("R")
    keys = [*KEYS, "delta"]
    call = (await start(s)).acquire_all(keys)
    chain = await next_chain(s, keys)
    tokens = grant(s, chain[:2])
    s.fail(chain[2], frames.NO_RIGHT if failure == "F1" else frames.NOT_LINKED)
    refuse(s, chain[3:])
    first, link = await next_chain(s, keys[2:])
    word, act = FAILURES[failure]
    act(s, first)
    refuse(s, [link])
    await call.gives(word)
    need("charlie" in call.text, f"the key is not named: {call.text!r}")
    await all_released(s, tokens)
    await s.only(0, "Z", 0.2)


@case("The lease of a linked key is counted from sending its attempt")
async def from_the_send(s):
    client = await start(s)
    call = client.acquire_all(KEYS, lease=8)
    chain = await next_chain(s)
    await sleep_until(chain[0].at + 1.3)
    await holds(call, grant(s, chain))
    await counts_from(client, call, chain[0])


@case("After a response that took longer than the lease, all keys are confirmed at once")
async def late_response(s):
    call = (await start(s)).acquire_all(KEYS, wait=20, lease=1)
    chain = await next_chain(s)
    tokens = grant(s, chain[:2])
    await s.only(0, "K", 1.1)
    tokens.update(grant(s, chain[2:]))
    renewals = await confirmations(s, tokens)
    need(call.word is None, "the call ended before its keys were confirmed", Late)
    s.serve("K")
    for renewal in renewals:
        s.succeed(renewal)
    await holds(call, tokens)


@case("A lease above 255 s starts short for every key, and all are extended at once")
async def long_lease(s):
    client = await start(s)
    call = client.acquire_all(KEYS, wait=20, lease=1800)
    chain = await next_chain(s)
    need(chain[0].lease == 60, f"unexpected acquire: {chain[0]}")
    tokens = grant(s, chain)
    for renewal in await confirmations(s, tokens):
        need(renewal.lease == 1800, f"unexpected renewal: {renewal}")
        await asyncio.sleep(0.05)
        need(call.word is None, "the call ended before its keys were extended")
        s.succeed(renewal)
    await holds(call, tokens)
    need((await client.check(call).gives("ok"))["left"] > 1_000_000, "a key still counts its short lease")


@case("If one key cannot be confirmed, the call fails and releases the others", key=KEYS[::2])
async def not_confirmed(s, key):
    s.serve("R")
    s.on["K"] = lambda renewal: s.answer(renewal, "N" if renewal.key == key.encode() else "K")
    call = (await start(s)).acquire_all(KEYS, wait=20, lease=1800)
    tokens = grant(s, await next_chain(s))
    await call.gives("unknown", "lost")
    need(key in call.text, f"the key is not named: {call.text!r}")
    del tokens[key.encode()]
    await until("the release of the other keys", lambda: set(tokens.values()) <= {each.number for each in s.seen("R")})


@case("Linked keys are renewed and watched while a later key waits, and the loss of one ends the wait")
async def held_while_waiting(s):
    s.serve("CKR")
    call = (await start(s)).acquire_all(KEYS, wait=20, lease=3, limit=2, keep=1)
    chain = await next_chain(s)
    tokens = grant(s, chain[:2])
    refuse(s, chain[2:])
    await next_chain(s, KEYS[2:])
    await sleep_until(chain[0].at + 3.2)
    need(call.word is None, f"the call gave {call.word}: {call.text!r}", Late)
    watches = {watch.key: watch.mode for watch in s.watches()}
    need(watches == dict.fromkeys(tokens, frames.FORCED_RELEASES), f"the watches are {watches}")
    s.on["K"] = lambda renewal: s.answer(renewal, "N" if renewal.key == b"bravo" else "K")
    await call.gives("lost")
    need("bravo" in call.text, f"the key is not named: {call.text!r}")
    await until("the release of alpha", lambda: any(each.number == tokens[b"alpha"] for each in s.seen("R")))


@case("The loss of a linked key loses the set")
async def loss(s):
    s.on["K"] = lambda renewal: s.answer(renewal, "N" if renewal.key == b"charlie" else "K")
    s.serve("An")
    client = await start(s)
    await lost(client, await client.acquire_all(KEYS, lease=3, keep=1).gives("ok"))


@case("Linked keys have the maximum hold time")
async def max_hold(s):
    s.serve("AnKR")
    client = await start(s)
    await reached(s, client, await client.acquire_all(KEYS, lease=60, keep=1, max_hold=MAX_HOLD).gives("ok"))


@case("Linked keys have the minimum hold, unless the caller never got them")
async def min_hold(s):
    require_links(s)
    require_option(s)
    s.serve("KR")
    client = await start(s)
    call = client.acquire_all(KEYS, lease=60, keep_at_least=20)
    chain = await next_chain(s)
    await client.release(await holds(call, grant(s, chain))).gives("ok")
    last = [each for each in s.seen("K") if each.op != "X"]
    need(sorted(each.key.decode() for each in last) == KEYS, f"the leases were set by {list(map(str, last))}")
    for each in last:
        ends_with_hold(each, chain[0].at + 20)

    call = client.acquire_all(KEYS, lease=60, keep_at_least=20)
    chain = await next_chain(s)
    tokens = grant(s, chain[:2])
    refuse(s, chain[2:])
    s.answer(await s.next("A"), "T")
    await call.gives("held")
    await all_released(s, tokens)


@case("An attempt with links is one of the eight waits of a connection")
async def one_wait(s):
    client = await start(s)
    calls = [client.acquire_all([f"job{i}/{k}" for k in range(9)], wait=30) for i in range(24)]
    used = {(await s.next("A")).conn for _ in calls}
    need(len(used) <= 24 / 8 + 2, f"the waits used {len(used)} connections", Late)
    grant(s, s.seen("A") + s.seen("n"))
    for call in calls:
        await call.gives("ok")


@case("A level that rises during a call applies to its next attempt", then=("grant", "retry"))
async def level_rises(s, then):
    call = (await start(s, level=6)).acquire_all(KEYS, wait=20)
    first, = await next_chain(s, KEYS[:1])
    s.servers[0].level = LEVEL_LINKS
    s.servers[0].announce(1)
    await asyncio.sleep(0.3)
    tokens = grant(s, [first]) if then == "grant" else {}
    if then == "retry":
        first.conn.cut()
    await holds(call, {**tokens, **grant(s, await next_chain(s, KEYS[len(tokens):]))})


@case("Below level 7, each key has an acquire of its own", level=(5, 6))
async def low_level(s, level):
    s.serve("A")
    await (await s.start(level=level)).acquire_all(KEYS).gives("ok")
    await s.only(3, "A", 0)
