"""The rules on what a real cluster under load tells while it is restarted, and while it fails.

Seconds of a test would outlast no rule's `for`. So scrapes that were about 0.1 s apart are replayed 30 s apart, and each
phase has a fixed number of them, however slow the machine is."""

import time

from tests.cluster.scenarios.load import Load
from tests.server.monitoring import metrics, promtool
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until

REAL_STEP_S = 0.1
STEP_S = 30
MIX = "hot=4,churn=4,poll=2,long=2,cancel=2"
# These would judge the disk of the machine that runs the test.
OF_THE_DISK = {"LoquetDiskLow", "LoquetDiskSlow", "LoquetCommitsSlow"}
JUDGED = "|".join(sorted(set(promtool.RULES) - OF_THE_DISK))


class Recorded(ClusterCase):
    options = ("--election-ms=1500",)  # a busy machine is to cause no elections
    seconds = 300
    spread = True

    def setUp(self):
        super().setUp()
        self.scrapes = []
        self.nodes = list(self.cluster.nodes.values())
        load = Load(self.cluster.folder, self.nodes, MIX, self.random.getrandbits(32), rate=300)
        self.addCleanup(load.kill)
        load.wait_flowing()

    def record(self, minutes):
        for _ in range(round(minutes * 60 / STEP_S)):
            found = {}
            for node in self.nodes:
                samples = {"up": "1", **metrics.samples(metrics.scrape(node))} if node.running() else {"up": "0"}
                found |= {promtool.scraped(series, node.id): value for series, value in samples.items()}
            self.scrapes.append(found)
            time.sleep(REAL_STEP_S)

    def wait_whole(self):
        def is_linked(node):
            status = node.status()
            return status and status["ready"] and all(peer["up"] for peer in status["peers"])

        wait_until("all nodes are ready and linked", lambda: all(map(is_linked, self.nodes)), 60)

    def replay(self, *checks):
        names = set().union(*self.scrapes)
        series = {name: " ".join(scrape.get(name, "stale") for scrape in self.scrapes) for name in names}
        promtool.replay(series, STEP_S, len(self.scrapes), checks)

    def test_rolling_restart_is_silent(self):
        """At its worst: each node leads when it is stopped, and stays away for 4 minutes."""
        self.record(5)
        for node in [self.cluster.wait_for_leader(), *self.cluster.followers()]:
            self.cluster.transfer(node).stop()
            self.record(0.5)
            self.cluster.wait_ready()
            self.record(3.5)
            node.start()
            self.record(0.5)
            self.wait_whole()
            self.record(1)
        self.record(30)
        noticed = ["LoquetNodeDown", "LoquetLinkDown"]
        self.replay(
            promtool.alerts([], among=JUDGED),
            promtool.alerts(noticed, state="pending", among="|".join(noticed)),
            promtool.has_data("increase(loquet_grants_total[30m]) > 0"),
        )

    def test_outage_fires_and_resolves(self):
        self.record(2)
        survivor, *lost = self.nodes
        for node in lost:
            node.kill()
        wait_until("the survivor has noticed", lambda: survivor.ask("GET", "/readyz")[0] == 503)
        self.record(12)
        for node in lost:
            node.start()
        self.wait_whole()
        self.record(4)
        expected = ["LoquetUnavailable", "LoquetNodeDown", "LoquetLinkDown"]
        among = "|".join(expected)
        self.replay(promtool.alerts(expected, among=among), promtool.alerts([], among=among, within="1m"))

    def test_every_panel_has_data(self):
        self.record(3)
        self.replay(*map(promtool.has_data, promtool.PANEL_EXPRESSIONS))
