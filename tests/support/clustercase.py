"""The ground of the tests here: a cluster per class, or per test, and the small steps that tests of clusters take."""

from tests.support import lqcase, lqwire
from tests.support.lqcluster import Cluster
from tests.support.lqwait import wait_until


class ClusterCase(lqcase.LoquetCase):
    """`self.cluster` is of three nodes, ready, new for each test. Connections name their node."""

    starts_server = False
    n_nodes = 3
    options = ()
    parent = None

    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self.n_nodes, self.options, self.prepare, self.parent)
        self.addCleanup(self.cluster.kill)
        self.start_cluster()

    def start_cluster(self):
        self.cluster.start()

    def prepare(self, node):
        """May change a node before its first start."""

    def to(self, node, **kwargs):
        c = lqwire.Connection(node.client, **kwargs)
        self.addCleanup(c.close)
        return c

    def held(self, node, key):
        """Whether an acquire through that node says that the key is held; if it is granted, it is released again."""
        with lqwire.Connection(node.client) as c:
            owner = self.owner()
            answer = c.acquire(key, owner)
            if answer.op == "A":
                self.assertReleased(c, key, answer.token)
                return False
            self.assertEqual(answer, lqwire.timed_out(key, owner))
            return True

    def change(self, method, path, body=None):
        """Asks the current leader until it is done, as `loquet member` does."""
        def done():
            leader = self.cluster.leader()
            if leader is None:
                return False
            status, answer = leader.ask(method, path, body)
            self.assertIn(status, (0, 200, 202, 409), answer)
            return status == 200

        wait_until("%s %s %s" % (method, path, body), done, 60)
