"""A cluster that stays mixed, and clients of one version in front of servers of the other."""

import os

from tests.cluster.upgrade.upgradecase import ALL_KINDS, RELEASE, TODAY, Held, UpgradeCase
from tests.support.lqwait import wait_until

MIX = "hot=8,churn=8,poll=4,long=8,dying=2,burst=4,cancel=4,stranger=4,crowd=2," + ALL_KINDS


class Mixed(UpgradeCase):
    """Each time another one of three is, or is not yet, of today's version."""

    options = ("--snapshot-entries=500", "--trailing-entries=100", "--segment-bytes=1M")

    def mix(self, *today):
        for node in self.nodes():
            if node.id in today:
                self.become(node, TODAY)

    def test_load_at_each_node(self):
        """With each node as the leader, since it writes what all others read."""
        self.mix(2)
        for leader in self.nodes():
            self.cluster.transfer(leader)
            load = self.load(MIX, keys=64)
            load.wait_flowing(1 << 18)
            self.judged(load)

    def test_a_node_that_lags_far_behind(self):
        """Snapshots go either way."""
        self.mix(1)
        for late in self.nodes()[:2]:
            last = late.status()["log"]["last_index"]
            late.stop()
            leader = self.cluster.wait_for_leader()
            held = Held(leader, 500)
            load = self.load("churn=32", [node for node in self.nodes() if node is not late], rate=4000)
            wait_until("its log begins later", lambda: self.cluster.leader().status()["log"]["first_index"] > last + 1)
            self.judged(load)
            late.start().wait_ready()
            self.cluster.transfer(late)
            self.assertEqual(held.release(late), [])


class CommandLines(UpgradeCase):
    """Scripts that were written for one version, in front of the other."""

    def check(self, version):
        nodes = self.nodes()

        def run(*arguments):
            done = version.run(*arguments, nodes=nodes)
            return done.returncode, done.stdout.strip()

        status, token = run("acquire", "--lease", "60", "job")
        self.assertEqual(status, 0)
        self.assertEqual(run("acquire", "--lease=30", "job")[0], 75)
        self.assertEqual(run("acquire", "--lease=30", "--wait", "1", "job")[0], 75)
        self.assertEqual(run("renew", "--lease", "60", "job", token)[0], 0)
        self.assertEqual(run("release", "job", token)[0], 0)
        self.assertNotEqual(run("release", "job", token)[0], 0)
        self.assertEqual(run("run", "job", "--", "sh", "-c", "exit 7")[0], 7)
        status = version.run("status", "--admin", ",".join("%s:%d" % node.admin for node in nodes), nodes=nodes)
        self.assertEqual(status.returncode, 0, status.stdout + status.stderr)

    def test_either_in_front_of_either(self):
        for version in (RELEASE, TODAY):
            self.check(version)
        for node in self.nodes():
            self.become(node, TODAY)
        self.check(RELEASE)
        self.runs_once("job", *self.nodes())
        self.check_admin_commands()

    def check_admin_commands(self):
        backup = os.path.join(self.cluster.folder, "backup")
        for words in (("show", "job"), ("why", "job"), ("locks",), ("snapshot", "save", backup)):
            done = self.command(RELEASE, *words)
            self.assertEqual(done.returncode, 0, (words, done.stdout, done.stderr))
        done = RELEASE.run("snapshot", "inspect", backup, nodes=self.nodes())
        self.assertEqual(done.returncode, 0, done.stderr)
