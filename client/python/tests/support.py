"""Test fixture that starts a real server for each test, and runs Python programs against it."""

import os
import select
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path

import loquet
from doc_examples import ROOT

for name in [name for name in os.environ if name.startswith("LOQUET_") or name == "LQ_TLS"]:
    del os.environ[name]
os.environ["LOQUET_CONFIG"] = os.devnull  # The user's files may name a real cluster.
sys.path.append(str(ROOT))
from tests.support import lqserver, lqwait  # noqa: E402

TIMEOUT = 30


def until(holds):
    lqwait.wait_until("a condition holds", holds, TIMEOUT)


class Case(unittest.TestCase):
    """Base class of the tests. `self.other` is a second client, which inspects keys and competes with the client under
    test.
    """

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.server, self.endpoint = self.serve()
        self.other = self.open(name="other")

    def serve(self, *options):
        server = lqserver.Server("--admin", "", *options).start()
        self.addCleanup(server.kill)
        return server, "%s:%d" % server.address

    def open(self, endpoints=None, **settings):
        client = loquet.Client(endpoints or self.endpoint, **settings)
        self.addCleanup(client.close)
        return client

    def force_release(self, key, token):
        self.other.adopt(key, token).release()

    def await_waiters(self, key, count):
        until(lambda: self.other.who(key).waiters == count)

    def start(self, code):
        program = subprocess.Popen([sys.executable, "-uc", textwrap.dedent(code)], cwd=self.folder, bufsize=0,
                                   env={**os.environ, "LOQUET_ENDPOINTS": self.endpoint, "PYTHONWARNINGS": "ignore:This process"},
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(program.__exit__, None, None, None)
        self.addCleanup(program.kill)
        return program

    def line(self, program):
        self.assertTrue(select.select([program.stdout], [], [], TIMEOUT)[0], "the program printed nothing")
        return program.stdout.readline().decode().strip()

    def finish(self, program):
        """Waits for the program and returns its output. It must exit with status 0 and write nothing to stderr."""
        out, err = program.communicate(timeout=TIMEOUT)
        self.assertEqual((program.returncode, err), (0, b""), err.decode())
        return out.decode()
