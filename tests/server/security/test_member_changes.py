"""Nodes move and are replaced under mTLS, where each certificate names only the host of its node."""
import shutil

from tests.server.security.securecase import SecureCase
from tests.support.lqcluster import Cluster
from tests.support.lqports import free_port
from tests.support.lqwait import wait_until


class MemberChanges(SecureCase):
    def setUp(self):
        super().setUp()
        self.nodes = Cluster(3, prepare=lambda node: self.place(self.watch(node), f"127.0.0.{10 + node.id}"))
        self.addCleanup(self.nodes.kill)
        self.nodes.start()

    def place(self, node, host):
        """Gives the node a peer address on `host` and a certificate for it. The admin API stays on 127.0.0.1."""
        files = self.ca.node(f"node{node.id}", hosts=("127.0.0.1", host))
        node.peer = (host, node.peer[1])
        node.extra = [*self.flags[2:], f"--cert={files.cert}", f"--key={files.key}"]
        return node

    def member(self, *words):
        admins = ",".join("%s:%d" % node.admin for node in self.nodes.nodes.values())
        return self.run_loquet(self.ops, "member", *words, timeout=120, LOQUET_ADMIN=admins)

    def change(self, *words):
        result = self.member(*words)
        self.assertEqual(result.returncode, 0, result)

    def assertWhole(self):
        self.nodes.wait_ready()
        for node in self.nodes.running():
            wait_until(f"node {node.id} is linked", lambda: [peer["up"] for peer in node.status()["peers"]] == [True, True])
            wait_until(f"node {node.id} is in place", lambda: not node.status()["address_mismatch"])

    def test_update_before_and_after_the_move(self):
        first, second = self.nodes[1], self.nodes[2]
        self.change("update", 1, "127.0.0.21:%d" % first.peer[1])
        first.stop()
        self.place(first, "127.0.0.21").configure().start()
        self.assertWhole()
        second.stop()
        self.place(second, "127.0.0.22").configure().start()
        self.assertTrue(second.status()["address_mismatch"])
        self.change("update", 2, second.peer_text)
        self.assertWhole()

    def test_all_nodes_move_at_once(self):
        self.nodes.stop()
        for node in self.nodes.nodes.values():
            node.peer = (node.peer[0], free_port())
            self.place(node, f"127.0.0.{20 + node.id}").configure().start()
        # No peer accepts the other nodes' new certificates yet, so the first update finds no quorum.
        self.assertIn("update the others too", self.member("update", 1, self.nodes[1].peer_text, "--no-wait").stderr)
        for node in (self.nodes[2], self.nodes[1], self.nodes[3]):
            wait_until(f"node {node.id} is updated", lambda: self.member("update", node.id, node.peer_text).returncode == 0, 60)
        self.assertWhole()

    def test_replace_a_lost_disk(self):
        node = self.nodes[2]
        node.kill()
        shutil.rmtree(node.data_dir)
        node.start()
        self.change("replace", 2)
        self.assertWhole()
        self.assertEqual(node.status()["node"], 4)
