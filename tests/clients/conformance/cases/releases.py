"""The "finish a release" rule: a release that gets no answer in its 5 s continues in the background."""

import asyncio

from .leases import lost

from tests.clients.conformance.case_fixture import CANCEL_MARGIN, Skipped, between, case, sleep_until, took, until
from tests.clients.conformance.driver_process import REQUEST_TIMEOUT, Late, need
from tests.support import frames

OUTAGE = REQUEST_TIMEOUT + 1.5  # seconds; the call has ended by then
RESUMES = 3  # seconds within which a client notices that a server is back
HELD = {  # ways to hold something that `release` applies to
    "lock": lambda client: client.acquire(lease=3600),
    "short": lambda client: client.acquire(lease=3, keep=1),  # Cluster time stands still in an outage, so this is still held.
    "set": lambda client: client.acquire_all([f"job{i}" for i in range(40)], lease=60, keep=1),
    "leader": lambda client: client.campaign(lease=60),
}


def tokens_of(lock):
    return set(map(int, (lock.fields.get("tokens") or lock.fields["token"]).split(",")))


def interrupt(s, how):
    server = s.servers[0]
    if how == "crash":
        server.crash()
    else:
        s.on["R"] = lambda request: s.fail(request, frames.NO_LEADER)
        server.announce(int(how == "F4"))


def restore(s):
    """Ends the outage, and returns the list that collects the releases that succeed from now on."""
    def accept(request):
        accepted.append(request)
        s.succeed(request)

    accepted = []
    s.on["R"], s.servers[0].is_down = accept, False
    s.servers[0].announce(1)
    return accepted


async def unfinished(s, kind="lock", how="crash"):
    """Returns a client, a lock and its release, which has failed in an outage that has not ended yet."""
    s.serve("AK")
    client = await s.start()
    lock = await HELD[kind](client).gives("ok")
    interrupt(s, how)
    call = await client.release(lock).gives("unavailable", "unknown")
    took(call, 0, REQUEST_TIMEOUT)
    await sleep_until(call.began + OUTAGE)
    return client, lock, call


async def outlasts(s, kind, how):
    client, lock, call = await unfinished(s, kind, how)
    need("background" in call.text, f"the message does not say that the release continues: {call.text!r}")
    tokens = tokens_of(lock)
    need(len(s.connections) < 150 and len(s.seen("R")) < 150 * len(tokens), "the client retried without a pause")
    accepted = restore(s)
    await until("the release after the outage", lambda: {each.number for each in accepted} == tokens, RESUMES)
    await s.expect_silence(1)
    need(not any(each.number and each.at > call.ended for each in s.seen("K")), "the lock was renewed after its release")
    need(not client.losses(lock), "a loss was reported after the release")


@case("A release outlasts an outage, even one that is longer than the lease", kind=HELD)
async def server_down(s, kind):
    await outlasts(s, kind, "crash")


@case("A release outlasts a missing leader, with backoff", how=("not_ready", "F4"))
async def no_leader(s, how):
    await outlasts(s, "lock", how)


@case("The release of a lock that was lost in the outage outlasts it too, because the servers may still count it as held")
async def after_a_loss(s):
    s.serve("AK")
    client = await s.start()
    lock = await client.acquire(lease=2, keep=1).gives("ok")
    s.servers[0].crash()
    await lost(client, lock)
    call = await client.release(lock).gives("lost", "unavailable", "unknown")
    await sleep_until(call.began + OUTAGE)
    accepted = restore(s)
    await until("the release after the outage", lambda: accepted, RESUMES)


@case("The release of a late grant outlasts an outage too")
async def late_grant(s):
    call = (await s.start()).acquire(wait=0.5)
    s.on["R"] = s.on["Z"] = lambda request: s.servers[0].crash()
    token = s.grant(await s.next("C"))
    await call.gives("unknown")
    await sleep_until(call.began + CANCEL_MARGIN + OUTAGE)
    accepted = restore(s)
    s.on["Z"] = s.on["R"]
    await until("the release after the outage", lambda: any(each.op == "Z" or each.number == token for each in accepted), RESUMES)


@case("A definite response ends a background release, and the client is idle again", answer=("N", "F1"))
async def ended(s, answer):
    await unfinished(s)
    restore(s)
    del s.on["R"]
    request = await s.next("R", RESUMES)
    request.conn.send(frames.answer(request, "N") if answer == "N" else frames.failure(request, frames.NO_RIGHT))
    await s.only(1, "R", 1.5)
    await s.expect_silence(1.5)
    await s.only(1, "R", 0)


@case("A background release is not sent to another cluster instance, whose tokens are unrelated")
async def other_instance(s):
    client, _, _ = await unfinished(s)
    s.servers[0].instance += 1
    accepted = restore(s)
    took(await client.acquire("other", wait=5).gives("ok"), 0, RESUMES)
    await asyncio.sleep(1.5)
    need(not accepted, "the release went to another instance")


@case("Closing the client finishes a background release, and releases no held lock")
async def close_finishes(s):
    s.serve("AK")
    client = await s.start()
    released, _ = [await client.acquire(key, lease=60, keep=1).gives("ok") for key in ("job", "other")]
    s.servers[0].crash()
    await sleep_until((await client.release(released).gives("unavailable", "unknown")).began + OUTAGE)
    accepted = restore(s)
    await client.close().gives("ok")
    need(accepted, "close did not finish the release", Late)
    need({each.number for each in s.seen("R")} == {released["token"]}, "close released a held lock")


@case("Closing the client awaits a release that is in progress, and resends it")
async def close_awaits(s):
    client = await s.start(2)
    call = client.release(await s.hold(client))
    first = await s.next("R")
    closing = client.close()
    await asyncio.sleep(0.6)
    first.conn.cut()
    resent = await s.next("R", RESUMES)
    s.succeed(resent)
    await closing.gives("ok")
    need(closing.ended >= resent.at, "close ended before the release did")
    await call.gives("ok", "unknown", "closed")


@case("Closing the client does not wait long for a background release")
async def close_is_bounded(s):
    client, _, _ = await unfinished(s)
    closing = await client.close().gives("ok")
    between("close ended", closing.ended - closing.began, 0, 2.5)
    accepted = restore(s)
    await asyncio.sleep(1.2)
    need(not accepted, "the closed client sent a release")


@case("A release after closing the client frees the key, and leaves no connection", kind=("lock", "set", "leader"))
async def after_close(s, kind):
    if s.program.driver.entry.get("close_frees_locks"):
        raise Skipped("closing the client frees its lock handles")
    s.serve("AKR")
    client = await s.start()
    lock = await HELD[kind](client).gives("ok")
    await client.close().gives("ok")
    await s.only(0, "R", 0.2)
    await client.release(lock).gives("ok", "lost")
    need({each.number for each in s.seen("R")} == tokens_of(lock), "the release after closing was not sent")
    await until("all connections are closed", lambda: all(conn.closed for conn in s.connections), 3)
