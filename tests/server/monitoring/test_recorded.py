"""The rules on what a real cluster tells while its nodes or its clients are in trouble, and while they are not.

Seconds of a test would outlast no rule's `for`. So scrapes that were about 0.1 s apart are replayed 30 s apart, and each
phase has a fixed number of them, however slow the machine is. The classes Library* run only in --release."""

import asyncio
import contextlib
import dataclasses
import os
import pathlib
import signal
import subprocess
import tempfile
import time
from unittest import mock

from tests.clients.conformance.driver_process import Client, Program, drivers
from tests.cluster.scenarios.load import Load
from tests.server.monitoring import metrics, promtool
from tests.support import lqpki, lqprocess, lqprograms, lqwire
from tests.support.clustercase import ClusterCase
from tests.support.lqjobs import running_jobs
from tests.support.lqwait import wait_until

REAL_STEP_S = 0.1
STEP_S = 30
MIX = "hot=4,churn=4,poll=2,long=2,cancel=2"
# These would judge the disk of the machine that runs the test.
OF_THE_DISK = {"LoquetDiskLow", "LoquetDiskSlow", "LoquetCommitsSlow"}
JUDGED = "|".join(sorted(set(promtool.RULES) - OF_THE_DISK))
# Elections and restarts rightly make other rules pending, but not these.
OF_THE_CLIENTS = "LoquetLocksLost|LoquetConnectionsRefused|LoquetBadFrames|LoquetRightsLacking"
# Trouble that recurs so often outlasts a `for` of 15 minutes, and leaves no gap in a rate over 5.
ROUNDS, ROUND_MINUTES = 6, 3


class RecordedCase(ClusterCase):
    options = ("--election-ms=1500",)  # a busy machine is to cause no elections
    seconds = 300
    spread = True

    def setUp(self):
        super().setUp()
        self.scrapes = []
        self.nodes = list(self.cluster.nodes.values())

    def record(self, minutes):
        for _ in range(round(minutes * 60 / STEP_S)):
            found = {}
            for node in self.nodes:
                samples = {"up": "1", **metrics.samples(metrics.scrape(node))} if node.running() else {"up": "0"}
                found |= {promtool.scraped(series, node.id): value for series, value in samples.items()}
            self.scrapes.append(found)
            time.sleep(REAL_STEP_S)

    def wait_whole(self):
        def is_linked(node):
            status = node.status()
            return status and status["ready"] and all(peer["up"] for peer in status["peers"])

        wait_until("all nodes are ready and linked", lambda: all(map(is_linked, self.nodes)), 60)

    def replay(self, *checks):
        names = set().union(*self.scrapes)
        series = {name: " ".join(scrape.get(name, "stale") for scrape in self.scrapes) for name in names}
        promtool.replay(series, STEP_S, len(self.scrapes), checks)


class Nodes(RecordedCase):
    def setUp(self):
        super().setUp()
        load = Load(self.cluster.folder, self.nodes, MIX, self.random.getrandbits(32), rate=300)
        self.addCleanup(load.kill)
        load.wait_flowing()

    def test_rolling_restart_is_silent(self):
        """At its worst: each node leads when it is stopped, and stays away for 4 minutes."""
        self.record(5)
        for node in [self.cluster.wait_for_leader(), *self.cluster.followers()]:
            self.cluster.transfer(node).stop()
            self.record(0.5)
            self.cluster.wait_ready()
            self.record(3.5)
            node.start()
            self.record(0.5)
            self.wait_whole()
            self.record(1)
        self.record(30)
        noticed = ["LoquetNodeDown", "LoquetLinkDown"]
        self.replay(
            promtool.alerts([], among=JUDGED),
            promtool.alerts(noticed, state="pending", among="|".join(noticed)),
            promtool.has_data("increase(loquet_grants_total[30m]) > 0"),
        )

    def test_outage_fires_and_resolves(self):
        self.record(2)
        survivor, *lost = self.nodes
        for node in lost:
            node.kill()
        wait_until("the survivor has noticed", lambda: survivor.ask("GET", "/readyz")[0] == 503)
        self.record(12)
        for node in lost:
            node.start()
        self.wait_whole()
        self.record(4)
        expected = ["LoquetUnavailable", "LoquetNodeDown", "LoquetLinkDown"]
        among = "|".join(expected)
        self.replay(promtool.alerts(expected, among=among), promtool.alerts([], among=among, within="1m"))

    def test_every_panel_has_data(self):
        self.record(3)
        self.replay(*map(promtool.has_data, promtool.PANEL_EXPRESSIONS))


class ClientCase(RecordedCase):
    """A cluster with mTLS. The identity `leaky` has small quotas."""

    rights = "admin ops *\nlock leaky *\n"

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ca = lqpki.Authority(self.folder)
        self.ops = self.ca.client("ops")
        (self.folder / "rights").write_text(self.rights)
        self.options += (*self.ca.node().flags(), f"--rights={self.folder}/rights")
        self.options += ("--lock-quota=1000,leaky=10", "--connection-quota=1000,leaky=10")
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ, self.ops.environment()))
        endpoints = ",".join("%s:%d" % node.client for node in self.nodes)
        self.loquet = [lqprograms.find("LOQUET"), "--config=/dev/null", "--endpoints", endpoints]
        self.record(1)

    def prepare(self, node):
        node.tls = self.ops.context()

    def to(self, node, files=None):
        return super().to(node, tls=(files or self.ops).context())

    def command(self, *words, status=0):
        return lqprocess.run(*self.loquet, *words, status=status)

    def spawn(self, *words):
        process = self.enterContext(subprocess.Popen([*self.loquet, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def wait_for(self, metric, value):
        leader = self.cluster.wait_for_leader()
        wait_until(f"{metric} is {value}", lambda: leader.samples()[metric] == value, every=0.05)

    def restart_nodes(self):
        """Kills the leader, and then restarts each node in turn."""
        for node, end in [(self.cluster.wait_for_leader(), "kill"), *((node, "stop") for node in self.nodes)]:
            self.record(0.5)  # a restart resets the counters
            getattr(node, end)()
            self.cluster.wait_for_leader()
            self.record(1)
            node.start()
            self.wait_whole()

    def assertFires(self, *names):
        self.replay(promtool.alerts(names, among=JUDGED))

    def assertSilent(self):
        """A rule that was never pending would not fire however long this went on."""
        self.record(2)
        self.replay(promtool.alerts([], among=JUDGED), promtool.alerts([], state="pending", among=OF_THE_CLIENTS))


class Clients(ClientCase):
    def test_renewals_after_forced_releases_fire(self):
        leader = self.cluster.wait_for_leader()
        holder = self.to(leader)
        for _ in range(ROUNDS):
            token = self.grant(holder, b"job")
            self.assertEqual(leader.force("job", token)[0], 200)
            self.assertEqual(holder.renew(b"job", token), lqwire.not_held(b"job", token))
            self.record(ROUND_MINUTES)
        self.assertFires("LoquetLocksLost")

    def test_a_leak_fires_before_it_is_refused(self):
        leaky = self.ca.client("leaky")
        for _ in range(9):
            self.grant(self.to(self.nodes[0], leaky), self.key(), lease=255)
        self.record(7)
        self.assertFires("LoquetLockQuotaNearlyFull", "LoquetConnectionQuotaNearlyFull")

    def test_paused_jobs_fire(self):
        paused = []
        for number in range(ROUNDS):
            job = self.spawn("run", "--wait=10", "--lease=2", f"job-{number}", "--", "sh", "-c", "echo $PPID; exec cat")
            supervisor, pause = int(job.stdout.readline()), self.enterContext(contextlib.ExitStack())
            for pid in job.pid, supervisor:
                os.kill(pid, signal.SIGSTOP)
                pause.callback(os.kill, pid, signal.SIGCONT)
            paused.append((job, pause))
        self.wait_for("loquet_expiries_total", ROUNDS)
        for job, pause in paused:
            pause.close()
            self.assertEqual(job.wait(), 76)
            self.record(ROUND_MINUTES)
        self.assertFires("LoquetLocksLost")

    def test_healthy_use_is_silent(self):
        self.command("run", "--wait=10", "--keep-at-least=1", "nightly", "--", "true")
        self.wait_for("loquet_expiries_total", 1)
        self.elect_and_wait()
        self.resend_a_release()
        admin = ",".join("%s:%d" % node.admin for node in self.nodes)
        for words in [*30 * [["locks"]], ["top", "--interval=0.1", "--count=10"], ["status"]]:
            self.command(*words, "--admin", admin)
        self.command("snapshot", "save", self.folder / "backup", "--admin", admin)
        self.assertSilent()

    def elect_and_wait(self):
        """Of three candidates that wait for the leader, one times out, one cancels and one succeeds it."""
        campaign = ["run", "--wait=forever", "--value=me", "scheduler", "--", "sh", "-c", "echo elected; exec cat"]
        leader = self.spawn(*campaign)
        self.assertEqual(leader.stdout.readline(), "elected\n")
        self.command("run", "--wait=1", "scheduler", "--", "true", status=75)
        canceled, successor = self.spawn(*campaign), self.spawn(*campaign)
        self.wait_for("loquet_waiters", 2)
        canceled.terminate()
        self.assertEqual((canceled.communicate()[0], leader.communicate()[0], successor.communicate()[0]), ("", "", "elected\n"))

    def resend_a_release(self):
        """The copy reaches another node, once before and once after the lease would have ended."""
        first, second = map(self.to, self.nodes[:2])
        token = self.grant(first, b"job", lease=2)
        self.assertReleased(first, b"job", token)
        self.assertNotHeld(second, b"job", token)
        self.grant(first, b"job", lease=2)
        self.assertReleased(first, b"job", self.grant(first, b"job", wait=10))
        self.assertNotHeld(second, b"job", token)

    def test_jobs_are_silent_through_a_failover_and_restarts(self):
        with running_jobs(self, self.nodes):
            self.restart_nodes()
        self.assertSilent()


class Library:
    """Uses a client library through its driver of the conformance suite."""

    driver = None

    def drive(self, scenario, addresses=None, files=None):
        async def run():
            async with Program(*drivers([self.driver])) as program:
                client = Client(program)
                await scenario(await client.open(addresses or [node.client for node in self.nodes], **(files or self.ops).given()))

        asyncio.run(run())

    def test_a_paused_holder_fires(self):
        async def lose(client):
            for number in range(ROUNDS):
                lock = await client.acquire(wait=10, lease=2, keep=1).gives("ok")
                client.program.process.send_signal(signal.SIGSTOP)
                try:
                    self.wait_for("loquet_expiries_total", number + 1)
                finally:
                    client.program.process.send_signal(signal.SIGCONT)
                await client.release(lock).gives("lost")
                self.record(ROUND_MINUTES)

        self.drive(lose)
        self.assertFires("LoquetLocksLost")

    def test_healthy_use_is_silent(self):
        async def use(client):
            if client.program.driver.entry.get("min_hold"):
                await client.release(await client.acquire("nightly", wait=10, keep=1, keep_at_least=2).gives("ok")).gives("ok")
                self.wait_for("loquet_expiries_total", 1)
            leader = await client.campaign().gives("ok")
            await client.acquire(wait=1).gives("held")
            if client.program.can_cancel:
                canceled = client.acquire(wait=60)
                self.wait_for("loquet_waiters", 1)
                await client.cancel(canceled).gives("ok")
                await canceled.gives("cancelled")
            successor = client.campaign()
            await client.release(leader).gives("ok")
            await successor.gives("ok")
            self.restart_nodes()
            await client.release(successor).gives("ok")

        self.drive(use)
        self.assertSilent()


class LibraryC(Library, ClientCase):
    driver = "c"


class LibraryGo(Library, ClientCase):
    driver = "go"


class LibraryJava(Library, ClientCase):
    driver = "java"


class LibraryPython(Library, ClientCase):
    driver = "python"


class LibraryPythonAsyncio(Library, ClientCase):
    driver = "python-asyncio"


class LibraryNode(Library, ClientCase):
    driver = "node"

    def test_a_wrong_ca_fires(self):
        """Node.js sends no TLS alert, but just disconnects."""
        async def fail(client):
            await client.acquire().gives("denied")

        files = dataclasses.replace(self.ops, ca=lqpki.Authority(self.folder, "other CA").path)
        for _ in range(ROUNDS):
            self.drive(fail, [self.nodes[0].client], files)
            self.record(ROUND_MINUTES)
        self.assertFires("LoquetConnectionsRefused")
