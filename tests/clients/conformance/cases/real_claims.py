"""Claims against real servers: a waiter keeps its position through failures."""

import asyncio

from .real_server import Observer, serve
from .stalls import stopped_process

from tests.clients.conformance.case_fixture import case
from tests.clients.conformance.driver_process import need
from tests.support.lqcluster import Cluster
from tests.support.lqproxy import Proxy

WAITS = {
    "acquire": lambda client: client.acquire(wait=60, lease=60),
    "campaign": lambda client: client.campaign(value=b"", lease=60),
}


class Queue:
    """A held key, the waiter under test, and a later waiter that must not overtake it."""

    async def form(self, s, address, start):
        self.observer = await Observer().connect(s, address)
        self.others = await s.client([address])
        self.holder = await self.others.acquire(lease=60).gives("ok")
        self.first = start()
        await self.has_waiters(1)
        self.second = self.others.acquire(wait=60)
        await self.has_waiters(2)
        return self

    async def has_waiters(self, count):
        await self.observer.wait_until(f"{count} waiters", lambda seen: seen.waiters == count)

    async def expect_order(self, client):
        await self.others.release(self.holder).gives("ok")
        await asyncio.wait([self.first.over, self.second.over], timeout=self.first.patience, return_when=asyncio.FIRST_COMPLETED)
        need(self.second.word is None, "the waiter lost its position")
        await client.release(await self.first.gives("ok")).gives("ok")
        await self.second.gives("ok")


@case("A waiter keeps its position when its connection is cut", verb=WAITS)
async def cut(s, verb):
    address = await serve(s)
    proxy = await s.cleanup.enter_async_context(Proxy(address))
    client = await s.client([proxy.address])
    queue = await Queue().form(s, address, lambda: WAITS[verb](client))
    proxy.target = s.dead_server().address
    proxy.cut()
    await queue.has_waiters(1)
    proxy.target = address
    await queue.has_waiters(2)
    await queue.expect_order(client)


@case("A waiter that was stopped leaves the queue, and returns to its position")
async def stopped(s):
    address = await serve(s)
    client = await s.isolated_client(addresses=[address])
    queue = await Queue().form(s, address, lambda: client.acquire(wait=60, lease=6))
    async with stopped_process(client):
        await queue.has_waiters(1)
    await queue.has_waiters(2)
    await queue.expect_order(client)


@case("A grant that is lost on its way to a waiter is replaced at once, not after its lease")
async def lost_grant(s):
    address = await serve(s)
    proxy = await s.cleanup.enter_async_context(Proxy(address))
    client = await s.client([proxy.address])
    queue = await Queue().form(s, address, lambda: WAITS["acquire"](client))
    proxy.stall(0.3)
    await queue.others.release(queue.holder).gives("ok")
    await queue.has_waiters(1)  # Now the server has sent the grant. One that it cannot send goes to the next waiter.
    proxy.cut()
    await queue.first.gives("ok")
    need(queue.second.word is None, "the waiter lost its position")
    await client.release(queue.first).gives("ok")
    await queue.second.gives("ok")


@case("A waiter rides out the death of its node, and keeps its position")
async def node_dies(s):
    cluster = Cluster()
    s.cleanup.push_async_callback(asyncio.to_thread, cluster.kill)
    await asyncio.to_thread(cluster.start)
    victim = await asyncio.to_thread(cluster.wait_for_leader)
    survivor = next(node for node in cluster.nodes.values() if node is not victim)
    proxy = await s.cleanup.enter_async_context(Proxy(s.dead_server().address))  # Until it opens, only the victim responds.
    client = await s.client([victim.client, proxy.address])
    queue = await Queue().form(s, survivor.client, lambda: WAITS["acquire"](client))
    await asyncio.to_thread(victim.kill)
    await queue.has_waiters(1)
    proxy.target = survivor.client
    await queue.has_waiters(2)
    await queue.expect_order(client)
