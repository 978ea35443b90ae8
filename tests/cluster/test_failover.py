"""The loss of the leader under load, a few times, with loose bounds: failover.py is the measurement."""

import os

from clustercase import ClusterCase
from failover import Run, trouble

LONG = bool(os.environ.get("LQ_LONG"))
ELECTION_MS = 2000  # a node draws its election timeout between this and twice this


class Failover(ClusterCase):
    seconds = 7200 if LONG else 120

    def lose(self, way, runs, freeze_s, most_ms, split_vote_ms=0):
        split_votes = 0
        for number in range(runs):
            run = Run(self.cluster, way, freeze_s, self.random.getrandbits(32), self.cluster.folder, split_vote_ms).run()
            wrong = trouble(run)
            self.assertEqual(wrong, "", "run %d: %s" % (number, wrong))
            self.assertLess(run.ms, most_ms + run.extra_ms, "run %d" % number)
            if run.extra_ms:
                split_votes += 1
                self.note("run %d took %.0f ms because of a split vote" % (number, run.ms))
        self.assertLess(split_votes, runs / 2, "too many split votes")

    def check_logs(self):
        for node in self.cluster.nodes.values():
            node.check_log()


class Killed(Failover):
    """The election timeout exceeds the bound, so only the fast election after a refused connection can pass. The exception is a
    split vote, which a scheduling delay of 20 ms can cause and which Raft resolves by the timeout."""

    options = ("--election-ms=%d" % ELECTION_MS,)

    def test_kill(self):
        self.lose("kill", 50 if LONG else 5, 0, 1500, split_vote_ms=2 * ELECTION_MS)
        self.check_logs()


class Frozen(Failover):
    def test_freeze(self):
        self.lose("freeze", 50 if LONG else 2, 10 if LONG else 3, 2500)
        self.check_logs()
