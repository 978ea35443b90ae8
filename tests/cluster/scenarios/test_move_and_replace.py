"""Nodes move to new addresses, and nodes that lost their disk rejoin, with one command each."""

import concurrent.futures
import http.client
import json
import os
import pathlib
import re
import shutil
import time

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.support.lqcluster import NO_CREATE_DELAY
from tests.support.lqports import free_endpoint, free_port
from tests.support.lqproxy import Proxy
from tests.support.lqwait import wait_until

DEGRADED, UNAVAILABLE, REFUSED = 77, 69, 78


class Nat(Proxy):
    """Forwards a node's member address to its peer port, once it is open. Like NAT without hairpinning, it drops the
    node's own connections."""

    def __init__(self, address, node):
        super().__init__(None, address)
        self.node, self.is_open = node, False

    def is_from_peer(self, port):
        sockets = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
        wanted = {"socket:[%s]" % fields[9] for fields in sockets if fields[1].endswith(":%04X" % port) and fields[3] == "01"}
        own = {os.path.basename(os.path.realpath(fd)) for fd in pathlib.Path("/proc/%d/fd" % self.node.pid).iterdir()}
        return wanted and not wanted & own

    def admits(self, client):
        self.target = self.node.peer
        return self.is_open and self.is_from_peer(client[1])


class MemberCase(OperatorCase):
    def setUp(self):
        super().setUp()
        self.nodes = list(self.cluster.nodes.values())
        self.lock = self.key()
        self.grant(self.to(self.nodes[0]), self.lock, lease=255)

    def member(self, *words, code=0):
        return self.loquet(self.nodes, "member", *map(str, words), code=code)

    def assertMembers(self, wanted):
        """Waits until every node lists these voters, and checks that the cluster is healthy and has kept the lock."""
        for node in self.nodes:
            wait_until("node %d lists %s" % (node.id, wanted),
                       lambda: {m["node"]: m["address"] for m in node.status()["members"] if m["role"] == "voter"} == wanted)
        self.cluster.wait_ready()
        for node in self.nodes:
            wait_until("node %d is linked" % node.id, lambda: all(peer["up"] for peer in node.status()["peers"]))
            wait_until("node %d is in place" % node.id, lambda: not node.status()["address_mismatch"])
        self.assertTrue(self.held(self.cluster.wait_for_leader().wait_ready(), self.lock))


class Move(MemberCase):
    options = ("--snapshot-entries=4", "--trailing-entries=1")

    def move(self, node, port=None):
        node.stop()
        node.peer = ("127.0.0.1", port or free_port())
        return node.configure().start()

    def assertInPlace(self):
        self.assertMembers({node.id: node.peer_text for node in self.nodes})

    def test_a_moved_node_is_reported_until_it_is_updated(self):
        node = self.move(self.cluster.followers()[0]).wait_ready()
        command = "loquet member update %d %s" % (node.id, node.peer_text)
        line = node.wait_for_log(lambda pairs: "not reachable at its member address" in pairs.get("msg", ""), 20)
        self.assertIn(command, line["advice"])
        self.assertIn(command, " ".join(self.loquet(self.nodes, "status", code=DEGRADED)["problems"]))
        self.assertIn(command, " ".join(warning["message"] for warning in node.status()["warnings"]))
        for _ in range(2):
            self.assertEqual(self.member("update", node.id, node.peer_text)["result"], "done")
        self.assertInPlace()

    def test_all_nodes_are_updated_before_they_move_and_then_restart(self):
        for node in self.nodes:
            self.cluster.transfer(node)
            port = free_port()
            self.member("update", node.id, "127.0.0.1:%d" % port)
            wait_until("the mismatch is reported", lambda: node.status()["address_mismatch"])
            warnings = {warning["code"]: warning["message"] for warning in node.status()["warnings"]}
            self.assertIn("runs at %s, but its member address is 127.0.0.1:%d" % (node.peer_text, port), warnings["address_mismatch"])
            self.move(node, port)
            self.cluster.wait_ready()
        self.assertGreater(self.nodes[0].status()["log"]["snapshot_index"], 0)
        self.cluster.stop()
        self.cluster.start()
        self.assertInPlace()

    def test_all_nodes_move_at_once(self):
        self.cluster.stop()
        for node in self.nodes:
            node.peer = ("127.0.0.1", free_port())
            node.configure().start()
        for node in self.nodes:
            path, body = "/v1/members/%d/update" % node.id, {"address": node.peer_text}
            wait_until("node %d is updated" % node.id, lambda: 200 in [other.ask("POST", path, body)[0] for other in self.nodes], 60)
        self.assertInPlace()

    def test_an_update_that_would_cost_the_quorum_is_refused(self):
        first, second, _ = self.nodes
        self.member("update", first.id, free_endpoint())
        self.assertIn("lose its quorum", self.member("update", second.id, free_endpoint(), code=REFUSED)["message"])
        self.assertIn("already the address", self.member("update", first.id, second.peer_text, code=REFUSED)["message"])
        self.assertIn("not a member", self.member("update", 9, free_endpoint(), code=REFUSED)["message"])
        self.member("update", first.id, first.peer_text)
        self.assertInPlace()

    def test_another_name_for_the_same_address_is_no_mismatch(self):
        node = self.nodes[0]
        self.member("update", node.id, "localhost:%d" % node.peer[1])
        self.cluster.stop()
        node.configure().start()  # alone, so that only its own probe can reach it
        wait_until("the node has probed itself", lambda: not node.status()["address_mismatch"])

    def test_a_forwarded_address_is_no_mismatch(self):
        node = self.nodes[0].wait_ready()
        node.stop()
        listed, node.peer = node.peer_text, ("127.0.0.1", free_port())
        node.configure("--peer-listen=" + listed).start().wait_ready()
        self.assertMembers({**{other.id: other.peer_text for other in self.nodes}, node.id: listed})

    def test_nat_is_no_mismatch_although_the_node_dialed_first(self):
        node = self.nodes[0].wait_ready()
        node.stop()
        nat = self.enterContext(Nat(node.peer, node))
        listed, node.peer = node.peer_text, ("127.0.0.1", free_port())
        node.configure().start().wait_ready()
        wait_until("it has dialed both peers", lambda: all(peer["up"] for peer in node.status()["peers"]))
        self.assertTrue(node.status()["address_mismatch"])
        nat.is_open = True
        self.assertMembers({**{other.id: other.peer_text for other in self.nodes}, node.id: listed})


class Replace(MemberCase):
    def lose_disk(self, node):
        node.kill()
        shutil.rmtree(node.data_dir)
        return node.start()

    def assertReplaced(self, node, new_id):
        self.assertMembers({new_id if other is node else other.id: other.peer_text for other in self.nodes})
        self.assertEqual(node.status()["node"], new_id)

    def test_one_command_and_no_change_of_the_configuration(self):
        node = self.lose_disk(self.cluster[2])
        wait_until("there is a leader", self.cluster.leader)
        wait_until("the status names the command",
                   lambda: "loquet member replace 2" in " ".join(self.loquet(self.nodes, "status", code=DEGRADED)["notes"]))
        for _ in range(2):
            self.assertEqual(self.member("replace", 2)["configuration"]["node_id"], 4)
        self.assertReplaced(node, 4)
        node.stop()
        node.start()
        self.assertReplaced(node, 4)
        self.lose_disk(node)  # it starts as node 2 again
        self.assertIn("not a member", self.member("replace", 2, code=REFUSED)["message"])
        self.member("replace", 4)
        self.assertReplaced(node, 5)

    def test_the_command_in_the_log_of_a_peer(self):
        node = self.cluster[2]
        node.configure("--cluster-id=" + node.status()["cluster_id"])
        self.lose_disk(node)
        line = self.cluster[1].wait_for_log(lambda pairs: "leave it running" in pairs.get("advice", ""), 20)
        self.member(*re.search(r"run loquet member (\w+) (\d+)", line["advice"]).groups())
        self.assertReplaced(node, 4)

    def test_the_advice_to_an_empty_node_that_names_no_cluster(self):
        lost, new = self.cluster[2], self.cluster.add_node(7)
        lost.kill()
        shutil.rmtree(lost.data_dir)
        for node, command, arguments in ((lost, "member replace", ["2"]), (new, "cluster join", [])):
            self.assertRegex(self.run_offline(*node.configure().options)[1], f"set --cluster-id .*`loquet {command}`")
            node.configure("--cluster-id=" + self.cluster[1].status()["cluster_id"]).start()
            self.loquet(self.cluster.running(), *command.split(), *arguments)
            self.assertTrue(self.held(node.wait_ready(), self.lock))

    def test_a_node_that_waits_for_init_gets_a_chosen_id(self):
        node = self.cluster[3]
        node.configure(*(option for option in node.options if option.startswith("--initial-cluster")), NO_CREATE_DELAY)
        self.lose_disk(node)
        self.member("replace", 3, 7, node.peer_text)
        self.assertReplaced(node, 7)

    def test_a_node_that_starts_after_the_command_gets_its_id(self):
        node = self.cluster[3]
        node.kill()
        shutil.rmtree(node.data_dir)
        leader = self.cluster.wait_for_leader()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            command = pool.submit(self.member, "replace", 3, 7, node.peer_text, "--wait=20")
            wait_until("the new ID is a member", lambda: 7 in [member["node"] for member in leader.status()["members"]])
            node.start()
            command.result()
        self.assertReplaced(node, 7)

    def test_it_is_confirmed_without_the_new_leaders_admin_address(self):
        old = self.cluster.wait_for_leader()
        others = [node for node in self.nodes if node is not old]
        new = self.cluster.add_node(4).configure("--cluster-id=" + old.status()["cluster_id"]).start()
        words = ("member", "replace", str(old.id), "4", new.peer_text)
        self.loquet(self.nodes, *words)
        old.wait()
        self.loquet(others + [new], "member", "transfer", "4")
        self.assertEqual(self.loquet(others, *words)["configuration"]["cluster_id"], new.status()["cluster_id"])
        self.loquet(others, "member", "remove", str(old.id))

    def test_a_standby_stays_a_standby_when_the_command_is_repeated(self):
        self.member("demote", 3)
        self.member("transfer", 1)
        self.lose_disk(self.cluster[3])
        for leader in (2, 1):
            self.member("replace", 3)
            self.cluster[3].wait_ready()  # it restarts under its new ID
            self.assertEqual([member["role"] for member in self.member("list")["members"]], ["voter", "voter", "standby"])
            self.member("transfer", leader)

    def test_an_interrupted_replacement_resumes(self):
        node = self.lose_disk(self.cluster[1])
        body = {"cluster_id": self.cluster[2].status()["cluster_id"], "node": 6, "replaces": 1}
        self.assertEqual(node.ask("POST", "/v1/cluster/rejoin", {**body, "node": 1})[0], 400)
        self.assertEqual(node.ask("POST", "/v1/cluster/rejoin", body)[0], 200)
        node.kill()
        node.start()
        self.member("replace", 1)
        self.assertReplaced(node, 6)

    def test_the_old_id_is_removed_before_the_node_has_restarted(self):
        node = self.lose_disk(self.cluster[2])
        body = json.dumps({"cluster_id": self.cluster[1].status()["cluster_id"], "node": 4, "replaces": 2})
        node.freeze()
        request = http.client.HTTPConnection(*node.admin, timeout=30)
        self.addCleanup(request.close)
        request.request("POST", "/v1/cluster/rejoin", body, {"Content-Type": "application/json"})
        wait_until("the old ID is removed", lambda: any(other.ask("DELETE", "/v1/members/2")[0] == 200
                                                        for other in (self.cluster[1], self.cluster[3])))
        time.sleep(1.1)  # the longest backoff, so that the node dials its peers as soon as it runs again
        node.thaw()
        self.assertEqual(request.getresponse().status, 200)
        wait_until("the node has restarted", lambda: (node.status() or {}).get("node") == 4, 10)
        self.member("replace", 2)
        self.assertReplaced(node, 4)

    def test_an_assigned_id_that_another_node_has_taken_is_not_resumed(self):
        """Two commands that run at the same time choose the same ID."""
        node = self.lose_disk(self.cluster[1])
        cluster_id = self.cluster[2].status()["cluster_id"]
        self.assertEqual(node.ask("POST", "/v1/cluster/rejoin", {"cluster_id": cluster_id, "node": 4, "replaces": 1})[0], 200)
        other = self.cluster.add_node(4).configure("--cluster-id=" + cluster_id).start()
        self.nodes.append(other)
        self.member("add", 4, other.peer_text)
        self.member("promote", 4)
        self.assertEqual(self.member("replace", 1)["configuration"]["node_id"], 5)
        self.assertReplaced(node, 5)

    def test_recovery_from_a_replacement_uses_the_configured_id(self):
        node = self.lose_disk(self.cluster[2])
        self.member("replace", 2)
        self.assertReplaced(node, 4)
        self.cluster.stop()
        old = shutil.move(node.data_dir, node.data_dir + ".old")
        status, said = self.run_offline("--recover", old, "--to", node.data_dir, "--node-id=2", "--peer=" + node.peer_text)
        self.assertEqual(status, 0, said)
        self.end_quarantine(node.configure().start())
        self.assertEqual(node.status()["node"], 2)
        self.assertTrue(self.held(node, self.lock))

    def test_a_new_id_in_the_configuration_after_an_empty_start(self):
        node = self.lose_disk(self.cluster[2])
        node.stop()
        node.id = 4
        node.configure("--cluster-id=" + self.cluster[1].status()["cluster_id"]).start()
        self.member("replace", 2, 4, node.peer_text)
        self.assertReplaced(node, 4)

    def test_a_node_with_data_keeps_its_id(self):
        node = self.cluster[2]
        cluster_id = node.status()["cluster_id"]
        self.assertIn("has its data", self.member("replace", 2, code=REFUSED)["message"])
        status, body = node.ask("POST", "/v1/cluster/rejoin", {"cluster_id": cluster_id, "node": 4, "replaces": 2})
        self.assertEqual((status, "not empty" in body["message"]), (400, True))
        node.stop()
        self.cluster.wait_for_leader()
        self.assertIn("no node with an empty", self.member("replace", 2, "--wait=1", code=UNAVAILABLE)["message"])
        status, said = self.run_offline("--node-id=4", "--cluster-id=" + cluster_id, "--data-dir=" + node.data_dir,
                                        "--peer=" + node.peer_text)
        self.assertEqual((status, "is that of node 2" in said), (1, True))
        self.assertIn("loquet member replace", said)
        node.start()
        self.assertReplaced(node, 2)


class HealthProbes(OperatorCase):
    def get(self, node, path):
        connection = http.client.HTTPConnection(*node.admin, timeout=20)
        self.addCleanup(connection.close)
        connection.request("GET", path, headers={"Host": "balancer.example"})
        response = connection.getresponse()
        return response.status, response.read().decode().strip()

    def test_any_host_header_is_accepted_for_probes_only(self):
        node = self.cluster[1]
        self.assertEqual(self.get(node, "/livez"), (200, "ok"))
        wait_until("it is ready", lambda: self.get(node, "/readyz?full=1") == (200, "ready"))
        for path in ("/", "/metrics", "/v1/status", "/livez/../v1/status", "/readyz/"):
            self.assertEqual(self.get(node, path)[0], 403, path)
        self.cluster[2].kill()
        self.cluster[3].kill()
        wait_until("it is not ready, and gives no reason", lambda: self.get(node, "/readyz") == (503, "not ready"))
