"""Today's libraries work throughout an upgrade, and start to send links and long steps when the feature level is raised."""

import asyncio
import contextlib

from tests.clients.conformance.case_fixture import together
from tests.clients.conformance.driver_process import Client, Program, drivers
from tests.clients.conformance.scripted_runs import runs
from tests.cluster.upgrade.tap import Tap
from tests.cluster.upgrade.upgradecase import TODAY, UpgradeCase, in_namespaces

LIBRARIES = ("python", "python-asyncio", "node", "go", "java")
TRIES = 20  # A node tells its clients of the raise only after it has applied it.


@in_namespaces
class RunningClients(UpgradeCase):
    data_of = "0.13.0"

    def connections(self, text=""):
        """Returns the connections on which a client has sent that text."""
        return {client for tap in self.taps for client, sent in tap.sent.items() if text.encode() in sent}

    async def links(self, client):
        """Takes a set, and returns whether the client sent a link for it. Only that frame has two keys in a row."""
        keys = [self.key().decode() + letter for letter in "ab"]
        await client.release(await client.acquire_all(keys, wait=10, lease=60).gives("ok")).gives("ok")
        return bool(self.connections("".join(sorted(keys))))

    async def long_steps(self, client):
        """Runs a new job, and returns the connections that carried it if the servers have learned its schedule."""
        key = self.key().decode()
        await runs(client.scheduled(key, at=self.at))
        return self.connections(key) if any(node.see("lock", key=key)["run"].get("next_ms") for node in self.nodes()) else set()

    async def starts_to_send(self, news, client):
        for _ in range(TRIES):
            if found := await news(client):
                return found
        self.fail(f"{client.label} sends no {news.__name__}")

    async def send_nothing_new(self, clients):
        self.assertFalse(any(await together(map(self.links, clients))))
        self.assertFalse(any(await together(map(self.long_steps, clients))))

    async def raise_under_jobs(self, clients):
        """A job that began with a short step is finished with a long one."""
        jobs = [client.scheduled(client.label, at=self.at, job="wait") for client in clients]
        await together(job.notice(0) for job in jobs)
        before = self.connections()
        await asyncio.to_thread(self.raise_level)
        for client, job in zip(clients, jobs):
            await client.end(job).gives("ok")
            await runs(job)
            self.assertIn("succeeded", [node.see("lock", key=client.label)["run"]["state"] for node in self.nodes()])
            self.assertTrue(await self.starts_to_send(self.long_steps, client) & before, f"{client.label} has reconnected")
            await self.starts_to_send(self.links, client)

    async def upgrade(self):
        async with contextlib.AsyncExitStack() as stack:
            self.taps = [await stack.enter_async_context(Tap(node.client)) for node in self.nodes()]
            programs = [await stack.enter_async_context(Program(driver)) for driver in drivers(LIBRARIES)]
            clients = [await Client(program).open([tap.address for tap in self.taps]) for program in programs]
            for node in self.nodes():
                await self.send_nothing_new(clients)
                await asyncio.to_thread(self.become, node, TODAY)
            await self.send_nothing_new(clients)
            await self.raise_under_jobs(clients)

    def test_they_use_the_new_levels_after_the_raise(self):
        asyncio.run(self.upgrade())
