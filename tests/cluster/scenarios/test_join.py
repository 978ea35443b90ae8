"""Tests `loquet cluster join`, which adds the empty nodes to a restored cluster."""

import shutil

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.support.lqwait import wait_until


class Join(OperatorCase):
    options = ("--election-ms=1000",)  # a busy machine is to cause no elections

    def start_empty(self, node):
        node.kill()
        shutil.rmtree(node.data_dir)
        node.start()

    def test_empty_nodes_keep_their_ids_and_configurations(self):
        nodes = first, second, third = list(self.cluster.nodes.values())
        saved = self.save(*nodes)
        first.kill()
        third.kill()
        shutil.rmtree(third.data_dir)
        status, said = self.run_offline("--restore", saved["file"], "--to", third.data_dir, "--node-id=3", "--peer=" + third.peer_text)
        self.assertEqual(status, 0, said)
        self.assertIn("releases with a lower one cannot run it", said)
        self.wait_for_quarantine(third.start())
        self.assertIn("returned no status", self.loquet(nodes, "cluster", "join", "--wait=0.3", code=69)["message"])
        self.start_empty(first)
        self.assertIn("different clusters", self.loquet(nodes, "cluster", "join", code=78)["message"])
        self.assertEqual(len(third.status()["members"]), 1)
        self.assertEqual(second.ask("POST", "/v1/cluster/join", {"cluster_id": third.status()["cluster_id"]})[0], 400)

        self.start_empty(second)
        self.loquet([third], "member", "add", "2", second.peer_text)  # as if an earlier command had been interrupted
        for _ in range(2):
            self.loquet(nodes, "cluster", "join", "--wait=60")
        self.assertEqual({member["node"]: member["role"] for member in third.status()["members"]}, dict.fromkeys((1, 2, 3), "voter"))
        first.stop()
        first.start()
        self.loquet(nodes, "cluster", "end-quarantine", "--force")
        self.cluster.wait_ready()

    def test_the_advice_after_a_restore_on_two_machines(self):
        """The third machine is empty."""
        nodes = first, second, third = list(self.cluster.nodes.values())
        saved = self.save(*nodes)
        for node in nodes:
            node.kill()
            shutil.rmtree(node.data_dir)
        for node in (first, second):
            place = ("--to", node.data_dir, f"--node-id={node.id}", "--peer=" + node.peer_text)
            self.assertIn("add them with loquet cluster join", self.run_offline("--restore", saved["file"], *place)[1])
            node.start()
        advice = "on the others, empty the data directory and add them with loquet cluster join"
        wait_until("they find each other", lambda: advice in str(self.loquet([first], "status", code=77)["notes"]))
        advice = "restored from a backup: run loquet cluster join"
        self.assertTrue(third.start().wait_for_log(lambda pairs: advice in pairs.get("advice", ""), 20), third.story())
        self.start_empty(second)
        self.loquet(nodes, "cluster", "join")
        self.assertEqual([member["role"] for member in first.status()["members"]], ["voter"] * 3)

    def test_the_request_may_be_repeated_while_the_node_restarts(self):
        node = self.cluster.add_node(4)
        self.to(node.configure("--initial-cluster=4=" + node.peer_text).start()).ping()  # a client prolongs the restart
        body = {"cluster_id": self.cluster[1].status()["cluster_id"]}
        for _ in range(2):
            self.assertLess(node.ask("POST", "/v1/cluster/join", body)[0], 400)

    def test_a_voter_that_lost_its_disk_is_refused(self):
        node = self.cluster.followers()[0]
        self.start_empty(node)
        wait_until("it responds", node.status)
        self.assertIn(f"member replace {node.id}", self.loquet(self.cluster.running(), "cluster", "join", code=78)["message"])
        self.assertIsNone(node.status()["cluster_id"])

    def test_a_new_node_whose_id_is_taken_gets_another(self):
        """As when the Helm chart grows: its fourth pod is always configured as node 4."""
        nodes, lost = self.cluster.running(), self.cluster.followers()[0]
        self.start_empty(lost)
        self.loquet(nodes, "member", "replace", "--wait=60", str(lost.id))
        new = self.cluster.add_node(4)
        new.configure("--initial-cluster=" + ",".join(f"{node.id}={node.peer_text}" for node in (*nodes, new))).start()
        for expected in (5, 6):  # 4 belongs to the replacement, and then 5 to a former member
            self.loquet([*nodes, new], "cluster", "join", "--wait=60")
            voters = {member["node"]: member["address"] for member in self.cluster.wait_for_leader().status()["members"]
                      if member["role"] == "voter"}
            self.assertEqual((voters[4], voters[expected], len(voters)), (lost.peer_text, new.peer_text, 4))
            self.assertIsNone(new.status()["replaces"])
            self.loquet(nodes, "member", "remove", str(expected))
            new.options = [option.replace("--node-id=4", "--node-id=5").replace(",4=", ",5=") for option in new.options]
            self.start_empty(new)
