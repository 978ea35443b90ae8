"""Lost responses, failed nodes and stopped clients: none of them blocks a key or costs a waiter its place."""

import pathlib
import signal
import threading

from tests.clients.cli.clicase import PATIENCE, CliCase
from tests.support.lqcluster import Cluster
from tests.support.lqprocess import state_of
from tests.support.lqproxy import Proxy
from tests.support.lqscripted import FakeServer, well_behaved

LEASE = "--lease=3m"  # a blocked key outlasts the test


class LosingRelay(Proxy):
    """Resets the connection in place of delivering the first grant. With `hides`, it only drops that grant."""

    def __init__(self, target, hides=False):
        self.grants, self.hides, self.lost = 0, hides, threading.Event()
        super().__init__(target)

    def change(self, client, direction, data):
        if data[:1] == b"A" and direction == "down":
            self.grants += 1
            if self.grants == 1:
                self.lost.set()
                if not self.hides:
                    self.cut()
                return b""
        return data


class ClaimsCase(CliCase):
    def setUp(self):
        super().setUp()
        self.ledger = pathlib.Path(self.folder, "ledger")
        self.ledger.touch()
        if self.server:
            self.environment["LOQUET_ADMIN"] = self.server.admin_text()

    def relay(self, target, **options):
        return self.enterContext(LosingRelay(target, **options))

    def job(self, name):
        return ("--", "sh", "-c", "echo %s >>%s" % (name, self.ledger))

    def ran(self):
        return self.ledger.read_text().split()

    def events(self):
        return [event["event"] for event in reversed(self.ask("show", "k")["history"]["events"])]

    def until_queued(self, count):
        self.until(lambda: self.ask("show", "k")["waiters"] == count, "%d wait" % count)


class LostResponse(ClaimsCase):
    def test_without_a_wait_the_single_attempt_is_abandoned(self):
        for command, job in (("run", self.job("ran")), ("acquire", ())):
            with self.subTest(command):
                relay = self.relay(self.server.address)
                outcome = self.loquet(command, "--endpoints", relay.endpoint, "--limit=2", LEASE, "k", *job)
                self.assertSays(outcome, 70, "unknown whether 'k' was acquired", "was abandoned", "--wait")
                self.assertNotIn("3 min", outcome[2])
                self.assertEqual((relay.grants, self.ran(), self.ask("show", "k")["holders"]), (1, [], 0))
        self.assertEqual(self.events(), ["granted", "abandoned"] * 2)
        self.assertIn("never received, given up by its client", self.output("show", "k"))
        answer = self.ask("why", "k")
        self.assertEqual(answer["result"], "abandoned")
        self.assertRegex(answer["message"], "never received its grant of 'k' .* it abandoned the attempt")

    def test_with_a_wait_the_attempt_is_superseded(self):
        for wait in ("5", "forever"):
            with self.subTest(wait):
                relay = self.relay(self.server.address)
                token = self.ask("acquire", "--endpoints", relay.endpoint, "--wait", wait, "--name=web", LEASE, "k")["token"]
                granted, superseded = self.ask("show", "k")["history"]["events"][:2]
                self.assertEqual((granted["token"], superseded["event"]), (token, "superseded"))
                self.assertRegex(self.output("why", "k", superseded["token"]), "^web .* never received .* tried again.*; web .* next")
                self.output("release", "k", token)
        self.assertIn("never received, replaced by a retry", self.output("show", "k"))

    def test_one_host_runs_the_cron_job(self):
        relay = self.relay(self.server.address)
        line = ("run", "--quiet", "--wait=2s", "--keep-at-least=10m", "k")
        first = self.start(*line, "--endpoints", relay.endpoint, *self.job("first"))
        self.assertTrue(relay.lost.wait(PATIENCE))
        second = self.start(*line, *self.job("second"))
        self.assertEqual((first.end(), second.end(), self.ran()), ((0, "", ""), (75, "", ""), ["first"]))

    def test_a_timeout_after_a_failover_names_the_failed_server(self):
        self.take("k", lease=200)
        relay = self.relay(self.server.address)
        run = self.start("run", "--quiet", "--wait=3", "--endpoints", relay.endpoint, "k", *self.job("ran"))
        self.until_queued(1)
        relay.cut()
        outcome = run.end()
        self.assertSays(outcome, 70, "the wait was interrupted", relay.endpoint, "the next attempt timed out")
        self.assertNotIn("another client", outcome[2])

    def test_a_signal_leaves_no_grant_behind(self):
        for command, wait, job in (("run", "60", self.job("ran")), ("run", "forever", self.job("ran")), ("acquire", "0", ())):
            with self.subTest(command, wait=wait):
                relay = self.relay(self.server.address, hides=True)
                run = self.start(command, "--endpoints", relay.endpoint, "--wait", wait, LEASE, "k", *job)
                self.assertTrue(relay.lost.wait(PATIENCE))
                run.terminate()
                self.assertSays(run.end(), 143, "signal TERM")
                self.assertEqual((self.ran(), self.is_held("k")), ([], False))


class Unconfirmed(CliCase):
    serverless = True

    def test_an_abandon_without_a_response_is_not_promised(self):
        def script(peer):
            if peer.request().op == "Z":
                peer.idle()

        with FakeServer(script) as server:
            outcome = self.loquet("run", "--endpoints", server.endpoint, "k", "true")
        self.assertSays(outcome, 70, "unknown", "could not be abandoned", "30 s, plus the length of any outage")
        self.assertRegex(server.ops(), "^QZ+$")

    def test_the_abandon_names_the_attempt(self):
        def script(peer):
            if server.ops() == "":
                peer.request()
            else:
                well_behaved(peer)

        with FakeServer(script) as server:
            answer = self.ask("run", "--endpoints", server.endpoint, "--verbose", "k", "true", code=70)
        attempt, abandon = server.heard
        self.assertEqual((answer["result"], server.ops()), ("indeterminate", "QZ"))
        self.assertEqual((abandon.claim, abandon.attempt), (attempt.claim, attempt.attempt))


class Place(ClaimsCase):
    def test_a_stopped_run_returns_to_its_place(self):
        connection, token = self.take("k", lease=200)
        first = self.start("run", "--wait=60", "--lease=5", "k", *self.job("first"), process_group=0)
        self.until_queued(1)
        second = self.start("run", "--wait=60", "--lease=5", "k", *self.job("second"))
        self.until_queued(2)
        first.send_signal(signal.SIGTSTP)
        self.until(lambda: state_of(first.pid) == "T", "it has stopped")
        self.until_queued(1)
        self.assertRegex(self.output("show", "k"), "(?s)suspended.*disconnected or silent, keeps its place")
        first.send_signal(signal.SIGCONT)
        self.until_queued(2)
        connection.release(b"k", token)
        self.assertEqual((first.end(), second.end(), self.ran()), ((0, "", ""), (0, "", ""), ["first", "second"]))


class Failover(ClaimsCase):
    serverless = True

    def test_a_waiter_keeps_its_place_when_its_node_stops(self):
        cluster = self.enterContext(Cluster())
        leader = cluster.wait_for_leader()
        follower = cluster.followers()[0]
        self.environment.update(LOQUET_ENDPOINTS="%s:%d" % leader.client, LOQUET_ADMIN="%s:%d" % leader.admin)
        token = self.ask("acquire", LEASE, "k")["token"]
        balancer = self.enterContext(Proxy(follower.client))
        runs = [self.start("run", "--wait=60", "--endpoints", balancer.endpoint, "k", *self.job("first"))]
        self.until_queued(1)
        runs.append(self.start("run", "--wait=60", "k", *self.job("second")))
        self.until_queued(2)
        balancer.target = leader.client
        follower.stop()
        self.until(lambda: [waiter["node"] for waiter in self.ask("show", "k")["queue"]] == [leader.id] * 2, "it is back")
        self.output("release", "k", token)
        self.assertEqual(([run.end() for run in runs], self.ran()), ([(0, "", "")] * 2, ["first", "second"]))
