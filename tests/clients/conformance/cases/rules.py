"""Cases for the basic client rules of docs/internals/protocol.md and ../README.md. Each description starts with the name of its rule."""

import asyncio
import math
from time import monotonic as now

from .stalls import stall

from tests.clients.conformance.case_fixture import CANCEL_MARGIN, REQUEST_TIMEOUT, between, case, sleep_until, took, until
from tests.clients.conformance.driver_process import Failure, Late, need
from tests.support import frames

BAD_HANDSHAKES = {
    "reset": lambda conn: conn.cut(),
    "eof": lambda conn: conn.end(),
    "silence": lambda conn: None,
    "half": lambda conn: conn.send(frames.info(1, conn.server.level) + b"Ploq"),
    "http": lambda conn: conn.send(b"HTTP/1.1 400 Bad Request\r\n\r\n"),
    "stop": lambda conn: conn.end(frames.SHUTTING_DOWN),
}
REFUSALS = {"T": "held", "B": "busy"}


def not_done(s, request, how):
    """Makes the server report that it is not ready and that `request` was not executed. `how` is an opcode and a code, such as "F4"."""
    request.conn.server.announce(0)
    if how == "E6":
        request.conn.end(frames.SHUTTING_DOWN)
    else:
        s.fail(request, int(how[1]))


@case("One deadline: an unsent request is tried at another server", handshake=BAD_HANDSHAKES, wait=(0, 8))
async def one_deadline_tries_another_server(s, handshake, wait):
    s.dead_server()
    s.on_probe = lambda conn: BAD_HANDSHAKES[handshake](conn) if conn.server is s.connections[0].server else conn.complete_handshake()
    s.serve("A")
    client = await s.start(2)
    took(await client.acquire(wait=wait).gives("ok"), 0, 2)
    await s.only(1, "A")


@case("One deadline: a wait continues while no server is reachable")
async def one_deadline_server_starts_late(s):
    server = s.dead_server()
    call = (await s.client()).acquire(wait=8)
    await asyncio.sleep(1.5)
    s.serve("A")
    await server.start()
    took(await call.gives("ok"), 1.5, 3)


@case("One deadline: the same deadline covers all attempts")
async def one_deadline_for_all_attempts(s):
    call = (await s.start(2)).acquire(wait=4)
    first = await s.next("A")
    await sleep_until(call.began + 2)
    not_done(s, first, "F5")
    s.serve("C")
    took(await call.gives("held"), 4, 4.25)


@case("Recompute the wait: the request carries the remaining time, rounded up", wait=(3.2, 6, 400))
async def recompute_wait(s, wait):
    probed = []
    s.on_probe = probed.append
    call = (await s.start()).acquire(wait=wait)
    await until("the probe", lambda: probed)
    await sleep_until(call.began + 2.3)
    most = math.ceil(call.began + 0.25 + wait - now())
    s.on_probe = lambda conn: conn.complete_handshake()
    for conn in probed:
        conn.complete_handshake()
    request = await s.next("A")
    least = call.began + wait - request.at - 0.01
    need(least <= request.wait <= most, f"the client asked to wait {request.wait} s, with {least:.2f} s left",
         Late if request.wait > most else Failure)
    s.grant(request)
    await call.gives("ok")


@case("Cancel at the deadline: an acquire that is still unsent is definitely not granted", server=("dead", "frozen", "leaderless"))
async def cancel_at_deadline_unsent(s, server):
    if server == "dead":
        s.dead_server()
    else:
        await s.listen(is_frozen=server == "frozen", ready=0)
    s.on["A"] = lambda request: s.fail(request, frames.NO_LEADER)
    took(await (await s.client()).acquire(wait=1.5).gives("unavailable"), 1.5, 1.5)


@case("Cancel at the deadline: if the cancel gets no response within the margin, close and report unknown", answer=("none", "half"))
async def cancel_at_deadline_unanswered(s, answer):
    call = (await s.start(2)).acquire(wait=1.2)
    request = await s.next("A")
    cancel = await s.next("C", 3)
    need((cancel.conn, cancel.number, cancel.key) == (request.conn, request.number, request.key), "the cancel does not match the acquire")
    between("C came", cancel.at - call.began, 1.2, 1.2)
    if answer == "half":
        request.conn.send(frames.answer(request, "T")[:-1])
    request.conn.is_mute = True
    took(await call.gives("unknown"), 1.2 + CANCEL_MARGIN, 1.2 + CANCEL_MARGIN)
    closed = await until("the connection is closed", lambda: request.conn.closed, 2)
    between("the connection was closed", closed - call.began, 1.2 + CANCEL_MARGIN, 1.2 + CANCEL_MARGIN)
    await s.only(1, "A")


@case("Cancel at the deadline: closing one connection aborts few waits and no renewal")
async def cancel_at_deadline_few_waits_per_connection(s):
    client = await s.start()
    lock = await s.hold(client)
    calls = [client.acquire(f"job{i}", wait=20) for i in range(20)]
    waits = [await s.next("A") for _ in calls]
    conns = [request.conn for request in waits]
    need(max(map(conns.count, conns)) <= 8, "more than eight waits share a connection")
    s.serve("K")
    await client.renew(lock).gives("ok")
    need(s.seen("K")[0].conn not in conns, "a renewal shares its connection with waits")
    for request in waits:
        s.grant(request)
    for call in calls:
        await call.gives("ok")


@case("Never resend an acquire: an acquire that may have been sent is followed only by the next attempt of a waiting claim",
      end=("reset", "eof"), wait=(0, 5), sent_bytes=(0, 9, 20))
async def never_resend_acquire(s, end, wait, sent_bytes):
    call = (await s.start(2)).acquire(wait=wait)
    request = await s.next("A")
    s.serve("A")
    request.conn.send(frames.grant(request, 7)[:sent_bytes])
    await asyncio.sleep(0.05)
    BAD_HANDSHAKES[end](request.conn)
    took(await call.gives("ok" if wait else "unknown"), 0, 1)
    await s.only(2 if wait else 1, "A")
    need(not wait or call["token"] != 7 and s.seen("A")[1].claim == request.claim, "the wait did not continue with its claim")


@case("Release a late grant: a grant that arrives after the deadline is released, and the result is unknown",
      early_bytes=(0, 20), delay=(0, 0.5))
async def late_grant_is_released(s, early_bytes, delay):
    call = (await s.start()).acquire(wait=1)
    request = await s.next("A")
    grant, s.on_ping = frames.grant(request, 77), lambda ping: None  # A pong must not land inside the frame.
    request.conn.send(grant[:early_bytes])
    await s.next("C")
    await asyncio.sleep(delay)
    request.conn.send(grant[early_bytes:])
    await s.expect_release(77)
    await call.gives("unknown")


@case("Release a late grant: the release of a late grant is repeated if its connection breaks")
async def late_grant_release_is_retried(s):
    call = (await s.start(2)).acquire(wait=1)
    token = s.grant(await s.next("C"))
    (await s.next("R")).conn.cut()
    await s.expect_release(token)
    await call.gives("unknown")


@case("Release a late grant: a grant that a paused process reads after the deadline counts as late")
async def late_grant_after_process_pause(s):
    await s.listen()
    client = await s.isolated_client()
    call = client.acquire(wait=2)
    request = await s.next("A")
    await stall(client, 2.1, lambda: s.grant(request, 77))
    await s.expect_release(77)
    await call.gives("unknown")


@case("Timeout and busy are definite: this also applies within the margin after the deadline",
      op=REFUSALS, when=("wait0", "deadline", "margin"))
async def timeout_and_busy_are_definite(s, op, when):
    call = (await s.start(2)).acquire(wait=0 if when == "wait0" else 1)
    request = await s.next("A" if when == "wait0" else "C")
    await asyncio.sleep(0.5 if when == "margin" else 0)
    s.answer(request, op)
    await call.gives(REFUSALS[op])
    await s.only(1, "A")


@case("Timeout and busy are definite: a busy response ends a wait immediately")
async def definite_busy_ends_a_wait(s):
    s.on["A"] = lambda request: s.answer(request, "B")
    took(await (await s.start(2)).acquire(wait=5).gives("busy"), 0, 0.5)
    await s.only(1, "A")


@case("Timeout and busy are definite: even if the following holder query fails", then=("silence", "reset", "http", "F1", "F3", "F4"))
async def definite_timeout_if_holder_query_fails(s, then):
    s.on["A"] = lambda request: s.answer(request, "T")
    s.on["W"] = lambda request: s.fail(request, int(then[1])) if then[0] == "F" else BAD_HANDSHAKES[then](request.conn)
    took(await (await s.start()).acquire().gives("held"), 0, 0.75)


@case("One attempt without a wait: the response may take several seconds")
async def one_attempt_slow_response(s):
    call = (await s.start(2)).acquire()
    request = await s.next("A")
    need(request.wait == 0, f"the client asked to wait {request.wait} s")
    await sleep_until(call.began + 3.5)
    s.grant(request)
    await call.gives("ok")
    await s.only(1, "A", 0)


@case("One attempt without a wait: without a response within 5 s, the result is unknown")
async def one_attempt_no_response(s):
    call = (await s.start(2)).acquire()
    request = await s.next("A")
    took(await call.gives("unknown"), REQUEST_TIMEOUT, REQUEST_TIMEOUT + CANCEL_MARGIN)
    await until("the connection is closed", lambda: request.conn.closed, 2)
    await s.only(1, "A", 0)


@case("One attempt without a wait: finding a server takes at most 5 s", frozen=(0, 1, 8))
async def one_attempt_no_server(s, frozen):
    s.dead_server()
    took(await (await s.start(frozen, is_frozen=True)).acquire().gives("unavailable"), 0, REQUEST_TIMEOUT if frozen else 1)


@case("Prefer a ready server: no acquire goes to a server that is not ready while another one is", wait=(0, 5))
async def ready_server_is_preferred(s, wait):
    def complete_handshake(conn):
        s.connections[0].server.ready = 0
        conn.complete_handshake()
    s.on_probe = complete_handshake
    lock = await s.hold(await s.start(2), wait=wait)
    need(lock.request.conn.server.ready, "the acquire went to the server that is not ready")


@case("Prefer a ready server: an INFO frame on an idle connection is honored", wait=(0, 5))
async def ready_state_on_idle_connection(s, wait):
    client = await s.start(2)
    (await s.hold(client, wait=wait)).request.conn.server.announce(0)
    await asyncio.sleep(0.5)
    lock = await s.hold(client, key="other", wait=wait)
    need(lock.request.conn.server.ready, "the acquire went to the server that is not ready")


@case("Prefer a ready server: an unexecuted request is retried elsewhere, a wait with a new owner", kind="ARK", how=("F4", "F5", "E6"))
async def ready_server_gets_the_retry(s, kind, how):
    call = await s.start_call(await s.start(2), kind)
    first = await s.next(kind)
    not_done(s, first, how)
    second = await s.next(kind, 3)
    need(second.conn.server is not first.conn.server, "the client retried at the same server")
    need((second.number == first.number) == (kind != "A"), "an owner must be new, and a token the same")
    s.succeed(second)
    await call.gives("ok")


@case("Prefer a ready server: an unexecuted acquire without a wait is not retried", how=("F4", "F5", "E6"))
async def ready_server_no_retry_without_wait(s, how):
    call = (await s.start(2)).acquire()
    request = await s.next("A")
    s.serve("A")
    not_done(s, request, how)
    await call.gives("unavailable")
    await s.only(1, "A")


@case("Prefer a ready server: the client backs off while no server is ready, then continues", ready=(0, 1), kind="AR")
async def ready_server_is_awaited_with_backoff(s, ready, kind):
    client = await s.start(2)
    lock = await s.hold(client, key="other")
    s.on[kind] = lambda request: s.fail(request, frames.NO_LEADER)
    for server in s.servers:
        server.announce(ready)
    call = client.acquire(wait=10) if kind == "A" else client.release(lock)
    await asyncio.sleep(2)
    need(len(s.seen(kind)) + len(s.connections) < 100, "the client retried without a pause")
    s.serve(kind)
    s.servers[1].announce(1)
    took(await call.gives("ok"), 2, 3.5)


@case("Start with a short lease: a long lease is acquired for a minute, and extended before the call returns",
      wait=(0, 5))
async def short_lease_is_extended(s, wait):
    client = await s.start()
    call = client.acquire(wait=wait, lease=1800)
    request = await s.next("A")
    need(request.lease <= 60, f"the client asked for {request.lease} s at once")
    token = s.grant(request)
    renewal = await s.next("K")
    need((renewal.number, renewal.lease) == (token, 1800), f"the renewal does not request the full lease: {renewal}")
    await asyncio.sleep(0.3)
    need(call.word is None, "the call ended before the renewal was confirmed")
    s.succeed(renewal)
    need(await client.claimed_until(await call.gives("ok")) > now() + 1400, "the client does not rely on the full lease")


@case("Start with a short lease: the acquire fails if the lease cannot be extended", answer=("N", "F2", "none"))
async def short_lease_extension_fails(s, answer):
    call = (await s.start()).acquire(lease=1800)
    token = s.grant(await s.next("A"))
    renewal = await s.next("K")
    if answer == "N":
        s.serve("R")
        s.answer(renewal, "N")
    else:
        if answer == "F2":
            s.fail(renewal, frames.RANGE)
        await until("the release", lambda: s.seen("R"))
        await s.expect_release(token)
    await call.gives("unknown", {"N": "lost", "F2": "invalid", "none": "unavailable"}[answer])


@case("Queries are idempotent: a holder query is retried", how=("reset", "F4", "F6", "E6"))
async def idempotent_query_is_retried(s, how):
    call = await s.start_call(await s.start(2), "W")
    request = await s.next("W")
    s.serve("W")
    if how == "reset":
        request.conn.cut()
    else:
        not_done(s, request, how)
    await call.gives("ok")


@case("Queries are idempotent: permission, range and feature level failures are not retried", kind="ARKW", reason=(1, 2, 3))
async def idempotent_no_retry_after_final_failure(s, kind, reason):
    call = await s.start_call(await s.start(2), kind)
    request = await s.next(kind)
    s.serve(kind)
    s.fail(request, reason)
    await call.gives("denied" if reason == frames.NO_RIGHT else "invalid")
    await s.only(1, kind)
