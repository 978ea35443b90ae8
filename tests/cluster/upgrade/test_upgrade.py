"""A rolling upgrade under load, node after node, and the same back again: no client of a node that is up notices it, and
what is held stays held."""

from tests.cluster.upgrade.upgradecase import RELEASES, TODAY, Held, for_releases

MIX = "hot=12,churn=12,poll=4,long=4,burst=4,cancel=4,stranger=4"
HELD = 3000


class RollingSteps:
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
        load = self.load(self.with_shared_locks(MIX))
        for node in self.order(leader_first):
            self.become(node, version, load)
            self.works(self.release, *self.nodes())
            self.works(TODAY, *self.nodes())
        load.event("calm", within_s=2)
        case = self.judged(load)
        clients = {conn.client for conn in case.history.connections.values()}
        self.assertGreater(case.checked["connections"], len(clients), "nobody went elsewhere")

    def there_and_back(self, leader_first, *versions):
        held = Held(self.nodes()[0], HELD)
        for version in versions:
            self.roll(version, leader_first)
            if self.release.level < 6:  # The next step shows that the request has left nothing in the log.
                self.refuses_runs(*self.nodes())
            self.assertEqual(held.renew(self.nodes()[1]), [])
        self.assertEqual(held.release(self.nodes()[2]), [])
        for node in self.nodes():
            node.check_log()


@for_releases(RELEASES)
class Rolling(RollingSteps):
    def test_leader_first(self):
        self.there_and_back(True, TODAY, self.release)

    def test_leader_last(self):
        self.there_and_back(False, TODAY, self.release)


@for_releases([release for release in RELEASES if release.level == TODAY.level])
class Return(RollingSteps):
    def prepare(self, node):
        node.program = TODAY.loquetd

    def test_a_cluster_that_todays_version_created(self):
        self.raise_level()
        self.there_and_back(False, self.release, TODAY)
