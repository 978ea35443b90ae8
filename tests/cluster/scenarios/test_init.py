"""Tests `loquet cluster init`, and how nodes with empty data directories behave if a cluster existed before."""

import shutil
import subprocess

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.support import lqprograms
from tests.support.lqcluster import NO_CREATE_DELAY, ON_DISK
from tests.support.lqwait import wait_until


class Case(OperatorCase):
    """Base class with three nodes that have `initial_cluster` set and are not started."""

    parent = ON_DISK

    def start_cluster(self):
        self.first = list(self.cluster.nodes.values())

    def init(self, nodes, *options, code=0):
        return self.loquet(nodes, "cluster", "init", *options, code=code)

    def lose_disks(self, nodes):
        """Kills the nodes and deletes their data. They will restart with the default create_delay_ms, as in production."""
        for node in nodes:
            node.kill()
            shutil.rmtree(node.data_dir)
            node.options = [option for option in node.options if option != NO_CREATE_DELAY]

    def grow(self, *node_ids):
        cluster_id = self.first[0].status()["cluster_id"]
        for node_id in node_ids:
            node = self.cluster.add_node(node_id).configure("--cluster-id=" + cluster_id).start()
            self.change("POST", "/v1/members", {"node": node_id, "address": node.peer_text})
            self.change("POST", "/v1/members/%d/promote" % node_id)
            node.wait_ready()
        return [self.cluster[node_id] for node_id in node_ids]

    @staticmethod
    def start(nodes):
        for node in nodes:
            node.start()

    def start_cli(self, *words):
        endpoints = ",".join("%s:%d" % node.address for node in self.first)
        process = subprocess.Popen([lqprograms.find("LOQUET"), "--config=/dev/null", "--endpoints", endpoints,
                                    *words], stdout=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def wait_for_holders(self):
        return wait_until("a node has seen a holder", lambda: [node for node in self.first if node.status()["creation"]["holders_left_ms"]])

    def assertStates(self, nodes, state):
        wait_until("all are " + state, lambda: all((node.status()["creation"] or {}).get("state") == state for node in nodes))


class Init(Case):
    def test_init_is_not_repeated_after_losing_all_disks(self):
        self.start(self.first)
        self.assertIn("loquet cluster init", self.loquet(self.first, "status", code=77)["problems"][0])
        created = self.init(self.first)["cluster_id"]
        for node in self.first:
            status = node.status()
            self.assertEqual((status["ready"], status["cluster_id"], status["instance_id"]), (True, created, created))
        self.assertIn('loquet_instance_info{instance_id="%s"} 1' % created, self.first[0].ask("GET", "/metrics")[1])
        only = ("warning: no backup since the cluster was started: run loquet snapshot save, "
                'or see "Schedule backups" in docs/operate/backup.md')
        wait_until("the missing backup is the only note",  # the tests may run in a container
                   lambda: [note for note in self.loquet(self.first, "status")["notes"] if "overlayfs" not in note] == [only])
        self.assertIn("belongs to cluster " + created, self.init(self.first, code=78)["message"])
        token = self.grant(self.to(self.first[0]), key := self.key(), lease=200)
        self.cluster.stop()
        self.cluster.start()
        self.assertTrue(self.held(self.first[1], key))

        self.lose_disks(self.first)
        self.start(self.first)
        wait_until("they have listened", lambda: all(node.status()["creation"]["listen_left_ms"] == 0 for node in self.first))
        self.assertStates(self.first, "awaits_init")
        self.assertEqual(self.to(self.first[0]).share(key, self.owner()).op, "F")
        self.assertNotEqual(self.init(self.first, "--quarantine=87264s")["cluster_id"], created)
        self.assertUnavailable(self.first[2], key)
        self.loquet(self.first, "member", "demote", "3")
        self.loquet(self.first, "member", "promote", "3")
        self.loquet(self.first, "cluster", "end-quarantine")
        self.assertGreater(self.grant(self.to(self.first[2].wait_ready()), key), token)

    def test_it_needs_a_quarantine_while_a_library_tries_to_renew(self):
        self.start(self.first)
        self.start_cli("renew", "--lease=60", "key", "12345")
        seen = self.wait_for_holders()[0]
        self.assertIn("locks of an earlier cluster", seen.status()["not_ready"])
        self.assertRegex(self.init(self.first, code=78)["message"], r"earlier cluster.* --quarantine 36\d\ds")
        self.assertEqual(seen.ask("POST", "/v1/cluster/init", {"cluster_id": "00000000000000ab"})[1]["error"], "exists")
        self.init(self.first, "--quarantine=1h")
        self.assertUnavailable(self.first[0], self.key())

    def test_waiting_clients_do_not_prevent_it(self):
        self.start(self.first)
        waiter = self.start_cli("acquire", "--lease=30", "--wait=60", "--value=v", "key")
        wait_until("they have solicited renewals", lambda: all(node.status()["uptime_ms"] > 3000 for node in self.first))
        self.assertEqual(self.init(self.first)["quarantine_ms"], 0)
        self.assertEqual(waiter.wait(30), 0)

    def test_all_initial_members_must_respond_and_agree(self):
        one, two, three = self.first
        self.start([one, two])
        self.assertIn("node 3 has not responded", self.init(self.first, "--wait=0.2", code=69)["message"])
        self.assertIn("pass the admin addresses of all", self.init([one, two], code=78)["message"])
        three.options.append("--cluster-name=other")
        three.start()
        self.assertIn("differs between node 1", self.init(self.first, code=78)["message"])
        self.assertStates(self.first, "awaits_init")

    def test_an_interrupted_init_is_completed_with_its_id_and_quarantine(self):
        one = self.first[0]
        self.start(self.first)
        body = {"cluster_id": "00000000000000AB", "quarantine_ms": 600000}
        self.assertEqual([one.ask("POST", "/v1/cluster/init", body)[0] for _ in range(2)], [200, 200])
        self.assertEqual(one.ask("POST", "/v1/cluster/init", {"cluster_id": "00000000000000ac"})[1]["error"], "exists")
        one.kill()
        one.start()
        self.assertIn("shorter quarantine", self.init(self.first, "--quarantine=1h", code=78)["message"])
        done = self.init(self.first)
        self.assertEqual((done["cluster_id"], done["quarantine_ms"]), ("00000000000000ab", 600000))
        self.cluster.stop()
        self.start(self.first)
        self.assertGreater(self.wait_for_quarantine(self.cluster.wait_for_leader())["left_ms"], 500000)

    def test_the_advice_to_start_over(self):
        one, two, three = self.first
        three.options.append("--cluster-id=00000000000000aa")
        self.start(self.first)
        self.assertIn("Remove that option, empty its data directory and start it again", self.init(self.first, code=78)["message"])
        three.options.pop()
        self.lose_disks([three])
        three.start()
        for node in (one, two):
            self.assertEqual(node.ask("POST", "/v1/cluster/init", {"cluster_id": "%016x" % node.id})[0], 200)
        self.assertIn("stop all nodes and empty their data directories", self.init(self.first, code=78)["message"])
        one.kill()
        self.assertIn("empty the data directories of all initial members", self.run_offline(*one.options, "--cluster-name=other")[1])
        self.lose_disks(self.first)
        self.start(self.first)
        self.init(self.first)

    def test_the_longest_configured_quarantine_counts(self):
        self.first[2].options.append("--quarantine=900")
        self.start(self.first)
        self.assertEqual(self.init(self.first, "--quarantine=1")["quarantine_ms"], 900000)
        self.assertGreater(self.first[0].status()["quarantine"]["left_ms"], 800000)

    def test_bad_requests_name_the_field(self):
        node = self.first[0].start()
        good = {"cluster_id": "00000000000000ab"}
        for path, body, field in (
            ("init", {}, "cluster_id"),
            ("init", {"cluster_id": "0" * 16}, "cluster_id"),
            ("init", {"cluster_id": "0x000000000000ab"}, "cluster_id"),
            ("init", {**good, "quarantine_ms": -1}, "quarantine_ms"),
            ("init", {**good, "quarantine_ms": "5"}, "quarantine_ms"),
            ("init", {**good, "quarantine": 5}, "quarantine"),
            ("end-quarantine", {"force": 1}, "force"),
        ):
            status, answer = node.ask("POST", "/v1/cluster/" + path, body)
            self.assertEqual((status, answer["message"].split(":")[0]), (400, field), body)
        self.assertStates([node], "awaits_init")

    def test_it_is_refused_while_later_members_run(self):
        """The initial members lose their disks while members that joined later keep running.

        `cluster init` must be refused, even if it is sent only to the empty nodes and right after they start.
        """
        self.start(self.first)
        created = self.init(self.first)["cluster_id"]
        later = self.grow(4, 5)
        self.lose_disks(self.first)
        self.start(self.first)
        self.assertIn("a running node of cluster " + created, self.init(self.first, code=78)["message"])
        wait_until("node 1 says what to do", lambda: "replace this node" in self.first[0].status()["not_ready"])
        wait_until("node 4 says why", lambda: "directory is empty" in later[0].status()["peers"][0]["reason"])

    def test_a_copy_from_before_the_creation_never_creates_the_cluster_again(self):
        """The copy has the cluster's ID, so only a member with data can tell the node that the cluster exists."""
        node = self.first[0].start().init("00000000000000ab")
        node.stop()
        shutil.copytree(node.data_dir, node.data_dir + "-copy")
        self.start(self.first)
        self.init(self.first)
        node.kill()
        shutil.rmtree(node.data_dir)
        shutil.move(node.data_dir + "-copy", node.data_dir)
        self.assertStates([node.start()], "forbidden")
        self.assertRegex(self.init(self.first, code=78)["message"], "node 1 .* cannot join .* member replace 1.*disaster-recovery")
        for each in self.first:
            each.kill()
        self.assertStates([node.start()], "forbidden")

    def test_backups_of_a_recreated_cluster_do_not_evict_older_backups(self):
        folder = self.cluster.folder + "/backups"
        self.cluster.start()
        good = [self.loquet(self.first, "snapshot", "save", "--keep=2", folder) for _ in range(2)]
        for node in self.first:
            node.kill()
            shutil.rmtree(node.data_dir)
        self.cluster.start()
        saved = [self.loquet(self.first, "snapshot", "save", "--keep=2", folder) for _ in range(3)]
        self.assertEqual([(each["removed"], each["other_instances"]) for each in saved], [(0, 2), (0, 2), (1, 2)])
        for each in good:
            self.assertNotEqual(self.loquet(self.first, "snapshot", "inspect", each["file"])["instance_id"], saved[0]["instance_id"])
