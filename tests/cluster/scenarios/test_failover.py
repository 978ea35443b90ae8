"""The loss of a node under load, a few times, with loose bounds: failover.py is the measurement."""

import os
import time

from tests.cluster.scenarios.failover import LATE_MS, Run, trouble
from tests.cluster.scenarios.load import Load, second_opinion, verdict
from tests.support import lqwire
from tests.support.clustercase import ClusterCase

LONG = bool(os.environ.get("LQ_LONG"))
ELECTION_MS = 2000  # a node draws its election timeout between this and twice this
STALL_MS = 3000  # of the progress rule, after the grace period; the workers' lease is ten times that


class Failover(ClusterCase):
    seconds = 7200 if LONG else 120

    def lose(self, way, runs, freeze_s, most_ms):
        for number in range(runs):
            run = Run(self.cluster, way, freeze_s, self.random.getrandbits(32), self.cluster.folder).run()
            wrong = trouble(run)
            self.assertEqual(wrong, "", "run %d: %s" % (number, wrong))
            self.assertLess(run.ms, most_ms, "run %d" % number)

    def check_logs(self):
        for node in self.cluster.nodes.values():
            node.check_log()


class Killed(Failover):
    """The election timeout exceeds the bound, so only the fast election after a refused connection can pass."""

    options = ("--election-ms=%d" % ELECTION_MS,)

    def test_kill(self):
        self.lose("kill", 50 if LONG else 5, 0, 1500)
        self.check_logs()


class Frozen(Failover):
    def test_freeze(self):
        self.lose("freeze", 50 if LONG else 2, 10 if LONG else 3, 2500)
        self.check_logs()


class ContendedKey(ClusterCase):
    """Workers on all three nodes take turns on a key, so a failing node almost always has waiters or a grant on its way."""

    spread = True
    seconds = Failover.seconds

    def lose(self, way, role, mix):
        """Returns the judged history of one failure. A killed or frozen node returns only after the load has ended."""
        node = self.cluster.wait_for_leader() if role == "leader" else self.random.choice(self.cluster.followers())
        load = Load(self.cluster.folder, self.cluster.nodes.values(), mix, self.random.getrandbits(32), rate=600)
        try:
            load.wait_flowing()
            time.sleep(self.random.random() * 0.1)  # the random moment
            fault = load.fault(way, node, down=True, quiet=way == "freeze")
            getattr(node, way)()
            if way == "stop":
                node.start().wait_ready()
                load.healed(fault)
            time.sleep(0.3)  # Lets the key reach a waiter of that node.
            load.end()  # Each worker completes its acquisition first, unless the key is blocked.
        finally:
            load.kill()
        if way == "freeze":
            node.thaw()
        elif way == "kill":
            node.start()
        self.cluster.wait_ready()
        return load.judge(grace_ms=2500, late_ms=LATE_MS, stall_ms=STALL_MS)

    def survive(self, way, roles):
        later_attempts = 0
        for role in roles * (10 if LONG else 1):
            case = self.lose(way, role, "worker=9,sharedworker=6")
            self.assertFalse(case.violations, verdict(case))
            self.assertEqual(second_opinion(case), "")
            for claim in case.history.claims.values():
                self.assertEqual(claim.requests[-1].outcome, "A", claim.requests[-1].event)
                later_attempts += len(claim.requests) - 1
        self.assertGreater(later_attempts, 0, "no worker was affected")

    def test_crash_of_the_leader(self):
        self.survive("kill", ["leader"] * 3)

    def test_crash_of_a_follower(self):
        self.survive("kill", ["follower"] * 3)

    def test_freeze(self):
        self.survive("freeze", ["leader", "follower"])

    def test_graceful_restart(self):
        self.survive("stop", ["leader", "follower"])

    def test_workers_without_claims_break_the_progress_rule(self):
        """The key escapes if the node freezes with the holder's release, so try again then."""
        for _ in range(7):
            case = self.lose("freeze", "follower", "claimless=9")
            if case.violations:
                break
        self.assertEqual({violation.rule for violation in case.violations}, {"key progress"}, verdict(case))
        self.assertEqual(second_opinion(case), "", "a blocked key is still linearizable")


class WaiterOfDeadNode(ClusterCase):
    """The leader grants nothing to a node's waiters once it knows that the node is dead, even without claims."""

    spread = True

    def check(self, leader):
        victim, *survivors = self.cluster.nodes.values()
        self.cluster.transfer(leader).wait_ready()
        holder, doomed, live = self.to(survivors[0]), self.to(victim), self.to(survivors[1])
        key = self.key()
        token = self.grant(holder, key)
        self.queue(doomed, key)
        owner = self.queue(live, key)
        victim.kill()
        for node, connection in zip(survivors, (holder, live)):
            # The victim started first, so no earlier message of this kind suppresses this one.
            self.assertTrue(node.wait_for_log(
                lambda pairs: (pairs.get("msg"), pairs.get("node")) == ("cannot reach a node", str(victim.id)), lqwire.PATIENCE))
            connection.ping()
        self.assertReleased(holder, key, token)
        answer = live.receive()
        self.assertEqual(answer, lqwire.granted(key, owner, answer.token))

    def test_dead_follower(self):
        self.check(leader=self.cluster[3])

    def test_dead_leader(self):
        self.check(leader=self.cluster[1])

    def test_a_follower_that_dies_again_at_once(self):
        """The leader's backoff from the first death must not delay its next dial."""
        victim, leader = self.cluster[1], self.cluster[3]
        self.cluster.transfer(leader).wait_ready()
        holder, live = self.to(leader), self.to(leader)
        for number in range(3):
            key, doomed = self.key(), self.to(victim)
            token = self.grant(holder, key)
            self.queue(doomed, key)
            owner = self.queue(live, key)
            victim.kill()
            for _ in range(20):  # The leader needs a few iterations of its loop to see the link break, and to dial.
                holder.ping()
            self.assertReleased(holder, key, token)
            answer = live.receive()
            self.assertEqual(answer, lqwire.granted(key, owner, answer.token), number)
            victim.start().wait_ready()
