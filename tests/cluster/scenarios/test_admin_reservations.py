"""Reservations through the admin API of a cluster: on every node, through a backup, and in quarantine."""

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.support.lqwait import wait_until


class Reservations(OperatorCase):
    def test_a_follower_takes_it_and_a_backup_keeps_it(self):
        leader, (follower, _) = self.cluster.wait_for_leader(), self.cluster.followers()
        token = self.grant(self.to(leader), b"deploy", lease=200)
        status, made = follower.reserve("deploy", reason="freeze")
        self.assertEqual((status, made["standalone"], [holder["token"] for holder in made["holding"]]), (200, False, [str(token)]))
        self.assertEqual(follower.reserve("gpus", reason="fan", item="b", pool=["a", "b"])[0], 200)
        self.assertIn("'other' in this list, but 'a'", follower.reserve("gpus", reason="fan", item="other", pool=["other"])[1]["message"])
        for node in self.cluster.running():
            node.logged("a reservation was made", key="gpus", item="b", reason="fan")
        saved = self.save(leader)
        for node in self.cluster.running():
            node.kill()

        node = self.restore(saved, 4)[0].start()
        self.wait_for_quarantine(node)
        wait_until("it takes requests", lambda: node.status()["serving"])
        kept = node.see("reservations")["reservations"]
        self.assertEqual([(each["key"], each["item"], each["reason"]) for each in kept], [("deploy", None, "freeze"), ("gpus", "b", "fan")])
        self.assertEqual(kept[0]["at_ms"], made["reservations"][0]["at_ms"])
        self.assertTrue(node.reserve("gpus", reason="fan", item="a")[1]["changed"])
        self.assertTrue(node.unreserve("deploy")[1]["changed"])
        self.assertTrue(node.status()["quarantine"]["active"])

    def test_a_node_without_a_quorum_does_not_confirm(self):
        leader = self.cluster.wait_for_leader()
        for node in self.cluster.followers():
            node.kill()
        wait_until("it knows that it is alone", lambda: not leader.is_ready())
        status, body = leader.reserve("deploy", reason="freeze")
        self.assertEqual((status, body["error"]), (503, "unavailable"))
