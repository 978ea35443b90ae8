"""Values in a cluster: through failovers, restarts, snapshots and backups."""

import base64
import os

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.support import lqwire
from tests.support.lqcluster import Node
from tests.support.lqwait import wait_until

LONG_MS = 250_000
BINARY = bytes(range(256)) * 4


def value_of(client):
    return base64.b64decode(client["value_base64"]) if "value_base64" in client else client.get("value", "").encode()


def values(node, key):
    """The values of the key's holders, and those of its waiters."""
    lock = node.see("lock", key=key)
    return [[value_of(client) for client in lock[part]] for part in ("holding", "queue")]


class Values(OperatorCase):
    options = ("--snapshot-entries=16", "--trailing-entries=0", "--election-ms=1000")

    def take(self, node):
        """Holds and waits for two keys through `node`. Returns the connection and the exclusive holder's token."""
        c = self.to(node)
        token = c.acquire_with(b"one", 1, BINARY, lease_ms=LONG_MS).token
        c.send(lqwire.value_frame(b"one", 2, b"next", LONG_MS, LONG_MS))
        for value in (b"a", b"", b"\0\n"):
            self.assertEqual(c.acquire_with(b"shared", self.owner(), value, lease_ms=LONG_MS, limit=3).op, "A")
        return c, token

    def assertValues(self, node, one):
        expected = [one, [[b"a", b"", b"\0\n"], []]]
        wait_until("node %d has the values" % node.id, lambda: [values(node, key) for key in ("one", "shared")] == expected)

    def test_a_snapshot_a_failover_and_a_restart(self):
        leader, (entry, late) = self.cluster.wait_for_leader(), self.cluster.followers()
        late.kill()
        c, token = self.take(entry)
        taken = leader.status()["log"]["last_index"]
        wait_until("the log is compacted", lambda: self.settle(c) or leader.status()["log"]["first_index"] > taken)
        late.start().wait_ready()
        self.assertValues(late, [[BINARY], [b"next"]])
        self.assertEqual(late.see("history", key="one")["gaps"][0]["reason"], "snapshot")

        self.cluster.transfer(late)
        leader.kill()
        self.assertReleased(self.to(late), b"one", token)
        self.assertGrantedTo(c, b"one", 2)
        for node in (entry, late):
            node.kill()
        self.cluster.start()
        for node in self.cluster.running():
            self.assertValues(node, [[b"next"], []])

    def test_restore_and_recovery(self):
        leader = self.cluster.wait_for_leader()
        self.take(leader)
        saved = self.save(leader)
        for node in self.cluster.running():
            node.kill()
        recovered = Node(leader.id, os.path.join(self.cluster.folder, "recovered"))
        self.addCleanup(recovered.kill)
        self.assertEqual(self.run_offline("--inspect", leader.data_dir)[0], 0)
        status, said = self.run_offline(
            "--recover", leader.data_dir, "--to", recovered.data_dir, "--node-id=%d" % leader.id, "--peer=" + recovered.peer_text
        )
        self.assertEqual(status, 0, said)
        for node in (recovered.configure(), self.restore(saved, 4)[0]):
            self.wait_for_quarantine(node.start())
            self.assertValues(node, [[BINARY], []])
            node.kill()
