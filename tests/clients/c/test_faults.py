"""The library in front of a cluster with faults: no caller is told anything false. LQ_LIBRARY_SECONDS says for how
long."""

import os
import time

from tests.clients.c.librarycase import LibraryCase
from tests.cluster.scenarios.load import verdict
from tests.support.judge.fault_free_time import STALL_S, Schedule, Unexcused
from tests.support.stall_monitor import StallMonitor

SECONDS = int(os.environ.get("LQ_LIBRARY_SECONDS") or (600 if os.environ.get("LQ_LONG") else 25))
GRACE_MS = 3000  # what a fault may still cost a caller when it is over: the margin for an answer, and another connection
LATE_MS = 5000  # slow disks are not looked for


class Faults(LibraryCase):
    seconds = SECONDS + 120

    def kill(self, load, node):
        """One node, and back again."""
        fault = load.fault("kill", node)
        node.kill()
        time.sleep(self.random.random())
        node.start().wait_ready()
        load.healed(fault)

    def freeze(self, load, node):
        fault = load.fault("freeze", node)
        node.freeze()
        time.sleep(0.2 + self.random.random() * 9 * (self.random.random() < 0.4))
        node.thaw()
        load.healed(fault)

    def cut(self, load, node):
        """Connections to one node, or to all."""
        for relay in self.random.choice(([self.relays[node.id]], self.relays.values())):
            fault = load.fault("cut", node)
            relay.cut()
            load.healed(fault)

    def stall(self, load, node):
        """The network to one node, or to all: what is on its way arrives late."""
        seconds = 0.1 + self.random.random() * 3
        fault = load.fault("stall", node)
        for relay in self.random.choice(([self.relays[node.id]], self.relays.values())):
            relay.stall(seconds)
        time.sleep(seconds)
        load.healed(fault)

    def inject_burst(self, load, deadline):
        nodes = list(self.cluster.nodes.values())
        acts = (self.kill, self.freeze, self.cut, self.stall)
        while True:
            self.random.choice(acts)(load, self.random.choice(nodes))
            pause = self.random.random()
            if time.monotonic() + pause >= deadline:
                return
            time.sleep(pause)

    def test_nobody_is_told_what_is_not_so(self):
        schedule = Schedule(SECONDS, GRACE_MS, self.enterContext(StallMonitor(STALL_S, disk=self.cluster.folder)))
        load = self.work()
        try:
            load.wait_flowing()
            for deadline in schedule.burst_deadlines():
                self.inject_burst(load, deadline)
                self.cluster.wait_ready()
                schedule.wait_quiet()
            load.event("calm", within_s=6)  # a wait of 8 s may be over then
            load.wait_flowing()
            load.end()
        finally:
            load.kill()
        load.events += schedule.stall_events()
        case = load.judge(grace_ms=GRACE_MS, late_ms=LATE_MS)
        unexcused = Unexcused(case, lambda thread: "libloquet")
        self.note(unexcused)
        problems = unexcused.problems(schedule.min_unexcused_s)
        if case.violations or problems:
            self.fail("\n".join([*problems, verdict(case), "history: " + load.keep("/tmp/lq-library-history")]))
        for rule in ("one holder", "certain leases", "T", "R and K"):
            self.assertGreater(case.checked[rule], 0, rule)
