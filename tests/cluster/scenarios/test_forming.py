"""A cluster that can't form: each node says in its status and log which node or what else is missing."""

import shutil

from tests.support import lqcase
from tests.support.lqcluster import CLUSTER_ID, Cluster
from tests.support.lqwait import wait_until


class Forming(lqcase.LoquetCase):
    starts_server = False

    def found(self, n=3):
        cluster = Cluster(n)
        self.addCleanup(cluster.kill)
        return cluster

    def wait_for_status(self, node, holds):
        return wait_until("node %d says so" % node.id, lambda: (s := node.status()) and holds(s) and s)

    def test_who_is_missing(self):
        cluster = self.found()
        cluster[1].start().init()
        self.wait_for_status(cluster[1], lambda s: s["forming"][2]["reason"] != "not reached yet")
        cluster[2].start().init()
        status = self.wait_for_status(cluster[1], lambda s: [x["met"] for x in s["forming"]] == [True, True, False])
        self.assertEqual([x["node"] for x in status["forming"]], [1, 2, 3])
        self.assertEqual(status["forming"][2]["reason"], "Connection refused")
        self.assertFalse(status["ready"])
        self.assertIn("node 3 (Connection refused)", status["not_ready"])
        cluster[3].start().init()
        cluster.wait_ready()
        self.assertEqual(cluster[1].status()["forming"], [])

    def wait_for_line(self, server, msg, **fields):
        def is_it(pairs):
            return pairs.get("msg") == msg and all(pairs.get(k) == v for k, v in fields.items())

        line = server.wait_for_log(is_it, 10)
        self.assertIsNotNone(line, "%s %s: %s" % (msg, fields, server.story()))
        return line

    def test_different_ids_of_the_cluster(self):
        cluster = self.found()
        for node in cluster.nodes.values():
            node.start().init("00000000000000c2" if node.id == 3 else CLUSTER_ID)
        for node, other in ((cluster[1], "3"), (cluster[3], "1")):
            self.assertIn("run loquet cluster init again", self.wait_for_line(node, "refused a node", node=other)["advice"])
            self.assertIn("wrong cluster-id", self.wait_for_line(node, "refused by a node", node=other)["advice"])
            self.assertIn("different clusters", self.wait_for_status(node, lambda s: "refuses" in s["not_ready"])["not_ready"])

    def init_without_node_1(self, cluster, cluster_id):
        """Two of three disks are emptied, to begin anew, while the node that was forgotten is down."""
        cluster.stop()
        for node in (cluster[2], cluster[3]):
            shutil.rmtree(node.data_dir)
            node.start().init(cluster_id)
        cluster[1].start()

    def test_old_data_beside_empty_nodes(self):
        cluster = self.found().start()
        self.init_without_node_1(cluster, cluster[1].status()["cluster_id"])
        for node, msg in ((cluster[1], "refused a node"), (cluster[2], "refused by a node")):
            advice = self.wait_for_line(node, msg)["advice"]
            self.assertIn("keep the data of node 1", advice)
            self.assertIn("disaster-recovery.md", advice)
        self.wait_for_status(cluster[2], lambda s: s["creation"]["state"] == "forbidden")

    def test_data_of_an_earlier_cluster(self):
        cluster = self.found().start()
        self.init_without_node_1(cluster, CLUSTER_ID)
        for node in (cluster[1], cluster[2]):
            line = self.wait_for_line(node, "refused a node", node="2" if node.id == 1 else "1")
            self.assertIn("node 2 is new, and node 1 has the data of another cluster", line["advice"])
            self.assertIn("keep the data of node 1", line["advice"])

    def test_address_of_another_member(self):
        cluster = self.found()
        for node in cluster.nodes.values():  # nodes 2 and 3 have each other's address
            swap = {cluster[2].peer_text: cluster[3].peer_text, cluster[3].peer_text: cluster[2].peer_text}
            if node.id != 1:
                node.options.append("--peer-listen=" + swap[node.peer_text])
            node.start().init()
        line = self.wait_for_line(cluster[2], "refused a node", node="1")
        self.assertEqual(line["why"], "the peer expects node 3, but this is node 2")
        self.assertIn("this node's address for node 3", line["advice"])
        self.assertIn("node 3", self.wait_for_line(cluster[1], "refused by a node", node="3")["advice"])

    def test_a_refused_node_is_not_noisy(self):
        """A blank node dials, and is dialled, again and again."""
        cluster = self.found()
        cluster.start()
        cluster[3].kill()
        shutil.rmtree(cluster[3].data_dir)
        cluster[3].configure("--cluster-id=" + cluster[1].status()["cluster_id"]).start()

        def count(node, *words):
            return sum(any(word in line for word in words) for line in node.lines)

        wait_until("it is told a second time", lambda: count(cluster[3], 'refused by a node" node=1') == 2)
        for node in cluster.nodes.values():
            self.assertLessEqual(count(node, "link up", "link down", "refused"), 14, node.story())
