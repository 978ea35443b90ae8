"""`loquet bench`: that it counts what a server really saw, and what it says of one that fails."""

import json
import signal
import time

from tests.clients.cli.clicase import SLACK, CliCase
from tests.support.lqports import free_endpoint
from tests.support.lqscripted import FakeServer


def connections_with_unread_input(port):
    """Counts the established connections to a local port on which the server has not read everything."""
    with open("/proc/net/tcp", encoding="ascii") as table:
        rows = [line.split() for line in table.readlines()[1:]]
    return len({row[2] for row in rows if row[1].endswith(":%04X" % port) and row[3] == "01" and not row[4].endswith(":00000000")})


class Bench(CliCase):
    serverless = True

    def test_counts_and_keys(self):
        def script(peer):
            token = 100
            while True:
                request = peer.request()
                if request is None:
                    return
                token += 1
                if request.op == "Q":
                    peer.grant(request, token)
                else:
                    peer.answer("R", request)

        with FakeServer(script) as server:
            answer = self.ask(
                "bench", "--seconds", 1, "--connections", 3, "--key-prefix", "b", "--lease", 9,
                "--endpoints", server.endpoint,
            )  # fmt: skip
            ops = server.ops()
            keys = {request.key.decode() for request in server.heard if request.op == "Q"}
            leases = {request.lease for request in server.heard if request.op == "Q"}
        self.assertEqual((answer["result"], answer["connections"], answer["errors"]), ("ok", 3, 0))
        self.assertGreater(answer["pairs"], 3)
        self.assertEqual((ops.count("Q"), ops.count("R")), (answer["pairs"], answer["pairs"]))
        self.assertEqual({key.split("-")[0] + key.split("-")[2] for key in keys}, {"b0", "b1", "b2"})
        self.assertEqual(leases, {9})
        self.assertAlmostEqual(answer["pairs_per_s"], answer["pairs"] * 1e6 / answer["took_us"], delta=2)
        for what in ("acquire", "release"):
            self.assertTrue(0 < answer[what]["p50_us"] <= answer[what]["p99_us"] < 2e6, answer)

    def test_errors_are_counted_and_told(self):
        def script(peer):
            while True:
                request = peer.request()
                if request is None:
                    return
                peer.answer("B", request)

        with FakeServer(script) as server:
            outcome = self.loquet("bench", "--seconds", 1, "--endpoints", server.endpoint)
        self.assertSays(outcome, 69, "no acquire/release pair completed", "acquire: busy")

    def test_nobody_there(self):
        dead = free_endpoint()
        self.assertSays(self.loquet("bench", "--endpoints", dead), 69, dead, "refused", "LOQUET_ENDPOINTS")


class BenchOfAServer(CliCase):
    def start_bench(self, *words, **kwargs):
        """This server works: the key was seen held."""
        run = self.start("--json", "bench", *words, **kwargs)
        self.until(lambda: self.is_held("loquet-bench-%d-0" % run.pid), "it works")
        return run

    def test_time_in_which_it_was_stopped_does_not_count(self):
        """Ctrl-Z and fg: it measures for as long as it was asked to, and the rate is that of this time."""
        run = self.start_bench("--seconds", 1)
        began = time.monotonic()
        for _ in range(3):
            run.send_signal(signal.SIGSTOP)
            time.sleep(0.7)
            run.send_signal(signal.SIGCONT)
        status, out, err = run.end()
        self.assertEqual((status, err), (0, ""))
        self.assertTrue(1e6 <= json.loads(out)["took_us"] < 2e6, out)
        self.assertGreater(time.monotonic() - began, 3 * 0.7 + 0.3)

    def test_server_that_does_not_answer_cannot_hold_up_a_signal(self):
        run = self.start_bench("--seconds", 500, "--connections", 3)
        self.server.freeze()
        # A worker that has just received a response would notice the signal and end at once.
        self.until(lambda: connections_with_unread_input(self.server.address[1]) == 3, "every worker awaits a response")
        run.send_signal(signal.SIGINT)
        took = self.until(lambda: run.poll() is not None, "it has ended")
        self.assertLess(took, 1.5 + SLACK)
        status, out, _ = run.end()
        answer = json.loads(out)
        self.assertEqual((status, answer["result"], answer["exit"]), (130, "interrupted", 130))
        self.assertIn("3 of 3 connections", answer["message"])
        self.server.thaw()

    def test_ignored_signal_stays_ignored(self):
        run = self.start_bench("--seconds", 1, preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN))
        run.send_signal(signal.SIGHUP)
        self.assertGreaterEqual(json.loads(run.end()[1])["took_us"], 1e6)

    def test_ends_early_and_leaves_nothing_held(self):
        began = time.monotonic()
        run = self.start("bench", "--seconds", 500, "--connections", 2)
        key = "loquet-bench-%d-1" % run.pid
        self.until(lambda: self.is_held(key), "it works")
        run.send_signal(signal.SIGINT)
        status, out, err = run.end()
        self.assertEqual((status, err), (0, ""))
        self.assertRegex(out, r"^\d+ pairs in \d+\.\d s over 2 connections: \d+ pairs/s\nacquire  p50 \d+\.\d{3} ms")
        self.assertLess(time.monotonic() - began, 30)
        self.assertFalse(self.is_held(key))
