"""Base class for cluster tests that use the operator's tools: the CLI, backup and restore."""

import json
import os

from tests.support import lqprograms, lqserver, lqwire
from tests.support.clustercase import ClusterCase
from tests.support.lqprocess import run
from tests.support.lqwait import wait_until

F_QUARANTINE = 6


class OperatorCase(ClusterCase):
    def loquet(self, nodes, *words, code=0):
        return self.run_cli("--admin", ",".join("%s:%d" % node.admin for node in nodes), *words, code=code)

    def run_cli(self, *words, code=0):
        return json.loads(run(lqprograms.find("LOQUET"), "--json", "--config=/dev/null", *words, status=code, timeout=120))

    def save(self, *nodes, name="backup"):
        return self.loquet(nodes, "snapshot", "save", os.path.join(self.cluster.folder, name))

    def restore(self, saved, node_id, *options):
        """Restores a backup into a new node. Returns the node, not yet started, and the command's output."""
        node = self.cluster.add_node(node_id).configure()
        status, said = self.run_offline(
            "--restore", saved["file"], "--to", node.data_dir, "--node-id=%d" % node_id, "--peer=" + node.peer_text, *options
        )
        self.assertEqual(status, 0, said)
        return node, said

    def run_offline(self, *words):
        status, out, err = lqserver.run_to_exit(*words, timeout=60)
        return status, out + err

    def wait_for_quarantine(self, node):
        """Waits until the node reports a quarantine, and returns the quarantine section of its status."""
        return wait_until("the cluster is in quarantine", lambda: (found := node.status()["quarantine"])["active"] and found)

    def end_quarantine(self, node, *options):
        self.loquet([node], "cluster", "end-quarantine", *options)
        return node.wait_ready()

    def assertUnavailable(self, node, key):
        """Asserts that an acquire is refused because of the quarantine."""
        owner, c = self.owner(), self.to(node)
        c.probe_level_3()
        self.assertEqual(c.share(key, owner), lqwire.not_done("S", F_QUARANTINE, owner, key))
