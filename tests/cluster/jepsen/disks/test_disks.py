"""Slow, hung, full and rolled-back disks under load. The "disk progress" rule (tests/support/judge/rules_disks.py) excuses none of them.

    pytest -n 11 tests/cluster/jepsen/disks

LOQUETD, LOQUET and LQ_FAULTS_LIB name the programs. LQ_LONG adds sync times and rounds.
"""

import contextlib
import errno
import os
import shutil
import time

from tests.cluster.scenarios.layers import LayeredCase
from tests.cluster.scenarios.load import Load, second_opinion, verdict
from tests.support import lqjobs, lqserver
from tests.support.clustercase import ClusterCase
from tests.support.judge.rules_disks import pause_max_ms
from tests.support.lqwait import wait_until

LONG = bool(os.environ.get("LQ_LONG"))
ROUNDS = 5 if LONG else 1
GRACE_MS, LATE_MS = 3000, 5000
UNHEALTHY_S = 8  # by then, the leader must know that a voter does not keep up


class UnderLoad(ClusterCase):
    spread = True
    seconds = 3600 if LONG else 150

    @contextlib.contextmanager
    def load(self):
        """Clients on all nodes acquire and release free keys until the block ends."""
        load = Load(self.cluster.folder, self.cluster.nodes.values(), "loner=6", self.random.getrandbits(32), rate=100)
        self.addCleanup(load.kill)
        yield load.wait_flowing(4096)
        load.end()

    def jobs(self, **options):
        return lqjobs.running_jobs(self, self.cluster.nodes.values(), **options)

    def check(self, load):
        case = load.judge(grace_ms=GRACE_MS, late_ms=LATE_MS)
        self.assertFalse(case.violations, verdict(case))
        self.assertGreater(case.checked["disk progress"], 0)
        self.assertEqual(second_opinion(case), "")

    @staticmethod
    def outlast_pause(sync_ms, at_least_s=0):
        """Lets the fault last so long that a cluster that grants nothing breaks the rule."""
        time.sleep(max(at_least_s, pause_max_ms(sync_ms) / 1000 + 1))


class Layered(UnderLoad, LayeredCase):
    options = ()

    @contextlib.contextmanager
    def slow(self, sync_ms):
        """All disks are slow for the duration of the block."""
        nodes = list(self.cluster.nodes.values())
        with self.load() as load:
            fault = load.fault("slow disks", *nodes, slow=True, sync_ms=sync_ms)
            rules = [node.layer.stall("sync", ms=sync_ms) for node in nodes]
            yield
            self.heal()
            load.healed(fault)
        self.assertTrue(all(rule.hits for rule in rules), "a node has not synced")
        self.check(load)
        self.cluster.wait_ready()


class Slow(Layered):
    def restart_leader(self, sync_ms):
        leader = self.cluster.wait_for_leader(seconds=pause_max_ms(sync_ms) / 1000)
        leader.kill()
        leader.start()

    def keep_lock_through_restart(self, sync_ms):
        """Whenever the leader restarts, one of the jobs is renewing or about to."""
        for _ in range(ROUNDS):
            with self.jobs(count=5, gap_s=2), self.slow(sync_ms):
                time.sleep(self.random.uniform(0, 10 if LONG else 3))  # the random moment
                self.restart_leader(sync_ms)
                self.outlast_pause(sync_ms, at_least_s=lqjobs.LEASE_S)

    def test_restart_of_the_leader_at_300_ms(self):
        self.keep_lock_through_restart(300)

    def test_restart_of_the_leader_at_1_s(self):
        self.keep_lock_through_restart(1000)

    def test_no_restart(self):
        for sync_ms in (2000, 100, 600, 1000) if LONG else (2000,):
            with self.jobs(), self.slow(sync_ms):
                self.outlast_pause(sync_ms, at_least_s=lqjobs.LEASE_S)

    def test_restart_of_the_leader_at_2_s(self):
        for _ in range(ROUNDS):
            with self.slow(2000):
                time.sleep(self.random.uniform(0, 20 if LONG else 0))
                self.restart_leader(2000)
                self.outlast_pause(2000)


class SlowWithLongTimeouts(Layered):
    """No election gets in the way, so only the delivery of results can fail."""

    options = ("--election-ms=5000", "--origin-timeout-ms=30000")

    def test_late_grants_are_delivered(self):
        with self.jobs(), self.slow(2000):
            self.outlast_pause(2000)


class OneBadDisk(Layered):
    def test_hung(self):
        for role in ("leader", "follower") * ROUNDS:
            with self.jobs(), self.load() as load:
                node = self.cluster.wait_for_leader() if role == "leader" else self.random.choice(self.cluster.followers())
                fault = load.fault("hung disk", node, slow=True, sync_ms=0)
                node.layer.stall("sync write")
                self.outlast_pause(0, at_least_s=35 if LONG else 0)
                self.heal()
                node.wait_ready()
                load.healed(fault)
            self.check(load)

    def refuse_changes_beside(self, inject):
        """Without a working voter, the other two would have no quorum."""
        with self.jobs(), self.load() as load:
            bad, good = self.random.sample(self.cluster.followers(), 2)
            fault = load.fault("bad disk", bad, slow=True, sync_ms=0)
            inject(bad.layer)
            time.sleep(UNHEALTHY_S)
            statuses = [self.cluster.wait_for_leader().ask("POST", "/v1/members/%d/%s" % (good.id, change))[0]
                        for change in ("demote", "remove")]
            self.outlast_pause(0)
            self.heal()
            bad.wait_ready()
            load.healed(fault)
        self.check(load)
        self.assertEqual(statuses, [409, 409])

    def test_changes_beside_a_full_disk(self):
        self.refuse_changes_beside(lambda layer: layer.fail("write", errno.EDQUOT, "segment-*"))

    def test_changes_beside_a_hung_disk(self):
        self.refuse_changes_beside(lambda layer: layer.stall("sync write"))


class RolledBack(UnderLoad):
    """The copies are taken while the nodes run, so they have every boot."""

    options = ("--election-ms=1000",)  # An election would let a stuck follower catch up.

    def take_snapshots(self, load, nodes):
        """Copies the data directories as they are at one moment, and lets the cluster move on."""
        fault = load.fault("volume snapshot", *nodes, quiet=True)
        for node in nodes:
            node.freeze()
        for node in nodes:
            shutil.copytree(node.data_dir, node.data_dir + ".copy")
        for node in nodes:
            node.thaw()
        load.healed(fault)
        load.wait_flowing()

    @staticmethod
    def roll_back(nodes):
        for node in nodes:
            node.kill()
        for node in nodes:
            shutil.rmtree(node.data_dir)
            os.rename(node.data_dir + ".copy", node.data_dir)
            with contextlib.suppress(lqserver.ServerTrouble):  # It may stop at once.
                node.start()

    def test_one_follower(self):
        with self.load() as load:
            node = self.random.choice(self.cluster.followers())
            self.take_snapshots(load, [node])
            index = node.status()["log"]["last_index"]
            load.fault("rollback", node, sync_ms=0)
            self.roll_back([node])

            def is_stopped_or_repaired():
                status = node.status()
                return not node.running() or (status and status["ready"] and status["log"]["last_index"] >= index)

            wait_until("the follower is stopped or repaired", is_stopped_or_repaired, 10)
            self.outlast_pause(0, at_least_s=GRACE_MS / 1000 + pause_max_ms(0) / 1000 + 1)
        self.check(load)

    def test_all_volumes(self):
        """The cluster forgets grants and releases, so only the rules for tokens and progress apply."""
        nodes = list(self.cluster.nodes.values())
        with self.load() as load:
            for _ in range(ROUNDS):
                self.take_snapshots(load, nodes)
                fault = load.fault("rollback", *nodes, sync_ms=0)
                self.roll_back(nodes)
                self.outlast_pause(0, at_least_s=GRACE_MS / 1000 + pause_max_ms(0) / 1000 + 1)
                load.healed(fault)
        case = load.judge(grace_ms=GRACE_MS, late_ms=LATE_MS)
        self.assertFalse({violation.rule for violation in case.violations} & {"tokens", "disk progress"}, verdict(case))
