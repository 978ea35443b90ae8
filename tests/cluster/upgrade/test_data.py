"""The stored data of every release (fixture.py), opened by today's version without any command."""

import re
import tempfile
from pathlib import Path

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.cluster.upgrade import fixture
from tests.cluster.upgrade.upgradecase import RELEASE, TODAY, in_namespaces
from tests.support import lqpki, lqprograms, lqruns, lqserver, lqwire
from tests.support.lqcluster import Cluster
from tests.support.lqprocess import run
from tests.support.lqwait import wait_until

LOWEST_LEVEL, RUNS_LEVEL = 5, 6
DIGEST_STEP = 64  # Voters compare their states after this many entries, and one that differs stops.
# The groups of nodes that start together, named after their logs. Each group is ready before the next one starts.
ORDERS = ("long middle short", "middle short, long", "long short, middle", "long middle, short")


def projected(found, expected):
    """Returns `found` with only the fields that `expected` has, since later releases may add some."""
    if isinstance(found, dict) and isinstance(expected, dict):
        return {name: projected(found[name], each) for name, each in expected.items() if name in found}
    if isinstance(found, list) and isinstance(expected, list) and len(found) == len(expected):
        return list(map(projected, found, expected))
    return found


class DataCase(OperatorCase):
    """`self.cluster` has not been started."""

    version = None
    options = ("--segment-bytes=64K",)
    maxDiff = None
    seconds = 240

    def start_cluster(self):
        pass

    def check_state(self, node, facts):
        """Checks the node's locks with their names, values, slots, leases, reservations and runs, and its revocations."""
        with lqwire.Connection(node.client) as c:
            self.assertGreater(self.assertFree(c, self.key()), facts["last_token"])  # The node has now applied all earlier entries.
            for key, expected in facts["locks"].items():
                lock = node.see("lock", key=key)
                self.assertEqual(projected(lock, expected), expected)
                for holder in lock["holding"]:
                    self.assertAlmostEqual(holder["left_ms"], holder["lease_ms"], delta=self.seconds * 1000)
                    self.assertEqual(c.check(key.encode(), int(holder["token"])).held, 1, key)
        self.assertEqual(projected(node.see("revocations")["revocations"], facts["revocations"]), facts["revocations"])
        self.assertEqual(node.see("status")["level"]["active"], max(facts["level"], LOWEST_LEVEL))

    def restart_as(self, version, nodes):
        for node in nodes:
            node.stop()
        for node in nodes:
            node.program = version.loquetd
            node.start()
        for node in nodes:
            node.wait_ready()

    def check_with_the_last_release(self, nodes, facts):
        lqprograms.require(RELEASE.loquetd, "tests/parts.sh released")
        self.restart_as(RELEASE, nodes)
        for node in nodes:
            self.check_state(node, facts)

    def check_runs_after_the_raise(self, nodes, facts):
        """Each stored run is whole after the raise, and becomes a row when the next one starts."""
        stored = {key: lock["run"] for key, lock in facts["locks"].items() if lock.get("run")}
        self.assertEqual(bool(stored), facts["level"] >= RUNS_LEVEL)
        if not stored:
            return
        self.restart_as(TODAY, nodes)
        admins = ",".join("%s:%d" % node.admin for node in nodes)
        wait_until("the level is raised", lambda: TODAY.run("cluster", "raise", "--admin", admins, nodes=nodes).returncode == 0)
        self.check_state(nodes[0], facts | {"level": nodes[0].see("status")["level"]["highest"]})
        with lqruns.Host(nodes[0].client) as host:
            for key, old in stored.items():
                host.run(key)
                row = {name: old[name] for name in ("state", "launched_ms", "name", "exit", "duration_ms") if name in old}
                self.assertEqual(nodes[0].see("lock", key=key)["run"]["past"], [row | {"count": 1, "first_ms": old["launched_ms"]}])


class Clusters:
    def check_orders(self, part):
        for order in ORDERS:
            with self.subTest(order):
                self.cluster.kill()
                self.cluster = Cluster(3, self.options, fixture.fix_peer_address)
                self.addCleanup(self.cluster.kill)
                facts = fixture.unpack(self.version, part, self.cluster.folder)
                for group in order.split(", "):
                    for node in [self.cluster[facts[name]].start() for name in group.split()]:
                        node.wait_ready()
                self.check_tail(order, facts)
                self.check_cluster(facts)
        self.check_with_the_last_release(self.cluster.running(), facts)
        self.check_runs_after_the_raise(self.cluster.running(), facts)

    def check_tail(self, order, facts):
        """The longest log wins unless the other two can elect a leader. An operator finishes a removal that was dropped."""
        leader = self.cluster.wait_for_leader()
        is_committed = self.held(leader, facts["tail"].encode())
        if order != ORDERS[0]:
            self.assertEqual(is_committed, order.startswith("long"))
        has_standby = facts["has_standby"] and not is_committed
        self.assertEqual(len(leader.see("status")["members"]), 3 + has_standby)
        if has_standby:
            self.change("DELETE", f"/v1/members/{fixture.STANDBY}")

    def check_cluster(self, facts):
        leader = self.cluster.wait_for_leader()
        next_digest = (leader.see("status")["log"]["last_index"] // DIGEST_STEP + 1) * DIGEST_STEP
        with lqwire.Connection(leader.client) as c:
            while leader.see("status")["log"]["last_index"] <= next_digest:
                self.assertFree(c, self.key())
        for node in self.cluster.nodes.values():
            self.check_state(node, facts)
        for node in self.cluster.nodes.values():
            status = node.see("status")
            self.assertEqual([member["role"] for member in status["members"]], 3 * ["voter"])
            self.assertEqual((status["ready"], status["instance_id"], status["quarantine"]["active"]), (True, facts["instance_id"], False))
            node.check_log()

    def test_log(self):
        self.check_orders("log")

    def test_snapshot(self):
        self.check_orders("snapshot")


class Upgraded(Clusters):
    def test_upgraded_through_every_level(self):
        self.check_orders("upgraded")


@in_namespaces  # A restored node dials the addresses of its former peers.
class Files(DataCase):
    """What a single server or an offline tool reads. Each test is for the releases that wrote such a part."""

    n_nodes = 1

    def parts(self, part, since, until=None):
        for version in fixture.versions(since, until):
            folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
            self.cluster[1].kill()
            self.cluster[1].data_dir, self.cluster[1].program = str(folder / "data1"), None
            yield version, folder, fixture.unpack(version, part, folder)

    def test_every_release_has_a_fixture(self):
        self.assertEqual(fixture.versions()[-1], RELEASE.name)

    def test_backups(self):
        for version, folder, facts in self.parts("backup", "0.2.0"):
            with self.subTest(version):
                run(TODAY.loquet, "snapshot", "inspect", folder / "backup")
                node = self.cluster[1].configure()
                status, said = self.run_offline("--restore", folder / "backup", "--to", node.data_dir, "--node-id=1",
                                                "--peer=" + node.peer_text, *self.options)
                self.assertEqual(status, 0, said)
                self.wait_for_quarantine(node.start())
                self.check_state(self.end_quarantine(node), facts)
                self.check_with_the_last_release([node], facts)
                self.check_runs_after_the_raise([node], facts)

    def test_surviving_disks(self):
        for version, folder, facts in self.parts("snapshot", "0.1.0"):
            with self.subTest(version):
                node = self.cluster[1]
                node.id, node.data_dir = facts["middle"], str(folder / "recovered")
                status, said = self.run_offline("--recover", folder / f"data{node.id}", "--to", node.data_dir, f"--node-id={node.id}",
                                                "--peer=" + node.peer_text, *self.options)
                self.assertEqual(status, 0, said)
                self.wait_for_quarantine(node.configure().start())
                self.check_state(self.end_quarantine(node), facts)

    def test_durable_servers(self):
        for version, _, facts in self.parts("durable", "0.6.0"):
            with self.subTest(version):
                node = self.cluster[1].configure_durable().start().wait_ready()
                self.check_state(node, facts)
                self.assertEqual(node.see("status")["instance_id"], facts["instance_id"])
                self.check_with_the_last_release([node], facts)
                self.check_runs_after_the_raise([node], facts)

    def test_standalone_servers(self):
        for version, _, facts in self.parts("standalone", "0.2.0", "0.12.0"):
            with self.subTest(version):
                node = self.cluster[1].configure_durable().start().wait_ready()
                self.assertGreater(self.grant(self.to(node), b"key"), facts["last_token"])
                self.assertEqual([each["subject"] for each in node.see("revocations")["revocations"]], facts["revocations"])

    def security_flags(self, version, sample):
        """Supplies the files that a sample names. Those up to 0.12.0 name none, and need the consent that their upgrade notes ask for."""
        if fixture.number(version) <= (0, 12, 0):
            return ["--insecure"]
        if not re.search(r"(?m)^ca = ", sample.read_text()):
            return []
        ca, rights = lqpki.Authority(sample.parent), sample.with_name("rights")
        rights.write_text("# nobody\n")
        return [*ca.node(hosts=["10.0.0.1"]).flags(), "--rights", rights, "--revoked", ca.crl()]

    def test_sample_configurations(self):
        for version, folder, facts in self.parts("samples", "0.1.0"):
            self.assertTrue(facts["files"])
            for name in facts["files"]:
                flags = self.security_flags(version, folder / name)
                if "\nbootstrap = true;" in (text := (folder / name).read_text()):
                    self.assertIn("no longer exists: remove it", lqserver.run_to_exit("--config", folder / name, "--check-config")[2])
                    (folder / name).write_text(text.replace("bootstrap = true;", ""))
                status, _, err = lqserver.run_to_exit("--config", folder / name, *flags, "--check-config")
                self.assertEqual(status, 0, (version, name, err))


for _version in fixture.versions():
    _name = "Release_" + _version.replace(".", "_")
    _tests = Upgraded if _version in fixture.FIRST_OF_LEVEL[1:] else Clusters
    globals()[_name] = in_namespaces(type(_name, (_tests, DataCase), {"version": _version, "__module__": __name__}))
