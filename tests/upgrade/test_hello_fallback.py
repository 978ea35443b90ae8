"""Tests a cluster that is upgraded but whose feature level is not yet raised. A proxy can make its healthy nodes
fall back to version 1 of the peer HELLO message."""

import contextlib
import socket
import struct
import threading

from upgradecase import TODAY, V0_1_0, V0_2_0, UpgradeCase, wait_until

from lqcluster import free_port

HELLO_HEAD = struct.Struct(">I4sB3xQII")  # length, magic, version, cluster, from, to


class PeerProxy:
    """A proxy on a node's peer address. While `drops` is set, it closes the connection after reading a HELLO in the
    newer format.
    """

    def __init__(self, address):
        self.backend = ("127.0.0.1", free_port())
        self.drops = False
        self.first_form_links = set()  # node pairs whose link was established with the older HELLO format
        self.sockets = []
        self.listener = socket.create_server(address)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, near):
        with near, contextlib.suppress(OSError, struct.error):
            hello = near.recv(4096)
            _, _, version, _, *pair = HELLO_HEAD.unpack_from(hello)
            if self.drops and version == 2:
                return
            with socket.create_connection(self.backend) as far:
                self.sockets += [near, far]
                far.sendall(hello)
                threading.Thread(target=self.carry, args=(far, near), daemon=True).start()
                self.carry(near, far, frozenset(pair) if version == 1 else None)

    def carry(self, source, sink, pair=None):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                if pair is not None and b"LQNR" not in data:
                    self.first_form_links.add(pair)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)

    def cut(self):
        self.first_form_links.clear()
        for sock in list(self.sockets):
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.cut()


class Fallback(UpgradeCase):
    release = V0_1_0

    def prepare(self, node):
        super().prepare(node)
        node.proxy = PeerProxy(node.peer)
        self.addCleanup(node.proxy.close)
        node.extra.append("--peer-listen=%s:%d" % node.proxy.backend)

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
