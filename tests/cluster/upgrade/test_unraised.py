"""Today's nodes and clients meet a cluster of the last release whose feature level was never raised to 5, and one at level 5."""

import asyncio
import contextlib

from tests.clients.conformance.driver_process import Client, Program, drivers
from tests.cluster.upgrade.upgradecase import TODAY, Held, UpgradeCase, in_namespaces
from tests.support.lqwait import wait_until

CURE = "loquet cluster raise"
REFUSAL = f"is below feature level 5: upgrade all servers, then run '{CURE}'"
LIBRARIES = ("c", "python", "python-asyncio", "node", "go", "java")
UNAVAILABLE = 69


class Follower:
    def test_a_new_follower_waits_for_the_raise(self):
        leader, (new, other) = self.cluster.wait_for_leader(), self.cluster.followers()
        new.stop()
        new.program = TODAY.loquetd
        new.start()
        held = Held(other, 100)
        committed = leader.see("status")["log"]["commit_index"]
        wait_until("it follows the log", lambda: new.see("status")["log"]["applied_index"] >= committed)
        status, said = new.ask("GET", "/readyz")
        self.assertEqual(status, 503)
        self.assertIn(CURE, str(said))
        self.assertLevel(self.level)
        self.raise_level()
        self.assertEqual(held.release(new.wait_ready()), [])


@in_namespaces
class FollowerAtLevel1(Follower, UpgradeCase):
    data_of, level = "0.1.0", 1


@in_namespaces
class FollowerAtLevel4(Follower, UpgradeCase):
    data_of, level = "0.4.0", 4


class ClientCase(UpgradeCase):
    def with_every_library(self, scenario):
        async def run():
            async with contextlib.AsyncExitStack() as stack:
                programs = [await stack.enter_async_context(Program(driver)) for driver in drivers(LIBRARIES)]
                await scenario([await Client(program).open([node.client for node in self.nodes()]) for program in programs])

        asyncio.run(run())

    async def all_work(self, clients):
        for client in clients:
            for options in ({}, {"limit": 3}, {"items": ["a", "b"]}):
                lock = await client.acquire(self.key().decode(), wait=10, lease=60, **options).gives("ok")
                await client.renew(lock, lease=30).gives("ok")
                await client.release(lock).gives("ok")
        self.works(TODAY, *self.nodes())


@in_namespaces
class ClientsAtLevel4(ClientCase):
    data_of = "0.4.0"

    def test_they_are_refused_until_the_raise(self):
        async def scenario(clients):
            done = TODAY.run("acquire", "--wait=60", "--lease=60", "job", nodes=self.nodes())
            self.assertEqual(done.returncode, UNAVAILABLE, done.stderr)
            self.assertIn(REFUSAL, done.stderr)
            for client in clients:
                self.assertIn(REFUSAL, (await client.acquire("job", wait=60).gives("invalid")).text, client.label)
            self.assertFalse(self.held(self.cluster.wait_for_leader(), b"job"))
            self.raise_level()
            await self.all_work(clients)

        self.with_every_library(scenario)


@in_namespaces
class ClientsAtLevel5(ClientCase):
    data_of = "0.11.0"

    def test_they_work(self):
        self.with_every_library(self.all_work)
        self.assertLevel(5)
