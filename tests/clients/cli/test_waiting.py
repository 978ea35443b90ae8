"""What `loquet run` and `loquet acquire` print while they wait."""

import json
import select
import termios
import time

from tests.clients.cli.clicase import PATIENCE, SLACK, CliCase, program
from tests.clients.cli.pty_runner import Console
from tests.support.lqscripted import FakeServer

ERASE = "\r\x1b[K"


class WaitingCase(CliCase):
    def line_of(self, run):
        self.assertTrue(select.select([run.stderr], [], [], PATIENCE)[0], "it printed nothing")
        return run.stderr.readline()

    def queue(self, *args):
        """Starts a run that holds 'k' until its input is closed, and waits until it is queued."""
        before = self.ask("who", "k")["waiters"]
        run = self.start("run", "--wait", 60, *args, "k", "cat", stdin=-1)
        self.until(lambda: self.ask("who", "k")["waiters"] > before, "it is queued")
        return run


class Display(WaitingCase):
    def test_position_falls_although_the_queue_grows(self):
        connection, token = self.take("k")
        first, second = self.queue("--name", "first"), self.queue()
        run = self.queue("--verbose")
        self.assertRegex(self.line_of(run), r"^loquet: waiting [\d.]+ s for 'k', position 3 or better, held by 127.0.0.1 for ")
        self.queue()
        self.queue()
        connection.release(b"k", token)
        self.assertIn("position 2 or better, held by first for", self.line_of(run))
        self.assertEqual([first.end(), second.end()], [(0, "", "")] * 2)
        self.assertRegex(run.end()[2], r"the wait for 'k' took \d")

    def test_terminal_has_one_line_that_is_erased(self):
        holder = self.start("run", "--name", "evil\x1b[2J\u202e" + "界" * 40, "k\x07", "--", *self.holder())
        self.held_by()
        console = Console(self, "run", "--wait", 60, "k\x07", "echo", "ran")
        self.until(lambda: console.text().count(ERASE) >= 2, "it has redrawn the line")
        holder.terminate()
        self.assertEqual(console.end(), 0)
        _, *lines, last = console.text().split(ERASE)
        self.assertEqual(last, "ran\r\n")
        self.assertRegex(lines[0], r"^waiting [\d.]+ s for 'k\\x07', position 1, held by evil")
        for line in lines:
            self.assertTrue(line.isprintable() and len(line) + line.count("界") < 80, line)

    def test_silent_unless_asked(self):
        self.take("k")
        quiet = Console(self, "run", "--quiet", "--wait", 1.5, "k", "true")
        piped = self.start("run", "--wait", 1.5, "k", "true")
        as_json = self.start("run", "--json", "--verbose", "--wait", 1.5, "k", "true")
        self.assertEqual((quiet.run.wait(PATIENCE), quiet.text()), (75, ""))
        self.assertEqual(piped.end()[2].count("\n"), 1)
        self.assertEqual(json.loads(as_json.end()[2])["exit"], 75)

    def test_stopped_terminal_does_not_hold_up_the_grant(self):
        connection, token = self.take("k")
        console = Console(self, "run", "--wait", 60, "k", "true")
        console.until_printed("waiting")
        termios.tcflow(console.slave, termios.TCOOFF)
        time.sleep(1.2)
        connection.release(b"k", token)
        self.assertEqual(console.end(), 0)

    def test_names_the_key_that_it_waits_for(self):
        self.take("m")
        self.assertIn("for 'm', position 1", self.line_of(self.start("run", "--verbose", "-w60", "a", "--also=m", "--also=z", "true")))

    def test_server_that_never_responds_to_holder_queries(self):
        waiters = []

        def script(peer):
            while request := peer.request():
                if request.op == "Q":
                    waiters.append((peer, request))
                elif request.op != "Y":
                    peer.confirm(request)

        with FakeServer(script) as server:
            run = self.start("run", "--verbose", "--wait", 60, "--endpoints", server.endpoint, "k", "true")
            self.assertRegex(self.line_of(run), r"^loquet: waiting [\d.]+ s for 'k'\n")
            ((peer, request),) = waiters
            peer.grant(request)
            self.assertEqual(run.end(SLACK)[0], 0)
            self.assertEqual(server.ops(), "QYR")


class ConnectionQuota(WaitingCase):
    options = ("--connection-quota", "1")

    def test_the_wait_keeps_its_connection(self):
        self.output("acquire", "--lease", 3, "k")
        status, out, err = self.loquet("run", "--verbose", "--wait", 60, "k", "echo", "ran")
        self.assertEqual((status, out), (0, "ran\n"))
        self.assertRegex(err, r"waiting [\d.]+ s for 'k'\n")


class Nested(WaitingCase):
    def test_warns_and_keeps_waiting(self):
        inner = (program(), "run", "--wait", "forever")
        for key, words in (
            ("a", ("a", *inner, "a", "true")),
            ("b", ("x", "--also", "b", *inner, "y", "--also", "b", "true")),
            ("c", ("c", *inner, "middle", *inner, "inner", *inner, "c", "true")),
            ("d", ("--shared", "d", program(), "acquire", "--wait", 60, "d")),
        ):
            with self.subTest(key):
                run = self.start("run", *words)
                self.assertIn("an enclosing loquet run holds '%s'" % key, self.line_of(run))
                self.assertEqual(self.ask("who", key)["waiters"], 1)
                run.terminate()
                self.assertEqual(run.end()[0], 143)

    def test_no_warning_without_a_conflict(self):
        self.output("run", "--shared", "k", program(), "run", "--shared", "--wait", 60, "k", "sleep", 0.7)
        self.take("other", lease=1)
        self.output("run", "k", program(), "run", "--wait", 60, "other", "true")
