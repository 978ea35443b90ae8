"""Tests that an unknown outcome can occur without any fault. A client that reads its grant after its wait deadline
releases the lock and reports an unknown outcome, as docs/internals/protocol.md requires. This can happen at any time, not only
shortly after a restart.
"""

import os
import signal
import subprocess
import time

from tests.cluster.upgrade.upgradecase import RELEASE, TODAY, UpgradeCase
from tests.support.lqwait import wait_until

WAIT_S = 3
EXIT_UNKNOWN = 70


class LateGrant(UpgradeCase):
    def start_waiter(self, version, node, key):
        command = [version.loquet, "acquire", "--wait", str(WAIT_S), "--lease", "60", key]
        environment = {"LOQUET_ENDPOINTS": "%s:%d" % node.client}
        waiter = self.enterContext(subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.addCleanup(waiter.kill)
        return waiter

    def test_is_unknown_and_released_in_a_healthy_cluster(self):
        """A grant is late only if it is made within one round trip of the wait deadline. The test forces a late
        grant by pausing each client until after its deadline."""
        node = self.cluster.wait_for_leader()
        c, waiters = self.to(node), {}
        for version in (RELEASE, TODAY):
            key = self.key()
            token = self.grant(c, key)
            waiters[key] = self.start_waiter(version, node, key)
            wait_until("the client is queued", lambda: node.status()["table"]["waiters"] == 1)
            waiters[key].send_signal(signal.SIGSTOP)
            os.waitpid(waiters[key].pid, os.WUNTRACED)
            self.assertReleased(c, key, token)
            self.assertHeld(c, key, "the waiter was not granted the lock")
        time.sleep(WAIT_S)
        for key, waiter in waiters.items():
            waiter.send_signal(signal.SIGCONT)
            out, err = waiter.communicate(timeout=20)
            self.assertEqual((waiter.returncode, out), (EXIT_UNKNOWN, ""), err)
            self.assertIn("the grant came too late", err)
            self.grant(c, key, wait=10)
