"""Peers whose release is too old, made of plain sockets."""

import socket
import struct

from tests.support.clustercase import ClusterCase
from tests.support.lqwait import WAIT_SECONDS, wait_until

TOO_OLD = 8


def hello(level, cluster, sender, to):
    """A boot number of 1 would show a rolled-back disk, if a current release sent it."""
    if level == 1:
        body = struct.pack(">4sBBHQIIQ", b"LQND", 1, 0, 0, cluster, sender, to, 1)
    else:
        body = struct.pack(">4sBBBBQIIQQQQQ", b"LQND", 2, 0, level, 0, cluster, sender, to, 1, 0, 1, 0, 0)
    return struct.pack(">I", len(body)) + body


class OldPeers(ClusterCase):
    def test_they_are_refused_as_too_old_and_named(self):
        node = self.cluster[1]
        self.cluster[2].kill()
        self.cluster[3].kill()
        node.kill()
        node.start()
        before = wait_until("a status", node.status)
        cluster = int(before["cluster_id"], 16)
        for sender, level in (2, 1), (3, 4):
            with socket.create_connection(node.peer, WAIT_SECONDS) as sock, sock.makefile("rb") as answer:
                sock.sendall(hello(level, cluster, sender, node.id))
                self.assertEqual(answer.read(), struct.pack(">I4sBBHQ", 16, b"LQNR", 2, TOO_OLD, 0, cluster))
        after = node.status()
        self.assertEqual((after["term"], after["log"]["last_index"]), (before["term"], before["log"]["last_index"]))
        self.assertIn("the release of node 2, 3 is too old for this one: install this release on all nodes", after["not_ready"])
        self.cluster[2].start()
        node.wait_ready()
