"""All three nodes lose their power at once, at random moments under load, again and again: what was acknowledged stands.

The journal is written through io_uring, which is the default, or by the disk thread; each round checks which it was.
LQ_POWER_ROUNDS is the number of rounds with io_uring (6); the thread gets half as many. LQ_PLANTED_LOQUETD is a loquetd
that was built with LOQUET_PLANTED. A round that fails names its seed and what each power loss did."""

import os
import time
import unittest

from tests.cluster.scenarios.io_uring_detection import RING, THREAD, has_ring, paths_used
from tests.cluster.scenarios.layers import LayeredCase
from tests.cluster.scenarios.ledger import Ledger
from tests.cluster.scenarios.load import Load, verdict
from tests.support import lqprograms, lqserver, lqwire
from tests.support.lqwait import wait_until

ROUNDS = int(os.environ.get("LQ_POWER_ROUNDS") or (100 if os.environ.get("LQ_LONG") else 6))
MIX = "hot=8,churn=8,long=4,dying=2,burst=2,cancel=3,stranger=3,reader=4,slots=3"
GO_ON_SECONDS = 0.3
PLANTED = lqprograms.path_of("LQ_PLANTED_LOQUETD")
RING_NOT_SYNCED = 201  # tests/mutants/server/loquetd.txt

needs_ring = unittest.skipUnless(has_ring(), "the kernel forbids io_uring")


class PowerCase(LayeredCase):
    seconds = 120 if ROUNDS <= 6 else 3600
    path = None  # RING or THREAD

    def setUp(self):
        super().setUp()
        self.ledger = Ledger(self.cluster.nodes.values(), self.random.getrandbits(64))

    def round(self, mode="random", skips=False, mix=MIX, least_s=0):
        """Returns (what the ledger found, the case of the judge, what the power losses did)."""
        nodes = list(self.cluster.nodes.values())
        load = Load(self.cluster.folder, nodes, mix, self.random.getrandbits(32))
        fault = load.fault("power", *nodes)  # for the whole run: this test looks for losses, not for delays
        try:
            load.wait_flowing()
            for node in nodes:
                node.logged(self.path)
            for node in nodes:
                node.layer.skip_syncs(skips)
            self.ledger.begin()
            load.wait_flowing(1)
            time.sleep(least_s + self.random.random() * 0.6)  # the random moment
            story = self.lose_power(nodes, mode)
            self.ledger.end()
            self.assertEqual([paths_used(node) for node in nodes], [{self.path}] * len(nodes))
            for node in nodes:
                node.start()
            self.cluster.wait_ready()
            load.healed(fault)
            found = self.ledger.faults(self.random.choice(nodes))
            time.sleep(GO_ON_SECONDS)
            load.end()
        finally:
            load.kill()
        return found, load.judge(), story

    def lose_power(self, nodes, mode):
        for node in nodes:
            node.process.kill()  # all of them before the first is waited for
        for node in nodes:
            node.kill()
        return [node.layer.power_loss(self.random.getrandbits(32), mode) for node in nodes]

    def check_rounds(self, n_rounds):
        for number in range(n_rounds):
            found, case, story = self.round()
            told = "round %d: %s" % (number, "; ".join(story))
            self.assertEqual(found, [], told)
            if case.violations:
                self.fail("%s\n%s" % (told, verdict(case)))
            self.assertGreater(case.checked["one holder"], 0)
            for node in self.cluster.nodes.values():
                node.check_log()

    def check_loss_is_found(self, skips=False):
        """Checks that the test itself detects losses."""
        try:
            # The history shows a lost grant only if its lease outlasts the restart, as those of a hoarder do.
            found, case, story = self.round("nothing", skips, MIX + ",hoarder=1", least_s=0.3)
        except (lqserver.ServerTrouble, lqwire.Ended, ConnectionError):
            # The nodes noticed the loss themselves: one lacks a start or entries that another kept. It may stop after it was ready.
            # If the others forgot its term and use it again, their next entry may contradict its log instead.
            nodes, signs = self.cluster.nodes.values(), ("an old copy", "is committed but makes no sense")
            wait_until("a node reports the loss", lambda: any(sign in node.story() for node in nodes for sign in signs), 5)
            return
        self.assertTrue(any("and is free" in text for text in found), story)
        self.assertTrue(case.violations, story)


class ThreadCase(PowerCase):
    path = THREAD
    options = (*PowerCase.options, "--disk-thread")


@needs_ring
class PowerLossWithRing(PowerCase):
    path = RING

    def test_what_was_acknowledged_stands(self):
        self.check_rounds(ROUNDS)


class PowerLossWithThread(ThreadCase):
    def test_what_was_acknowledged_stands(self):
        self.check_rounds((ROUNDS + 1) // 2)


class PowerLossOfDurableServer(PowerCase):
    n_nodes = 1
    path = RING if has_ring() else THREAD

    def start_cluster(self):
        self.cluster[1].configure_durable().start().wait_ready()

    def test_what_was_acknowledged_stands(self):
        self.check_rounds((ROUNDS + 1) // 2)


class WithoutSyncs(ThreadCase):
    def test_it_is_found_out(self):
        self.check_loss_is_found(skips=True)


@needs_ring
@unittest.skipUnless(os.path.exists(PLANTED), "LQ_PLANTED_LOQUETD names no program")
class RingWithoutSyncFlag(PowerCase):
    """A mutant of loquetd opens the ring's descriptor without O_DSYNC. All its other writes stay durable."""

    path = RING
    options = ()  # no snapshot and no second segment, after which a start would refuse the journal as damaged

    def prepare(self, node):
        super().prepare(node)
        node.program = PLANTED

    def test_it_is_found_out(self):
        for node in self.cluster.nodes.values():  # only now, so that the cluster itself survives the power loss
            node.kill()
            node.environment["LQ_PLANT"] = str(RING_NOT_SYNCED)
            node.start()
        self.cluster.wait_ready()
        self.check_loss_is_found()
