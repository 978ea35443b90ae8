"""Today's libraries take sets throughout an upgrade, and start to send links when the feature level is raised."""

import asyncio
import contextlib

from tests.clients.conformance.case_fixture import together
from tests.clients.conformance.driver_process import Client, Program, drivers
from tests.cluster.upgrade.upgradecase import TODAY, UpgradeCase, in_namespaces
from tests.support.lqproxy import Proxy

LIBRARIES = ("python", "python-asyncio", "node", "go", "java")
TRIES = 20  # A node tells its clients of the raise only after it has applied it.


class Tap(Proxy):
    sent = b""

    def change(self, client, direction, data):
        if direction == "up":
            self.sent += data
        return data


@in_namespaces
class RunningClients(UpgradeCase):
    data_of = "0.13.0"

    async def links(self, client):
        """Takes a set, and returns whether the client sent a link for it. Only that frame has two keys in a row."""
        keys = [self.key().decode() + letter for letter in "ab"]
        await client.release(await client.acquire_all(keys, wait=10, lease=60).gives("ok")).gives("ok")
        return any("".join(sorted(keys)).encode() in tap.sent for tap in self.taps)

    async def starts_to_link(self, client):
        for _ in range(TRIES):
            if await self.links(client):
                return
        self.fail(f"{client.label} sends no links")

    async def upgrade(self):
        async with contextlib.AsyncExitStack() as stack:
            self.taps = [await stack.enter_async_context(Tap(node.client)) for node in self.nodes()]
            programs = [await stack.enter_async_context(Program(driver)) for driver in drivers(LIBRARIES)]
            clients = [await Client(program).open([tap.address for tap in self.taps]) for program in programs]
            for node in self.nodes():
                self.assertNotIn(True, await together(map(self.links, clients)))
                await asyncio.to_thread(self.become, node, TODAY)
            self.assertNotIn(True, await together(map(self.links, clients)))
            await asyncio.to_thread(self.raise_level)
            await together(map(self.starts_to_link, clients))

    def test_they_start_to_link_after_the_raise(self):
        asyncio.run(self.upgrade())
