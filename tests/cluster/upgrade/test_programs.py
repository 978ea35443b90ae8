"""Programs of the last release, with its libraries and with today's, against a cluster that is upgraded, rolled back, and
upgraded for good with a raise of its level. A calm phase, in which no fault excuses anything, follows each of the three."""

import os
import tempfile
import time

from tests.cluster.upgrade.client_workloads import DriverLoad, drivers
from tests.cluster.upgrade.driver_load import pool_for
from tests.cluster.upgrade.unknown_outcomes import LATE_GRANT, LOST, UNKNOWN, failures
from tests.cluster.upgrade.upgradecase import LATE_MS, LONG, RELEASE, TODAY, UpgradeCase, verdict

# A node closes its connections before it exits. All that outlasts its restart is a reconnect backoff of at most 1 s.
GRACE_MS = 1500
CALM_SECONDS = 10 if LONG else 2.5  # longer than the 2 s lease of the locks that are renewed automatically
# Late grants need no fault, but a key must change hands within a round trip of a waiter's deadline. Most runs have none.
MAX_LATE_GRANTS = 5


class Programs(UpgradeCase):
    options = ("--segment-bytes=1M",)

    def setUp(self):
        # With leases of 1 s, a slow fsync would be a fault that the history does not show.
        self.data = self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm" if os.access("/dev/shm", os.W_OK) else None))
        super().setUp()

    def prepare(self, node):
        super().prepare(node)
        node.data_dir = os.path.join(self.data, str(node.id))

    def roll(self, version, load):
        for node in self.random.sample(self.nodes(), 3):
            self.become(node, version, load)

    def calm(self, load):
        begin_ns = load.events[-1]["t"] + GRACE_MS * 1_000_000
        time.sleep(max(0, begin_ns / 1e9 + CALM_SECONDS - time.monotonic()))
        load.wait_for_grants(begin_ns)

    def check_take_overs(self, programs):
        """After the raise, each program has taken over a run that had failed before it. See schedule in driver_load.py."""
        node = self.nodes()[0]
        self.assertFree(self.to(node), self.key())  # The node has now applied all earlier entries.
        for name in programs:
            if not name.startswith("c-"):
                run = node.see("lock", key=f"failed/{name}")["run"]
                self.assertEqual((run["state"], [row["state"] for row in run["past"]]), ("succeeded", ["failed"]), name)
                self.assertEqual(run["unwatched"], None if name.endswith(TODAY.name) else "no_schedule", name)

    def test_with_released_and_todays_libraries(self):
        load = DriverLoad(self.cluster.folder, self.nodes(), drivers(self.cluster.folder), self.random.getrandbits(32))
        self.addCleanup(load.kill)
        load.wait_flowing().wait_for_grants(0)
        for version in (TODAY, RELEASE):
            self.roll(version, load)
            self.calm(load)
        self.roll(TODAY, load)
        self.raise_level()
        items = pool_for(load.programs)  # See share_pool in driver_load.py.
        self.assertEqual(self.nodes()[0].reserve("gpus", item=items[len(items) // 2], pool=items, reason="broken")[0], 200)
        self.assertEqual(self.nodes()[0].reserve("frozen", reason="no deployments")[0], 200)
        self.calm(load)
        load.end()

        case = load.judge(grace_ms=GRACE_MS, late_ms=LATE_MS)
        found = {kind: [each for each in failures(case.history) if each.kind == kind] for kind in (LATE_GRANT, LOST, UNKNOWN)}
        late = [each.event for each in found[LATE_GRANT]]
        case.violations = [each for each in case.violations if not (each.rule == "connections" and each.events[-1] in late)]
        if case.violations:
            self.fail(verdict(case))
        self.assertFalse(found[LOST], "locks were lost")
        self.assertLessEqual(len(late), MAX_LATE_GRANTS, found[LATE_GRANT])
        self.assertFalse(found[UNKNOWN], "a stopping node resolves every open call")
        self.check_take_overs(load.programs)
