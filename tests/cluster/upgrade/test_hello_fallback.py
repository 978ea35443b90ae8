"""Tests a cluster that is upgraded but whose feature level is not yet raised. A proxy can make its healthy nodes
fall back to version 1 of the peer HELLO message."""

import struct

from tests.cluster.upgrade.upgradecase import TODAY, V0_1_0, V0_2_0, UpgradeCase
from tests.support.lqports import free_port
from tests.support.lqproxy import Proxy
from tests.support.lqwait import wait_until

HELLO_HEAD = struct.Struct(">I4sB3xQII")  # length, magic, version, cluster, from, to


class PeerProxy(Proxy):
    """A proxy on a node's peer address. While `drops` is set, it closes the connection after reading a HELLO in the
    newer format.
    """

    passes_half_close = True

    def __init__(self, address):
        super().__init__(("127.0.0.1", free_port()), address)
        self.drops = False
        self.pairs = {}  # connection -> its two nodes if it began with the older HELLO format, otherwise None
        self.first_form_links = set()  # node pairs whose link was established with the older HELLO format

    def change(self, client, direction, data):
        if direction == "up" and client not in self.pairs:
            _, _, version, _, *pair = HELLO_HEAD.unpack_from(data)
            if self.drops and version == 2:
                raise ConnectionAbortedError()
            self.pairs[client] = frozenset(pair) if version == 1 else None
        elif direction == "up" and self.pairs[client] and b"LQNR" not in data:
            self.first_form_links.add(self.pairs[client])
        return data

    def cut(self):
        self.first_form_links.clear()
        super().cut()


class Fallback(UpgradeCase):
    release = V0_1_0

    def prepare(self, node):
        super().prepare(node)
        node.proxy = self.enterContext(PeerProxy(node.peer))
        node.extra.append("--peer-listen=%s:%d" % node.proxy.target)

    def wait_while_all_run(self, what, holds):
        def is_done():
            for node in self.nodes():
                self.assertTrue(node.running(), node.story())
            return holds()

        wait_until(what, is_done)

    def test_healthy_nodes_keep_running(self):
        """Two nodes are started and killed again before they reach any peer. Afterwards, such a node reports different
        content in version 1 and version 2 of its HELLO. When the node falls back to version 1, a peer that runs release
        0.2.0 mistakes the difference for a disk rollback.
        """
        one, two, released = self.nodes()
        self.cluster.stop()
        one.program, two.program, released.program = TODAY.loquetd, TODAY.loquetd, V0_2_0.loquetd
        for node in (one, two):
            node.start()
            wait_until("its boot number is durable", lambda: (node.status() or {}).get("boot"))
            node.kill()
        self.cluster.start()
        wait_until("all links use version 2", lambda: not released.see("status")["level"]["not_ready"])

        for node in self.nodes():
            node.proxy.drops = True
        for node in self.nodes():
            node.proxy.cut()
        self.wait_while_all_run(
            "the nodes of this release link with version 1",
            lambda: any({one.id, two.id} in node.proxy.first_form_links for node in (one, two)),
        )
        self.wait_while_all_run("0.2.0 refuses a healthy node", lambda: "is an old copy" in released.story(200))

        for node in self.nodes():
            node.proxy.drops = False
        self.wait_while_all_run("0.2.0 accepts both again", lambda: not released.see("status")["level"]["not_ready"])
        self.works(TODAY, *self.nodes())
