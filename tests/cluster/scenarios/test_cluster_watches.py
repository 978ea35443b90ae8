"""Watches in a cluster. tests/server/integration/test_watch.py has what also holds for an in-memory server."""

import time

from tests.support import lqwire
from tests.support.clustercase import ClusterCase
from tests.support.lqcase import skip_if_past
from tests.support.lqwait import wait_until
from tests.support.lqwatch import WatchSteps

GRACE_S = 1.5  # how long a node without a leader keeps its clients


class WatchCase(WatchSteps, ClusterCase):
    def observer(self, node):
        return self.at_level_3(self.to(node))


class Nodes(WatchCase):
    def test_every_node_reports_a_change(self):
        leader, key = self.cluster.wait_for_leader(), self.key()
        observers = [self.observer(node) for node in self.cluster.nodes.values()]
        firsts = [self.start_watch(c, key) for c in observers]
        self.assertEqual({first.instance for first in firsts}, {self.to(leader).probe_level_3()})
        self.grant(self.to(leader), key, lease=250)
        events = [self.next_event(c, first) for c, first in zip(observers, firsts)]
        self.assertEqual({(event.holders, event.name) for event in events}, {(1, b"127.0.0.1")})
        self.assertLessEqual(max(event.revision for event in events), leader.status()["log"]["applied_index"])

    def test_a_watch_survives_the_loss_of_the_leader(self):
        leader, key = self.cluster.wait_for_leader(), self.key()
        follower = self.cluster.followers()[0]
        c = self.observer(follower)
        began = time.monotonic()
        first = self.start_watch(c, key)
        leader.kill()
        self.grant(self.to(follower), key, wait=20)
        answer = c.event(key, first.owner)
        if answer.op == "F":
            skip_if_past(began + GRACE_S, "the election outlasted the grace period")
            self.fail(f"the watch ended within the grace period: {answer}")
        self.assertEqual((answer.holders, answer.instance), (1, first.instance))
        self.assertGreater(answer.revision, first.revision)

    def test_a_node_without_a_quorum_ends_its_watches(self):
        c = self.observer(self.cluster[1])
        first = self.start_watch(c, self.key())
        self.cluster[2].kill()
        self.cluster[3].kill()
        self.assertWatchEnds(c, first, lqwire.REASON_NO_LEADER)
        self.assertEqual(c.watch(b"k", 7), lqwire.not_done("O", lqwire.REASON_NO_LEADER, 7, b"k"))

    def test_shutdown_of_the_leader(self):
        leader = self.cluster.wait_for_leader()
        c = self.observer(leader)
        first = self.start_watch(c, self.key())
        leader.stop()
        self.assertErrorEnd(c, lqwire.ERROR_SHUTTING_DOWN,
                            [lqwire.not_done("O", lqwire.REASON_STOPPING, first.owner, first.key)])

    def test_a_removed_member_ends_its_watches(self):
        self.cluster.wait_for_leader()
        follower = self.cluster.followers()[0]
        c = self.observer(follower)
        first = self.start_watch(c, self.key())
        self.change("DELETE", "/v1/members/%d" % follower.id)
        try:
            answer = c.event(first.key, first.owner)
            self.assertEqual(answer.op, "F")
            self.assertIn(answer.code, (lqwire.REASON_NO_LEADER, lqwire.REASON_STOPPING))
        except lqwire.Ended:  # the node has stopped
            pass


class Snapshot(WatchCase):
    # With a long election timeout, the follower stays ready while it catches up.
    options = ("--snapshot-entries=16", "--trailing-entries=0", "--election-ms=1000")

    def test_changes_that_arrive_in_a_snapshot(self):
        leader, key = self.cluster.wait_for_leader(), self.key()
        follower, holder = self.cluster.followers()[0], self.to(leader)
        c = self.observer(follower)
        token = self.grant(holder, key, lease=250)
        firsts = [self.start_watch(c, key, mode) for mode in (lqwire.WATCH_CHANGES, lqwire.WATCH_FORCED)]
        follower.freeze()
        wait_until("the link is down", lambda: not all(peer["up"] for peer in leader.status()["peers"]))
        self.assertEqual(leader.force(key.decode(), token)[0], 200)
        missed = leader.status()["log"]["applied_index"]
        wait_until("the log is compacted", lambda: self.settle(holder) or leader.status()["log"]["first_index"] > missed)
        follower.thaw()
        self.assertEqual([self.next_event(c, first).holders for first in firsts], [0, 0])
        self.assertEqual(follower.see("history", key=key)["gaps"][0]["reason"], "snapshot")
