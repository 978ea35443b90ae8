"""`loquet run` holds nothing while it waits: if a server ends without having answered, it asks anew, unless it has no wait."""

import math
import time

from tests.clients.cli.clicase import SLACK, CliCase
from tests.support import frames, lqwire
from tests.support.lqcluster import Cluster
from tests.support.lqscripted import FakeServer


def answers(*ops):
    """A script whose connections hear one acquire each, and answer with the next of `ops`: a word of the protocol, a reason to
    refuse, bytes to send as they are, or None for an end without a word. After the last one all goes well."""
    left = list(ops)

    def script(peer):
        while (request := peer.request()).op != "Q" or not left:
            peer.confirm(request)
        op = left.pop(0)
        if isinstance(op, bytes):
            peer.send(op)
        elif isinstance(op, int):
            peer.refuse(request, op)
        elif op is not None:
            peer.answer(op, request)

    return script


class Again(CliCase):
    serverless = True

    def run_true(self, script, *options):
        """(server, outcome, seconds) of a run of `true`."""
        began = time.monotonic()
        with FakeServer(script) as server:
            outcome = self.loquet("run", *options, "--endpoints", server.endpoint, "k", "true")
        return server, outcome, time.monotonic() - began

    def test_server_that_goes_away(self):
        """The server ends the connection with or without an error frame; what follows is another attempt, with an owner
        of its own."""
        for op in (None, b"E\x06bye\n"):
            with self.subTest(op=op):
                server, outcome, took = self.run_true(answers(op, None, op), "--wait", 60)
                self.assertEqual(outcome, (0, "", ""))
                self.assertEqual(server.ops(), "QQQQR")
                self.assertEqual(len({request.number for request in server.heard if request.op == "Q"}), 4)
                self.assertLess(took, SLACK)

    def test_server_that_is_stopped_and_says_that_nothing_was_done(self):
        """A job that is started in the moment of a planned restart."""
        server, outcome, _ = self.run_true(answers(frames.STOPPING), "--wait", 5)
        self.assertEqual((outcome, server.ops()), ((0, "", ""), "QQR"))
        server, outcome, _ = self.run_true(answers(frames.STOPPING))
        self.assertSays(outcome, 69, "was not acquired", "shutting down")
        self.assertEqual(server.ops(), "Q")

    def test_only_what_is_left_of_the_wait(self):
        server, outcome, took = self.run_true(answers(*[None] * 1000), "--wait", "1.2")
        self.assertSays(outcome, 70, "unknown", "closed the connection")
        waits = [request.wait for request in server.heard if request.op == "Q"]
        self.assertEqual((math.ceil(waits[0]), math.ceil(waits[-1])), (2, 1))
        self.assertEqual(waits, sorted(waits, reverse=True))
        self.assertLess(len(waits), 12, "pauses grow")
        self.assertTrue(0.5 < took < 1.2 + SLACK, took)

    def test_doubt_remains(self):
        """The next answer says that another client holds the key; but that may be the attempt whose answer was lost."""
        server, outcome, _ = self.run_true(answers(None, "T"), "--wait", 5)
        self.assertSays(outcome, 70, "unknown", "closed the connection")
        self.assertEqual(server.ops(), "QQZ")

    def test_election_after_a_crash(self):
        """The next server may have no leader yet: the acquire is definitely not granted, and worth another try."""
        server, outcome, _ = self.run_true(answers(None, frames.NO_LEADER, frames.NO_LEADER), "--wait", 5)
        self.assertEqual((outcome, server.ops()), ((0, "", ""), "QQQQR"))

    def test_no_lock_server(self):
        server, outcome, _ = self.run_true(answers(b"HTTP/1.1 400 Bad Request\r\n\r\n"))
        self.assertSays(outcome, 70, "does not speak the protocol", "was not started")
        self.assertEqual(server.ops(), "QZ")

    def test_signal_between_attempts(self):
        with FakeServer(answers(*[None] * 1000)) as server:
            run = self.start("run", "--wait", 60, "--endpoints", server.endpoint, "k", "true")
            self.until(lambda: len(server.heard) > 5, "pauses have grown")
            run.terminate()
            self.assertLess(self.until(lambda: run.poll() is not None, "it ends"), SLACK)
        self.assertEqual(run.returncode, 143)


class NodeThatCrashes(CliCase):
    def test_waiters_queue_again(self):
        """The one server is killed and comes back, without memory."""
        port = self.server.address[1]
        self.take("k", lease=200)
        run = self.start("run", "--wait", 60, "k", "--", "sh", "-c", "exit 7")
        self.until_waiting(run)
        self.server.kill()
        again = type(self.server)(listen="127.0.0.1:%d" % port)
        again.start()
        self.addCleanup(again.kill)
        self.assertEqual(run.end()[0], 7)


class LeaderThatCrashes(CliCase):
    serverless = True

    def test_waiters_get_their_turn(self):
        """Some of them wait at the leader, some at others; the lock is released after the crash."""
        with Cluster() as cluster:
            leader = cluster.wait_for_leader()
            other = next(node for node in cluster.running() if node is not leader)
            with lqwire.Connection(other.client) as connection:
                token = connection.acquire(b"k", 1, 0, 60).token
                self.environment["LOQUET_ENDPOINTS"] = ",".join("%s:%d" % x.client for x in cluster.nodes.values())
                runs = [self.start("run", "--wait", 60, "--lease", 5, "k", "--", "true") for _ in range(6)]
                self.until(lambda: other.status()["table"]["waiters"] == len(runs), "all wait")
                leader.kill()
                cluster.wait_for_leader(other_than=leader)
                self.assertEqual(connection.release(b"k", token).op, "R")
            for run in runs:
                self.assertEqual(run.end(20), (0, "", ""))
