"""The page of a node while its cluster works, fails and recovers."""

import re

from tests.server.page.pagecase import LONG_MS, PageCase
from tests.server.page.reverse_proxy import Proxy
from tests.support import lqwire
from tests.support.lqcluster import ON_DISK, Cluster


class NewCluster(PageCase):
    def test_before_init_and_in_quarantine(self):
        cluster = Cluster(1, options=["--create-delay-ms=0"])
        self.addCleanup(cluster.__exit__)
        node = cluster[1]
        self.open(node.start())
        self.see("#health", "No cluster")
        self.see("[role=alert]", "loquet cluster init")
        self.see("#nodes", "not part of a cluster yet")
        self.assertEqual(node.ask("POST", "/v1/cluster/init", {"cluster_id": "00000000000000c1", "quarantine_ms": 600000})[0], 200)
        self.see("#health", "In quarantine")
        self.see("[role=alert]", "for another", "Only releases")
        self.see("#nodes", "Node 1")

    def test_a_durable_server_is_normal_until_it_begins_to_grow(self):
        cluster = Cluster(1, parent=ON_DISK)
        self.addCleanup(cluster.__exit__)
        node = cluster[1].configure_durable().start().wait_ready()
        self.open(node)
        self.see("#health.good", "Ready")
        self.see("#nodes", "This is a durable server")
        self.assertEqual(self.texts("#warnings li:not([data-id=data_on_overlay])"), [])  # the tests may run in a container
        node.stop()
        node.configure().start()
        self.see("#nodes", "no peer address yet")
        self.see("#warnings", "no spare voter", "no backup")


class FiveNodes(PageCase):
    def test_the_header_names_a_dead_node_although_a_voter_is_spare(self):
        cluster = self.enterContext(Cluster(5, options=["--election-ms=1500"]))
        leader, dead = cluster.wait_for_leader(), cluster.followers()[0]
        proxy = self.enterContext(Proxy(leader))
        self.browser.get(proxy.url)
        self.see("#health.good", "Ready")
        dead.kill()
        self.see("#health.warn", f"Node {dead.id} is unreachable")
        dead.start()
        self.see("#health.good", "Ready")
        proxy.edit_status = lambda status: {**status, "health": "full_disk"}
        self.see("#health.warn", f"Node {leader.id} is not keeping up")


class Nodes(PageCase):
    def setUp(self):
        super().setUp()
        # A busy machine is to cause no elections.
        self.cluster = self.enterContext(Cluster(options=["--election-ms=1500"]))
        self.leader = self.cluster.wait_for_leader()
        self.node, self.other = self.cluster.followers()
        self.hold(self.client(self.other, "web-3"), "nightly")

    def see_node(self, node, state):
        self.see(f'#nodes li[data-id="{node.id}"] .state', state)

    def test_throughput_latency_and_hot_keys(self):
        client = self.client(self.leader, "busy")
        self.open(self.leader)

        def shows_work():
            client.release(b"hot", self.hold(client, "hot"))
            return re.fullmatch(r"[12] \| (?!0 )[\d.]+( \| ≤ [\d.]+\xa0m?s){2} \| 0", " | ".join(self.texts("#figures b")))

        self.until("all figures show the work", lambda: shows_work() and len(self.texts("#figures polyline")) >= 5)
        self.see("#hot li:first-child", "hot")
        self.until("the rate falls", lambda: self.texts("#figures b")[:2] == ["1", "0"])

    def test_the_leader_dies_and_a_queue_is_freed(self):
        waiter = self.join(self.client(self.node, "web-4"), "nightly")
        self.open(self.node)
        self.see_node(self.leader, "leader")
        self.leader.kill()
        successor = self.cluster.wait_for_leader()
        self.see_node(self.leader, "unreachable")
        self.assertNotIn("U+00A0", self.texts("#nodes")[0])
        self.see_node(successor, "leader")
        self.see("#timeline", f"Node {self.leader.id}", f"Node {successor.id} has been leader")
        self.click("summary")
        self.see("#leaders li:first-child", f"Node {successor.id}")
        self.see("#queues tr", "web-3", f"via node {self.other.id}")
        self.click("#queues button")
        self.confirm()
        self.see("#outcome", "Released")
        self.granted(waiter)
        self.leader.start()
        self.see_node(self.leader, "connected")

    def test_a_waiter_that_moves_to_another_node_keeps_its_time(self):
        def attempt(number, node):
            self.client(node, f"attempt-{number}").send(lqwire.claim_frame(b"nightly", owner, b"c" * 16, number, wait_ms=LONG_MS))
            self.see("#queue", f"attempt-{number}", f"via node {node.id}")

        def waited_s():
            number, unit = self.texts("#queue td[data-title=Waited]")[0].split()[:2]
            return float(number) * {"ms": 0.001, "s": 1, "min": 60}[unit]

        owner = self.owner()
        self.open(self.node, "#key=nightly")
        attempt(1, self.other)
        self.until("it has waited", lambda: waited_s() >= 3)
        attempt(2, self.leader)  # in place of the waiter
        self.assertGreaterEqual(waited_s(), 3)
        self.leader.kill()
        self.see("#queue", "No waiters")
        attempt(3, self.node)  # from the record of its position
        self.assertGreaterEqual(waited_s(), 3)
        waiter = self.node.ask("GET", "/v1/lock?key=nightly")[1]["queue"][0]
        self.assertGreater(waiter["waited_ms"] + waiter["wait_left_ms"], LONG_MS + 2900)
        self.click("#holders button")
        self.confirm()
        self.see("#holders", "attempt-3")
        self.assertGreater(self.node.ask("GET", "/v1/history?key=nightly")[1]["events"][0]["waited_ms"], 2900)

    def test_the_header_warns_while_a_voter_is_down(self):
        self.open(self.node, "")
        self.see("#health.good", "Ready")
        self.see("#warnings", "no backup")
        self.other.kill()
        self.see("#health.warn", "No spare voter")
        self.see("#warnings", f"node {self.other.id} is unreachable")
        self.open(self.node, "#key=nightly")
        self.see_all("#health", [f"No spare voter. Node {self.other.id} is unreachable"])
        self.other.start()
        self.see("#health.good", "Ready")

    def test_backups_and_the_disk(self):
        self.open(self.node, "")
        self.see("#upkeep li", "This node's disk", "A sync takes", "free")
        self.see("#upkeep li:has(.warn)", "Latest backup", "none known")
        self.assertEqual(self.texts("#caller"), [])
        self.node.ask("POST", "/v1/snapshot/saved", {})
        self.see("#upkeep li:not(:has(.state))", "Latest backup", "s ago")
        self.other.ask("POST", "/v1/snapshot/failed", {})
        self.see("#upkeep li:has(.bad)", "Latest backup", "The latest attempt failed")

    def test_sick_disks_are_named(self):
        proxy = self.enterContext(Proxy(self.node))
        proxy.edit_status = lambda status: {**status, "health": "hung_disk", "disk": {**status["disk"], "pending_ms": 12000},
                                            "peers": [{**peer, "health": "slow_disk"} for peer in status["peers"]]}
        self.browser.get(proxy.url)
        self.see("#upkeep li:has(.bad)", "hung disk", "pending for 12\N{NO-BREAK SPACE}s")
        self.see_all("#nodes .warn", ["slow disk"] * 2)

    def test_a_connected_node_that_does_not_respond(self):
        proxy = self.enterContext(Proxy(self.node))
        proxy.edit_status = lambda status: {**status, "peers": [{**peer, "health": "unreachable"} for peer in status["peers"]]}
        self.browser.get(proxy.url)
        self.see_node(self.other, "unreachable")

    def test_every_screen_says_that_the_quorum_is_lost(self):
        self.leader.kill()
        self.other.freeze()
        missing = [f"node {node.id} ({node.peer_text})" for node in (self.leader, self.other)]
        for fragment in ("", "#key=nightly"):
            self.open(self.node, fragment)
            self.see("[role=alert].bad", "reaches 1 of 3 voters", "no lock can be granted through it", *missing)
            self.see("#health.bad", "No quorum")
            self.assert_readable()

    def test_without_a_majority_nothing_is_done(self):
        self.open(self.node, "#key=nightly")
        self.see("#holders", "web-3")
        self.leader.kill()
        self.other.kill()
        self.see("[role=alert]", "not ready", "outdated")
        self.click("#holders button")
        self.confirm()
        self.see("#outcome", "Nothing was released", "not ready")
        self.other.start().wait_ready()
        self.see_all("#health, [role=alert]", [f"No spare voter. Node {self.leader.id} is unreachable", ""])
        self.click("#confirm")
        self.see("#outcome", "Released")

    def test_its_own_node_hangs_dies_and_returns(self):
        self.open(self.node, "#key=nightly")
        self.click("#holders button")
        self.node.freeze()
        self.confirm()
        self.see("[role=alert]", "is not responding", "The data shown is from")
        self.see("#holders", "web-3")
        for node in self.cluster.running():
            node.kill()
        self.see("#outcome", "unknown")
        self.node.start()
        self.see("#health", "No quorum")
        self.click("#confirm")
        self.see("#outcome", "still unknown", "refused")
        self.other.start()
        self.see_all("#health, [role=alert]", [f"No spare voter. Node {self.leader.id} is unreachable", ""])
        self.see("#holders", "web-3")
