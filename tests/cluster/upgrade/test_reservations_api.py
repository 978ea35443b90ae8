"""Reservations in the admin API of an upgraded cluster, and what released command lines make of its responses."""

from tests.cluster.upgrade.upgradecase import SINCE_0_2_0, TODAY, V0_4_0, for_releases
from tests.support import lqwire


@for_releases([V0_4_0])
class ReservationsApi:
    def test_they_need_level_5_and_released_commands_still_work(self):
        for node in self.nodes():
            self.become(node, TODAY)
        status, body = node.reserve("frozen", reason="freeze")
        self.assertEqual((status, body["error"]), (409, "level"))
        self.assertEqual(node.see("reservations")["total"], 0)
        self.raise_level()
        with lqwire.Connection(node.client) as c:
            c.send(lqwire.pool_frame(b"gpus", 1, b"a" * 16, [b"a", b"b", b"c"], count=2, lease_ms=200_000))
            self.assertEqual(c.receive().op, "J")
            self.assertEqual([node.reserve("gpus", reason="fan", item="a")[0], node.reserve("frozen", reason="freeze")[0]], [200, 200])
            self.queue(c, b"frozen", wait=200)
            for release in SINCE_0_2_0:
                for words in (("locks",), ("locks", "--waiting"), ("show", "gpus"), ("show", "frozen"), ("why", "gpus")):
                    done = self.command(release, *words)
                    self.assertEqual((done.returncode, done.stderr), (0, ""), (release.name, words, done.stdout))
                self.assertIn("no loss is in the history", self.command(release, "why", "frozen").stdout)
            self.assertIn("gpus", self.command(V0_4_0, "locks").stdout)
