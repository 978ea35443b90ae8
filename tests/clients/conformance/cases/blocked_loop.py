"""The "renew while the event loop is blocked" rule: one synchronous step outlasts the lease."""

import asyncio

from .leases import counts_from, lost, still_held
from .links import require_links
from .stalls import stall
from .tls import serving

from tests.clients.conformance.case_fixture import SLACK, Skipped, case, until
from tests.clients.conformance.driver_process import Late, need
from tests.clients.conformance.scripted_server import LEVEL, LEVEL_LINKS
from tests.support import frames, lqpki

LEASE = 4  # seconds
STEP = 5


async def start(s, count=1, addresses=None, tls=None, level=LEVEL, **options):
    if not s.program.driver.entry.get("event_loop"):
        raise Skipped("the client does not renew in the application's event loop")
    s.serve("AKR")
    s.refuse_watches()
    await s.listen(count, tls=tls, level=level)
    return await s.isolated_client(addresses=addresses and addresses(), **options)


async def acquire(client, **fields):
    return await client.acquire(**{"lease": LEASE, "keep": 1, **fields}).gives("ok")


def block(client, lock):
    return client.block(lock, time=STEP, step=STEP)


async def survives(client, lock, step):
    need((await step).word == "ok", f"the step gave {step.word}: {step.text!r}", Late)
    await still_held(client, lock)


def renewals_in(s, step):
    return [each for each in s.seen("K") if each.number and step.began + SLACK < each.at < step.began + STEP]


@case("Overdue renewals are sent as extend-only until the release", kind=("lock", "set", "tls"))
async def kept(s, kind):
    ca = lqpki.Authority(s.folder())
    client = await start(s, **({"tls": serving(ca.node()), **ca.client().given()} if kind == "tls" else {}))
    lock = await (client.acquire_all(["job", "a"], lease=LEASE, keep=1).gives("ok") if kind == "set" else acquire(client))
    await survives(client, lock, step := block(client, lock))
    need({(each.op, each.lease) for each in s.seen("K")} == {("X", LEASE)}, "a renewal was not extend-only for the lease")
    for grant in s.seen("A"):
        times = [grant.at] + [each.at for each in renewals_in(s, step) if each.key == grant.key]
        gaps = [after - before for before, after in zip(times, times[1:])]
        need(len(gaps) >= 2 and all(LEASE / 4 < gap < LEASE for gap in gaps), f"the renewals came after {gaps} s", Late)
    await client.release(lock).gives("ok")
    released = client.block(lock, time=2, step=2)
    await released
    need(not renewals_in(s, released), "a released lock was renewed")


@case("The thread renews linked keys too")
async def with_links(s):
    client = await start(s, level=LEVEL_LINKS)
    require_links(s)
    s.serve("n")
    lock = await client.acquire_all(["a", "b", "c"], lease=LEASE, keep=1).gives("ok")
    await survives(client, lock, step := block(client, lock))
    need(len(s.seen("n")) == 2 and len({each.key for each in renewals_in(s, step)}) == 3, "a key was not linked, or not renewed")


@case("While the event loop runs, the thread does not connect, even if a renewal is overdue")
async def running(s):
    client = await start(s)
    s.on["K"] = lambda renewal: None
    await acquire(client, lease=6)
    await asyncio.sleep(4)
    need(len(s.connections) == 1, f"the client opened {len(s.connections)} connections", Late)


@case("The thread finds another server", fault=("crashed", "frozen", "not_ready", "refusing"))
async def failover(s, fault):
    client = await start(s, 2)
    lock = await acquire(client)
    step = block(client, lock)
    server = (await until("a renewal", lambda: s.seen("K")))[0].conn.server
    if fault == "crashed":
        server.crash()
    elif fault == "frozen":
        server.is_frozen = True
    elif fault == "not_ready":
        server.announce(0)
    s.on["K"] = lambda renewal: s.fail(renewal, frames.NO_LEADER) if renewal.conn.server is server else s.succeed(renewal)
    await survives(client, lock, step)


@case("Only a confirmation keeps the lock, and nothing is renewed after NotHeld", response=("none", "failed", "not_held"))
async def unconfirmed(s, response):
    client = await start(s)
    s.on["K"] = {"none": lambda renewal: None, "failed": lambda renewal: s.fail(renewal, frames.NO_RIGHT),
                 "not_held": lambda renewal: s.answer(renewal, "N")}[response]
    lock = await acquire(client)
    await block(client, lock).gives("lost")
    await lost(client, lock)
    need(response != "not_held" or len(s.seen("K")) == 1, f"{len(s.seen('K'))} renewals were sent", Late)


@case("A lease that the thread has renewed is counted from the send time")
async def late_confirmation(s):
    client = await start(s)
    del s.on["K"]
    lock = await acquire(client, lease=9)
    step = client.block(lock, time=STEP + 1, step=STEP + 1)
    renewal = await s.next("K")
    await asyncio.sleep(2)  # longer than any margin
    s.succeed(renewal)
    await survives(client, lock, step)
    await counts_from(client, lock, renewal)


@case("The thread's renewals count for no more than an unanswered renewal that may shorten the lease", renewal=("pending", "given_up"))
async def after_shortening(s, renewal):
    client = await start(s)
    lock = await acquire(client, lease=100)
    del s.on["K"]
    call = client.renew(lock, LEASE)
    s.answer(await s.next("K"), "X")
    shortening = await s.next("K")
    if renewal == "given_up":
        shortening.conn.cut()
        await call.gives("unknown")
    s.serve("K")
    await survives(client, lock, block(client, lock))
    need(await client.claimed_until(lock) <= s.seen("K")[-1].at + LEASE, "the client relies on the longer lease")
    await call.gives("unknown")


@case("The thread renews only at the cluster instance that granted the lock")
async def other_instance(s):
    client = await start(s)
    lock = await acquire(client)
    s.servers[0].instance += 1
    s.servers[0].connections()[0].cut()
    await (step := block(client, lock)).gives("lost")
    need(not renewals_in(s, step), "another instance got a renewal")


@case("The thread sends nothing to a server that the client would not trust", flaw=("other_CA", "other_name", "common_name"))
async def untrusted(s, flaw):
    ca = lqpki.Authority(s.folder())
    client = await start(s, addresses=lambda: [("localhost", s.servers[0].address[1])], tls=serving(ca.node()), **ca.client().given())
    lock = await acquire(client)
    s.servers[0].tls = serving(ca.wrong("other CA", names=lqpki.HOSTS, usage=lqpki.NODE) if flaw == "other_CA"
                               else ca.node("localhost", hosts=["127.0.0.1"] if flaw == "other_name" else []))
    await (step := block(client, lock)).gives("lost")
    need(not any(conn.is_established for conn in s.connections if conn.opened > step.began), "the client sent its probe")


@case("The thread stops at the maximum hold time")
async def max_hold(s):
    client = await start(s)
    lock = await acquire(client, max_hold=2)
    await (step := block(client, lock)).gives("lost")
    need("maximum hold time" in step.text, f"the message is {step.text!r}")
    need(all(each.at < lock.ended + 2 + SLACK for each in s.seen("K")), "the lock was renewed after its maximum hold time", Late)


@case("The thread renews neither a leader's lock nor one without automatic renewal", kind=("leader", "manual"))
async def exempt(s, kind):
    client = await start(s)
    lock = await (client.campaign(lease=LEASE).gives("ok") if kind == "leader" else acquire(client, keep=0))
    await (step := block(client, lock)).gives("lost")
    need(not renewals_in(s, step), "the lock was renewed")


@case("A process that is stopped for a lease during a step loses its lock")
async def stopped(s):
    client = await start(s)
    lock = await acquire(client)
    step = client.block(lock, time=STEP + 2, step=STEP + 2)
    await until("a renewal", lambda: s.seen("K"))
    await stall(client, LEASE + 0.2)
    await step.gives("lost")
