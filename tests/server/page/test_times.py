"""The times on the page and in the admin API, when cluster time has stood still."""

import time

from tests.server.page.pagecase import PageCase
from tests.support.lqcluster import Cluster, Node

OUTAGE_S = 3
TOMORROW = "const today = Date.now; Date.now = () => today() + 86400000"


class Times(PageCase):
    def setUp(self) -> None:
        super().setUp()
        self.browser.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "UTC"})

    def force(self, node: Node, key: str) -> float:
        """Returns the Unix time of the forced release."""
        self.assertEqual(node.force(key, self.hold(self.client(node, "web-3"), key)), (200, "released"))
        return time.time()

    def forced_at_s(self, node: Node, key: str) -> float | None:
        event = self.until("the node has the event", lambda: node.see("history", key=key, lost="true")["events"])[0]
        return event["at_ms"] and event["at_ms"] / 1000

    def test_after_all_nodes_were_down_no_clock_time_is_made_up(self) -> None:
        node = self.enterContext(Cluster(1))[1]
        self.force(node, "nightly")
        self.hold(self.client(node, "web-4"), "nightly")
        node.reserve("nightly", reason="freeze")
        node.kill()
        time.sleep(OUTAGE_S)
        started_s = time.time()
        node.start().wait_ready()
        self.assertIsNone(self.forced_at_s(node, "nightly"))
        self.assertGreater(node.see("lock", key="nightly")["reservations"][0]["ago_ms"], 1000 * OUTAGE_S)
        self.assertGreater(node.see("history", key="nightly")["gaps"][0]["at_ms"], 1000 * started_s - 10)
        self.open(node, "#key=nightly")
        self.see("#history tr", "Force-released", "at least", "clock time unknown")
        self.see("#holders td[data-title='Held for']", "at least")
        self.assertNotRegex(self.texts("#history")[0], r"\d\d:\d\d")

        before_s, after_s = time.time(), self.force(node, "later")
        self.assertTrue(before_s - 1 < self.forced_at_s(node, "later") < after_s + 1)
        self.open(node, "#key=later")
        self.see("#history tr", "Force-released", "UTC+0000")
        self.assertNotRegex(self.texts("#history")[0], r"at least|\d{4}-\d\d-\d\d")
        self.script(TOMORROW)
        self.see("#history tr", "Force-released", time.strftime("%Y-%m-%d ", time.gmtime(self.forced_at_s(node, "later"))))

    def test_a_node_that_outlives_the_majority_keeps_its_clock_times(self) -> None:
        cluster = self.enterContext(Cluster(options=["--election-ms=1500"]))
        leader, (witness, other) = cluster.wait_for_leader(), cluster.followers()
        self.force(witness, "nightly")
        at_s = self.forced_at_s(witness, "nightly")
        witness.freeze()
        leader.kill()
        other.kill()
        time.sleep(OUTAGE_S)
        leader.start()
        other.start().wait_ready()
        witness.thaw()
        self.force(witness.wait_ready(), "later")
        history = witness.see("history", key="nightly", lost="true")
        self.assertGreater(history["as_of"]["wall_ms"] - history["events"][0]["ago_ms"], 1000 * (at_s + OUTAGE_S - 1))
        self.assertAlmostEqual(self.forced_at_s(witness, "nightly"), at_s, delta=1)
        self.assertIsNone(self.forced_at_s(other, "nightly"))
        self.open(witness, "#key=nightly")
        self.see("#history tr", "Force-released", "UTC+0000")
