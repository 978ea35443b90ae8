"""One of three nodes has a wall clock that is ten minutes off."""

import json
import os
import pathlib
import subprocess
import unittest

from tests.cluster.jepsen import clocks
from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.server.monitoring import metrics
from tests.support import lqprograms
from tests.support.lqprocess import run
from tests.support.lqwait import wait_until

ERROR_S = 600


@unittest.skipIf(clocks.library() is None, "there is no libfaketime (package libfaketime)")
class WrongClock(OperatorCase):
    def prepare(self, node):
        if node.id == 3:
            self.clock = clocks.WallClock(os.path.dirname(node.data_dir), node.id)
            node.environment |= self.clock.environment()

    def call(self, node, key, *, is_host_ahead=False, code=0):
        """Calls a daily job through that node alone. Returns the output."""
        environment = dict(os.environ)
        if is_host_ahead:
            clock = clocks.WallClock(self.cluster.folder, 0)
            clock.jump(ERROR_S)
            environment |= clock.environment()
        return run(lqprograms.find("LOQUET"), "--json", "--config=/dev/null", "--endpoints", "%s:%d" % node.client, "run",
                   "--once-per", "1d", "--at", "any", key, "--", "sh", "-c", 'echo "$LOQUET_KEY" >>starts',
                   status=code, env=environment, cwd=self.cluster.folder, stderr=subprocess.STDOUT, timeout=120)  # fmt: skip

    def starts(self):
        return pathlib.Path(self.cluster.folder, "starts").read_text().split()

    def test_every_node_starts_a_job_once_and_refuses_a_host_that_is_ahead(self):
        keys = []
        for leader in (1, 3):
            self.cluster.transfer(self.cluster[leader])
            for error_s in (-ERROR_S, ERROR_S):
                self.clock.jump(error_s)
                keys.append(f"job{leader}{error_s:+}")
                for node in (self.cluster[3], self.cluster[1], self.cluster[2]):
                    refusal = json.loads(self.call(node, keys[-1], is_host_ahead=True, code=78))
                    self.assertEqual(refusal["result"], "clock")
                    self.call(node, keys[-1])
        self.assertEqual(self.starts(), keys)

    def test_a_correct_node_that_knows_only_a_wrong_one_trusts_its_own_clock(self):
        self.cluster[2].kill()
        self.cluster[1].kill()
        self.cluster[1].start()
        self.cluster.wait_ready()
        nodes = self.cluster.running()
        for error_s, how in ((-ERROR_S, "behind"), (ERROR_S, "ahead of")):
            self.clock.jump(error_s)
            for node in nodes:
                wait_until("both nodes report it", lambda node=node, how=how: [
                    each["message"].partition(". ")[0] for each in node.status()["warnings"] if each["code"] == "clock_differs"
                ] == [f"the clock of node 3 is about 10 minutes {how} that of node 1"])
                self.assertEqual(round(float(metrics.samples(metrics.scrape(node))["loquet_clock_skew_seconds"]) / 60), 10)
            self.call(self.cluster[1], f"job{error_s}", is_host_ahead=True, code=78)
            self.call(self.cluster[1], f"job{error_s}")
        self.assertEqual(self.starts(), ["job-600", "job600"])

    def warnings(self, nodes):
        """`loquet` asserts that the exit code is 0."""
        return [note.partition(". ")[0] for note in self.loquet(nodes, "status")["notes"] if "clock" in note]

    def test_status_and_metrics_name_the_node(self):
        nodes = self.cluster.running()
        for error_s, how in ((-ERROR_S, "behind"), (ERROR_S, "ahead of")):
            self.clock.jump(error_s)
            expected = [f"warning: the clock of node 3 is about 10 minutes {how} that of node 1"]
            for asked in (*([node] for node in nodes), nodes):
                wait_until(expected[0], lambda asked=asked, expected=expected: self.warnings(asked) == expected)
            self.assertIn("clock_differs", [warning["code"] for warning in nodes[0].status()["warnings"]])
            self.assertIn(expected[0], run(lqprograms.find("LOQUET"), "--config=/dev/null", "--admin", "%s:%d" % nodes[0].admin, "status"))
            skews_s = [float(metrics.samples(metrics.scrape(node))["loquet_clock_skew_seconds"]) for node in nodes]
            self.assertEqual([round(skew_s / 60) for skew_s in skews_s], [0, 0, 10])
        self.clock.back()
        wait_until("the warning ends", lambda: not self.warnings(nodes))
