"""The "race connections" rule where an address stands for several nodes: a bad node fails no call and costs no lock."""

import asyncio

from tests.clients.conformance.case_fixture import REDIALS, SLACK, between, case, took, until
from tests.clients.conformance.cases.quotas import CONNECTION_QUOTA
from tests.clients.conformance.cases.tls import serving
from tests.clients.conformance.driver_process import Late, need
from tests.support import lqpki

FAULTS = {"frozen": {"is_frozen": True}, "hung": {"reads_after": 60}, "unready": {"ready": 0}, "down": {"is_down": True}}


async def behind_balancers(s, picks, addresses=1, tls=0):
    """Returns a client and a node. New connections reach that node for each "b" (bad) in `picks`, and otherwise a good one."""
    ca = tls and lqpki.Authority(s.folder())
    await s.listen(2 + addresses, tls=ca and serving(ca.node()))
    bad, good, *balancers = s.servers
    picks = iter(picks)
    for balancer in balancers:
        balancer.pick_node = lambda: bad if next(picks, None) == "b" else good
    return await s.client([each.address for each in balancers], **(ca.client().given() if ca else {})), bad


@case("A call without a wait gets past five dials to a bad node", fault=("hung", "unready", "down"), addresses=(1, 2), tls=(0, 1))
async def new_client(s, fault, addresses, tls):
    client, bad = await behind_balancers(s, "b" * REDIALS, addresses, tls)
    vars(bad).update(FAULTS[fault])
    await s.hold(client)
    await s.only(1, "A", 0)


@case("A redial wins against a frozen node, also behind a proxy that ends TLS, and the losers are closed", tls=(0, 1))
async def losers_are_closed(s, tls):
    client, bad = await behind_balancers(s, "bbb", tls=tls)
    bad.is_frozen = True
    await s.hold(client, wait=4)
    await until("the end of the other dials", lambda: all(conn.closed for conn in bad.connections()), SLACK)


@case("A hedged renewal gets past the frozen node that granted the lock", addresses=(1, 2), tls=(0, 1))
async def renewal(s, addresses, tls):
    client, bad = await behind_balancers(s, "b" * REDIALS, addresses, tls)
    lock = await s.hold(client, lease=10, keep=1)
    vars(bad).update(FAULTS["frozen"], **FAULTS["hung"])
    s.serve("K")
    await asyncio.sleep(10)
    await client.check(lock).gives("ok")


@case("A waiting call that has lost its connection gets past a frozen node", tls=(0, 1))
async def reconnect(s, tls):
    client, bad = await behind_balancers(s, "bbbb", tls=tls)
    call = client.acquire(wait=4)
    first = await s.next("A")
    bad.is_frozen = True
    s.serve("A")
    first.conn.cut()
    await call.gives("ok")


@case("Dials that hang delay no wait when others to the same address have succeeded")
async def many_waits(s):
    client, bad = await behind_balancers(s, "g" + "b" * 8)
    bad.is_frozen = True
    calls = [client.acquire(f"job{i}", wait=20) for i in range(64)]
    await until("every acquire", lambda: len(s.seen("A")) >= len(calls), 3)
    for request in s.seen("A"):
        s.grant(request)
    for call in calls:
        await call.gives("ok")


@case("Connections that fail with their node do not use up the further dials", fault=("unready", "down"))
async def busy_client(s, fault):
    client, bad = await behind_balancers(s, "b" * 99)
    await s.hold(client)
    for i in range(64):
        client.acquire(f"job{i}", wait=20)
    await until("every acquire", lambda: len(s.seen("A")) > 64)
    picks = iter([bad] * 4)
    s.servers[2].pick_node = lambda: next(picks, s.servers[1])
    s.serve("AC")
    before = len(s.connections)
    if fault == "down":
        bad.crash()
    else:
        bad.announce(0)
    await until("a new dial", lambda: len(s.connections) > before)
    await client.acquire("other").gives("ok")


@case("Redials are spaced and bounded, and the first dial may still win")
async def slow_server(s):
    client, _ = await behind_balancers(s, "")
    s.on_probe, stagger = lambda conn: None, 0.25
    s.serve("A")
    call = client.acquire(wait=60)
    await until("every redial", lambda: len(s.connections) > REDIALS)
    await asyncio.sleep(stagger + SLACK)
    first, *redials = s.connections
    need(len(redials) == REDIALS, f"the client made {len(redials)} redials", Late)
    need(redials[-1].opened - call.began >= 0.9 * REDIALS * stagger, "the redials came too soon", Late)
    first.complete_handshake()
    await call.gives("ok")
    await until("the end of the redials", lambda: all(conn.closed for conn in redials), SLACK)


@case("With TLS, redials are at most 2 s apart, and bounded too")
async def slow_handshakes(s):
    client, node = await behind_balancers(s, "b" * 99, tls=1)
    node.reads_after = 60
    client.acquire(wait=60)
    await until("two redials", lambda: len(s.connections) > 2)  # The first also waits while a runtime loads its TLS code.
    between("the second redial came", s.connections[2].opened - s.connections[1].opened, 2, 2)
    await client.acquire("urgent", wait=3).gives("unavailable")  # It has time for a dozen more.
    need(len(s.connections) == 1 + REDIALS, f"the client made {len(s.connections) - 1} redials", Late)


@case("After losing a TLS connection, each dial gets half of the time left, so that a reconnect storm does not multiply", stops=(0, 1))
async def storm(s, stops):
    client, node = await behind_balancers(s, "b" * 99, tls=1)
    # If an event loop pauses briefly, a thread dials too, except for a leader's lock.
    lock = client.campaign(lease=14) if s.program.driver.entry.get("event_loop") else client.acquire(lease=14, keep=1)
    s.grant(await s.next("A"))
    await lock.gives("ok")
    renewal = await s.next("K")  # The first event of the lock's watch causes it.
    node.reads_after, before = 60, len(s.connections)
    if stops:
        node.announce(0)
    else:
        renewal.conn.cut()
    await asyncio.sleep(5)
    await until("two redials", lambda: len(s.connections) >= before + 3)
    first, second, third = (conn.opened for conn in s.connections[before:before + 3])
    between("the first redial came", second - first, 5, 5)
    left = lock.began + 14 - second
    between("the second redial came", third - second, (left - 3) / 2, left / 2)  # The loss is up to 3 s before the lease ends.


@case("In an outage, redials do not defeat the backoff from a server that is slow to say that it is not ready")
async def slow_failures(s):
    client = await s.start(ready=0)
    client.acquire(wait=60)
    await until("an outage", lambda: len(s.connections) > 2 + REDIALS)
    s.on_probe, before = lambda conn: asyncio.get_running_loop().call_later(0.6, conn.complete_handshake), len(s.connections)
    await asyncio.sleep(5)
    need(len(s.connections) - before <= 5, f"the client dialed {len(s.connections) - before} times in 5 s", Late)


@case("Refused redials do not fail a call whose first dial is slow")
async def redials_refused(s):
    client, bad = await behind_balancers(s, "g" + "b" * 99)
    bad.is_down, s.on_probe = True, lambda conn: None
    s.serve("A")
    call = client.acquire()
    await until("more failures than end a call", lambda: len(bad.connections()) > REDIALS + 1)
    s.connections[0].complete_handshake()
    await call.gives("ok")


@case("Refused redials do not fail such a call if the other addresses are dead either")
async def redials_refused_beside_dead_servers(s):
    s.dead_server()
    s.dead_server()
    s.on_probe = lambda conn: conn is s.connections[0] or conn.end(CONNECTION_QUOTA)
    s.serve("A")
    call = (await s.start()).acquire()
    await until("several redials", lambda: len(s.connections) > 4 or call.ended)
    s.connections[0].complete_handshake()
    await call.gives("ok")


@case("A call without a wait fails soon if every node is bad", fault=("unready", "down"))
async def all_bad(s, fault):
    client, bad = await behind_balancers(s, "b" * 99)
    vars(bad).update(FAULTS[fault])
    took(await client.acquire().gives("unavailable"), 0, 0.1)
    need(len(s.connections) == 1 + REDIALS, f"the client dialed {len(s.connections)} times", Late)


@case("A short wait causes no redial")
async def short_wait(s):
    client = await s.start(is_frozen=True)
    await client.acquire(wait=0.08).gives("unavailable")
    await asyncio.sleep(0.5)
    need(len(s.connections) <= 1, f"the client dialed {len(s.connections)} times", Late)
