"""Tests the single durable server, and the ordinary node that was set up alone (decision 0052)."""

import os
import pathlib
import shutil
import subprocess
import time
from unittest import mock

from tests.cluster.scenarios.layers import lay
from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.support import lqpki, lqprograms, lqwire
from tests.support.faults import lqfaults
from tests.support.lqcluster import NO_CREATE_DELAY
from tests.support.lqwait import wait_until

SEGMENT, SNAPSHOT = f"segment-{1:020}", f"snapshot-{2:020}-{1:020}"
LEASE_S = 250


def initial_cluster(*nodes):
    return "--initial-cluster=" + ",".join(f"{node.id}={node.peer_text}" for node in nodes)


class DurableCase(OperatorCase):
    """`self.node` is configured as durable, but not started."""

    n_nodes = 1
    options = ("--segment-bytes=64K",)

    def start_cluster(self):
        self.node = self.cluster[1].configure_durable()
        self.data = pathlib.Path(self.node.data_dir)

    def loquet(self, nodes, *words, code=0):
        with mock.patch.dict(os.environ, LOQUET_ENDPOINTS=",".join("%s:%d" % node.address for node in nodes)):
            return super().loquet(nodes, *words, code=code)

    def restart(self):
        self.node.kill()
        return self.node.start().wait_ready()

    def refusal(self, server, status=1):
        """Returns the log of a start that must fail."""
        server.kill()
        server.spawn()
        self.assertEqual(server.wait(), status, server.story())
        return "\n".join(server.lines).replace('\\"', '"')

    def rebuild(self, verb, source, *options):
        """Replaces the node's directory through --restore or --recover, and starts the node. Returns the command's output."""
        self.node.kill()
        status, said = self.run_offline(verb, source, "--to", f"{self.data}.new", *options, *self.options)
        self.assertEqual(status, 0, said)
        shutil.rmtree(self.data)
        os.rename(f"{self.data}.new", self.data)
        self.wait_for_quarantine(self.node.start())
        return said

    def start_others(self):
        """Returns all three nodes."""
        nodes = [self.node, self.cluster.add_node(2), self.cluster.add_node(3)]
        for node in nodes[1:]:
            node.configure(initial_cluster(*nodes)).start()
        return nodes

    def assertAlone(self, is_alone=True):
        notes = str(self.loquet([self.node], "status", code=0 if len(self.node.status()["members"]) == 1 else 77)["notes"])
        self.assertEqual((notes.count("no redundancy"), notes.count("no spare voter")), (is_alone, not is_alone), notes)
        self.assertEqual((self.node.status()["alone"], self.node.samples()["loquet_alone"]), (is_alone, is_alone))


class Running(DurableCase):
    def job(self, name):
        """Starts a job that prints its item and token, and ends with its standard input."""
        job = self.enterContext(subprocess.Popen(
            [lqprograms.find("LOQUET"), "--config=/dev/null", "--endpoints=%s:%d" % self.node.client, "run", "--name", name,
             "--pool=a,b", "--lease=60", "--wait=120", "gpus", "--", "sh", "-c", "echo $LOQUET_ITEM $LOQUET_TOKEN; cat"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(job.terminate)
        return job

    def test_jobs_and_reservations_survive_every_kind_of_restart(self):
        def cut_power():
            node.kill()
            node.layer.power_loss(mode="nothing")

        def is_waiting():
            return node.see("lock", key="gpus")["waiters"] == 1

        self.addCleanup(lay(self.node).close)
        node = self.restart()
        self.loquet([node], "reserve", "gpus", "--pool=a,b", "--item=a", "--reason=broken")
        running = self.job("first")
        token = running.stdout.readline().split()[1]
        for end in (node.stop, node.kill, cut_power):
            waiting = self.job(end.__name__)
            wait_until("the job waits", is_waiting)
            end()
            self.restart()
            wait_until("the job waits again", is_waiting)
            running.communicate(timeout=20)
            self.assertEqual(running.returncode, 0)
            item, next_token = waiting.stdout.readline().split()
            self.assertEqual(item, "b")
            self.assertGreater(int(next_token), int(token))
            running, token = waiting, next_token

    def test_leases_stand_still_while_it_is_down(self):
        token = self.grant(self.to(self.restart()), b"k", lease=3)
        self.node.kill()
        time.sleep(3)
        self.assertReleased(self.to(self.restart()), b"k", token)

    def test_it_grants_nothing_without_its_directory_and_keeps_running(self):
        node = self.restart()
        self.grant(self.to(node), b"held")
        shutil.rmtree(self.data)
        wait_until("the server is not ready", lambda: not node.is_ready())
        self.assertIn("data directory was deleted", str(node.status()))
        self.run_cli("--endpoints=%s:%d" % node.client, "acquire", "--lease=60", "new", code=70)
        self.assertEqual([lock["key"] for lock in self.loquet([node], "locks")["locks"]], ["held"])
        self.assertNotIn("is hung", str(node.status()["warnings"]) + node.story())
        node = self.restart()
        copy = shutil.copytree(self.data, f"{self.data}.copy", ignore=shutil.ignore_patterns("*.tmp"))
        os.rename(self.data, f"{self.data}.old")
        os.rename(copy, self.data)
        wait_until("the server has noticed the copy", lambda: not node.is_ready())
        node.kill()

    def test_it_stops_without_waiting_for_a_successor(self):
        self.node.configure_durable("--election-ms=60000", "--origin-timeout-ms=120000")
        self.restart().stop()

    def test_it_opens_no_peer_port(self):
        process = pathlib.Path(f"/proc/{self.restart().pid}")
        sockets = {os.path.basename(os.path.realpath(fd)) for fd in process.glob("fd/*")}
        rows = [line.split() for table in process.glob("net/tcp*") for line in table.read_text().splitlines()]
        ports = {int(row[1][-4:], 16) for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets}
        self.assertEqual(ports, {self.node.client[1], self.node.admin[1]})

    def test_only_an_empty_directory_gets_a_new_id_and_the_quarantine(self):
        ids, token = set(), 0
        self.node.configure_durable("--quarantine=1h")
        for _ in range(2):
            self.node.start().kill()
            ids.add(self.node.start().status()["cluster_id"])
            self.assertUnavailable(self.node, b"k")
            self.end_quarantine(self.node)
            before, token = token, self.grant(self.to(self.restart()), b"k")
            self.assertGreater(token, before)
            self.node.kill()
            shutil.rmtree(self.data)
        self.assertEqual(len(ids), 2)

    def test_the_quarantine_ends_by_itself(self):
        self.node.configure_durable("--quarantine=1")
        self.restart().logged("the quarantine has ended")

    def test_options(self):
        for option in ("--peer=127.0.0.1:1", "--peer-listen=127.0.0.1:1", initial_cluster(self.node), "--cluster-id=0123456789abcdef"):
            status, said = self.run_offline(*self.node.options, option, "--check-config")
            self.assertEqual(status, 64)
            self.assertIn("only valid in cluster mode", said)
        self.assertIn("Remove --durable", self.run_offline(*self.node.options, "--node-id=1", "--check-config")[1])
        status, said = self.run_offline(*self.node.options, "--heartbeat-ms=50", "--check-config")
        self.assertEqual(status, 0)
        self.assertIn(f"the single server's data directory is {self.data}\n", said)
        self.assertFalse(self.data.exists())

    def test_it_takes_a_certificate_that_is_only_for_servers(self):
        ca = lqpki.Authority(self.cluster.folder)
        files = ca.node(usage=lqpki.SERVER)
        self.node.configure_durable("--cert", files.cert, "--key", files.key).tls = ca.client().context()
        self.grant(self.to(self.restart(), tls=self.node.tls), b"k")


class CrashCase(DurableCase):
    seconds = 300

    def crash_at_each_step(self, check):
        """Ends the first start before each of its disk operations in turn, by a kill and by power failures."""
        node, layer = self.node, lay(self.node)
        self.addCleanup(layer.close)
        original = shutil.copytree(self.data, f"{self.data}.original")
        for step in range(100):
            for mode in ("kill", "nothing", "random"):
                shutil.rmtree(self.data)
                shutil.copytree(original, self.data)
                layer.forget()
                rule = layer.stall("create write sync rename unlink", skip=step)
                node.spawn()
                wait_until(f"step {step} is reached", lambda: rule.hits)
                node.kill()
                layer.heal()
                is_last = any("has read its data directory" in line for line in node.lines)
                with self.subTest(step=step, loss=mode == "kill" or layer.power_loss(self.random.getrandbits(32), mode)):
                    self.wait_for_quarantine(node.start())
                    self.assertFalse({"tokens", "revocations.subjects"} & set(os.listdir(self.data)))
                    check()
                node.kill()
            if is_last:
                return self.assertGreater(step, 15)
        self.fail("the start does not end")


class Creation(CrashCase):
    def test_a_crash_while_it_creates_itself(self):
        self.node.configure_durable("--quarantine=1h")
        self.crash_at_each_step(lambda: None)

    def test_damaged_and_foreign_files_are_refused(self):
        for name, text in (("tokens", "damaged"), ("revocations.subjects", "damaged"), ("rejoin", "joining"), ("notes", "unknown files")):
            self.data.mkdir()
            (self.data / name).write_text("?")
            self.assertIn(text, self.refusal(self.node))
            self.assertEqual(set(os.listdir(self.data)) - {"lock"}, {name})
            shutil.rmtree(self.data)


class Repair(DurableCase):
    def test_damage_neither_starts_a_new_cluster_nor_advises_one(self):
        self.grant(self.to(self.restart()), b"k")
        self.node.stop()
        for name in ("identity", SEGMENT, SNAPSHOT):
            path = self.data / name
            content = path.read_bytes()
            for damage in (os.unlink, lambda path: lqfaults.flip_bit(path, 16, 0)):
                damage(path)
                said = self.refusal(self.node, 3)
                self.assertIn("recover or restore the server (", said)
                self.assertNotIn("empty", said)
                path.write_bytes(content)
        for name in (SEGMENT, SNAPSHOT):
            os.unlink(self.data / name)
        self.assertIn("restore a backup", self.refusal(self.node))

    def check_restore_and_recover(self, *place):
        token = self.grant(self.to(self.node), b"k", lease=LEASE_S)
        self.assertAlone()
        for verb, source in (("--restore", self.save(self.node)["file"]), ("--recover", self.data)):
            self.assertNotRegex(self.rebuild(verb, source, *place), r"0\.0\.0\.0|on the others")
            self.assertGreater(self.node.status()["quarantine"]["left_ms"], 3_000_000)
            self.assertEqual(self.to(self.end_quarantine(self.node)).renew(b"k", token), lqwire.renewed(b"k", token))
            self.assertAlone()

    def test_a_durable_server_is_restored_and_recovered(self):
        self.restart()
        self.check_restore_and_recover()

    def init(self):
        self.loquet([self.node.configure(initial_cluster(self.node), NO_CREATE_DELAY).start()], "cluster", "init")
        self.node.wait_ready()

    def test_a_damaged_ordinary_node_is_not_told_to_empty_its_directory(self):
        self.init()
        self.node.stop()
        os.unlink(self.data / "identity")
        said = self.refusal(self.node, 3)
        self.assertRegex(said, "If this node is still the only voter, recover or restore.* has grown")
        self.assertNotIn("empty", said)
        self.node.configure(initial_cluster(self.node, self.cluster.add_node(2)))
        self.assertIn("loquet member replace", self.refusal(self.node, 3))

    def test_an_ordinary_node_is_restored_and_recovered_at_another_address(self):
        self.init()
        self.node.peer = self.cluster.add_node(2).peer
        self.node.configure(initial_cluster(self.node))
        self.check_restore_and_recover("--node-id=1", "--peer=" + self.node.peer_text)

    def test_an_unfinished_replacement_is_not_alone(self):
        self.init()
        self.node.ask("POST", "/v1/members/1/replace", {"node": 2, "address": self.cluster.add_node(2).peer_text})
        wait_until("the new node is listed", lambda: len(self.node.status()["members"]) == 2)
        self.assertAlone(False)

    def test_an_unfinished_recovery_is_not_alone(self):
        """At first, the node keeps the configuration with which it was set up alone."""
        self.init()
        nodes = self.start_others()
        self.loquet(nodes, "cluster", "join", "--wait=60")
        for node in nodes:
            node.kill()
        self.rebuild("--recover", self.data, "--node-id=1", "--peer=" + self.node.peer_text)
        self.end_quarantine(self.node)
        self.assertAlone(False)
        self.node.configure(initial_cluster(*nodes))
        self.end_quarantine(self.restart(), "--force")  # which forgets the former members
        self.assertAlone(False)
        self.node.configure_durable()
        self.rebuild("--recover", nodes[1].data_dir)
        self.end_quarantine(self.node)
        self.assertAlone()


class Growth(DurableCase):
    def test_it_grows_by_its_own_advice_and_never_creates_a_second_cluster(self):
        def assert_no_additions(advice):
            for words in (("cluster", "join"), ("member", "add", "2", second.peer_text)):
                self.assertIn(advice, self.loquet(nodes, *words, code=78)["message"])
            self.assertIn(advice, str(first.ask("POST", "/v1/members/1/replace", {"node": 2, "address": second.peer_text})))

        token = self.grant(self.to(self.restart()), b"k", lease=LEASE_S)
        nodes = first, second, _ = self.start_others()
        update = ("member", "update", "1", first.peer_text)
        assert_no_additions("make it node 1 of a cluster")
        self.loquet([first], *update, code=78)

        first.configure(initial_cluster(*nodes))
        self.assertIn(" ".join(update), str(self.loquet([self.restart()], "status")["notes"]))
        assert_no_additions(" ".join(update))
        self.loquet(nodes, *update)
        problems = str(self.loquet(nodes, "status", code=77)["problems"])
        self.assertEqual((problems.count("cluster join"), problems.count("cluster init")), (2, 0), problems)
        self.assertIn("cluster join", self.loquet(nodes, "cluster", "init", code=78)["message"])

        first.configure_durable()  # it may turn back until it has peers
        self.restart()
        self.assertAlone()
        assert_no_additions("make it node 1 of a cluster")

        first.configure(initial_cluster(*nodes))
        self.restart()
        self.loquet(nodes, "cluster", "join", "--wait=60")
        self.assertIn(f'set node_id = 1; peer = "{first.peer_text}";', self.refusal(first.configure_durable()))
        self.assertEqual(self.to(self.cluster.wait_for_leader().wait_ready()).renew(b"k", token), lqwire.renewed(b"k", token))

        shutil.rmtree(self.data)
        self.assertIn("the data directory is empty", self.refusal(first.configure()))
        self.assertIsNone(first.configure(initial_cluster(*nodes)).start().status()["cluster_id"])
        self.loquet(nodes, "member", "replace", "1", "--wait=60")
        self.assertReleased(self.to(first.wait_ready()), b"k", token)

    def test_a_joining_node_that_knows_only_the_placeholder_accepts_the_first_nodes_certificate(self):
        ca = lqpki.Authority(self.cluster.folder)
        self.enterContext(mock.patch.dict(os.environ, ca.client().environment()))
        cluster_id = self.restart().status()["cluster_id"]
        self.node.kill()
        nodes = first, second = [self.node, self.cluster.add_node(2)]
        for node in nodes:
            node.configure("--cluster-id", cluster_id, *ca.node().flags()).start().tls = ca.client().context()
        wait_until("it has a journal", lambda: second.status()["boot"])
        second.kill()
        shutil.copy(self.data / SNAPSHOT, second.data_dir)  # as after a crash that followed the transfer
        second.start()
        self.loquet([first], "member", "update", "1", first.peer_text)
        self.loquet([first], "member", "add", "2", second.peer_text)
        second.wait_ready()
