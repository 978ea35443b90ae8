"""The ground of the tests of the library: lq_users, many threads with one blocking client, in front of a cluster."""

from tests.cluster.scenarios.load import Load
from tests.support import lqprograms
from tests.support.clustercase import ClusterCase
from tests.support.lqproxy import Proxy


class LibraryLoad(Load):
    """lq_users instead of the driver of the judge. Its threads are of node 0, since the library goes where it likes:
    each fault excuses failures of theirs while it lasts, and for a little longer."""

    def command(self, nodes, mix, seed, name, options):
        endpoints = ",".join("%s:%d" % address for address in nodes)
        users = lqprograms.find("LQ_USERS")
        return [users, "--endpoints", endpoints, "--out", self.out, "--threads", str(mix), "--seed", str(seed)]

    def fault(self, what, *nodes):
        number = super().fault(what, *nodes)
        self.events[-1]["nodes"].append(0)
        return number


class LibraryCase(ClusterCase):
    """`self.relays`: one in front of each node, which the library talks to."""

    def setUp(self):
        super().setUp()
        self.relays = {number: self.enterContext(Proxy(node.client)) for number, node in self.cluster.nodes.items()}

    def work(self, threads=28):
        addresses = [relay.address for relay in self.relays.values()]
        return LibraryLoad(self.cluster.folder, addresses, threads, self.random.getrandbits(32))
