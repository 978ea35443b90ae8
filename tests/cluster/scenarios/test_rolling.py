"""A rolling restart under load: all three nodes, one after the other, in an orderly way."""

import os
import signal

from tests.cluster.scenarios.load import Load, verdict
from tests.support.clustercase import ClusterCase

MIX = "hot=12,churn=12,poll=4,long=4,burst=4,cancel=4,stranger=4,reader=6,slots=4"
LATE_MS = 5000  # this is not about slow disks
ROUNDS = 20 if os.environ.get("LQ_LONG") else 1


class Rolling(ClusterCase):
    seconds = 120 * ROUNDS

    def restart(self, load, node):
        """Restarts the node with SIGTERM and waits until it is ready. Only effects on its own clients are excused."""
        fault = load.fault("stop", node)
        node.stop(signal.SIGTERM)
        node.start().wait_ready()
        load.healed(fault)
        load.wait_flowing()

    def judged(self, load):
        case = load.judge(late_ms=LATE_MS)
        self.assertFalse(case.violations, verdict(case))
        return case

    def test_rolling_restart(self):
        """Clients of a running node lose neither connection nor request; those of the restarted node get E 6 and go to
        another one."""
        nodes = list(self.cluster.nodes.values())
        for _ in range(ROUNDS):
            load = Load(self.cluster.folder, nodes, MIX, self.random.getrandbits(32))
            try:
                load.wait_flowing()
                for node in self.random.sample(nodes, len(nodes)):
                    self.restart(load, node)
                load.event("calm", within_s=2)
                load.end()
            finally:
                load.kill()
            case = self.judged(load)
            self.assertGreater(case.checked["connections"], 44, "nobody went elsewhere")
            closed = [c for c in case.history.connections.values() if c.error is not None]
            self.assertTrue(closed and all(c.error["code"] == 6 for c in closed), closed)

    def test_leader_first(self):
        """Restarts the current leader, three times in a row, to test the hand-over."""
        load = Load(self.cluster.folder, self.cluster.nodes.values(), MIX, self.random.getrandbits(32))
        try:
            load.wait_flowing()
            for _ in range(3):
                self.restart(load, self.cluster.wait_for_leader())
            load.end()
        finally:
            load.kill()
        self.judged(load)
