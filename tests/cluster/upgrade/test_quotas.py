"""Quotas in an upgraded cluster, and released clients that meet them."""

from tests.cluster.upgrade.upgradecase import BELOW_LEVEL_3, TODAY, for_releases
from tests.support import lqadmin, lqwire
from tests.support.lqwait import wait_until


@for_releases(BELOW_LEVEL_3)
class Quotas:
    def test_the_lock_quota_is_reported_until_the_level_is_raised(self):
        for node in self.nodes():
            node.options.append("--lock-quota=127.0.0.1=2")
            self.become(node, TODAY)
        first = self.nodes()[0]
        self.assertIsNotNone(first.wait_for_log(lambda pairs: pairs["msg"].startswith("--lock-quota is not enforced"), lqadmin.PATIENCE))
        wait_until("status reports it", lambda: "lock_quota is set but not enforced" in self.command(TODAY, "status").stdout)
        with lqwire.Connection(first.client) as c:
            tokens = {key: self.grant(c, key, wait=30, lease=255) for key in (b"a", b"b", b"c")}
            for key, token in tokens.items():
                self.assertReleased(c, key, token)
            self.raise_level()
            self.assertNotIn("lock_quota", self.command(TODAY, "status").stdout)
            for key in (b"a", b"b"):
                self.grant(c, key, wait=30, lease=255)
        done = self.release.run("acquire", "--wait", "30", "c", nodes=[first])
        self.assertEqual(done.returncode, 75, done.stderr)
        self.assertIn("limit", done.stderr)

    def test_a_released_client_at_the_connection_quota(self):
        """0.1.0 starts with the acquire, which is busy. Later releases start with a ping, and try another node."""
        first, pings = self.nodes()[0], self.release.level >= 2
        first.options.append("--connection-quota=1")
        self.become(first, TODAY)
        with lqwire.Connection(first.client) as c:
            c.ping()
            # The server waits only a second for the first frame, which a busy machine may miss.
            definite = 69 if pings else 75
            wait_until("the failure is definite", lambda: self.release.run("acquire", "job", nodes=[first]).returncode == definite)
            self.assertEqual(first.status()["table"]["keys"], 0)
            if pings:
                done = self.release.run("run", "--wait", "30", "job", "--", "true", nodes=self.nodes()[:2])
                self.assertEqual(done.returncode, 0, done.stderr)
