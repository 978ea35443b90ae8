"""Hosts that vanish without a word (no FIN, no RST): noticed within 15 seconds. Two network namespaces made here, a
cable between them, and the cable is cut. Needs root; otherwise a note says that it was left out."""

import contextlib
import ctypes
import os
import time

from tests.support import lqwire
from tests.support.lqcase import LoquetCase, notes, sleep_until
from tests.support.lqprocess import run
from tests.support.lqserver import Server

WITHIN = 15.0
PORT = 7311  # free: the namespace is ours alone

_libc = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNET = 0x40000000


@contextlib.contextmanager
def inside(namespace):
    """Sockets made in here belong to that network namespace."""
    with open("/proc/self/ns/net") as home, open("/run/netns/" + namespace) as there:
        if _libc.setns(there.fileno(), CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "setns")
        try:
            yield
        finally:
            if _libc.setns(home.fileno(), CLONE_NEWNET) != 0:
                os._exit(1)  # nothing that follows would be what it seems


class VanishedHost(LoquetCase):
    spread = first = True
    starts_server = False
    near, far = "10.77.0.1", "10.77.0.2"

    def make_network(self):
        names = ["lq-%s-%d" % (side, os.getpid()) for side in ("near", "far")]
        for name in names:
            run("ip", "netns", "add", name)
            self.addCleanup(run, "ip", "netns", "del", name)
        run("ip", "-n", names[0], "link", "add", "cable", "type", "veth", "peer", "name", "cable", "netns", names[1])
        for name, address in zip(names, (self.near, self.far)):
            run("ip", "-n", name, "addr", "add", address + "/24", "dev", "cable")
            run("ip", "-n", name, "link", "set", "cable", "up")
            run("ip", "-n", name, "link", "set", "lo", "up")
        return names

    def start_near(self, what):
        """(near, far, server): a server on the near side of a cable of its own. Needs root; `what` is tested with it."""
        if os.geteuid() != 0:
            notes.append("not root: %s were not tested" % what)
            self.skipTest("not root")
        near, far = self.make_network()
        server = self.enterContext(Server("--insecure", listen="%s:%d" % (self.near, PORT), prefix=("ip", "netns", "exec", near)))
        return near, far, server

    def connect_from(self, namespace, address):
        with inside(namespace):
            c = lqwire.Connection(address)
        self.addCleanup(c.close)
        return c

    def test_a_vanished_waiter_is_not_handed_the_lock(self):
        near, far, server = self.start_near("vanished hosts")
        key = self.key()
        holder = self.connect_from(near, server.address)
        idle = self.connect_from(far, server.address)
        vanished = self.connect_from(far, server.address)
        second = self.connect_from(near, server.address)
        told_late = self.connect_from(far, server.address)  # an answer is on its way to it when nobody is there
        token = self.grant(holder, key, lease=255)
        idle.ping()
        self.queue(vanished, key, wait=255)
        owner = self.queue(second, key, wait=255)
        self.queue(told_late, key, wait=1)
        run("ip", "-n", far, "link", "set", "cable", "down")
        cut = time.monotonic()
        while (now := time.monotonic()) < cut + WITHIN and self.connections(near) > 2:
            time.sleep(0.1)
        self.assertLess(now - cut, WITHIN, "a vanished host was not noticed")
        self.assertReleased(holder, key, token)
        self.assertGrantedTo(second, key, owner, above=token, timeout=2)
        server.stop()

    def test_a_crowd_that_vanishes(self):
        """It is looked at in many rounds of the loop, and still in time."""
        near, far, server = self.start_near("vanished crowds")
        key = self.key()
        self.grant(self.connect_from(near, server.address), key, lease=255)
        crowd = [self.connect_from(far, server.address) for _ in range(500)]
        for c in crowd:
            c.send(lqwire.acquire_frame(key, self.owner(), 2, 1))  # answered when nobody is there
        crowd[-1].ping()
        run("ip", "-n", far, "link", "set", "cable", "down")
        cut = time.monotonic()
        while (now := time.monotonic()) < cut + WITHIN and self.connections(near) > 1:
            time.sleep(0.1)
        self.assertLess(now - cut, WITHIN, "%d were not noticed" % (self.connections(near) - 1))
        server.stop()

    def test_a_short_loss_is_survived_also_by_who_does_not_read(self):
        """Probes of a closed window follow each other quickly at first: two lost ones are a second, not the end of a host."""
        near, far, server = self.start_near("short losses")
        with inside(far):
            c = lqwire.Connection(server.address, receive_buffer=4096, patience=20)
        self.addCleanup(c.close)
        key = self.key().ljust(900, b"x")
        self.grant(c, key, lease=255)
        owners = [self.owner() for _ in range(400)]
        c.send(b"".join(lqwire.acquire_frame(key, owner, 0, 1) for owner in owners))
        time.sleep(0.5)  # its window is closed
        run("ip", "-n", far, "link", "set", "cable", "down")
        time.sleep(4)
        run("ip", "-n", far, "link", "set", "cable", "up")
        self.assertEqual([c.receive().owner for _ in owners], owners)
        server.stop()

    def test_a_client_that_does_not_read_has_not_vanished(self):
        """For a while, and again a while later: the kernel's own timeout counts all that together, and from the first time."""
        server = self.enterContext(Server())
        for pauses in ((WITHIN + 1,), (1, 0, 1)):
            with self.subTest(pauses=pauses), lqwire.Connection(server.address, receive_buffer=4096, patience=10) as c:
                self.read_late(c, pauses)
        server.stop()

    def read_late(self, c, pauses):
        key = self.key().ljust(900, b"x")
        self.grant(c, key, lease=255)
        began = time.monotonic()
        for pause in pauses:
            if pause == 0:
                sleep_until(began + WITHIN + 1)
                continue
            owners = [self.owner() for _ in range(200)]
            c.send(b"".join(lqwire.acquire_frame(key, owner, 0, 1) for owner in owners))
            time.sleep(pause)
            self.assertEqual([c.receive().owner for _ in owners], owners)

    def connections(self, namespace):
        """Established connections at the server's end."""
        path = "/proc/thread-self/net/tcp"
        with inside(namespace), open(path) as table:
            rows = [row.split() for row in table.read().splitlines()[1:]]
        return sum(1 for row in rows if row[1].endswith(":%04X" % PORT) and row[3] == "01")
