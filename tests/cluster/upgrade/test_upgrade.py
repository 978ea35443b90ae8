"""A rolling upgrade under load, node after node, and the same back again: no client of a node that is up notices it, and
what is held stays held."""

from tests.cluster.upgrade.upgradecase import ALL_KINDS, RELEASE, TODAY, Held, UpgradeCase, in_namespaces

MIX = "hot=12,churn=12,poll=4,long=4,burst=4,cancel=4,stranger=4," + ALL_KINDS
HELD = 3000


class Rolling:
    spread = True

    def order(self, leader_first):
        """The leader at the time when its turn comes."""
        left = self.nodes()
        while left:
            leader = self.cluster.wait_for_leader()
            fits = [node for node in left if (node is leader) == leader_first]
            node = (fits or left)[0]
            left.remove(node)
            yield node

    def roll(self, version, leader_first):
        load = self.load(MIX)
        for node in self.order(leader_first):
            self.become(node, version, load)
            self.works(RELEASE, *self.nodes())
            self.works(TODAY, *self.nodes())
        load.event("calm", within_s=2)
        case = self.judged(load)
        clients = {conn.client for conn in case.history.connections.values()}
        self.assertGreater(case.checked["connections"], len(clients), "nobody went elsewhere")

    def there_and_back(self, leader_first, *versions):
        held = Held(self.nodes()[0], HELD)
        for version in versions:
            self.roll(version, leader_first)
            if self.level == 5:
                self.refuses_runs(*self.nodes())
                self.refuses_links(*self.nodes())
            self.assertLevel(self.level)
            self.assertEqual(held.renew(self.nodes()[1]), [])
        self.assertEqual(held.release(self.nodes()[2]), [])
        for node in self.nodes():
            node.check_log()

    def test_leader_first(self):
        self.there_and_back(True, TODAY, RELEASE)


class Level7(Rolling, UpgradeCase):
    level = 7

    def test_leader_last_and_then_raised_under_load(self):
        self.there_and_back(False, TODAY, RELEASE)
        held = Held(self.nodes()[0], HELD)
        load = self.load(MIX)
        for node in self.nodes():
            self.become(node, TODAY, load)
        self.raise_level()
        load.wait_flowing()
        self.become(self.cluster.wait_for_leader(), TODAY, load)  # It replays the entries of both levels.
        self.works(RELEASE, *self.nodes())
        self.judged(load)
        self.assertEqual(held.release(self.nodes()[1]), [])

        node = self.nodes()[0]
        node.stop()
        node.program = RELEASE.loquetd
        node.spawn()
        self.assertNotEqual(node.wait(), 0)
        self.assertIn("was written by a later release", node.story())


@in_namespaces
class Level5(Rolling, UpgradeCase):
    data_of, level = "0.11.0", 5

    def test_leader_last(self):
        self.there_and_back(False, TODAY, RELEASE)

    def test_raised_under_load(self):
        """Runs and links are refused up to the raise, and served from then on, also on an open connection. Nobody else notices
        anything."""
        held = Held(self.nodes()[0], HELD)
        load = self.load(MIX)
        for node in self.nodes():
            self.become(node, TODAY, load)
        self.refuses_runs(*self.nodes())
        connections = [self.to(node) for node in self.nodes()]
        for c in connections:
            c.probe_level_3()
        self.raise_level()
        highest = self.levels()[0]["highest"]
        for c in connections:
            c.match(lambda answer: answer.op == "I" and answer.level == highest)
            self.assertEqual([answer.op for answer in c.chain([self.key(), self.key()], 1, self.random.randbytes(16))], ["A", "A"])
        load.wait_flowing()
        self.runs_once("nightly", *self.nodes())
        self.become(self.cluster.wait_for_leader(), TODAY, load)  # It replays the entries of both levels.
        self.works(RELEASE, *self.nodes())
        self.judged(load)
        self.assertEqual(held.release(self.nodes()[1]), [])
