"""A node stays within the sizing guide's formula for peak memory, and the manifests allow for that much."""

import os
import re
import socket
import subprocess
import unittest

from tests.support import lqmemory, lqprograms, lqserver, lqwire
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until

LIMITS = {"max_state_bytes": "24M", "snapshot_bytes": "2M", "max_unread_total_bytes": "4M", "history_bytes": "1M",
          "max_connections": "48"}
DISK_BACKLOG = 16 * lqmemory.MIB  # LQ_SNAPSHOT_BACKLOG_BYTES_MAX
BATCH = 200
LEASE_MS = 600000


def long_key():
    return os.urandom(512).hex().encode()  # random, so that snapshots do not shrink


def big_lock(owner):
    return lqwire.value_frame(long_key(), owner, os.urandom(1024), 0, LEASE_MS)


def send_batch(c, frame):
    """Returns the response to the last frame."""
    c.send(b"".join(frame(i) for i in range(BATCH)))
    return c.receive_many(BATCH)[-1]


class EveryLimit(ClusterCase):
    options = (*(f"--{name.replace('_', '-')}={value}" for name, value in LIMITS.items()),
               "--http=127.0.0.1:0", "--election-ms=2000", "--unread-timeout=10m")

    def fill(self, c, frame, reason):
        c.probe_level_3()
        refusal = next(answer for answer in (send_batch(c, frame) for _ in range(500)) if answer.op == "F")
        self.assertEqual(refusal.code, reason)

    def crowd_one_key(self, c):
        """Its holders, and its waiters, each span several pieces of a snapshot."""
        for _ in range(2):
            answer = send_batch(c, lambda i: lqwire.value_frame(b"crowded", i, os.urandom(1024), 0, LEASE_MS, 2 * BATCH))
            self.assertEqual(answer.op, "A")
        c.send(b"".join(lqwire.value_frame(b"crowded", i, os.urandom(1024), LEASE_MS, LEASE_MS) for i in range(2 * BATCH)))

    def pause_watchers(self, node, http, holder):
        for _ in range(12):
            self.to(node).watch(b"leader", 1)
            stream = self.enterContext(socket.create_connection(http))
            stream.sendall(b"GET /v1/watch?key=leader HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
        for owner in range(300):
            self.assertReleased(holder, b"leader", holder.acquire_with(b"leader", owner, b"v" * 1024).token)

    def leave_responses_unread(self, node):
        requests = lqwire.watch_frame(long_key(), 1, lqwire.WATCH_ONCE + 1) * 8000
        sent = {self.to(node): 0 for _ in range(22)}
        counts = []

        def is_paused():
            for c, offset in sent.items():
                sent[c] += c.send_what_fits(requests, offset)
            counts.append(sum(sent.values()))
            return len(counts) > 20 and counts[-1] == counts[-20]
        wait_until("the node has stopped reading", is_paused)
        self.assertGreater(counts[-1], lqmemory.size(LIMITS["max_unread_total_bytes"]))

    def install_a_snapshot(self, node, leader, c):
        node.freeze()
        wait_until("the link is down", lambda: not all(peer["up"] for peer in leader.status()["peers"]))
        missed = leader.status()["log"]["applied_index"]
        wait_until("the log is compacted", lambda: send_batch(c, big_lock) and leader.status()["log"]["first_index"] > missed + 1)
        applied = leader.status()["log"]["applied_index"]
        node.thaw()
        wait_until("the node has caught up", lambda: node.status()["log"]["applied_index"] >= applied)

    def test_all_limits_at_once(self):
        leader, node = self.cluster.wait_for_leader(), self.cluster.followers()[0]
        http = lqserver.parse_address(node.logged("serving the HTTP lock API")["address"])
        state_bytes = lqmemory.size(LIMITS["max_state_bytes"])
        # At this scale, the formula's constant would hide any excess. The idle process takes its place.
        allowed = lqmemory.peak(LIMITS) - lqmemory.formula()[""] + lqmemory.peak_resident(node)
        c = self.to(leader)
        self.crowd_one_key(self.to(leader))
        self.pause_watchers(node, http, c)
        self.fill(c, big_lock, lqwire.REASON_MAX_STATE_BYTES)
        self.fill(self.to(node), lambda i: lqwire.watch_frame(long_key(), i), lqwire.REASON_MAX_WATCHES)
        self.leave_responses_unread(node)
        limits = node.status()["limits"]
        self.assertGreaterEqual(limits["max_connections"]["used"], limits["max_connections"]["limit"] - 1)
        queued, before = sum(lqmemory.socket_queues(node.client, http)), lqmemory.peak_resident(node)
        for _ in range(2):  # the second starts with the memory that the first has left
            self.install_a_snapshot(node, leader, c)
        self.assertEqual(node.status()["table"]["waiters"], 2 * BATCH)
        node.logged("has installed a snapshot of the leader")
        peak = lqmemory.peak_resident(node)
        self.assertLess(peak - before, 1.25 * state_bytes + DISK_BACKLOG, "installing a snapshot takes one more table")
        self.assertLess(peak + queued, allowed)
        self.assertLess(lqmemory.peak_resident(leader), allowed)


class Manifests(unittest.TestCase):
    def check(self, path, limit_pattern):
        text = (lqprograms.ROOT / path).read_text()
        usage = subprocess.run([lqprograms.find("LOQUETD"), "--help"], capture_output=True, text=True, check=True).stdout
        options = {}
        for name in filter(None, lqmemory.formula()):
            given = re.search(rf"^[^#\n]*LOQUETD_{name.upper()}(?:=|: |, value: )[\"']?(\w+)", text, re.M)
            options[name] = (given or re.search(rf"^ +--{name.replace('_', '-')}\b.*?default:?\s+(\w+)", usage, re.M | re.S))[1]
        self.assertNotEqual(options["max_connections"], "0", "the number of connections has no limit")
        self.assertLessEqual(lqmemory.peak(options), lqmemory.size(re.search(limit_pattern, text, re.M)[1]), options)

    def test_kubernetes(self):
        self.check("deploy/kubernetes/base/nodes.yaml", r"^ +limits: \{memory: (\w+)")

    def test_compose(self):
        self.check("deploy/container/compose.yaml", r"^ +mem_limit: (\w+)")

    def test_systemd(self):
        self.check("deploy/loquetd-memory.conf", r"^MemoryMax=(\w+)")
