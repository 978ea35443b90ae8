"""Programs that were linked with the released library, with that library and with today's, in front of clusters that are
upgraded meanwhile. They are many threads with one blocking client each, whose results are judged (tests/client/users.h)."""

import json
import os

from upgradecase import LATE_MS, TODAY, V0_1_0, Load, UpgradeCase, verdict

# What a restart may still cost a caller when it is over: a grant that nobody heard of blocks its key for up to 5 s, and a
# wait that ends just as that key is handed on has an unknown outcome.
GRACE_MS = 6000
FOLDER = V0_1_0.lib.parent
LIBRARIES = {"released": os.path.join(FOLDER, "lib"), "today's": os.path.join(os.path.dirname(TODAY.loquet), "..")}


class ProgramLoad(Load):
    """Its threads are of node 0, since the library goes where it likes: each restart excuses failures of theirs."""

    def command(self, nodes, mix, seed, name, options):
        """`mix`: the folder of the library."""
        endpoints = ",".join("%s:%d" % node.client for node in nodes)
        program = os.path.join(FOLDER, "bin", "lq_users")
        return ["env", "LD_LIBRARY_PATH=" + mix, program, "--endpoints", endpoints, "--out", self.out, "--seed", str(seed)]

    def fault(self, what, *nodes):
        number = super().fault(what, *nodes)
        self.events[-1]["nodes"].append(0)
        return number


class Programs(UpgradeCase):
    release = V0_1_0

    def check(self, library):
        folder = LIBRARIES[library]
        self.assertTrue(os.path.exists(os.path.join(folder, "libloquet.so.0")), folder)
        load = ProgramLoad(self.cluster.folder, self.nodes(), folder, self.random.getrandbits(32))
        self.addCleanup(load.kill)
        load.wait_flowing()
        for version in (TODAY, V0_1_0):
            for node in self.random.sample(self.nodes(), 3):
                self.become(node, version, load)
        load.end()
        case = load.judge(grace_ms=GRACE_MS, late_ms=LATE_MS)
        if case.violations:
            self.fail(verdict(case))
        with open(load.out, encoding="utf-8") as history:
            events = [json.loads(line) for line in history]
        self.assertGreater(sum(event["e"] == "recv" for event in events), 100)

    def test_with_the_released_library(self):
        self.check("released")

    def test_with_todays_library(self):
        self.check("today's")
