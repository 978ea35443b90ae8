"""Tests that nodes serve the largest requests when each node has different options at the extremes of their ranges."""

from tests.support import lqwire
from tests.support.clustercase import ClusterCase

OPTIONS = {
    1: ["--segment-bytes=4096", "--entry-bytes=1024", "--outbox-bytes=4096", "--history-bytes=64K"],
    2: ["--segment-bytes=4608", "--entry-bytes=1M", "--snapshot-bytes=4096", "--trailing-entries=0", "--disk-thread"],
    3: ["--segment-bytes=8M", "--entry-bytes=1M", "--max-unread-bytes=4096", "--history-bytes=0"],
}
KEYS = 12


class DifferentSegmentSizes(ClusterCase):
    def prepare(self, node):
        node.extra += OPTIONS[node.id]

    def acquire_through(self, node):
        """Acquires maximum-length keys through `node`, half of them with maximum-length values, and returns {key: token}."""
        keys = [self.key().ljust(1024, b".") for _ in range(KEYS)]
        c = self.to(node)
        frames = [lqwire.acquire_frame(key, 1, 10, 255) for key in keys[::2]]
        frames += [lqwire.value_frame(key, 1, bytes(1024), 10_000, 255_000) for key in keys[1::2]]
        c.send(b"I" + b"n" * 1024 + b"\n" + b"".join(frames))
        answers = c.receive_many(KEYS)
        self.assertEqual({answer.op for answer in answers}, {"A"})
        return {answer.key: answer.token for answer in answers}

    def test_each_node_leads_and_all_recover(self):
        nodes, held = list(self.cluster.nodes.values()), {}
        for leader in nodes:
            self.cluster.transfer(leader)
            self.cluster.wait_ready()
            for node in nodes:
                held.update(self.acquire_through(node))
        for node in nodes:
            self.assertTrue(node.running(), node.story())
            node.kill()
        for node in nodes:
            node.start()
        self.cluster.wait_ready()
        c = self.to(nodes[0])
        c.send(b"".join(lqwire.release_frame(key, token) for key, token in held.items()))
        self.assertEqual({answer.op for answer in c.receive_many(len(held))}, {"R"})
