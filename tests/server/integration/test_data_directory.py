"""A single server's data directory: tokens that grow even if the wall clock is set back, and the directories that it
does not take. tests/deploy/site/test_server_defaults.py has the default directory."""

import glob
import os
import shutil
import signal
import tempfile
import unittest

from tests.support import lqserver, lqwire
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


class DirectoryCase(LoquetCase):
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
            return self.grant(c, self.key(), wait=20)

    def refused(self, *options):
        status, _, err = lqserver.run_to_exit("--listen=127.0.0.1:0", *options)
        self.assertEqual(status, 1, err)
        self.assertNotIn("msg=listening", err)
        return err


@unittest.skipIf(FAKETIME is None, "there is no libfaketime (package libfaketime)")
class ClockSetBack(DirectoryCase):
    def check(self, end):
        server = self.begin()
        last = self.token(server)
        for kind in (LateServer, LateServer, lqserver.Server):
            end(server)
            server = self.begin(kind)
            last, before = self.token(server), last
            self.assertGreater(last, before)
        server.stop()

    def test_after_an_orderly_stop(self):
        self.check(lambda server: server.stop())

    def test_after_a_kill(self):
        def kill(server):
            server.send_signal(signal.SIGKILL)
            self.assertEqual(server.wait(), -signal.SIGKILL)

        self.check(kill)


class Directory(DirectoryCase):
    def test_two_servers(self):
        server = self.begin()
        self.assertIn("in use by process %d" % server.pid, self.refused("--data-dir", self.data))
        self.token(server)
        server.stop()

    def test_no_directory(self):
        with open(self.data, "wb"):
            pass
        self.assertIn(self.data, self.refused("--data-dir", self.data))
        self.assertIn("parent directory", self.refused("--data-dir", os.path.join(self.folder, "a", "b")))

    @unittest.skipIf(os.geteuid() != 0, "only root can become another user")
    def test_made_for_the_user(self):
        os.chmod(self.folder, 0o755)
        for _ in range(2):
            server = self.begin(lqserver.Server, "--user=nobody")
            self.token(server)
            server.stop()
        self.assertNotEqual(os.stat(os.path.join(self.data, "identity")).st_uid, 0)
