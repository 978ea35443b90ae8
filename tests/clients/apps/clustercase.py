"""The fixture of applications that run on a cluster of three."""

import socket

from tests.clients.apps.appcase import TIMEOUT, AppCase
from tests.support import lqprograms, lqwire
from tests.support.lqcluster import Cluster
from tests.support.lqprocess import run


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def connections_to(node):
    return run("ss", "-Htn", "state", "established", f"sport = :{node.client[1]}").count("\n")


class ClusterCase(AppCase):
    starts_server = False
    seconds = 300

    def connect_servers(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.kill)
        self.cluster.start()
        return [node.client for node in self.cluster.running()]

    def look_at(self, key):
        with lqwire.Connection(self.cluster.wait_for_leader().client, patience=TIMEOUT) as connection:
            return connection.look(key)

    def elect_busiest_node(self):
        """Returns a leader whose death also costs clients their connections."""
        leader = max(self.cluster.running(), key=connections_to)
        self.cluster.transfer(leader)
        return leader

    def force_release(self, key):
        admin = "%s:%d" % self.cluster.wait_for_leader().admin
        variables = {**self.environment, "LOQUET_CONFIG": "/dev/null", "LOQUET_ADMIN": admin}
        run(lqprograms.find("LOQUET"), "force-release", "--yes", key, env=variables)
