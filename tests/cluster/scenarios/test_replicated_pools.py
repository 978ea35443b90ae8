"""Pools and token checks in a cluster: through snapshots, failovers, restarts and restores."""

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.support import lqwire
from tests.support.lqcluster import wait_until

LONG_MS = 250_000
POOL = {"limit": 3, "pool": lqwire.pool_digest(3), "lease_ms": LONG_MS}


def claim(number):
    return bytes([number]) * 16


class Pools(OperatorCase):
    options = ("--snapshot-entries=16", "--trailing-entries=0", "--election-ms=1000")

    def assertSlots(self, node, tokens):
        c = self.to(node)
        self.assertEqual([(answer.held, answer.slot) for answer in (c.check(b"k", token) for token in tokens)], [(1, 0), (1, 1), (1, 2)])
        self.assertEqual(c.claim(b"k", 9, claim(9), limit=3, pool=1).code, lqwire.REASON_OTHER_POOL)

    def test_a_snapshot_a_failover_and_a_restart(self):
        leader, (entry, late) = self.cluster.wait_for_leader(), self.cluster.followers()
        late.kill()
        c = self.to(entry)
        tokens = [c.claim(b"k", number, claim(number), **POOL).token for number in (1, 2, 3)]
        c.send(lqwire.claim_frame(b"k", 4, claim(4), wait_ms=LONG_MS, **POOL))
        self.settle(c)
        taken = leader.status()["log"]["last_index"]
        wait_until("the log is compacted", lambda: self.settle(c) or leader.status()["log"]["first_index"] > taken)
        late.start().wait_ready()
        self.assertSlots(late, tokens)

        self.cluster.transfer(late)
        leader.kill()
        released = tokens[1]
        self.assertReleased(self.to(late), b"k", released)
        grant = c.receive()
        self.assertEqual((grant.op, grant.owner, grant.slot), ("G", 4, 1))
        tokens[1] = grant.token
        for node in (entry, late):
            node.kill()
        self.cluster.start()
        for node in self.cluster.running():
            self.assertSlots(node.wait_ready(), tokens)
            self.assertEqual(self.to(node).check(b"k", released).held, 0)

    def test_a_restore_keeps_the_slots(self):
        leader = self.cluster.wait_for_leader()
        c = self.to(leader)
        tokens = [c.claim(b"k", number, claim(number), **POOL).token for number in (1, 2, 3)]
        self.assertReleased(c, b"k", tokens[1])
        saved = self.save(leader)
        for node in self.cluster.running():
            node.kill()
        node = self.restore(saved, 4)[0].start()
        self.wait_for_quarantine(node)
        c = self.to(node)
        self.assertEqual([c.check(b"k", token).code for token in tokens], [lqwire.REASON_QUARANTINE] * 3)
        self.end_quarantine(node)
        tokens[1] = self.to(node).claim(b"k", 4, claim(4), **POOL).token
        self.assertSlots(node, tokens)
