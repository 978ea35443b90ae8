"""A node that stops while commits are slow."""

from tests.cluster.scenarios.layers import LayeredCase
from tests.support import lqwire
from tests.support.lqwait import wait_until


class SlowStop(LayeredCase):
    def test_a_pending_release_is_confirmed(self):
        """The release waits for one slow sync and then takes another, which outlasts the time that a fast cluster allows."""
        node, key = self.cluster.followers()[0], self.key()
        holder = self.to(node)
        token = self.grant(holder, key, lease=120)
        rules = [each.layer.stall("sync", "segment-*", ms=1500) for each in self.cluster.nodes.values()]
        wait_until("every node has begun its second slow sync", lambda: all(rule.hits >= 2 for rule in rules))
        holder.send(lqwire.release_frame(key, token))
        holder.ping(1)  # shows that the node has read the release
        node.stop(timeout=30)
        self.assertEqual(holder.receive(), lqwire.released(key, token))
