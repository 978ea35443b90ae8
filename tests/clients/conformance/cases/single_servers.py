"""The "no single server in a list" rule."""

from .real_server import serve

from tests.clients.conformance.case_fixture import case, sleep_until, took, until
from tests.clients.conformance.driver_process import Late, need
from tests.support import frames


async def refused(call, word):
    await call.gives(word)
    need("is a single server" in call.text and "list only one" in call.text, f"the message does not say why: {call.text!r}")
    return call


@case("If every endpoint is a single server, a call is invalid at once")
async def all_single(s):
    client = await s.client([await serve(s), await serve(s, "--durable")])
    for start in (client.acquire, lambda: client.acquire(wait=30), client.who, client.campaign, client.observe):
        took(await refused(start(), "invalid"), 0, 2)


@case("A client says that it has several endpoints after its probe, and only if they differ",
      hosts=("localhost", "127.0.0.1+127.0.0.1", "127.0.0.1+localhost"))
async def announced(s, hosts):
    await s.listen()
    hosts = hosts.split("+")
    lock = await s.hold(await s.client([(host, s.servers[0].address[1]) for host in hosts]), wait=5)
    nonces = [ping.number for ping in s.seen("P") if ping.conn is lock.request.conn]
    expected = [frames.PROBE_3, *[frames.PROBE_LIST] * (len(set(hosts)) > 1)]
    need(nonces[:len(expected)] == expected and frames.PROBE_LIST not in nonces[len(expected):],
         f"the probes were {[nonce.to_bytes(8, 'big') for nonce in nonces]}")


@case("Single servers in the list of a cluster are skipped", wait=(0, 8))
async def strays(s, wait):
    await s.listen(4, instance=8, is_single=True)
    await s.hold(await s.start(), wait=wait)


@case("A single server beside a node that is down is an outage, which a wait outlasts")
async def stray_in_an_outage(s):
    await s.listen(is_single=True)
    await s.listen(is_down=True)
    client = await s.client()
    await refused(client.acquire(), "unavailable")
    s.serve("A")
    call = client.acquire(wait=10)
    await sleep_until(call.began + 1.5)
    need(len(s.servers[0].connections()) <= 6, "the single server was redialed without a pause", Late)
    s.servers[1].is_down = False
    await call.gives("ok")


@case("Automatic renewal goes on, with the same lease, once a single server has become a node")
async def becomes_a_node(s):
    client = await s.start(2)
    lock = await s.hold(client, lease=9, keep=1)
    for server in s.servers:
        server.is_single = True
        for conn in server.connections():
            conn.cut()
    await refused(client.who(), "invalid")
    await sleep_until(lock.began + 4)  # The first renewal is due after 3 s.
    s.serve("K")
    s.servers[0].is_single = False
    renewals = await until("a renewal", lambda: s.seen("K"))
    need(renewals[0].lease == 9, f"the renewal was {renewals[0]}")
    await client.check(lock).gives("ok")
