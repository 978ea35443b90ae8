"""The "hedge a late request" rule: servers that are ready and respond to pings, but commit slowly, cost no lock."""

import asyncio
from time import monotonic as now

from tests.clients.conformance.case_fixture import MAX_CLAIMED_FRACTION, REQUEST_TIMEOUT, between, case, sleep_until, took
from tests.clients.conformance.driver_process import Late, need

COMMIT = 3.6  # seconds; too long for any attempt but the first of a call


def commit_in(s, seconds, kinds):
    s.on.update(dict.fromkeys(kinds, lambda request: asyncio.get_running_loop().call_later(seconds, s.succeed, request)))


@case("A lock is kept if renewals take a quarter of the lease", servers=(1, 3), verb=("acquire", "campaign"))
async def lock_is_kept(s, servers, verb):
    commit_in(s, 1.5, "KO")
    client = await s.start(servers)
    lock = client.campaign(lease=6) if verb == "campaign" else client.acquire(lease=6, keep=1)
    s.grant(await s.next("A"))
    await lock.gives("ok")
    await asyncio.sleep(8)
    need(not client.losses(lock), "the lock was lost", Late)


@case("An automatic renewal outlasts the timeout of a call, and counts from its own attempt", servers=(1, 3))
async def automatic_renewal_waits(s, servers):
    client = await s.start(servers)
    lock = await s.hold(client, lease=60, keep=1)
    first = await s.next("K")  # The first event of the lock's watch causes it.
    await sleep_until(first.at + REQUEST_TIMEOUT + 1.5)
    need(2 <= len(s.seen("K")) <= 3, f"the renewal had {len(s.seen('K'))} attempts", Late)
    if servers == 1:
        between("the renewal was hedged", s.seen("K")[1].at - first.at, REQUEST_TIMEOUT, REQUEST_TIMEOUT)
    before = await client.claimed_until(lock)
    s.succeed(first)
    await asyncio.sleep(0.5)
    after = await client.claimed_until(lock)
    gain = first.at - lock.request.at
    need(after <= first.at + 60 * MAX_CLAIMED_FRACTION, "the client overestimates the lease")
    need(gain / 2 < after - before < gain + 1.2, f"the lock gained {after - before:.1f} s instead of {gain:.1f} s", Late)


@case("A renewal fails over as early with a long lease, and any attempt may report the loss")
async def failover_does_not_grow(s):
    client = await s.start(2)
    lock = await s.hold(client, lease=200, keep=1)
    first, second = await s.next("K"), await s.next("K")
    between("the renewal moved", second.at - first.at, 0.5, REQUEST_TIMEOUT / 3)
    need(second.conn.server is not first.conn.server, "the renewal stayed at its server")
    s.answer(first, "N")
    await asyncio.sleep(0.5)
    need(client.losses(lock), "the loss was not reported", Late)


@case("An explicit renewal does not wait for an automatic one beyond its timeout")
async def explicit_renewal_ends(s):
    client = await s.start(2)
    lock = await s.hold(client, lease=60, keep=1)
    await s.next("K")
    took(await client.renew(lock, 60).gives("unavailable", "unknown"), REQUEST_TIMEOUT, REQUEST_TIMEOUT)


@case("A call succeeds if its first attempt commits in time", others=("none", "slow", "dead"), kind="RKW")
async def call_succeeds(s, others, kind):
    if others == "dead":
        s.dead_server()
    call = await s.start_call(await s.start(3 if others == "slow" else 1), kind)
    commit_in(s, COMMIT, kind)
    need((await call).word == "ok", f"{call.verb} gave {call.word}", Late)


@case("Once a server is known to be slow, its requests are sent only once")
async def load_is_not_multiplied(s):
    client = await s.start(3)
    first, second = await s.hold(client, key="first"), await s.hold(client, key="second")
    commit_in(s, 2.2, "R")
    await client.release(first).gives("ok")
    await sleep_until(s.seen("R")[-1].at + 2.2)  # The next server has responded too.
    await client.release(second).gives("ok")
    need(sum(request.key == b"second" for request in s.seen("R")) == 1, "the second release was resent", Late)


@case("A slow server that then hangs gets 1.5 times its response time, but is left in time", commit=(1.8, COMMIT))
async def slow_server_hangs(s, commit):
    commit_in(s, commit, "A")
    client = await s.start(2)
    call = client.release(await client.acquire().gives("ok"))
    first = await s.next("R")
    s.serve("R")
    need((await call).word == "ok", f"release gave {call.word}", Late)
    delay = min(1.5 * commit, REQUEST_TIMEOUT * 5 / 6)
    between("the release was hedged", s.seen("R")[1].at - first.at, delay, delay)


@case("An automatic renewal leaves a slow server that then hangs after 5/9 of the time until the loss")
async def renewal_leaves_slow_server(s):
    commit_in(s, COMMIT, "A")
    s.refuse_watches()
    client = await s.start(2)
    await client.acquire(lease=12, keep=1).gives("ok")
    first, second = await s.next("K"), await s.next("K")
    # The loss comes 1 s before the end of the part of the lease that the client's clock can be trusted with.
    least, most = (s.seen("A")[0].at + 12 * trusted - 1 - first.at for trusted in (0.9, MAX_CLAIMED_FRACTION))
    between("the renewal was hedged", second.at - first.at, least * 5 / 9, most * 5 / 9)


@case("An explicit renewal is hedged in time for the rest of its lease", server=("frozen", "slow"), keep=(0, 1))
async def explicit_renewal_of_short_lease(s, server, keep):
    lease, commit = (2, 0.4) if server == "frozen" else (8, 3)
    commit_in(s, commit, "A")
    client = await s.start(2)
    lock = await client.acquire(lease=lease, keep=keep).gives("ok")
    first = s.seen("A")[0].conn.server
    first.is_frozen = server == "frozen"
    s.on["K"] = lambda request: request.conn.server is first or s.succeed(request)
    call = await client.renew(lock, lease)
    need(call.word == "ok" and not client.losses(lock), f"the lock was lost, and renew gave {call.word}", Late)


@case("A hedge avoids idle connections that have died with its own, as behind a gateway that forgets its flows",
      servers=(1, 2), kind="KR", waits=(False, True))
async def hedge_avoids_dead_connections(s, servers, kind, waits):
    client = await s.start(servers, reads_after=0.4)  # The client may keep the loser of its dial race.
    await client.who().gives("ok")
    lock = await s.hold(client, wait=10)
    if waits:
        client.acquire(key="other", wait=30)
        await s.next("A")
    await asyncio.sleep(0.5)
    for conn in s.connections:
        conn.is_mute, conn.server.reads_after = True, 0
    s.serve(kind)
    call = await (client.renew(lock) if kind == "K" else client.release(lock))
    need(sum(request.conn.is_mute for request in s.seen(kind)) == 1, "the hedge was sent on a dead connection")
    need(call.word == "ok", f"{call.verb} gave {call.word}", Late)


@case("A grant after a long wait is delivered once its slow renewal commits", servers=(1, 3))
async def grant_is_confirmed(s, servers):
    commit_in(s, 1.5, "K")
    client = await s.start(servers)
    lock = client.acquire(wait=20, lease=7)
    request = await s.next("A")
    await sleep_until(request.at + 6)
    s.grant(request)
    await lock.gives("ok")
    need(await client.claimed_until(lock) > now() + 2, "the lease is not counted from the renewal", Late)


@case("A handshake may take a round trip of 1.2 s", servers=(1, 3))
async def distant_servers(s, servers):
    s.serve("A")
    await (await s.start(servers, reads_after=1.2)).acquire().gives("ok")
