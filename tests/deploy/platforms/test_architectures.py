"""Tests a cluster of arm64 and x86-64 nodes, which exchange entries, digests and snapshots and read each other's files."""

import os
import pathlib
import unittest

from tests.cluster.scenarios.ledger import Ledger
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until

X86_64, ARM64 = os.environ.get("LOQUETD"), os.environ.get("LOQUETD_ARM64")


@unittest.skipUnless(ARM64, "tests/deploy/platforms/arm64.sh runs this")
class Mixed(ClusterCase):
    options = ("--segment-bytes=256K", "--snapshot-entries=100", "--trailing-entries=100")
    seconds = 300

    def prepare(self, node):
        node.program = ARM64 if node.id == 1 else X86_64

    def setUp(self):
        # ELF e_machine values
        self.assertEqual([pathlib.Path(program).read_bytes()[18] for program in (X86_64, ARM64)], [62, 183])
        super().setUp()
        self.nodes = list(self.cluster.nodes.values())
        self.ledger = Ledger(self.nodes, self.random.getrandbits(64))
        self.addCleanup(self.ledger.end)

    def grant_many(self):
        wanted = len(self.ledger.held) + 500
        self.ledger.begin()
        wait_until("locks are granted", lambda: len(self.ledger.held) > wanted, 60)
        self.ledger.end()

    def test_each_installs_a_snapshot_from_the_other(self):
        arm, x86, _ = self.nodes
        for leader, follower in ((arm, x86), (x86, arm)):
            self.cluster.transfer(leader)
            follower.kill()
            self.grant_many()
            follower.start().wait_ready().logged("has installed a snapshot of the leader")
            self.cluster.transfer(follower)
            self.grant_many()
            self.assertEqual(self.ledger.faults(follower), [])
        for node in self.nodes:
            node.stop()  # fails if the node exited because of a digest mismatch

    def test_data_directories_move_between_architectures(self):
        self.grant_many()
        for node in self.nodes:
            node.kill()
            node.program = X86_64 if node.program == ARM64 else ARM64
        self.cluster.start()
        for node in self.nodes:
            self.assertEqual(self.ledger.faults(self.cluster.transfer(node)), [])
