"""Today's clients meet a cluster of the last release whose feature level was never raised above 5."""

import asyncio
import contextlib

from tests.clients.conformance.driver_process import Client, Program, drivers
from tests.cluster.upgrade.upgradecase import TODAY, UpgradeCase, in_namespaces

LIBRARIES = ("c", "python", "python-asyncio", "node", "go", "java")


@in_namespaces
class ClientsAtLevel5(UpgradeCase):
    data_of = "0.11.0"

    async def use_every_library(self):
        async with contextlib.AsyncExitStack() as stack:
            programs = [await stack.enter_async_context(Program(driver)) for driver in drivers(LIBRARIES)]
            for client in [await Client(program).open([node.client for node in self.nodes()]) for program in programs]:
                for options in ({}, {"limit": 3}, {"items": ["a", "b"]}):
                    lock = await client.acquire(self.key().decode(), wait=10, lease=60, **options).gives("ok")
                    await client.renew(lock, lease=30).gives("ok")
                    await client.release(lock).gives("ok")

    def test_they_work(self):
        asyncio.run(self.use_every_library())
        self.works(TODAY, *self.nodes())
        self.assertLevel(5)
