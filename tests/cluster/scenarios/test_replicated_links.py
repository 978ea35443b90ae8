"""Links in a cluster: through a follower, a failover and a restart."""

from tests.support import lqwire
from tests.support.clustercase import ClusterCase

KEYS = [b"a", b"b", b"c", b"d"]
CLAIM, LONG_MS = b"c" * 16, 250_000


class Links(ClusterCase):
    options = ("--election-ms=500",)

    def assertChain(self, answers):
        """The third key is held by another client. Returns the tokens of the first two."""
        self.assertEqual([(answer.op, answer.code) for answer in answers], [("A", None)] * 2 + [("F", lqwire.REASON_NOT_LINKED)] * 2)
        return [answer.token for answer in answers[:2]]

    def held_tokens(self, node, tokens):
        c = self.to(node)
        return [c.check(key, token).held for key, token in zip(KEYS, tokens)]

    def test_a_chain_through_a_follower_survives_a_failover_and_a_restart(self):
        leader, (entry, other) = self.cluster.wait_for_leader(), self.cluster.followers()
        c = self.to(entry)
        self.grant(c, KEYS[2], lease=250)
        unseen = self.assertChain(c.chain(KEYS, 1, CLAIM, lease_ms=LONG_MS))

        other.freeze()  # so that the next attempt is in flight when the leader dies
        leader.freeze()
        c.send(lqwire.chain_frames(KEYS, 2, CLAIM, attempt=2, wait_ms=LONG_MS, lease_ms=LONG_MS))
        c.ping()
        leader.kill()
        other.thaw()
        tokens = self.assertChain(c.chain_answers(KEYS, 2))

        for node in (entry, other):
            node.kill()
        self.cluster.start()
        for node in self.cluster.running():
            self.assertEqual((self.held_tokens(node.wait_ready(), unseen), self.held_tokens(node, tokens)), ([0, 0], [1, 1]))
            self.assertFalse(self.held(node, KEYS[3]))
