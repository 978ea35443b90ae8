"""Tests lq_bench's drivers against their servers, each started on free ports and in a temporary directory: the durable floor, and
etcd and ZooKeeper if they are installed. LQ_BENCH names the program."""

import base64
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import unittest

from tests.bench import clusters, failover_probe, lqbench
from tests.support.lqports import Listener

SECONDS = 30
SHORT = ("--duration", 0.3, "--warmup", 0.1)


def load(cluster, addresses, *options):
    return lqbench.run("--protocol", cluster.name, "--target", ",".join(addresses), "--server-pid",
                       ",".join(map(str, cluster.pids)), *SHORT, *options, timeout=SECONDS)  # fmt: skip


def bench(*options):
    command = [lqbench.find_bench(), "--json", *map(str, options)]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS)


class Floor(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.floor = self.enterContext(clusters.Floor(self.folder))

    def journals(self):
        """What the nodes have written, without the zeros behind it, the leader's first."""
        folder = os.path.join(self.folder, "floor")
        found = []
        for number in range(clusters.NODES):
            with open(os.path.join(folder, "floor-%d" % number), "rb") as f:
                found.append(f.read(4 << 20).rstrip(b"\0"))
        return found

    def test_every_way_in(self):
        leader, follower, other = self.floor.addresses
        for addresses in ([leader], [follower], [leader, follower, other]):
            report = load(self.floor, addresses, "--connections", 6, "--depth", 3)
            self.assertGreater(report["pairs"], 0)
            self.assertGreater(report["server_cpu_us_per_pair"], 0)
            self.assertGreater(report["machine_cpu_us_per_pair"], report["server_cpu_us_per_pair"])

    def test_all_nodes_write_the_same(self):
        report = load(self.floor, self.floor.addresses[1:2], "--connections", 4, "--key-bytes", 20)
        journals = self.journals()
        self.assertGreaterEqual(journals[0].count(b"k" + b"-" * 11 + b"0000000"), 2 * report["pairs"])
        self.assertEqual(journals[0], journals[1])
        self.assertEqual(journals[0], journals[2])

    def test_a_node_that_ends_takes_the_others_with_it(self):
        os.kill(self.floor.pids[2], signal.SIGKILL)
        self.assertEqual(self.floor.processes[0].wait(SECONDS), 1)
        done = bench("--protocol", "floor", "--target", self.floor.addresses[0])
        self.assertEqual(done.returncode, 69, done.stdout)

    def test_a_signal_ends_all(self):
        pids = self.floor.pids
        self.floor.processes[0].terminate()
        self.assertEqual(self.floor.processes[0].wait(SECONDS), 0)
        for pid in pids:
            self.assertFalse(os.path.exists("/proc/%d" % pid))


class Rival:
    """The tests that etcd and ZooKeeper share."""

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.cluster = cls.enterClassContext(cls.create(folder))

    def test_own_keys(self):
        report = load(self.cluster, self.cluster.addresses, "--connections", 6, "--depth", 2, "--key-bytes", 1024)
        self.assertGreater(report["pairs"], 0)
        self.assertEqual((report["timeouts"], report["not_held"]), (0, 0))
        self.assertGreater(report["server_cpu_us_per_pair"], 0)

    def test_sessions_are_opened_in_several_batches(self):
        self.assertGreaterEqual(load(self.cluster, self.cluster.addresses, "--connections", 300)["pairs"], 300)

    def test_one_key_is_handed_over(self):
        report = load(self.cluster, self.cluster.addresses, "--connections", 4, "--keys", "shared", "--key-bytes", 1024)
        self.assertGreater(report["hand_over_us"]["count"], 0)  # that their tokens grow is checked by the load itself
        self.assertEqual((report["timeouts"], report["not_held"]), (0, 0))

    def test_a_held_key_is_refused(self):
        hold = ("--protocol", self.cluster.name, "--target", self.cluster.addresses[0], "--connections", 1, "--hold", 3)
        self.assertEqual(json.loads(bench(*hold).stdout)["hold"]["held"], 3)
        self.assertEqual(json.loads(bench(*hold).stdout)["hold"]["refused"], 3)

    def test_one_waiter_per_client(self):
        done = bench("--protocol", self.cluster.name, "--target", self.cluster.addresses[0], "--keys", "shared", "--depth", 2)
        self.assertEqual(done.returncode, 69)
        self.assertIn("--depth 1", done.stderr)

    def test_the_failover_probe_gets_a_grant(self):
        self.assertGreater(failover_probe.first_grant(self.cluster.name, self.cluster.addresses[1:]), 0)


@unittest.skipUnless(shutil.which("etcd"), "etcd is not installed")
class Etcd(Rival, unittest.TestCase):
    create = clusters.Etcd

    def test_the_lock_api_of_the_gateway(self):
        for keys in ("own", "shared"):
            options = ("--protocol", "etcd-http", "--connections", 3, "--keys", keys, "--key-bytes", 1024)
            self.assertGreater(load(self.cluster, self.cluster.addresses, *options)["pairs"], 0)


@unittest.skipUnless(os.path.exists(clusters.ZOOKEEPER_JAR), "ZooKeeper is not installed")
class ZooKeeper(Rival, unittest.TestCase):
    create = clusters.ZooKeeper


def counted(data):
    return struct.pack(">i", len(data)) + data


def replying(responses, read_request=lambda requests: requests.read1(65536)):
    """Returns a server that responds to each request with the next of `responses`, and then closes its side."""

    def serve(connection):
        with connection.makefile("rb") as requests:
            for response in responses:
                read_request(requests)
                connection.sendall(response)
            connection.shutdown(socket.SHUT_WR)
            requests.read()

    return Listener(serve)


class WrongZooKeeper(unittest.TestCase):
    """Tests that the driver rejects wrong responses. The scripted server responds to each request with the next of `responses`."""

    SESSION = counted(struct.pack(">iiq", 0, 30_000, 7) + counted(bytes(16)))
    PATH = counted(b"/k00000000")

    def error(self, *responses, keys="own"):
        with replying(responses, lambda requests: requests.read(struct.unpack(">i", requests.read(4))[0])) as server:
            done = bench("--protocol", "zookeeper", "--target", server.endpoint, "--connections", 1, "--key-bytes", 9, "--keys", keys)
        return done.stderr or json.loads(done.stdout)["first_error"]

    @staticmethod
    def reply(xid, body=b"", zxid=5, error=0):
        return counted(struct.pack(">iqi", xid, zxid, error) + body)

    def test_right_responses_are_accepted(self):
        self.assertIn("closed the connection", self.error(self.SESSION, self.reply(1, self.PATH), self.reply(2)))

    def test_no_session(self):
        self.assertIn("no session", self.error(counted(bytes(36))))

    def test_wrong_responses(self):
        for responses in (
            [self.reply(2, self.PATH)],
            [self.reply(1, counted(b"/k00000001"))],
            [self.reply(1, self.PATH[:-1])],
            [counted(b"short")],
            [self.reply(-1, struct.pack(">ii", 2, 3) + self.PATH)],
            [self.reply(1, self.PATH), self.reply(2, zxid=4)],
        ):
            self.assertIn("matches no request", self.error(self.SESSION, *responses), responses)

    def test_an_error_code(self):
        self.assertIn("ZooKeeper error -112", self.error(self.SESSION, self.reply(1, error=-112)))

    def test_a_waiter_must_be_among_the_children(self):
        created, listed = counted(b"/qk00000000/0000000004"), struct.pack(">i", 1) + counted(b"0000000005")
        self.assertIn("matches no request", self.error(self.SESSION, self.reply(1, created), self.reply(2, listed), keys="shared"))


class WrongNats(unittest.TestCase):
    """Tests the NATS driver against a scripted server, which responds to each message with the next of `responses`."""

    def error(self, *responses):
        self.expected = []

        def read_request(requests):
            self.expected.append(int(next(line for line in requests if line.startswith(b"Nats-Expected")).split()[1]))

        with replying(responses, read_request) as server:
            return json.loads(bench("--protocol", "nats", "--target", server.endpoint, "--connections", 1).stdout)["first_error"]

    @staticmethod
    def stored(revision, slot=0):
        body = b'{"stream":"KV_locks","seq":%d}' % revision
        return b"MSG r.0.%d 1 %d\r\n%s\r\n" % (slot, len(body), body)

    def test_each_request_expects_the_last_revision(self):
        self.assertIn("closed the connection", self.error(b"INFO {}\r\nPING\r\n" + self.stored(5), self.stored(7), self.stored(8)))
        self.assertEqual(self.expected, [0, 5, 7])

    def test_a_request_that_came_too_early_is_resent(self):
        early = b'MSG r.0.0 1 28\r\n{"error":{"err_code":10164}}\r\n'
        self.assertIn("closed the connection", self.error(early, self.stored(5), early, self.stored(7)))
        self.assertEqual(self.expected, [0, 0, 5, 5])

    def test_wrong_responses(self):
        for responses in ([self.stored(5, slot=1)], [self.stored(5), self.stored(5)], [b'MSG r.0.0 1 12\r\n{"error":{}}\r\n']):
            self.assertIn("matches no request", self.error(*responses), responses)
        self.assertIn("unexpected line", self.error(b"HMSG r.0.0 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n"))


class WrongHttp(unittest.TestCase):
    """Tests that both HTTP drivers reject wrong responses. The scripted server responds to each request with the next of `responses`."""

    KEY = "k00000000"
    ETCD_KEY = base64.b64encode(b"k00000000/ff").decode()

    def error(self, protocol, *responses):
        with replying(responses) as server:
            done = bench("--protocol", protocol, "--target", server.endpoint, "--connections", 1, "--key-bytes", 9)
        return done.stderr or json.loads(done.stdout)["first_error"]

    @staticmethod
    def reply(status=200, **fields):
        body = json.dumps(fields, separators=(",", ":")).encode()
        return b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)

    def test_loquet(self):
        done = self.reply(token="7", key=self.KEY)
        for right in ([done, done], [self.reply(409, error="held")], [done, self.reply(409, error="not_held")]):
            self.assertIn("closed the connection", self.error("http", *right), right)
        for wrong in (
            [self.reply(token="7", key=self.KEY + "0")],
            [self.reply(key=self.KEY)],
            [self.reply(500, token="7", key=self.KEY)],
            [self.reply(503, error="unavailable")],
            [done, self.reply(token="8", key=self.KEY)],
            [done, done, done],
        ):
            self.assertIn("matches no request", self.error("http", *wrong), wrong)

    def test_etcd(self):
        lease, locked = self.reply(ID="255"), self.reply(header={"revision": "5"}, key=self.ETCD_KEY)
        chunks = b'a\r\n{"header":\r\n11\r\n{"revision":"6"}}\r\n0\r\nTrailer: x\r\n\r\n'
        unlocked = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks
        self.assertIn("matches no request: 500", self.error("etcd-http", lease, locked, unlocked, self.reply(500)))
        for wrong in ([self.reply(TTL="5")], [self.reply(ID="254"), locked], [lease, locked, self.reply(header={"revision": "5"})]):
            self.assertIn("matches no request: 200", self.error("etcd-http", *wrong), wrong)

    def test_bad_framing(self):
        self.assertIn("not HTTP/1.1", self.error("http", b"E\x01what is this\n"))
        self.assertIn("no length", self.error("http", b"HTTP/1.1 200 OK\r\n\r\n"))
        self.assertIn("unexpected bytes", self.error("http", self.reply(token="7", key=self.KEY) + b"x"))

    def test_no_pipelining(self):
        for protocol in ("http", "etcd-http"):
            self.assertIn("--depth 1", bench("--protocol", protocol, "--target", "127.0.0.1:0", "--depth", 2).stderr)


class NoEtcd(unittest.TestCase):
    """What the driver says to a server that is not etcd."""

    def attempt(self, answer):
        with replying([answer]) as server:
            done = bench("--protocol", "etcd", "--target", server.endpoint)
        self.assertEqual(done.returncode, 69, done.stdout)
        return done.stderr

    @staticmethod
    def frame(kind, flags, stream, body):
        return len(body).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + body

    def grpc(self, message, status):
        """A whole answer to the first call: settings, header, message, trailer (headers as literals, not indexed)."""
        trailer = b"\x00\x0bgrpc-status" + bytes([len(status)]) + status
        prefix = b"\0" + len(message).to_bytes(4, "big")
        return (self.frame(4, 0, 0, b"") + self.frame(1, 4, 1, b"\x88") + self.frame(0, 0, 1, prefix + message)
                + self.frame(1, 5, 1, trailer))  # fmt: skip

    def test_other_bytes(self):
        self.assertIn("HTTP/2", self.attempt(b"E\x01what is this\n" * 10))

    def test_no_answer(self):
        self.assertIn("closed the connection", self.attempt(b""))

    def test_a_call_that_failed(self):
        self.assertIn("LeaseGrant ended with status 14", self.attempt(self.grpc(b"", b"14")))

    def test_a_message_without_a_lease(self):
        for message in (b"", b"\x08\x01", b"\x10", b"\x12\x7f", b"\xff" * 20):
            self.assertIn("matches no request", self.attempt(self.grpc(message, b"0")))

    def test_a_message_that_is_cut_off(self):
        answer = self.grpc(b"\x10\x05", b"0").replace(b"\0\0\0\0\x02\x10", b"\0\0\0\0\x09\x10")
        self.assertIn("ended with status 0", self.attempt(answer))
