"""`loquet run --keep-at-least`: the lock stays held for that time, whatever becomes of the command and of loquet."""

import os
import shlex
import time

from tests.clients.cli.clicase import KILL, SLACK, TERM, CliCase, boottime
from tests.support.lqscripted import FakeServer, Peer, well_behaved

KEPT = 4  # seconds; short ones would be over before a slow machine has looked


class Keep(CliCase):
    def free_after(self, key="k"):
        """When another client gets the lock, waiting for it."""
        connection = self.connect()
        self.assertEqual(connection.acquire(key.encode(), 9, 30, 30).op, "A")
        return boottime()

    def kept(self, *command, lease=None, status=0, key="k"):
        """Runs a command that ends at once; (what it printed, when loquet had ended, when it began)."""
        words = ("--lease", lease) if lease else ()
        began = boottime()
        outcome = self.loquet("run", "--keep-at-least", KEPT, *words, key, "--", *command)
        self.assertEqual(outcome[0], status, outcome)
        ended = boottime()
        self.assertLess(ended - began, SLACK, "it does not wait")
        self.assertTrue(self.is_held(key))
        return outcome[1] + outcome[2], began, ended

    def test_short_command(self):
        """Others that start it later, as their clocks are late, find the lock held."""
        said, began, ended = self.kept("true")
        self.assertEqual(said, "")
        self.assertEqual(self.loquet("run", "--keep-at-least", KEPT, "k", "false")[0], 75)
        free = self.free_after()
        self.assertTrue(began + KEPT <= free < ended + KEPT + SLACK, free - began)

    def test_longer_lease_does_not_keep_it_longer(self):
        _, began, ended = self.kept("true", lease=60)
        free = self.free_after()
        self.assertTrue(began + KEPT <= free < ended + KEPT + SLACK, free - began)

    def test_the_wait_does_not_count(self) -> None:
        began = boottime()
        self.assertEqual(self.connect().acquire(b"k", 8, 0, 2).op, "A")
        self.assertEqual(self.loquet("run", "--wait", 30, "--keep-at-least", 2, "k", "true"), (0, "", ""))
        self.assertGreaterEqual(self.free_after(), began + 2 + 2)

    def test_command_that_fails_or_is_killed(self):
        for command, status in (("exit 3", 3), ("kill -KILL $$", 137)):
            with self.subTest(command):
                self.kept("sh", "-c", command, status=status, key=command)

    def test_command_that_never_ran(self):
        """Another host may be able to do the job."""
        self.assertEqual(self.loquet("run", "--keep-at-least", 60, "k", "no-such-command")[0], 127)
        self.assertFalse(self.is_held("k"))
        self.assertEqual(self.loquet("run", "--keep-at-least", 60, "k", "/")[0], 126)
        self.assertFalse(self.is_held("k"))

    def test_longer_command(self):
        """It is renewed as always, and released at once when it ends after that time."""
        run = self.start("run", "--keep-at-least", 1, "--lease", 1, "k", "--", *self.holder())
        (pid,) = self.held_by()
        began = time.monotonic()
        while time.monotonic() - began < 2.5:
            self.assertTrue(self.is_held("k"))
            time.sleep(0.1)
        os.kill(pid, TERM)
        self.assertEqual(run.end(), (143, "", ""))
        self.assertFalse(self.is_held("k"))

    def test_loquet_is_killed(self):
        """Its keeper ends the command, and the lock stays; also when the keeper is killed instead, or nobody is left."""
        for victim in ("loquet", "keeper", "loquet and keeper"):
            with self.subTest(victim):
                began = boottime()
                run = self.start("run", "--keep-at-least", KEPT, "--lease", 2, victim, "--", *self.holder())
                (pid,) = self.held_by()
                for name, number in (("keeper", run.keeper()), ("loquet", run.pid)):
                    if name in victim:
                        os.kill(number, KILL)
                run.end()
                self.until(lambda: not os.path.exists("/proc/%d" % pid), "the command has ended")
                self.assertTrue(self.is_held(victim))
                self.assertGreaterEqual(self.free_after(victim), began + KEPT)
                os.remove(os.path.join(self.folder, "beat-%d" % pid))

    def test_what_is_said(self):
        answer = self.ask("run", "--keep-at-least", 60, "k", "true")
        self.assertEqual((answer["result"], answer["release"]), ("exited", "kept"))
        self.assertTrue(50000 < answer["ends_in_ms"] <= 60000, answer)
        self.assertEqual(self.loquet("release", "k", answer["token"])[0], 0)
        _, _, err = self.loquet("run", "--verbose", "--keep-at-least", 60, "k", "true")
        self.assertRegex(err, r"'k' stays held for another 59 s \(--keep-at-least\).* loquet release 'k' \d+\n$")
        self.assertEqual(self.loquet("release", "k", err.split()[-1])[0], 0)

    def test_the_advice_can_be_pasted(self) -> None:
        for key in ("it's", "-k", "a'; b '$c"):
            with self.subTest(key):
                err = self.loquet("run", "--verbose", "--keep-at-least", 60, "--", key, "true")[2]
                self.assertEqual(self.loquet(*shlex.split(err.partition("sooner: loquet ")[2]))[0], 0)


class Frames(CliCase):
    serverless = True

    def test_lease_from_the_beginning(self):
        """No renewal makes it shorter, and nothing is left to say at the end."""
        with FakeServer(well_behaved) as server:
            words = ("--keep-at-least", "1m", "--lease", 1, "--endpoints", server.endpoint)
            self.assertEqual(self.loquet("run", *words, "k", "--", "sleep", "0.5"), (0, "", ""))
        self.assertRegex(server.ops(), "^QXX?$")
        self.assertEqual([request.lease for request in server.heard], [60] * len(server.heard))

    def test_unanswered_renewal_that_ends_sooner(self) -> None:
        """What is left is asked for in whole seconds, so a renewal may end before the one ahead of it. It counts even
        if its answer is lost: the command has to be gone by then."""

        def script(peer: Peer) -> None:
            while (request := peer.request()) is not None:
                if request.op == "Q":
                    peer.grant(request)
                elif request.op == "X" and request.lease == 3:
                    peer.answer("K", request)

        with FakeServer(script) as server:
            words = ("--keep-at-least", 3, "--lease", 1, "--endpoints", server.endpoint)
            self.assertEqual(self.loquet("run", *words, "k", "--", "sleep", 30)[0], 76)
        unanswered = next(request for request in server.heard if request.op == "X" and request.lease < 3)
        release = next(request for request in server.heard if request.op == "R")
        self.assertLess(release.at, unanswered.at + unanswered.lease)

    def test_server_that_is_gone_at_the_end(self):
        """The lock stays all the same, so there is nothing to wait for."""

        def script(peer):
            peer.grant(peer.request())

        with FakeServer(script) as server:
            began = time.monotonic()
            outcome = self.loquet("run", "--keep-at-least", 60, "k", "--endpoints", server.endpoint, "true")
        self.assertEqual(outcome, (0, "", ""))
        self.assertLess(time.monotonic() - began, SLACK)

    def test_an_outage_within_the_minimum_does_not_end_the_command(self):
        """A confirmed renewal covers the rest of the minimum, which is longer than --lease."""

        def script(peer):
            if server.ops() == "":
                peer.grant(peer.request())
                peer.answer("K", peer.request())
            peer.idle()

        with FakeServer(script) as server:
            words = ("--keep-at-least", 60, "--lease", 1, "--endpoints", server.endpoint)
            status, out, _ = self.loquet("run", *words, "k", "--", "sh", "-c", "sleep 2; echo done")
        self.assertEqual((status, out), (0, "done\n"))
        self.assertRegex(server.ops(), "^QXX+$")
