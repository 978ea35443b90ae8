"""A single server with a data directory: tokens grow even if the wall clock is set back, which it says; and the directories
that it does not take."""

import glob
import os
import shutil
import signal
import tempfile
import unittest

from tests.support import lqserver, lqwire
from tests.support.faults import lqfaults
from tests.support.lqcase import LoquetCase

FAKETIME = next(iter(glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")), None)
BEHIND = 7200


class LateServer(lqserver.Server):
    """Its wall clock, and no other one, is two hours behind."""

    def variables(self):
        return {
            **super().variables(),
            "LD_PRELOAD": FAKETIME,
            "FAKETIME": "-%d" % BEHIND,
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            "DONT_FAKE_MONOTONIC": "1",
        }


class RemembersCase(LoquetCase):
    starts_server = False

    def setUp(self):
        super().setUp()
        self.folder = tempfile.mkdtemp(prefix="loquet-test-")
        self.addCleanup(shutil.rmtree, self.folder, True)
        self.data = os.path.join(self.folder, "data")

    def begin(self, kind=lqserver.Server, *options):
        server = kind("--data-dir", self.data, *options)
        self.addCleanup(server.kill)
        return server.start()

    def token(self, server):
        with lqwire.Connection(server.address) as c:
            return self.grant(c, self.key())

    def refused(self, *options):
        status, _, err = lqserver.run_to_exit("--listen=127.0.0.1:0", *options)
        self.assertEqual(status, 1, err)
        self.assertNotIn("msg=listening", err)
        return err


@unittest.skipIf(FAKETIME is None, "there is no libfaketime (package libfaketime)")
class ClockSetBack(RemembersCase):
    def check(self, end):
        server = self.begin()
        last = self.token(server)
        self.assertNotIn("level=warn msg=\"the wall clock", server.story())
        end(server)
        for _ in range(2):  # it goes on saying so
            server = self.begin(LateServer)
            line = server.wait_for_log(lambda pairs: "behind_s" in pairs, 5)
            self.assertIsNotNone(line, server.story())
            self.assertAlmostEqual(int(line["behind_s"]), BEHIND, delta=60)
            token = self.token(server)
            self.assertGreater(token, last)
            last = token
            end(server)
        server = self.begin()  # the clock is right again
        self.assertGreater(self.token(server), last)
        self.assertNotIn("behind_s", server.story())
        server.stop()

    def test_after_an_orderly_stop(self):
        self.check(lambda server: server.stop())

    def test_after_a_kill(self):
        def kill(server):
            server.send_signal(signal.SIGKILL)
            self.assertEqual(server.wait(), -signal.SIGKILL)

        self.check(kill)


class Directory(RemembersCase):
    def test_without_one_it_says_what_it_cannot_know(self):
        with lqserver.Server() as server:
            self.token(server)
            lines = [line for line in server.lines if "--data-dir" in line]
            self.assertEqual(len(lines), 1, server.story())
            self.assertIn("level=info", lines[0])
            server.stop()

    def test_two_servers(self):
        server = self.begin()
        self.assertIn("in use by process %d" % server.pid, self.refused("--data-dir", self.data))
        self.token(server)
        server.stop()

    def test_damaged(self):
        self.begin().stop()
        lqfaults.flip_bit(os.path.join(self.data, "tokens"), 25, 0)  # turns a digit of the last token into another
        self.assertIn("tokens: the file is damaged", self.refused("--data-dir", self.data))
        os.unlink(os.path.join(self.data, "tokens"))
        self.begin().stop()

    def test_no_directory(self):
        with open(self.data, "wb"):
            pass
        self.assertIn(self.data, self.refused("--data-dir", self.data))
        self.assertIn("parent directory", self.refused("--data-dir", os.path.join(self.folder, "a", "b")))

    def test_of_a_node(self):
        """Whoever forgets --node-id is told, and changes nothing."""
        node = lqserver.Server(
            "--node-id=3", "--data-dir", self.data, "--peer=127.0.0.1:1", "--peer-listen=127.0.0.1:0", "--admin=",
            "--bootstrap", "--initial-cluster=3=127.0.0.1:1",
        )  # fmt: skip
        self.addCleanup(node.kill)
        node.start().stop()
        before = sorted(os.listdir(self.data))
        self.assertIn("--node-id 3", self.refused("--data-dir", self.data))
        self.assertEqual(sorted(os.listdir(self.data)), before)

    @unittest.skipIf(os.geteuid() != 0, "only root can become another user")
    def test_made_for_the_user(self):
        os.chmod(self.folder, 0o755)
        for _ in range(2):
            server = self.begin(lqserver.Server, "--user=nobody")
            self.token(server)
            server.stop()
        self.assertNotEqual(os.stat(os.path.join(self.data, "tokens")).st_uid, 0)
