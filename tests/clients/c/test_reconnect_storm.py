"""Tests a reconnection storm. Clients are connected to the leader, which is killed just before they renew. They all
reconnect to the other nodes at once, and no lock may be lost.

Handshakes are limited by the CPU, so the lease leaves the clients as much time as they needed to connect in the first place.
It is at least 10 s.

Intended for LQ_TLS=1. LQ_STORM_CLIENTS sets the number of clients.
"""

import math
import os
import subprocess
import time

from tests.clients.c.librarycase import ClusterCase
from tests.support import lqprograms

CLIENTS = int(os.environ.get("LQ_STORM_CLIENTS") or 100)
IN_A_PROCESS = min(250, 1 + CLIENTS // 8)
KILL_AFTER = 0.32  # of the lease; just before the renewals, which are due after a third


def lease_for(seconds):
    """A client reports a loss 1 s before 98% of its lease has passed."""
    return max(10, math.ceil((seconds + 1) / (0.98 - KILL_AFTER)))


class Storm(ClusterCase):
    alone = True
    seconds = 240

    def gather(self, nodes, count):
        command = [lqprograms.find("LQ_CROWD"), ",".join("%s:%d" % node.client for node in nodes), str(count)]
        crowd = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1))
        self.addCleanup(crowd.kill)
        return crowd

    def test_no_lock_is_lost(self):
        leader, others = self.cluster.wait_for_leader(), self.cluster.followers()
        gathering = time.monotonic()
        crowds = [self.gather([leader, *others], min(IN_A_PROCESS, CLIENTS - first)) for first in range(0, CLIENTS, IN_A_PROCESS)]
        self.assertEqual({crowd.stdout.readline() for crowd in crowds}, {"ready\n"})
        began = time.monotonic()
        lease = lease_for(began - gathering)
        for crowd in crowds:
            crowd.stdin.write("%d\n" % lease)
        self.assertEqual({crowd.stdout.readline() for crowd in crowds}, {"kept\n"})
        self.assertGreater(len(os.listdir("/proc/%d/fd" % leader.pid)), CLIENTS, "they are not all at one node")
        time.sleep(max(0, began + KILL_AFTER * lease - time.monotonic()))
        leader.kill()
        released, lost, least_ms = zip(*(map(int, crowd.stdout.readline().split()) for crowd in crowds), strict=True)
        self.note("%d clients, %s TLS: at least %d ms were left of each %d s lease; CPU of the other nodes: %s" % (
            CLIENTS, "with" if "LOQUET_TLS_CA" in os.environ else "without", min(least_ms), lease,
            ", ".join("%.1f s" % node.cpu_seconds() for node in others)))
        self.assertEqual({"released": sum(released), "lost": sum(lost)}, {"released": CLIENTS, "lost": 0})
