"""Locks with several holders, and times beyond a byte of seconds, against a real server."""

import os
import re
import socket

from tests.clients.cli.clicase import CliCase
from tests.support.lqscripted import FakeServer, well_behaved


class Shared(CliCase):
    def test_readers_and_a_writer(self):
        """Readers share; a writer waits for them, and readers that come later wait behind it."""
        tokens = [self.ask("acquire", "k", "--shared")["token"] for _ in range(3)]
        self.assertSays(self.loquet("acquire", "k"), 75, "'k' is held by", "by 2 others")
        writer = self.start("run", "--wait", 30, "k", "--", *self.holder())
        self.until_waiting(writer)
        self.assertSays(self.loquet("acquire", "k", "--shared"), 75, "1 more waits")
        for token in tokens:
            self.assertEqual(self.loquet("release", "k", token)[0], 0)
        (pid,) = self.held_by()
        self.assertEqual(self.loquet("acquire", "k", "--shared")[0], 75)
        os.kill(pid, 15)
        self.assertEqual(writer.end()[0], 143)
        self.assertEqual(self.loquet("acquire", "k", "--shared")[0], 0)

    def test_at_most_three(self):
        runs = [self.start("run", "--limit", 3, "k", "--", *self.holder(), cwd=self.folder) for _ in range(3)]
        pids = self.held_by(3)
        self.assertEqual(self.loquet("run", "--limit", 3, "k", "true")[0], 75)
        self.assertEqual(self.ask("who", "k")["holders"], 3)
        os.kill(pids[0], 15)
        self.until(lambda: any(run.poll() is not None for run in runs), "one has ended")
        self.assertEqual(self.loquet("run", "--limit", 3, "k", "true"), (0, "", ""))

    def test_long_lease(self):
        answer = self.ask("acquire", "k", "--lease", "30m")
        self.assertEqual(answer["lease_s"], 1800)
        self.assertTrue(1700000 < answer["ends_in_ms"] <= 1764000, answer)
        self.assertGreater(self.ask("who", "k")["held_by"][0]["left_ms"], 1790000)
        said = self.loquet("acquire", "l", "--lease", "30m", "--verbose")[2]
        self.assertRegex(said, r"lease 30 min, ends .* \(in 29 min\)")


class Wire(CliCase):
    serverless = True

    def asked(self, *words):
        with FakeServer(well_behaved) as server:
            outcome = self.loquet("run", *words, "k", "--endpoints", server.endpoint, "true")
        return server.heard[0] if server.heard else None, outcome

    def test_frames(self):
        for words, times in (
            (("--shared",), (0, 30000, 65535)),
            (("--limit", 7, "--wait", "1h"), (3600000, 30000, 7)),
            (("--lease", 1.5), (0, 1500, 1)),
            (("--limit", 1, "--lease", "2m", "--wait", "1m"), (60000, 120000, 1)),
        ):
            request, outcome = self.asked(*words)
            self.assertEqual((request.op, outcome), ("Q", (0, "", "")))
            self.assertEqual((request.lease * 1000, request.limit), times[1:])
            self.assertTrue(times[0] - 2000 <= request.wait * 1000 <= times[0], request)

    def test_servers_that_refuse(self):
        """A cluster whose feature level is too low, and a lease that is longer than the servers allow."""
        for reason, code, said in ((3, 69, "cluster raise"), (2, 64, "max_lease")):
            with self.subTest(said):

                def script(peer):
                    peer.refuse(peer.request(), reason)
                    peer.idle()

                with FakeServer(script) as server:
                    outcome = self.loquet("acquire", "--lease", "3h", "k", "--endpoints", server.endpoint)
                self.assertSays(outcome, code, "'k' was not acquired", said)


class Named(CliCase):
    """From one loquet through a server to another."""

    options = ("--max-lease", "10m")

    def test_who_holds_it(self):
        run = self.start("run", "k", "--", *self.holder())
        self.held_by()
        name = "%s/%d holder.py" % (socket.gethostname(), run.pid)
        err = self.loquet("acquire", "k")[2]
        self.assertRegex(err, r"^loquet: 'k' is held by %s for [\d.]+ s\n$" % re.escape(name))
        (holder,) = self.ask("who", "k")["held_by"]
        self.assertEqual((holder["name"], holder["address"]), (name, "127.0.0.1"))
        self.loquet("acquire", "other", "--name", "build farm")
        self.assertIn("'other' is held by build farm for ", self.loquet("acquire", "other")[2])

    def test_lease_beyond_what_the_server_allows(self):
        for words in (("--lease", "11m"), ("--keep-at-least", "11m")):
            self.assertSays(self.loquet("run", *words, "k", "true"), 64, "max_lease", "1 h unless changed", "every node", "--max-lease")
        for words in (("--shared",), ("--limit", 3), ("--keep-at-least", "5m")):  # they are not to blame
            self.assertSays(self.loquet("run", *words, "--lease", "11m", "k", "true"), 64, "with this --lease: ")
        self.assertFalse(self.is_held("k"))
        self.assertEqual(self.loquet("run", "--keep-at-least", "10m", "k", "true")[0], 0)
        self.assertTrue(self.is_held("k"))
