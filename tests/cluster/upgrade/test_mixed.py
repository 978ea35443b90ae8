"""A cluster that stays mixed, and clients of one version in front of servers of the other."""

import itertools
import os

from tests.cluster.upgrade.upgradecase import BELOW_LEVEL_3, BELOW_TODAYS_LEVEL, RELEASES, TODAY, V0_1_0, Held, for_releases
from tests.support import lqwire
from tests.support.lqwait import wait_until

MIX = "hot=8,churn=8,poll=4,long=8,dying=2,burst=4,cancel=4,stranger=4,crowd=2"


class MixedCluster:
    """Each time another one of three is, or is not yet, of today's version."""

    options = ("--snapshot-entries=500", "--trailing-entries=100", "--segment-bytes=1M")

    def mix(self, *today):
        for node in self.nodes():
            if node.id in today:
                self.become(node, TODAY)
        return [node for node in self.nodes() if node.program == TODAY.loquetd]


@for_releases(RELEASES)
class Mixed(MixedCluster):
    def test_old_frames_at_each_node(self):
        """With each node as the leader, since it writes what all others read."""
        self.mix(2)
        for leader in self.nodes():
            self.cluster.transfer(leader)
            load = self.load(self.with_shared_locks(MIX), **{"keys": 64})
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


@for_releases(BELOW_TODAYS_LEVEL)
class Status(MixedCluster):
    def test_status_tells_the_level_while_an_old_node_leads(self):
        self.mix(2)
        self.cluster.transfer(self.cluster[1])
        self.assertIn("node 1 is not ready for feature level %d" % TODAY.level, self.command(TODAY, "status").stdout)


@for_releases(BELOW_LEVEL_3)
class Values(MixedCluster):
    def test_values_are_refused_until_the_level_is_raised(self):
        key, owner = self.key(), self.owner()
        for today in ((2,), (1, 3)):
            for node in self.mix(*today):
                answer = self.to(node).acquire_with(key, owner, b"v")
                self.assertEqual(answer, lqwire.not_done("V", lqwire.REASON_LEVEL, owner, key))
        self.raise_level()
        c = self.to(self.cluster.wait_for_leader())
        c.send(b"".join(lqwire.value_frame(key, owner, bytes(1024), 60_000, 60_000, limit=250) for owner in range(500)))
        self.assertEqual(c.look(key).waiters, 250)
        if self.release.level >= 2:  # its command line accepts the largest response with values
            done = self.command(self.release, "show", key.decode(), "--rows", "250")
            self.assertEqual(done.returncode, 0, done.stderr)


@for_releases([V0_1_0])
class Level1(MixedCluster):
    def test_new_frames_are_refused(self):
        """F 3, and nothing came of it; whatever else is on that connection goes on."""
        todays = self.mix(1, 3)
        for node, leader in itertools.product(todays, self.nodes()):
            self.cluster.transfer(leader)
            with lqwire.Connection(node.client) as c:
                self.assertEqual(c.probe().level, 1)
                c.send(lqwire.name_frame(b"somebody"))
                key, owner = self.key(), self.owner()
                refused = lqwire.REASON_LEVEL
                self.assertEqual(c.share(key, owner, limit=3), lqwire.not_done("S", refused, owner, key))
                self.assertEqual(c.share(key, owner, wait_ms=500), lqwire.not_done("S", refused, owner, key))
                token = self.grant(c, key)
                self.assertEqual(c.prolong(key, token, 5000), lqwire.not_done("L", refused, token, key))
                self.assertEqual(c.look(key), lqwire.not_done("W", refused, 0, key))
                self.assertIn(node.force(key, token), ((409, "level"), (503, "unavailable")))
                (holder,) = wait_until("it is applied", lambda: node.see("lock", key=key)["holding"])
                self.assertEqual((holder["token"], holder["name"], holder["held_ms"]), (str(token), None, None))
                self.assertReleased(c, key, token)


@for_releases(RELEASES)
class CommandLines:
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
        for version in (self.release, TODAY):
            self.check(version)
        for node in self.nodes():
            self.become(node, TODAY)
        self.check(self.release)
        self.raise_level()
        self.runs_once("job", *self.nodes())
        self.check(self.release)
        if self.release.level >= 2:
            self.check_admin_commands()

    def check_admin_commands(self):
        """The key and the backup have the record of a run, which the release does not know."""
        backup = os.path.join(self.cluster.folder, "backup")
        for words in (("show", "job"), ("why", "job"), ("locks",), ("snapshot", "save", backup)):
            done = self.command(self.release, *words)
            self.assertEqual(done.returncode, 0, (words, done.stdout, done.stderr))
        done = self.release.run("snapshot", "inspect", backup, nodes=self.nodes())
        self.assertEqual(done.returncode, 0, done.stderr)
