"""Tests the sd_notify messages, using a socket in place of the service manager. tests/deploy/packages tests with real systemd."""

import errno
import os
import socket
import tempfile
import threading
import unittest

from tests.cluster.scenarios.layers import LayeredCase
from tests.cluster.scenarios.ledger import Ledger
from tests.support import lqserver, lqwire
from tests.support.lqwait import TimedOut, wait_until

FED = "WATCHDOG=1"


class Manager:
    def __init__(self, case):
        folder = case.enterContext(tempfile.TemporaryDirectory())
        self.socket = case.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.path = os.path.join(folder, "notify")
        self.socket.bind(self.path)
        self.lines = []
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()
        case.addCleanup(self.end)

    def read(self):
        while message := self.socket.recv(4096):
            self.lines += message.decode("ascii").split("\n")

    def end(self):
        """Stops reading. Afterwards, `lines` contains every message that was sent."""
        self.socket.shutdown(socket.SHUT_RD)
        self.reader.join()

    def wait_status(self, text):
        try:
            wait_until("the status has '%s'" % text, lambda: self.lines and text in self.lines[-1])
        except TimedOut as trouble:
            trouble.add_note("it was last told: %s" % self.lines[-2:])
            raise

    def wait_fed(self, times=5):
        before = self.lines.count(FED)
        wait_until("the watchdog is fed", lambda: self.lines.count(FED) >= before + times)


class Single(unittest.TestCase):
    def setUp(self):
        self.manager = Manager(self)

    def server(self, *options, variables=(), **more):
        server = lqserver.Server("--admin=", *options, prefix=("env", "NOTIFY_SOCKET=" + self.manager.path, *variables), **more)
        self.addCleanup(server.kill)
        return server

    def test_from_start_to_stop(self):
        """The server reports its status. It sends no watchdog pings, because WATCHDOG_PID names another process."""
        server = self.server(variables=("WATCHDOG_USEC=100000", "WATCHDOG_PID=1")).start()
        self.manager.wait_status("in-memory server: ready")
        server.stop()
        self.manager.end()
        self.assertEqual(self.manager.lines, ["READY=1", "STATUS=in-memory server: ready", "STOPPING=1", "STATUS=stopping"])

    def test_watchdog_is_fed_while_idle(self):
        self.server(variables=("WATCHDOG_USEC=20000",)).start()
        self.manager.wait_fed(100)

    def test_not_ready_without_its_port(self):
        with socket.create_server(("127.0.0.1", 0)) as taken, self.assertRaises(lqserver.ServerTrouble):
            self.server(listen="%s:%d" % taken.getsockname()).start()
        self.manager.end()
        self.assertEqual(self.manager.lines, [])

    def test_manager_is_gone(self):
        os.unlink(self.manager.path)
        server = self.server(variables=("WATCHDOG_USEC=1",)).start()
        with lqwire.Connection(server.address) as c:
            c.acquire(b"key", 1)
        server.stop()
        self.assertEqual(sum("cannot tell the service manager" in line for line in server.lines), 1)


class Nodes(LayeredCase):
    options = ("--segment-bytes=32K", "--snapshot-entries=100", "--trailing-entries=100")

    def prepare(self, node):
        super().prepare(node)
        node.manager = Manager(self)
        node.environment.update(NOTIFY_SOCKET=node.manager.path, WATCHDOG_USEC="400000")

    def keep_busy(self):
        ledger = Ledger([self.cluster[2], self.cluster[3]], self.random.getrandbits(64))
        self.addCleanup(ledger.end)
        ledger.begin()

    def test_healthy_without_quorum(self):
        node = self.cluster[1]
        node.manager.wait_status(": ready, with a quorum (3 of 3 voters connected)")
        self.cluster[2].kill()
        node.manager.wait_status(": ready, with a quorum (2 of 3 voters connected)")
        self.cluster[3].kill()
        node.manager.wait_status(": not ready, no quorum (1 of 3 voters connected)")
        node.manager.wait_fed()
        node.stop()
        node.start()
        wait_until("it is ready again, for the manager", lambda: node.manager.lines.count("READY=1") == 2)

    def test_healthy_with_a_full_disk(self):
        self.keep_busy()
        self.cluster[1].layer.fail("write allocate", errno.ENOSPC)
        self.cluster[1].manager.wait_status("its disk is full")
        self.cluster[1].manager.wait_fed()

    def test_a_node_that_fails(self):
        self.keep_busy()
        self.cluster[1].layer.fail("sync", errno.EIO)
        self.assertEqual(self.cluster[1].wait(30), 3)

    def starves(self, operation, files, thread):
        node = self.cluster[1]
        self.keep_busy()
        rule = node.layer.stall(operation, files)
        wait_until("the thread hangs", lambda: rule.hits > 0)
        before = node.manager.lines.count(FED)
        node.manager.wait_status("the disk does not respond (thread %s)" % thread)
        self.assertLess(node.manager.lines.count(FED) - before, 15, "30 feedings were due; a socket holds back 11 at most")
        rule.disarm()
        node.manager.wait_fed()
        node.manager.wait_status(": ready")

    def test_journal_hangs(self):
        self.starves("sync", "segment-*", "lq-journal")

    def test_spare_file_hangs(self):
        self.starves("create", "spare-*", "lq-files")

    def test_snapshot_hangs(self):
        self.starves("sync", "snapshot-*", "lq-snapshots")
