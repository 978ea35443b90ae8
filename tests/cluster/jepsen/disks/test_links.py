"""Slow links under load, which make commits as slow as slow disks do."""

import tempfile
import time
import unittest

from tests.cluster.jepsen.net import Net
from tests.cluster.jepsen.world import World
from tests.cluster.scenarios.load import Load, verdict
from tests.support import lqjobs, lqnamespaces, lqseed

ROUND_TRIP_MS = 1200  # between nodes; clients have half of it


@lqnamespaces.inside
class SlowLinks(unittest.TestCase):
    def test_jobs_keep_their_locks(self):
        if missing := Net.lacks() - {"tbf"}:
            self.skipTest(f"this machine lacks {', '.join(sorted(missing))}")
        folder, net = self.enterContext(tempfile.TemporaryDirectory()), Net()
        world = World(folder, 3, net)
        self.addCleanup(world.end)
        world.start()
        nodes = world.voters()
        load = Load(folder, nodes, "loner=6", lqseed.SEED, rate=100)
        self.addCleanup(load.kill)
        load.wait_flowing(4096)
        with lqjobs.running_jobs(self, nodes):
            fault = load.fault("slow links", *nodes, slow=True)
            for node in nodes:
                net.wire(f"n{node.number}", delay_ms=ROUND_TRIP_MS / 4)
            time.sleep(lqjobs.LEASE_S - 10)
            with lqjobs.running_jobs(self, nodes, count=1):  # A job can also start and end.
                time.sleep(5)
            net.heal()
            load.healed(fault)
        load.end()
        case = load.judge(grace_ms=3000, late_ms=5000)
        self.assertFalse(case.violations, verdict(case))
