"""Tests that a restored cluster grants no locks until the old cluster's leases have expired. It also must grant none
while a node of the old cluster still responds.
"""

import os
import shutil
import time

from tests.cluster.scenarios.operatorcase import F_QUARANTINE, OperatorCase
from tests.support import lqwire
from tests.support.lqwait import wait_until


class Alone(OperatorCase):
    n_nodes = 1
    options = ("--max-lease=2",)

    def test_it_outlasts_a_lock_that_the_backup_lacks(self):
        old, kept, later = self.cluster[1], self.key(), self.key()
        c = self.to(old)
        first = self.grant(c, kept, lease=2)
        saved = self.save(old)
        self.assertEqual(saved["max_lease_ms"], 2000)
        token, ends = self.grant(c, later, lease=2), time.monotonic() + 2
        old.kill()
        new, said = self.restore(saved, 2)
        self.assertIn("renew locks for 3 s", said)
        self.wait_for_quarantine(new.start())
        self.assertUnavailable(new, later)
        wait_until("it takes requests", lambda: new.status()["serving"])
        c = self.to(new)
        self.assertEqual(c.probe_level_3(), int(new.status()["instance_id"], 16))
        self.assertEqual(c.prolong(kept, first), lqwire.not_done("L", F_QUARANTINE, first, kept))
        self.assertReleased(c, kept, first)
        self.assertRegex(new.ask("GET", "/readyz")[1], r"in quarantine.* for another \d s")
        granted = wait_until("it is granted", lambda: (answer := c.share(later, self.owner(), lease_ms=2000)).op == "A" and answer)
        self.assertGreater(time.monotonic(), ends)
        self.assertGreater(granted.token, token)

    def test_the_option_lengthens_it_at_the_restore_and_at_the_start(self):
        saved = self.save(self.cluster[1])
        self.cluster.stop()
        self.assertIn("renew locks for 600 s", self.restore(saved, 2, "--quarantine=10m")[1])
        new, _ = self.restore(saved, 3)
        new.options.append("--quarantine=10m")
        self.assertGreater(self.wait_for_quarantine(new.start())["left_ms"], 500000)

    def test_max_lease_was_raised_after_the_backup(self):
        saved = self.save(self.cluster[1])
        self.cluster.stop()
        new, _ = self.restore(saved, 2)
        new.options.append("--max-lease=600")
        self.assertGreater(self.wait_for_quarantine(new.start())["left_ms"], 500000)

    def test_a_restore_fills_a_mount_point_but_no_directory_in_use(self):
        saved, new = self.save(self.cluster[1]), self.cluster.add_node(2)
        words = ("--restore", saved["file"], "--to", new.data_dir, "--node-id=2", "--peer=" + new.peer_text)
        os.makedirs(os.path.join(new.data_dir, "lost+found"))
        new.configure("--initial-cluster=2=" + new.peer_text).start()
        self.assertIn("in use by process %d" % new.pid, self.run_offline(*words)[1])
        new.stop()
        self.assertEqual(self.run_offline(*words)[0], 0)
        self.assertIn("not an empty directory", self.run_offline(*words)[1])
        self.wait_for_quarantine(new.start())


class Others(OperatorCase):
    options = ("--max-lease=1",)

    def wait_for_other(self, node):
        return wait_until("it sees another instance", lambda: (found := node.status()["quarantine"])["active"] and found["other_instance"])

    def test_a_restore_on_each_machine_grants_nothing(self):
        nodes = list(self.cluster.nodes.values())
        saved = self.save(*nodes)
        for node in nodes:
            node.kill()
            shutil.rmtree(node.data_dir)
            words = ("--to", node.data_dir, "--node-id=%d" % node.id, "--peer=" + node.peer_text)
            self.assertIn("Do not repeat this on the other machines", self.run_offline("--restore", saved["file"], *words)[1])
        for node in nodes:
            node.start()
        for node in nodes:
            self.wait_for_other(node)
        time.sleep(2)  # twice the quarantine period
        for node in nodes:
            self.assertUnavailable(node, self.key())
        self.assertIn("Restore a backup on one machine only", " ".join(self.loquet(nodes, "status", code=77)["notes"]))
        self.assertIn("another cluster responds", self.loquet(nodes[:1], "cluster", "end-quarantine", code=78)["message"])

    def test_a_restore_on_each_new_machine_grants_nothing(self):
        saved = self.save(*self.cluster.running())
        self.cluster.stop()
        nodes = [self.restore(saved, node_id)[0] for node_id in (4, 5)]
        for node in nodes:
            node.configure("--initial-cluster=" + ",".join("%d=%s" % (each.id, each.peer_text) for each in nodes)).start()
        for node in nodes:
            self.wait_for_other(node)

    def test_the_other_machines_rejoin_under_their_ids(self):
        first, *others = nodes = list(self.cluster.nodes.values())
        saved = self.save(*nodes)
        for node in nodes:
            node.kill()
            shutil.rmtree(node.data_dir)
        self.run_offline("--restore", saved["file"], "--to", first.data_dir, "--node-id=1", "--peer=" + first.peer_text)
        cluster_id = first.start().status()["cluster_id"]
        for node in others:
            node.configure("--cluster-id=" + cluster_id).start()
            self.loquet([first, node], "member", "add", str(node.id), node.peer_text)
            self.loquet([first, node], "member", "promote", str(node.id))
        self.cluster.wait_ready()
        first.kill()
        self.cluster.wait_for_leader(other_than=first)
        self.grant(self.to(others[0].wait_ready()), self.key(), lease=1)

    def test_the_old_cluster_returns_after_the_quarantine(self):
        old = list(self.cluster.nodes.values())
        saved = self.save(*old)
        self.cluster.stop()
        new, _ = self.restore(saved, 4)
        self.grant(self.to(new.start().wait_ready()), self.key(), lease=1)
        old[1].start()
        self.assertEqual(new.wait_for_log(lambda line: "a leaderless node" in line["msg"], 30)["address"], old[1].peer_text)
        self.assertIsNone(new.status()["quarantine"]["other_instance"])
        self.grant(self.to(new), self.key(), lease=1)
        old[2].start().wait_ready()
        old[1].wait_ready()
        old[2].kill()  # the remaining node is alone again, but may have granted locks
        wait_until("it counts", lambda: self.wait_for_other(new) == {"address": old[1].peer_text, "cluster_id": saved["cluster_id"]})
        self.assertUnavailable(new, self.key())
        self.assertIn("has replaced", " ".join(self.loquet([old[1]], "status", code=77)["problems"]))
        self.assertIn("loquet_other_instance 1", new.ask("GET", "/metrics")[1])
        self.end_quarantine(new, "--force")
        new.stop()
        self.assertEqual(new.start().wait_ready().status()["quarantine"]["former_members"], 0)

    def test_it_is_seen_before_a_restarted_node_serves(self):
        saved = self.save(*self.cluster.running())
        self.cluster.stop()
        new, _ = self.restore(saved, 4)
        new.start().wait_ready().stop()
        self.cluster[1].start()
        self.cluster[2].start().wait_ready()
        key = self.key()
        self.assertNotEqual(self.to(new.start()).acquire(key, 1, wait=2, lease=1).op, "A")

    def test_a_drill_serves_beside_the_cluster(self):
        drill, said = self.restore(self.save(*self.cluster.running()), 4, "--drill")
        self.assertIn("This is a drill", said)
        self.grant(self.to(drill.start().wait_ready()), self.key(), lease=1)
        self.assertIn("restore drill", " ".join(self.loquet([drill], "status")["notes"]))
