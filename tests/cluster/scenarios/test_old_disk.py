"""A node's data directory is put back to an older copy, as by a snapshot of its volume: what the node acknowledged since is
gone from it. It must neither vote nor count, and says so; the others go on."""

import os
import shutil

from tests.support import lqserver
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until
from tests.support.lqwatch import WatchSteps

FAILED = 3  # exit status of a node that stopped itself for good


class CopyCase(ClusterCase):
    def copy(self, node):
        """Of a node that is down or idle."""
        path = node.data_dir + "-copy"
        shutil.copytree(node.data_dir, path)
        return path

    def put_back(self, node, path):
        shutil.rmtree(node.data_dir)
        os.rename(path, node.data_dir)


class OldDisk(CopyCase):
    def live_on(self, node, starts):
        for left in reversed(range(starts)):
            node.start().wait_ready()
            if left > 0:
                node.kill()

    def grant_without(self, witness, node, other):
        """A lock that only the other two know; then all are down."""
        key = self.key()
        witness.kill()
        other.wait_ready()
        self.grant(self.to(other), key, lease=200)
        node.kill()
        other.kill()
        return key

    def check_refused(self, node, witness, other, key):
        """Nothing is granted by the copy and one more node, and with the third all is as it was."""
        witness.start()
        node.start()
        self.assertEqual(node.wait(20), FAILED, node.story())
        self.assertIn("the data directory of this node is an old copy", node.story())
        self.assertIn("loquet member replace", node.story())
        self.assertTrue(witness.running(), witness.story())
        self.assertFalse(witness.is_ready())
        other.start().wait_ready()
        witness.wait_ready()
        self.assertTrue(self.held(witness, key))
        for good in (witness, other):
            good.check_log()
            self.assertNotIn("is damaged", good.story())

    def try_copy(self, node, starts, lone_starts=0):
        witness, other = (x for x in self.cluster.nodes.values() if x is not node)
        node.kill()
        path = self.copy(node)
        self.live_on(node, starts)
        key = self.grant_without(witness, node, other)
        self.put_back(node, path)
        for _ in range(lone_starts):
            node.start()
            node.wait_for_log(lambda pairs: pairs.get("msg") == "cannot reach a node", 10)
            node.kill()
        self.check_refused(node, witness, other, key)

    def test_of_a_follower(self):
        self.try_copy(self.cluster.followers()[0], 1)

    def test_of_the_leader(self):
        self.try_copy(self.cluster.wait_for_leader(), 1)

    def test_many_lives_ago(self):
        self.try_copy(self.cluster.followers()[1], 4)

    def test_that_was_started_before_the_others(self):
        self.try_copy(self.cluster.followers()[0], 2, lone_starts=5)

    def start_alone(self, node):
        """Returns the boot number of that start."""
        node.start()
        boot = wait_until("its boot number is durable", lambda: (node.status() or {}).get("boot"))
        node.kill()
        return boot

    def test_that_is_restarted_until_its_boot_number_is_far_ahead(self):
        """A hello lists only the 64 boot numbers before its own."""
        node = self.cluster.followers()[0]
        witness, other = (x for x in self.cluster.nodes.values() if x is not node)
        self.cluster.stop()
        self.start_alone(node)  # steps are small from here on, so a few restarts suffice
        path = self.copy(node)
        for _ in range(2):
            self.start_alone(node)
        self.cluster.start()
        later = node.status()["boot"]
        wait_until("the witness has that start on its disk", lambda: self.is_stored_at(witness, node))
        key = self.grant_without(witness, node, other)
        self.put_back(node, path)
        while self.start_alone(node) <= later + 64:
            pass
        self.check_refused(node, witness, other, key)

    def is_stored_at(self, witness, node):
        return witness.status()["log"]["durable_index"] >= node.status()["log"]["applied_index"]

    def test_that_was_refused_does_not_start_again(self):
        """It might meet only nodes that cannot detect it."""
        node = self.cluster.followers()[0]
        self.try_copy(node, 1)
        self.cluster.stop()
        status, _, log = lqserver.run_to_exit(*node.options)
        self.assertEqual(status, FAILED, log)
        self.assertIn("is an old copy, as an earlier start recorded in %s/old-copy" % node.data_dir, log)

    def test_the_same_disk_is_taken(self):
        """A copy that nothing is missing from is as good as the disk."""
        node = self.cluster.followers()[0]
        for _ in range(2):
            node.kill()
            self.put_back(node, self.copy(node))
            node.start().wait_ready()


class CopyOfTheCurrentRun(WatchSteps, CopyCase):
    """Such a copy lacks no boot."""

    options = ("--election-ms=1000",)  # only a leader that stays in office detects a follower's copy

    def cycle(self, node, key):
        """Returns the last of several tokens."""
        c = self.to(node)
        for _ in range(20):
            token = self.grant(c, key)
            self.assertReleased(c, key, token)
        return token

    def wait_until_stored(self):
        index = self.cluster.wait_for_leader().status()["log"]["last_index"]
        wait_until("all have the log", lambda: all(x.status()["log"]["durable_index"] >= index for x in self.cluster.running()))

    def test_of_a_follower_is_stopped(self):
        leader, node = self.cluster.wait_for_leader(), self.cluster.followers()[0]
        self.wait_until_stored()
        path = self.copy(node)
        self.cycle(leader, self.key())
        self.wait_until_stored()
        node.kill()
        self.put_back(node, path)
        node.start()
        self.assertEqual(node.wait(20), FAILED, node.story())
        self.assertIn("the data directory of this node is an old copy", node.story())
        self.assertIn("lacks log entries that it has acknowledged", leader.story())
        self.assertEqual([peer["match_index"] for peer in leader.status()["peers"] if peer["node"] == node.id], [0])
        self.cycle(leader, self.key())

    def test_of_all_nodes_repeats_no_token(self):
        nodes, key = list(self.cluster.nodes.values()), self.key()
        self.wait_until_stored()
        paths = [self.copy(node) for node in nodes]
        forgotten = self.cycle(nodes[0], key)
        seen = self.start_watch(self.at_level_3(self.to(nodes[0])), key)
        for node in nodes:
            node.kill()
        for node, path in zip(nodes, paths):
            self.put_back(node, path)
        self.cluster.start()
        self.assertGreater(self.grant(self.to(nodes[0]), key), forgotten)
        first = self.start_watch(self.at_level_3(self.to(nodes[0])), key)
        self.assertEqual(first.instance, seen.instance)
        self.assertLess(first.revision, seen.revision, "observers recognize the rollback by this")
