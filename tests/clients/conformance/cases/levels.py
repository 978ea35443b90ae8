"""The "require feature level 5" rule. Only these cases use a lower level."""

import asyncio
from time import monotonic as now

from .claims import granted
from .real_server import Observer

from tests.clients.conformance.case_fixture import POLL, Weight, case, sleep_until, took, until
from tests.clients.conformance.driver_process import Late, need
from tests.clients.conformance.scripted_server import LEVEL
from tests.support import frames
from tests.support.lqcluster import Cluster

CURE = "is below feature level 5: upgrade all servers, then run 'loquet cluster raise'"
STARTING = {"level": 1, "ready": 0, "instance": 0}  # what a node reports until it has applied its log


async def refuses_all(client):
    for start in (client.acquire, lambda: client.acquire(wait=30), lambda: client.acquire(lease=1800), lambda: client.acquire(pool=3),
                  lambda: client.adopt(5), lambda: client.check_token(5), client.who, client.leader, client.observe, client.campaign):
        call = await start().gives("invalid")
        need(CURE in call.text, f"the message does not name the cure: {call.text!r}")
        took(call, 0, 1)


async def change_level(s, client, level):
    """Announces a level, and waits until the client has read that."""
    s.servers[0].level, deadline = level, now() + 2
    s.servers[0].announce(1)
    while (await client.who()).word != ("ok" if level >= 5 else "invalid"):
        need(now() < deadline, f"the client did not notice level {level}", Late)
        await asyncio.sleep(POLL)


@case("Below feature level 5, every call is invalid at once, and the same client works after the raise")
async def raised(s):
    s.serve("A")
    client = await s.start(level=4)
    await refuses_all(client)
    need(all(request.op in "PI" for request in s.requests), "the client sent a request")
    await change_level(s, client, 5)
    for wait in (0, 5):
        await client.acquire(f"job{wait}", wait=wait).gives("ok")


@case("A release is sent at any level")
async def release_passes(s):
    s.serve("R")
    client = await s.start()
    lock = await s.hold(client)
    await change_level(s, client, 4)
    await client.release(lock).gives("ok")


def omit_info(s, servers):
    """Makes the servers that are in the list at the time of a probe respond without INFO."""
    s.on_probe = lambda conn: conn.pong_probes() if conn.server in servers else conn.complete_handshake()


def need_only_probes(s, servers):
    sent = [request for request in s.requests if request.conn.server in servers]
    need(all(request.op == "P" and request.number in (frames.PROBE_3, frames.PROBE_LIST) for request in sent),
         "a server without INFO got more than the probes")


@case("If every endpoint responds to the probe without INFO, every call is invalid at once", servers=(1, 2))
async def without_info(s, servers):
    omit_info(s, s.servers)
    await refuses_all(await s.start(servers))
    need_only_probes(s, s.servers)


@case("A server without INFO is skipped: calls are granted, and a lock survives the loss of its connection", wait=(0, 8))
async def without_info_beside_a_node(s, wait):
    await s.listen(2)
    old, good = s.servers
    omit_info(s, [old])
    for number in range(3):  # A client may start at either server.
        client = await s.client()
        lock = await s.hold(client, key=f"job{number}", wait=wait, lease=6, keep=1)
    s.serve("K")
    for conn in good.connections():
        conn.cut()
    await sleep_until(lock.began + 6.5)
    await client.check(lock).gives("ok")
    need_only_probes(s, [old])


@case("A server without INFO beside a node that is down is an outage, which a wait outlasts")
async def without_info_in_an_outage(s):
    await s.listen()
    await s.listen(is_down=True)
    old, down = s.servers
    omit_info(s, [old])
    client = await s.client()
    call = await client.acquire().gives("unavailable")
    need(CURE in call.text, f"the message does not name the cure: {call.text!r}")
    s.serve("A")
    call = client.acquire(wait=10)
    await sleep_until(call.began + 1.5)
    need(len(old.connections()) <= 6, "the server without INFO was redialed without a pause", Late)
    down.is_down = False
    await call.gives("ok")
    need_only_probes(s, [old])


@case("Automatic renewal goes on while every endpoint responds without INFO")
async def without_info_until_upgraded(s):
    client = await s.start(2)
    lock = await s.hold(client, lease=9, keep=1)
    old = list(s.servers)
    omit_info(s, old)
    for conn in list(s.connections):
        conn.cut()
    await sleep_until(lock.began + 4)  # The first renewal is due after 3 s.
    await client.who().gives("invalid")
    s.serve("K")
    old.pop()
    await until("a renewal", lambda: s.seen("K"))
    await client.check(lock).gives("ok")


@case("The level of a server that is not ready means nothing", when=("creation", "restart"), verb=("acquire", "campaign"))
async def not_ready(s, when, verb):
    client, server = await s.start(**(STARTING if when == "creation" else {})), s.servers[0]
    call = client.acquire(wait=30) if verb == "acquire" else client.campaign()
    first = when == "restart" and await s.next("A")
    if first:
        vars(server).update(STARTING)
        for conn in server.connections():
            conn.cut()
    s.on["A"] = lambda request: s.fail(request, frames.NO_LEADER)
    await asyncio.sleep(1.5)
    await client.acquire("other").gives("unavailable")
    del s.on["A"]
    server.level, server.instance = LEVEL, 7
    for conn in server.connections():
        if conn.is_established:
            conn.send(frames.instance(server.instance))
    server.announce(1)
    request = await s.next("A")
    need(not first or request.claim == first.claim, "the wait did not continue with its claim")
    await granted(s, call, request)


@case("Waits are granted that span the creation of a real cluster, and a restart of all its nodes", weight=Weight.HEAVY_UNTIMED)
async def real_cluster(s):
    async def start_slowly(call):
        first, *others = cluster.nodes.values()
        await asyncio.to_thread(first.start)
        await asyncio.sleep(2)
        need(call.word is None, f"acquire gave {call.word} without a leader: {call.text!r}")
        for node in others:
            await asyncio.to_thread(node.start)
        await asyncio.to_thread(cluster.init)
        await asyncio.to_thread(cluster.wait_ready)

    cluster = Cluster()
    s.cleanup.push_async_callback(asyncio.to_thread, cluster.kill)
    client = await s.client([node.client for node in cluster.nodes.values()])
    lock = client.acquire(wait=60, lease=120)
    await start_slowly(lock)
    await lock.gives("ok")
    waiter = client.acquire(wait=60)
    await (await Observer().connect(s, cluster[1].client)).wait_until("a waiter", lambda seen: seen.waiters)
    for node in cluster.nodes.values():
        await asyncio.to_thread(node.kill)
    await start_slowly(waiter)
    await client.release(lock).gives("ok")
    await waiter.gives("ok")
