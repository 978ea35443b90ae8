"""A member that knows only the first form of the hello, as release 0.1.0 does, made of plain sockets: nodes link with it
in its form, at once and for good."""

import struct
import time

from tests.support import lqcase
from tests.support.clustercase import ClusterCase
from tests.support.lqcluster import Cluster
from tests.support.lqports import Listener
from tests.support.lqwait import wait_until

BLANK = 1
HELLO = struct.Struct(">4sBBHQIIQ")
PING = struct.pack(">IB3xQQQ", 28, 11, 0, 0, 0)


class OldPeer(Listener):
    """Listens at the address of a node that is not started, and is blank for ever."""

    def __init__(self, node):
        self.node, self.refused, self.links, self.ended = node, 0, [], 0
        super().__init__(self.greet, node.peer)

    def greet(self, sock):
        with sock:
            body = sock.recv(4096)[4:]
            if len(body) != HELLO.size or body[4] != 1:
                self.refused += 1
                return
            _, _, _, _, cluster, sender, _, _ = HELLO.unpack(body)
            answer = HELLO.pack(b"LQND", 1, BLANK, 0, cluster, self.node.id, sender, 77)
            sock.sendall(struct.pack(">I", len(answer)) + answer)
            self.links.append(sender)
            self.talk(sock)
            self.ended += 1

    def talk(self, sock):
        sock.settimeout(0.1)
        try:
            while True:
                sock.sendall(PING)
                try:
                    if not sock.recv(1 << 16):
                        return
                except TimeoutError:
                    pass
        except OSError:
            return


class OldHello(ClusterCase):
    def setUp(self):
        lqcase.LoquetCase.setUp(self)
        self.cluster = Cluster(3)
        self.addCleanup(self.cluster.kill)
        self.old = self.enterContext(OldPeer(self.cluster[3]))

    def test_a_cluster_is_founded_with_it(self):
        nodes = [self.cluster[1], self.cluster[2]]
        began = time.monotonic()
        for node in nodes:
            node.start()
        wait_until("both are linked with it", lambda: sorted(self.old.links) == [1, 2], 20)
        for node in nodes:
            node.wait_ready()
        self.assertLess(time.monotonic() - began, 15)
        wait_until("both have asked it again", lambda: self.old.refused == 4, 20)
        self.settle(self.to(nodes[0]))
        self.assertEqual((self.old.ended, len(self.old.links)), (0, 2))
        for node in nodes:
            for sign in ("link down", "cannot reach a node\" node=3", "process is gone", "node is gone"):
                self.assertNotIn(sign, node.story(200))
