"""Where clients ask: nodes say whether they can decide, give back what was not done, and leave no request unanswered
when they stop."""

import os
import shutil
import signal
import time

from tests.support import lqwire
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until

STOP_SECONDS = 5.0  # what an orderly stop takes at most; far less as a rule


class Ready(ClusterCase):
    def test_a_node_that_lost_its_disk(self):
        """This node never finds a leader, so its clients go to another node at once."""
        node = self.cluster[3]
        node.kill()
        shutil.rmtree(node.data_dir)
        node.start()
        c, key = self.to(node), self.key()
        news = c.probe()
        self.assertEqual((news.op, news.level, news.ready), ("I", 1, 0))
        for wait in (0, 60):
            owner = self.owner()
            c.send(lqwire.acquire_frame(key, owner, wait))
            self.assertEqual(c.receive(), lqwire.not_done("A", lqwire.REASON_NO_LEADER, owner, key))
        c.send(lqwire.release_frame(key, 7) + lqwire.renew_frame(key, 8))
        self.assertEqual(c.receive(), lqwire.not_done("R", lqwire.REASON_NO_LEADER, 7, key))
        self.assertEqual(c.receive(), lqwire.not_done("K", lqwire.REASON_NO_LEADER, 8, key))

    def test_without_majority_and_back(self):
        leader = self.cluster.wait_for_leader()
        others = self.cluster.followers()
        c, key = self.to(leader), self.key()
        self.assertEqual(c.probe().ready, 1)
        for node in others:
            node.kill()
        wait_until("it does not lead", lambda: leader.status()["role"] != "leader")
        owner = self.owner()
        c.send(lqwire.acquire_frame(key, owner, 60))
        self.assertEqual(c.receive().ready, 0)
        self.assertEqual(c.receive(), lqwire.not_done("A", lqwire.REASON_NO_LEADER, owner, key))
        for node in others:
            node.start()
        self.assertEqual(c.receive(30).ready, 1)
        self.assertFree(c, key)

    def test_the_death_of_a_leader_is_no_news(self):
        leader = self.cluster.wait_for_leader()
        connections = [self.to(node) for node in self.cluster.followers()]
        for c in connections:
            self.assertEqual(c.probe().ready, 1)
        leader.kill()
        for c in connections:
            self.assertFree(c, self.key())
        self.assertQuiet(*connections)


class Stop(ClusterCase):
    def stop(self, node, number=signal.SIGTERM):
        before = time.monotonic()
        os.kill(node.pid, number)
        self.assertEqual(node.wait(), 0, node.story())
        self.assertLess(time.monotonic() - before, STOP_SECONDS)

    def check(self, node, number):
        """Waiters of a node that stops have left the queue and are told so; those behind them have moved up."""
        other = next(n for n in self.cluster.running() if n is not node)
        holder, behind, key = self.to(other), self.to(other), self.key()
        token = self.grant(holder, key, lease=120)
        probed, plain = self.to(node), self.to(node)
        name = probed.probe().text
        owners = [self.queue(probed, key) for _ in range(3)]
        last = self.queue(plain, key)
        next_owner = self.queue(behind, key)
        self.stop(node, number)
        stops = lqwire.Answer("I", level=2, ready=0, text=name)
        told = [lqwire.not_done("A", lqwire.REASON_STOPPING, owner, key) for owner in owners]
        self.assertErrorEnd(probed, lqwire.ERROR_SHUTTING_DOWN, before=[stops, *told])
        self.assertErrorEnd(plain, lqwire.ERROR_SHUTTING_DOWN, before=[lqwire.busy(key, last)])
        self.assertReleased(holder, key, token)
        self.assertGrantedTo(behind, key, next_owner, above=token)

    def test_a_follower(self):
        self.cluster.wait_for_leader()
        self.check(self.cluster.followers()[0], signal.SIGTERM)

    def test_the_leader(self):
        self.check(self.cluster.wait_for_leader(), signal.SIGINT)

    def test_what_is_released_meanwhile(self):
        """The key is handed on while nodes stop: a client that is told "not granted" was never granted the key, and no
        client holds it without knowing."""
        key = self.key()
        for number in range(3):
            leader = self.cluster.wait_for_leader()
            node = leader if number == 0 else self.cluster.followers()[0]
            other = next(n for n in self.cluster.running() if n is not node)
            holder, waiter = self.to(other), self.to(node)
            waiter.probe()
            token = self.grant(holder, key, lease=120)
            owner = self.queue(waiter, key)
            os.kill(node.pid, signal.SIGTERM)
            self.assertReleased(holder, key, token)
            answers = [a for a in waiter.receive_to_end() if a.op != "I"]
            self.assertEqual([a.op for a in answers][1:], ["E"], answers)
            if answers[0].op == "A":
                self.assertHeld(holder, key)
                self.assertReleased(holder, key, answers[0].token)
            else:
                self.assertEqual(answers[0], lqwire.not_done("A", lqwire.REASON_STOPPING, owner, key))
                self.assertFree(holder, key)
            self.assertEqual(node.wait(), 0, node.story())
            node.start().wait_ready()
