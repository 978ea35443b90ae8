"""The library in front of a cluster whose nodes are restarted one after the other, in an orderly way: no caller gets an
unknown outcome, and no lock that is kept is lost."""

import json
import signal

from tests.clients.c.librarycase import LibraryCase
from tests.cluster.scenarios.load import verdict

LATE_MS = 5000  # slow disks are not looked for


class Planned(LibraryCase):
    seconds = 120

    def restart(self, load, node):
        fault = load.fault("stop", node)
        node.stop(signal.SIGTERM)
        node.start().wait_ready()
        load.healed(fault)
        load.wait_flowing()

    def test_restarts_leave_no_doubt(self):
        load = self.work()
        try:
            load.wait_flowing()
            for node in self.random.sample(list(self.cluster.nodes.values()), 3):
                self.restart(load, node)
            load.end()
        finally:
            load.kill()
        case = load.judge(late_ms=LATE_MS)
        self.assertFalse(case.violations, verdict(case))
        with open(load.out, encoding="utf-8") as history:
            events = [json.loads(line) for line in history]
        doubts = [e for e in events if e["e"] == "close" and e["why"] in ("unknown", "lost")]
        self.assertFalse(doubts, "of %d events" % len(events))
