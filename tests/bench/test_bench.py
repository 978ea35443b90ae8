"""Tests of lq_bench itself, against scripted servers: does it notice every fault? LQ_BENCH
names the program."""

import json
import struct
import subprocess
import time
import unittest

from tests.bench import lqbench
from tests.support.lqports import Listener

SECONDS = 30


def bench(*options):
    command = [lqbench.find_bench()] + [str(o) for o in options]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS)


class Peer(Listener):
    """A server on a free port that serves each connection in a thread. Its conversation is up to
    answer(requests), which gets the whole requests of each read and returns the bytes to send, or None to hang up."""

    KEY_BYTES = 12

    def __init__(self, answer):
        self.answer = answer
        super().__init__(self._serve)

    def _serve(self, connection):
        self.source = connection.getpeername()[0]
        data = b""
        while got := connection.recv(65536):
            data += got
            requests = []
            while data and len(data) >= self._length(data):
                requests.append(data[: self._length(data)])
                data = data[self._length(data) :]
            answer = self.answer(requests)
            if answer is None:
                return
            connection.sendall(answer)

    def _length(self, data):
        return {b"A": 11, b"Q": 49}.get(data[:1], 9) + self.KEY_BYTES + 1


class Granter:
    """Grants everything, with growing tokens unless `tokens` says otherwise."""

    def __init__(self, token=None):
        self.fixed = token
        self.token = 0
        self.keys = []
        self.owners = []
        self.waits = set()

    def one(self, request):
        if request[:1] == b"R":
            return request
        self.token += 1
        self.waits.add((request[1], request[2]))
        self.owners.append(request[3:11])
        self.keys.append(request[11:-1])
        return b"A" + struct.pack(">Q", self.fixed or self.token) + request[3:]

    def in_order(self, requests):
        return b"".join(map(self.one, requests))

    def reversed(self, requests):
        return b"".join(reversed([self.one(r) for r in requests]))


def load(peer, *options):
    return bench("--json", "--target", peer.endpoint, "--connections", 1, "--key-bytes", Peer.KEY_BYTES, "--duration", 0.2,
                 "--warmup", 0.1, *options)


class Load(unittest.TestCase):
    def test_each_acquire_has_a_new_claim(self):
        granter, fields, claims = Granter(), set(), []

        def answer(requests):
            for request in (each for each in requests if each[:1] != b"R"):
                op, *times, limit, _, claim, attempt, reserved, value_len = struct.unpack_from(">cIIHQ16sIQH", request)
                fields.add((op, *times, limit, attempt, reserved, value_len))
                claims.append(claim)
            return granter.in_order([each if each[:1] == b"R" else b"A\0\0" + each[11:19] + each[49:] for each in requests])

        with Peer(answer) as peer:
            for _ in range(2):
                self.assertEqual(load(peer, "--claims", "--depth", 4).returncode, 0)
        self.assertEqual(fields, {(b"Q", 10_000, 60_000, 1, 1, 0, 0)})
        self.assertEqual(len(set(claims)), len(claims))

    def run_clean(self, done):
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        report = json.loads(done.stdout)
        self.assertEqual(report["errors"], 0)
        self.assertGreater(report["pairs"], 0)
        return report

    def run_bad(self, done, text):
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        report = json.loads(done.stdout)
        self.assertGreater(report["errors"], 0)
        self.assertRegex(report["first_error"], text)

    def test_own_keys(self):
        granter = Granter()
        with Peer(granter.in_order) as peer:
            report = self.run_clean(load(peer, "--depth", 4, "--key-set", 10, "--wait", 7, "--lease", 9))
        self.assertEqual(granter.waits, {(7, 9)})
        self.assertEqual(len(set(granter.owners)), len(granter.owners), "an owner was used twice")
        self.assertEqual(len(set(granter.keys)), 10)
        self.assertEqual({len(k) for k in granter.keys}, {Peer.KEY_BYTES})
        for name in ("acquire_us", "release_us"):
            latency = report[name]
            self.assertTrue(0 < latency["p50"] <= latency["p95"] <= latency["p99"] <= latency["max"], latency)
        self.assertIsNone(report["hand_over_us"])

    def test_answers_in_any_order(self):
        with Peer(Granter().reversed) as peer:
            self.run_clean(load(peer, "--depth", 8))

    def test_refusals_are_counted_and_are_no_errors(self):
        for op, name in ((b"T", "timeouts"), (b"B", "busy")):
            with Peer(lambda requests, op=op: b"".join(op + r[3:] for r in requests)) as peer:
                done = load(peer)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            self.assertGreater(json.loads(done.stdout)[name], 0)

    def test_not_held_is_counted(self):
        granter = Granter()

        def answer(requests):
            return b"".join(b"N" + r[1:] if r[:1] == b"R" else granter.one(r) for r in requests)

        with Peer(answer) as peer:
            done = load(peer)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertGreater(json.loads(done.stdout)["not_held"], 0)

    def test_error_frame(self):
        with Peer(lambda requests: b"E\x06shutting down\n") as peer:
            self.run_bad(load(peer), "error frame 6: shutting down$")

    def test_connection_closed(self):
        with Peer(lambda requests: None) as peer:
            self.run_bad(load(peer), "closed the connection")

    def test_wrong_owner(self):
        with Peer(lambda requests: b"".join(b"A" + bytes(16) + r[11:] for r in requests)) as peer:
            self.run_bad(load(peer), "matches no request")

    def test_wrong_key(self):
        with Peer(lambda requests: b"".join(b"T" + r[3:11] + r[11:-2] + b"?\n" for r in requests)) as peer:
            self.run_bad(load(peer), "matches no request")

    def test_token_that_does_not_grow(self):
        with Peer(Granter(token=77).in_order) as peer:
            self.run_bad(load(peer, "--keys", "shared"), "token 77 on key 0 came after token 77")


class Hold(unittest.TestCase):
    def test_hold(self):
        granter = Granter()
        with Peer(granter.in_order) as peer:
            done = load(peer, "--hold", 100, "--depth", 8)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        report = json.loads(done.stdout)
        self.assertEqual(report["hold"]["held"], 100)
        self.assertNotIn("pairs", report)
        self.assertEqual(len(set(granter.keys)), 100)

    def test_hold_refused(self):
        with Peer(lambda requests: b"".join(b"B" + r[3:] for r in requests)) as peer:
            done = load(peer, "--hold", 10)
        self.assertEqual(done.returncode, 1)
        self.assertEqual(json.loads(done.stdout)["hold"]["refused"], 10)


class OpenLoop(unittest.TestCase):
    def offer(self, answer, *options):
        with Peer(answer) as peer:
            done = load(peer, "--warmup", 0, *options)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def test_a_fast_server_gets_no_more_than_the_rate(self):
        granter = Granter()
        report = self.offer(granter.in_order, "--rate", 100, "--duration", 0.5, "--depth", 64)
        self.assertEqual((len(granter.keys), report["acquire_us"]["count"], report["unsent"]), (50, 50, 0))

    def test_a_stall_delays_the_acquires_that_were_due_meanwhile(self):
        granter = Granter()

        def stall_once(requests):
            time.sleep(0 if granter.keys else 0.5)
            return granter.in_order(requests)

        # With one slot, only the first acquire is in flight during the stall. The 60 that are due within 0.3 s wait for 0.2 s or more.
        report = self.offer(stall_once, "--rate", 200, "--duration", 0.5)
        self.assertEqual(report["acquire_us"]["count"] + report["unsent"], 100)
        self.assertGreaterEqual(report["acquire_us"]["p50"], 200_000)

    def test_an_excessive_rate_is_reported(self):
        granter = Granter()

        def slowly(requests):
            time.sleep(0.01)
            return granter.in_order(requests)

        report = self.offer(slowly, "--rate", 10_000, "--duration", 0.5)
        self.assertFalse(report["sustained"])
        self.assertEqual(report["unsent"], 5000 - len(granter.keys))


class Source(unittest.TestCase):
    def test_the_server_sees_the_source_address(self):
        with Peer(Granter().in_order) as peer:
            self.assertEqual(load(peer, "--source", "127.0.0.9").returncode, 0)
            self.assertEqual(peer.source, "127.0.0.9")
            self.assertEqual(load(peer, "--source", "nowhere").returncode, 69)
