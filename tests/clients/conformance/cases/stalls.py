"""The "a stall is not silence" rule: the client's process is stopped, or its runtime is blocked, while the servers are healthy."""

import asyncio
import contextlib
import re
import signal
from time import monotonic as now

from .leases import still_held

from tests.clients.conformance.case_fixture import Skipped, case, until
from tests.clients.conformance.driver_process import Failure, Late, need

LEASE = 9
LONGER_THAN_ANY_TIMEOUT = 7.5  # seconds; a silent connection is abandoned after 7 s


@contextlib.asynccontextmanager
async def stopped_process(client):
    client.program.process.send_signal(signal.SIGSTOP)
    try:
        await until("the driver has stopped", client.program.is_stopped)
        yield
    finally:
        client.program.process.send_signal(signal.SIGCONT)


async def stall(client, seconds, meanwhile=lambda: None):
    """Stops the client's process for `seconds`, and calls `meanwhile` once it has stopped."""
    async with stopped_process(client):
        meanwhile()
        await asyncio.sleep(seconds)


async def respond_around_stall(client, respond, when):
    """Stalls the client. The server responds "during" the stall or shortly "after" it."""
    await stall(client, LONGER_THAN_ANY_TIMEOUT, respond if when == "during" else lambda: None)
    if when == "after":
        await asyncio.sleep(0.2)
        respond()


@case("A wait survives a stall of the client between a ping and its pong", pong=("during", "after"))
async def between_ping_and_pong(s, pong):
    await s.listen(2)
    client = await s.isolated_client()
    call = client.acquire(wait=60)
    request = await s.next("A")
    pings = []
    s.on_ping = pings.append
    ping = await until("a ping", lambda: next((each for each in pings if each.conn is request.conn), None))
    s.on_ping = s.pong
    await respond_around_stall(client, lambda: s.pong(ping), pong)
    await asyncio.sleep(0.5)
    s.serve("K")
    s.grant(request)
    await call.gives("ok")
    await s.only(1, "A", 0)


@case("A connection attempt survives a stall of the client", response=("during", "after"))
async def during_the_handshake(s, response):
    probed = []
    s.on_probe = probed.append
    s.serve("AK")
    await s.listen()
    client = await s.isolated_client()
    call = client.acquire(wait=20)
    await until("the probe", lambda: probed)
    await respond_around_stall(client, probed[0].complete_handshake, response)
    await call.gives("ok")


@case("A renewal whose response arrived during a stall is not resent, and its server is not abandoned", wait=(0, 5))
async def during_every_renewal(s, wait):
    await s.listen(3)
    client = await s.isolated_client()
    lock = await s.hold(client, wait=wait, lease=LEASE, keep=1)
    while now() < lock.request.at + LEASE - 1:
        renewal = await s.next("K")
        await stall(client, 2, lambda: s.succeed(renewal))
    await still_held(client, lock)
    renewals = s.seen("K")
    need(all(after.at - before.at > 1 for before, after in zip(renewals, renewals[1:])), "a renewal was resent", Late)
    need(len({each.conn.server for each in renewals}) == 1, "the client abandoned a healthy server", Late)


@case("A lock is kept by a process that runs only briefly between stalls", wait=(0, 5))
async def repeated_stops(s, wait):
    s.serve("KR")
    await s.listen(3)
    client = await s.isolated_client()
    lock = await s.hold(client, wait=wait, lease=LEASE, keep=1)
    while now() < lock.request.at + LEASE:
        await stall(client, 2)
        await client.who().gives("ok")  # This round trip ensures that the client's own thread has run since the stall.
        await client.check(lock).gives("ok")
    await still_held(client, lock)
    await client.release(lock).gives("ok")


@case("A lock is kept while the application blocks the runtime in steps of up to a third of the lease", wait=(0, 5), step=(2, 3))
async def blocking_steps(s, wait, step):
    if not s.program.driver.entry.get("blocks"):
        raise Skipped("application code cannot block the client")
    s.serve("KR")
    await s.listen(3)
    client = await s.isolated_client()
    lock = await s.hold(client, wait=wait, lease=LEASE, keep=1)
    await client.block(lock, time=12, step=step).gives("ok")
    await still_held(client, lock)
    await client.release(lock).gives("ok")


@case("A loss after a stall is blamed on the stall, with its length, and not on a server")
async def loss_names_the_stall(s):
    await s.listen()
    client = await s.isolated_client()
    lock = await s.hold(client, lease=3, keep=1)
    await stall(client, 4)
    await until("the loss is reported", lambda: client.losses(lock), kind=Failure)
    text = client.program.loss_texts[lock.asked["lock"]]
    need(re.search(r"blocked.*\d", text) and str(s.servers[0].address[1]) not in text, f"the message is {text!r}")


@case("A loss without a stall is not blamed on one")
async def loss_without_a_stall(s):
    await s.listen()
    client = await s.isolated_client()
    lock = await s.hold(client, lease=6, keep=1)
    await until("the loss is reported", lambda: client.losses(lock), kind=Failure)
    text = client.program.loss_texts[lock.asked["lock"]]
    need("blocked" not in text, f"the message is {text!r}", Late)
