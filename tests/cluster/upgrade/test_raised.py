"""A cluster whose level an operator raises when all its nodes were upgraded: what works from then on, and how the released
program is kept away from it."""

import hashlib
import os

from tests.cluster.upgrade.upgradecase import BELOW_TODAYS_LEVEL, RELEASES, TODAY, Held, for_releases
from tests.support import lqwire

HOUR_MS = 3600 * 1000


def contents(folder):
    """Of all files but the lock, in which the process writes who it is."""
    found = {}
    for name in sorted(os.listdir(folder)):
        if name != "lock":
            with open(os.path.join(folder, name), "rb") as file:
                found[name] = hashlib.sha256(file.read()).hexdigest()
    return found


@for_releases(BELOW_TODAYS_LEVEL)
class Raised:
    def upgrade(self):
        for node in self.nodes():
            self.become(node, TODAY)

    def speaks_new_frames(self, node):
        with lqwire.Connection(node.client) as c:
            self.assertEqual(c.probe().level, 2)  # the highest that this probe's clients know
            c.send(lqwire.name_frame(b"web-3/4711 deploy"))
            key, tokens = self.key(), []
            for _ in range(3):
                answer = c.share(key, self.owner(), lease_ms=HOUR_MS, limit=3)
                self.assertEqual(answer.op, "A")
                tokens.append(answer.token)
            self.assertEqual(c.share(key, self.owner(), limit=3).op, "T")
            told = c.look(key, 2)
            self.assertEqual((told.holders, told.limit), (3, 3))
            self.assertEqual(told.name.partition(b" ")[2], b"web-3/4711 deploy")
            self.assertGreater(told.left, HOUR_MS - 60000)
            for token in tokens:
                self.assertEqual(c.prolong(key, token), lqwire.renewed(key, token))
                self.assertReleased(c, key, token)

    def test_raised_under_load(self):
        """Clients that want more are refused up to then, and served from then on; nobody else notices anything."""
        held = Held(self.nodes()[0], 1000)
        load = self.load("hot=8,churn=8,long=4,cancel=4,reader=8,slots=6")
        for node in self.nodes():
            self.become(node, TODAY, load)
            if node is not self.nodes()[-1]:
                self.assertEqual(self.command(TODAY, "cluster", "raise").returncode, 78)
            self.works(self.release, node)
            self.refuses_runs(*self.nodes())
        self.raise_level()
        load.wait_flowing()
        self.runs_once("nightly", *self.nodes())
        for node in self.nodes():
            self.speaks_new_frames(node)
            self.works(self.release, node)
        case = self.judged(load)
        self.assertGreater(sum(look.outcome == "W" for look in case.history.looks), 0)
        self.assertEqual(held.release(self.nodes()[1]), [])

    def test_the_released_program_is_refused_on_that_data(self):
        """In words, and it changes nothing."""
        self.upgrade()
        self.raise_level()
        node = self.nodes()[1]
        held = Held(node, 100)
        node.stop()
        before = contents(node.data_dir)
        status, _, err = self.run_released(node)
        self.assertNotIn(status, (0, None), err)
        self.assertIn("level=error", err)
        if self.release.level >= 2:
            self.assertIn("later release of loquetd", err)
        self.assertEqual(contents(node.data_dir), before)
        node.start().wait_ready()
        self.assertEqual(held.release(node), [])

    def test_a_late_standby(self):
        """Of the released version: the others refuse it. As today's it is let in."""
        self.upgrade()
        self.raise_level()
        self.runs_once("nightly", self.nodes()[0])
        late = self.cluster.add_node(4)
        leader = self.cluster.wait_for_leader()
        late.configure("--cluster-id=%s" % leader.status()["cluster_id"])
        self.change("POST", "/v1/members", {"node": 4, "address": late.peer_text})
        late.program = self.release.loquetd
        late.start()
        refused = leader.wait_for_log(lambda pairs: "4" in (pairs.get("peer"), pairs.get("node")) and "why" in pairs, 20)
        self.assertIsNotNone(refused, leader.story() + late.story())
        self.assertFalse(late.is_ready())
        self.assertEqual(len(leader.status()["members"]), 4)
        self.become_ready(late)

    def become_ready(self, late):
        late.kill()
        late.program = TODAY.loquetd
        late.start().wait_ready()
        self.speaks_new_frames(late)
        done = self.once_per_day("nightly", late)
        self.assertEqual((done.returncode, done.stdout), (0, ""), done.stderr)


@for_releases(BELOW_TODAYS_LEVEL)
class ShortLog(Raised):
    """The same where the entry that raised the level is in a snapshot soon."""

    options = ("--snapshot-entries=100", "--trailing-entries=10")


@for_releases(RELEASES[:1])
class EveryRelease:
    def test_locks_survive_each_upgrade_and_raise(self):
        held = []
        for version in (*RELEASES[1:], TODAY):
            held.append(Held(self.nodes()[0], 100))
            for node in self.nodes():
                self.become(node, version)
            self.raise_level(version)
        for locks in held:
            self.assertEqual(locks.release(self.nodes()[1]), [])
