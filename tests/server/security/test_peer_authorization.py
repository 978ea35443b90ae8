"""Tests that only members become peers when other services have certificates from the same CA. Each node has a loopback
address of its own, which only its certificate names."""
import socket
import time

from tests.cluster.scenarios import test_peer_port
from tests.server.security.securecase import REFUSED, Cluster, SecureCase
from tests.support import lqadmin, lqprograms, lqserver, lqwire
from tests.support.lqprocess import run
from tests.support.lqwait import wait_until

WRONG_CLUSTER, WRONG_NODE, NOT_MEMBER, WRONG_HOST = 1, 2, 3, 10
CLOSED = 0
FIRST_CONTACT_SECONDS = 15
PROBE, PROBE_NODE = 4, 0xFFFFFFFF


class PeerCase(SecureCase):
    def setUp(self):
        super().setUp()
        self.workloads = [self.ca.node(hosts=("spiffe://example.org/billing", *more)) for more in ((), ("billing.example",))]
        self.nodes = Cluster(3, prepare=lambda node: self.place(node, node.id))
        self.addCleanup(self.nodes.kill)

    def place(self, node, number):
        host = f"127.0.0.{10 + number}"
        node.client, node.peer, node.admin = ((host, port) for _, port in (node.client, node.peer, node.admin))
        node.files = self.ca.node(hosts=(f"spiffe://example.org/loquet/n{node.id}", host))
        node.extra = node.files.flags() + ["--election-ms=1000"]
        self.watch(node)

    def new_node(self, number):
        return self.nodes.add_node(number).configure("--cluster-id=" + self.nodes.running()[0].see("status")["cluster_id"])

    def loquet(self, *words):
        admins = ",".join("%s:%d" % node.admin for node in self.nodes.running())
        run(lqprograms.find("LOQUET"), *words, "--admin", admins, *self.ops.flags(), timeout=80, env=lqserver.environment())

    def add(self, number):
        node = self.new_node(number)
        self.loquet("member", "add", number, node.peer_text)
        node.start().wait_ready()
        self.loquet("member", "promote", number)
        return node

    def response(self, node, files, claimed, flags=0, cluster=None):
        """Sends a HELLO, and returns the reason of the refusal, or None if the node responds with its own HELLO."""
        cluster = cluster or int(node.see("status")["cluster_id"], 16)
        with socket.create_connection(node.peer, lqwire.PATIENCE) as raw:
            with files.context().wrap_socket(raw, server_hostname=node.peer[0]) as sock:
                sock.sendall(test_peer_port.hello(cluster, claimed, PROBE_NODE if flags == PROBE else node.id, 1, flags))
                data = sock.recv(4096)
        if not data:  # a node that has only just started cannot send a HELLO yet
            return CLOSED
        return None if data[4:8] == b"LQND" else test_peer_port.REFUSAL.unpack(data)[3]


class Strangers(PeerCase):
    def test_with_and_without_a_leader(self):
        def check(node):
            for files in self.workloads:
                self.assertEqual(self.response(node, files, 9), WRONG_NODE)
                self.assertEqual(self.response(node, files, 9, cluster=7), WRONG_CLUSTER)
                self.assertEqual(self.response(node, files, node.id % 3 + 1), WRONG_HOST)

        check(self.nodes[1].start().init())
        self.assertLogged(self.nodes[1], REFUSED, "node 9 is not a member", port="peer")
        self.nodes[2].start().init()
        self.nodes[3].start().init()
        for node in self.nodes.wait_ready().running():
            check(node)

    def test_a_stranger_cannot_stop_the_creation_of_the_cluster(self):
        node = self.nodes[1].start().init()
        for files in self.workloads:
            self.assertEqual(self.response(node, files, 9), WRONG_NODE)
            wait_until("it responds to the probe", lambda: self.response(node, files, PROBE_NODE, PROBE, cluster=7) is None)
        self.nodes[2].start().init()
        self.nodes[3].start().init()
        self.nodes.wait_ready()
        for files in self.workloads:
            self.assertIsNone(self.response(node, files, PROBE_NODE, PROBE, cluster=7))
        self.assertIsNone(node.see("status")["replaced_by"])
        restored = self.ca.node(hosts=("spiffe://example.org/loquet/n7", "restored.example"))
        self.assertIsNone(self.response(node, restored, PROBE_NODE, PROBE, cluster=7))
        self.assertIsNotNone(node.see("status")["replaced_by"])

    def test_a_joining_node_refuses_other_services(self):
        self.nodes.start()
        node = self.new_node(4).start()
        for files in reversed(self.workloads):
            self.assertEqual(self.response(node, files, 1), WRONG_NODE)
        self.loquet("member", "add", 4, node.peer_text)
        node.wait_ready()

    def test_a_node_that_waits_for_the_creation_of_the_cluster(self):
        node = self.nodes[1]
        node.configure(next(option for option in node.options if "initial-cluster" in option)).start()
        for files in self.workloads:
            self.assertEqual(self.response(node, files, 9, cluster=7), WRONG_CLUSTER)
            self.assertEqual(self.response(node, files, 2, cluster=7), WRONG_HOST)

    def test_a_joining_node_that_no_member_contacts(self):
        def certificate(uri, host="other.example"):
            return self.ca.node(hosts=(*uri.split(), host))

        cases = (  # the node's URI, that of another node, and those of other services
            ("spiffe://a/loquet/new", "spiffe://a/loquet/old", ("spiffe://a/billing", "spiffe://b/loquet/new", "")),
            ("spiffe://a/loquet-10", "spiffe://a/loquet-2", ("spiffe://a/billing", "spiffe://a/loquet-2/ui", "spiffe://a2/loquet-2")),
            ("spiffe://a/ns/b/sa/loquet", "spiffe://a/ns/b/sa/loquet", ("spiffe://a/ns/b/sa/billing", "spiffe://a/ns/b2/sa/loquet")),
            ("", "", ("spiffe://a/billing",)),
        )
        nodes = [self.nodes.add_node(4 + i) for i in range(len(cases))]
        for node, (own, _, _) in zip(nodes, cases):
            node.extra = certificate(own, node.peer[0]).flags()
            node.configure("--cluster-id=0000000000000007", "--initial-cluster=1=127.0.0.11:1").start()
        for node, (own, related, strangers) in zip(nodes, cases):
            with self.subTest(own=own):
                files = certificate(related)
                wait_until("it accepts a similar node", lambda: self.response(node, files, 1) != WRONG_NODE or time.sleep(0.5),
                           FIRST_CONTACT_SECONDS + lqadmin.PATIENCE)
                for uri in strangers:
                    self.assertEqual(self.response(node, certificate(uri), 2), WRONG_NODE, uri)


class Changes(PeerCase):
    def test_a_node_that_missed_the_addition_of_the_leader(self):
        self.nodes.start()[3].stop()
        new = self.add(4)
        self.nodes.transfer(new)
        self.nodes[3].start().wait_ready()
        self.assertEqual(self.nodes[3].see("status")["leader"], 4)

    def test_a_node_whose_known_peers_are_all_gone(self):
        self.nodes.start()[3].stop()
        self.add(4)
        self.add(5)
        for number in (1, 2):
            self.nodes.transfer(self.nodes[4])
            self.nodes[number].stop()
            self.add(number + 5)
            self.loquet("member", "remove", number)
        late = self.nodes[3].start()
        self.assertLogged(late, REFUSED, "is not a member")
        late.stop()
        members = ",".join(f"{number}={self.nodes[number].peer_text}" for number in range(3, 8))
        late.configure("--initial-cluster=" + members).start().wait_ready()

    def test_a_removed_node_learns_of_its_removal(self):
        self.nodes.start()[3].stop()
        self.loquet("member", "remove", 3)
        for node in self.nodes.running():
            wait_until("it knows", lambda: self.response(node, self.nodes[3].files, 3, test_peer_port.BLANK) == NOT_MEMBER)

    def test_a_moved_leader_reaches_a_lagging_and_a_joining_node(self):
        self.nodes.start()
        self.add(4)
        self.add(5)
        moved, late = self.nodes[1], self.nodes[3]
        self.nodes.transfer(self.nodes[2])
        late.stop()
        moved.stop()
        old = moved.files
        self.place(moved, 21)
        moved.configure().start()
        self.loquet("member", "update", 1, moved.peer_text)
        self.nodes.transfer(moved.wait_ready())
        late.start().wait_ready()
        self.add(6)
        self.assertEqual(self.response(self.nodes[2], old, 1), WRONG_HOST)

    def test_replacing_a_node_that_lost_its_disk(self):
        node = self.nodes.start()[3]
        node.kill()
        node.data_dir += ".new"
        node.configure(next(option for option in node.options if "initial-cluster" in option)).start()
        self.nodes.wait_for_leader()
        self.loquet("member", "replace", 3)
        self.assertEqual(node.wait_ready().see("status")["node"], 4)
