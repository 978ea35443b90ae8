"""A team that may lock only its own keys uses every client across the renewal of its certificate. No counter that an alert
watches may move. The class WithSpring takes six minutes, and runs only in --release."""

import asyncio
import contextlib
import json
import os
import pathlib
import time
import urllib.request
from unittest import mock

from tests.clients.conformance.driver_process import Client, Program, drivers
from tests.clients.spring.springcase import Backend
from tests.server.monitoring import metrics, promtool, test_recorded
from tests.support import lqpki
from tests.support.lqports import free_port
from tests.support.lqwait import wait_until

WATCHED = {name for rule in promtool.RULES.values() for name in metrics.used_by(rule["expr"])
           if name.startswith("loquet_") and name.endswith("_total")}
LIBRARIES = ("c", "go", "java", "node", "python", "python-asyncio")
LIFETIME_S = 20


class Team(test_recorded.ClientCase):
    rights = "admin ops *\nlock shop shop/*\n"
    expected = []  # one series for each increment

    def issue(self, seconds):
        """Replaces the team's file, which has both the certificate and its key."""
        files, new = self.ca.client("shop", valid=(-60, seconds)), self.folder / "new.pem"
        new.write_text(pathlib.Path(files.cert).read_text() + pathlib.Path(files.key).read_text())
        new.replace(self.team.cert)

    def counters(self):
        return {(node.id, series): value for node in self.nodes for series, value in node.samples().items()
                if series.partition("{")[0] in WATCHED}

    def test_no_counter_of_trouble_moves(self):
        self.team = lqpki.Files(*2 * [str(self.folder / "shop.pem")], self.ca.root)
        self.issue(lqpki.DAY)
        self.enterContext(mock.patch.dict(os.environ, self.team.environment()))
        self.admin = "--admin=" + ",".join("%s:%d" % node.admin for node in self.nodes)
        before = self.counters()
        self.assertGreaterEqual(len({series.partition("{")[0] for _, series in before}), 10)
        asyncio.run(self.work())
        moved = [series for (node, series), value in self.counters().items() for _ in range(round(value - before[node, series]))]
        self.assertEqual(moved, self.expected)
        self.assertTrue(any("the certificate has expired" in line for node in self.nodes for line in node.lines))

    async def work(self):
        async with contextlib.AsyncExitStack() as stack:
            programs = [await stack.enter_async_context(Program(driver)) for driver in drivers(LIBRARIES)]
            self.start_applications()
            self.issue(LIFETIME_S)
            expiry = time.time() + LIFETIME_S + 1
            clients = [await Client(each).open([node.client for node in self.nodes], **self.team.given()) for each in programs]
            terms = [await client.campaign("shop/" + client.label).gives("ok") for client in clients]
            job = self.spawn("run", "--wait=30", "shop/job", "--", "sh", "-c", "echo in; exec cat")
            self.assertEqual(job.stdout.readline(), "in\n")
            hosts = self.start_scheduled_job()
            top = self.spawn("top", f"--count={LIFETIME_S}", "--json", self.admin)
            self.use_applications()
            await self.use(clients, "before")
            self.issue(lqpki.DAY)
            self.assertLess(time.time(), expiry - 1, "this machine is too slow to renew the certificate in time")
            await asyncio.sleep(expiry + 2 - time.time())
            await self.use(clients, "after")
            self.use_applications()
            self.finish_applications()
            for client, term in zip(clients, terms):
                await client.release(term).gives("ok")
            self.assertEqual([host.poll() for host in hosts], [None] * 3)
            for process in (job, top, *hosts):
                self.assertEqual((process.communicate()[0].count("began"), process.returncode), (0, 0))

    def start_scheduled_job(self):
        """Returns three hosts. The first runs the job until its input ends, and the others wait for it."""
        at = time.strftime("--at=%H:%M UTC", time.gmtime())
        words = ("run", "--once-per=1d", at, "shop/nightly", "--", "sh", "-c", "echo began; exec cat")
        first = self.spawn(*words)
        self.assertEqual(first.stdout.readline(), "began\n")
        hosts = [first, self.spawn(*words), self.spawn(*words)]
        wait_until("two hosts wait", lambda: json.loads(self.command("show", "shop/nightly", "--json", self.admin))["waiters"] == 2)
        return hosts

    async def use(self, clients, when):
        await asyncio.gather(*(self.use_library(client, f"shop/{when}-{client.label}") for client in clients))
        self.command("run", "--wait=30", "--keep-at-least=1", "shop/" + when, "--", "true")
        self.command("run", "shop/job", "--", "true", status=75)
        for words in (("locks", "shop/"), ("runs", "shop/"), ("show", "shop/job"), ("why", "shop/job"), ("top", "--interval=0.1")):
            self.command(*words, self.admin)

    async def use_library(self, client, key):
        lock = await client.acquire(key, wait=30, keep=1).gives("ok")
        await client.acquire(key, wait=0.5).gives("held")
        await client.check_token(lock["token"], key).gives("ok")
        await client.release(lock).gives("ok")
        if client.program.driver.entry.get("min_hold"):
            await client.release(await client.acquire(key, wait=30, keep=1, keep_at_least=1).gives("ok")).gives("ok")

    def start_applications(self):
        pass

    use_applications = finish_applications = start_applications


class WithSpring(Team):
    """The health key keeps its default, which lies outside the team's prefix. The application learns that from one denial."""

    seconds = 900
    expected = ['loquet_denied_requests_total{right="see"}']

    def start_applications(self):
        backend, self.port = self.enterContext(Backend(4)), free_port()
        backend.options = ["--loquet.endpoints=" + ",".join("%s:%d" % node.client for node in self.nodes), f"--server.port={self.port}",
                           "--loquet.shedlock.prefix=shop/shedlock/", "--loquet.registry.prefix=shop/spring/"]
        backend.environment = self.team.environment()
        self.application = backend.start(web=True)

    def check_health(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/actuator/health", timeout=60) as response:
            self.assertEqual(json.load(response)["components"]["loquet"]["status"], "UP")

    def use_applications(self):
        for job in ("registered", "first", "reports"):
            self.assertTrue(self.application.runs(job), job)
        for _ in range(10):
            self.check_health()

    def finish_applications(self):
        def has_ended():
            self.check_health()
            return not json.loads(self.command("locks", "shop/shedlock/", "--json", self.admin))["locks"]

        wait_until("the jobs' minimum holds have ended", has_ended, 400, 5)
        time.sleep(2)  # a late release would follow within milliseconds
