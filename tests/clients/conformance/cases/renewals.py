"""A delayed duplicate of a renewal must not shorten a later lease.

These cases cover extend-only renewals (X) at feature level 3, and what clients report when the server does not support
them.
"""

import asyncio
from time import monotonic as now

from tests.clients.conformance.case_fixture import LEVEL_3, REQUEST_TIMEOUT, case, took, until
from tests.clients.conformance.driver_process import Failure, Late, need
from tests.support import frames


def ops(s):
    """Returns the opcodes of all renewals so far. Skips those of token 0, which only check the allowed lease length."""
    return "".join(request.op for request in s.seen("K") if request.number)


async def lose_first_copy(s):
    first = await s.next("K")
    s.serve("K")
    first.conn.cut()


@case("At feature level 3 a renewal is resent as extend-only, and a longer one after it can be relied on")
async def duplicate_is_extend_only(s):
    client = await s.start(2, **LEVEL_3)
    lock = await s.hold(client, lease=5)
    call = client.renew(lock, 10)
    await lose_first_copy(s)
    await call.gives("ok")
    await client.renew(lock, 200).gives("ok")
    need(ops(s) == "XXX", f"the renewals were {ops(s)}")
    need(await client.claimed_until(lock) > now() + 150, "the client does not rely on the longer lease")


@case("Extend-only suffices to auto-renew or extend a grant, even if a longer lease stays", why=("keep", "long"), answer="KX")
async def extension_suffices(s, why, answer):
    s.on["K"] = lambda request: s.answer(request, answer)
    s.on["O"] = lambda watch: s.fail(watch, frames.NO_RIGHT)  # Only the timer may keep the lock.
    client = await s.start(**LEVEL_3)
    lock = await (s.hold(client, lease=2, keep=1) if why == "keep" else s.hold(client, lease=1800))
    await asyncio.sleep(2.2 if why == "keep" else 0)
    await client.check(lock).gives("ok")
    need(set(ops(s)) == {"X"}, f"the renewals were {ops(s)}")


@case("If extend-only leaves a longer lease, an explicit renewal follows up with one that shortens it", verb=("renew", "adopt"))
async def shortens(s, verb):
    client = await s.start(2, **LEVEL_3)
    lock = await s.hold(client, lease=100) if verb == "renew" else None
    call = client.renew(lock, 10) if lock else client.adopt(5, lease=10)
    s.answer(await s.next("K"), "X")
    second = await s.next("K")
    need(second.op in "KL" and second.lease == 10, f"that does not shorten the lease: {second}")
    s.succeed(second)
    await call.gives("ok")
    need(await client.claimed_until(lock or call) <= now() + 10, "the client relies on the longer lease")
    s.serve("K")
    await client.renew(lock or call, 200).gives("ok")


@case("A shortening renewal is never resent; if unanswered, it may take effect at any later time", end=("reset", "silence"))
async def shortening_is_sent_once(s, end):
    client = await s.start(2, **LEVEL_3)
    lock = await s.hold(client, lease=100)
    call = client.renew(lock, 20)
    s.answer(await s.next("K"), "X")
    second = await s.next("K")
    s.serve("K")
    if end == "reset":
        second.conn.cut()
    took(await call.gives("unknown"), 0, REQUEST_TIMEOUT)
    need(len(ops(s)) == 2, f"the renewals were {ops(s)}")
    await client.renew(lock, 200).gives("unknown")
    need(now() + 10 < await client.claimed_until(lock) <= now() + 20, "the client does not count on the shorter lease")


@case("A shortening renewal is resent if it was definitely not executed")
async def shortening_not_done(s):
    client = await s.start(2, **LEVEL_3)
    lock = await s.hold(client, lease=100)
    call = client.renew(lock, 20)
    s.answer(await s.next("K"), "X")
    second = await s.next("K")
    s.serve("K")
    s.fail(second, frames.NO_LEADER)
    await call.gives("ok")
    need("X" not in ops(s)[1:], f"the renewals were {ops(s)}")
    await client.renew(lock, 200).gives("ok")


@case("Extend-only is used as soon as the feature level is raised")
async def level_is_raised(s):
    s.serve("K")
    client = await s.start(level=2, instance=7)
    lock = await s.hold(client)
    await client.renew(lock).gives("ok")
    s.servers[0].level = 3
    s.servers[0].announce(1)
    await client.who().gives("ok")  # This round trip ensures that the client has processed the INFO frame.
    await client.renew(lock).gives("ok")
    need(ops(s) == "KX", f"the renewals were {ops(s)}")


@case("Without extend-only, an unanswered automatic renewal does not disturb the lock, but makes a longer renewal unknown")
async def unanswered_automatic_renewal(s):
    client = await s.start(2)
    lock = await s.hold(client, lease=3, keep=1)
    await lose_first_copy(s)
    await until("the second copy", lambda: len(ops(s)) >= 2)
    await client.renew(lock, 3).gives("ok")
    await client.renew(lock, 200).gives("unknown")
    need(await client.claimed_until(lock) <= now() + 3, "the client relies on the longer lease")
    await asyncio.sleep(3.2)
    await client.check(lock).gives("ok")


@case("An automatic renewal that is merely in flight does not make a longer renewal unknown")
async def automatic_under_way(s):
    client = await s.start()
    lock = await s.hold(client, lease=4, keep=1)
    automatic = await s.next("K")
    call = client.renew(lock, 200)
    await asyncio.sleep(0.1)
    s.succeed(automatic)
    s.succeed(await s.next("K"))
    await call.gives("ok")


@case("Adopting is unknown if a plain renewal went unanswered, since other users of the token cannot allow for it", level=(2, 3))
async def bare_token(s, level):
    call = (await s.start(2, level=level, instance=7)).adopt(5, lease=10)
    await lose_first_copy(s)
    await call.gives("ok" if level == 3 else "unknown")


@case("At feature level 3 a lease that exceeds a lowered max_lease is not renewed as \"the lease it has\"")
async def max_lease_lowered(s):
    s.on["K"] = lambda request: s.fail(request, frames.RANGE)
    s.on["O"] = lambda watch: s.fail(watch, frames.NO_RIGHT)  # A renewal that an event causes must not count as a retry.
    client = await s.start(**LEVEL_3)
    lock = await s.hold(client, lease=2, keep=1)
    await until("the loss is reported", lambda: client.losses(lock), kind=Failure)
    need(2 <= len(s.seen("K")) < 30 and all(request.lease == 2 for request in s.seen("K")), f"the renewals were {ops(s)}", Late)
