"""Every exit code of the one table, each with a command that ends with it; and the table in the documentation."""

import re
import resource

from tests.clients.cli.admins import Cluster
from tests.clients.cli.clicase import CliCase
from tests.support import lqmanual
from tests.support.lqports import free_endpoint
from tests.support.lqscripted import FakeServer


def few_descriptors():
    """Enough to acquire a lock, and too few to start a helper process beside that."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (6, 6))


class Exits(CliCase):
    def code(self, *args, **kwargs):
        return self.loquet(*args, **kwargs)[0]

    def test_0(self):
        self.assertEqual(self.code("acquire", "k"), 0)
        self.assertEqual(self.code("run", "other", "--", "sh", "-c", "exit 0"), 0)

    def test_own_status_of_the_command(self):
        self.assertEqual(self.code("run", "k", "--", "sh", "-c", "exit 41"), 41)

    def test_64(self):
        self.assertEqual(self.code("acquire", "--lease", "0", "k"), 64)

    def test_69(self):
        self.assertEqual(self.code("acquire", "k", "--endpoints", free_endpoint()), 69)

    def test_70(self):
        def script(peer):
            peer.request()  # and then the connection ends

        with FakeServer(script) as server:
            self.assertEqual(self.code("acquire", "k", "--endpoints", server.endpoint), 70)

    def test_71(self):
        self.assertEqual(self.code("run", "k", "--", "true", preexec_fn=few_descriptors), 71)
        self.assertFalse(self.is_held("k"))

    def test_74(self):
        with open("/dev/full", "w", encoding="ascii") as full:
            self.assertEqual(self.code("acquire", "k", stdout=full), 74)
        self.assertFalse(self.is_held("k"))

    def test_75(self):
        self.assertEqual(self.code("acquire", "k"), 0)
        self.assertEqual(self.code("acquire", "k"), 75)

    def test_76(self):
        self.assertEqual(self.code("release", "k", "4711"), 76)

    def test_77_and_78(self):
        cluster = Cluster(3)
        cluster.start(self)
        gone = free_endpoint()
        self.assertEqual(self.code("status", "--admin", "%s,%s" % (cluster.admin(1), gone)), 77)
        cluster.script = lambda *unused: (400, {"error": "invalid", "message": "it can't be"})
        self.assertEqual(self.code("member", "remove", "2", "--admin", cluster.admins), 78)

    def test_126(self):
        self.assertEqual(self.code("run", "k", "--", "/dev/null"), 126)

    def test_127(self):
        self.assertEqual(self.code("run", "k", "--", "no-such-command-anywhere"), 127)

    def test_128_and_a_signal(self):
        self.assertEqual(self.code("run", "k", "--", "sh", "-c", "kill -TERM $$"), 143)
        self.take("other")
        waiter = self.start("acquire", "--wait", "60", "other")
        self.until_waiting(waiter)
        waiter.send_signal(2)
        self.assertEqual(waiter.end()[0], 130)


class Table(CliCase):
    serverless = True

    def test_the_manual_has_every_code_that_run_can_return(self):
        status, out, _ = self.loquet("help", "exit-codes")
        self.assertEqual(status, 0)
        ours = re.findall(r"^ +(\d+(?:\+n)?) +\S", out[out.lower().index("exit code") :], re.M)
        listed = {code for codes, _, _ in lqmanual.rows("docs/jobs/run.md", "Exit codes") for code in codes.split(", ")}
        self.assertEqual(set(ours) - {"0", "65", "73", "74", "77"}, listed - {"143"})
        self.assertGreater(len(ours), 10)
