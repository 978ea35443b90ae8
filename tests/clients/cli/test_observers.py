"""Tests `loquet watch`, `loquet leader`, --value, and the value in `loquet who`."""

import base64
import json
import os
import queue
import signal
import subprocess
import threading

from tests.clients.cli.clicase import PATIENCE, CliCase
from tests.clients.cli.test_shown_values import ESCAPED, HOSTILE
from tests.support import lqprograms, lqwire
from tests.support.lqadmin import Single
from tests.support.lqports import free_endpoint

CONTROLS = "[\0-\t\x0b-\x1f\x80-\x9f\u202e]"


class Lines:
    """Reads the lines of a running program as they are flushed."""

    def __init__(self, stream):
        self.lines = queue.Queue()
        threading.Thread(target=self.read, args=(os.dup(stream.fileno()),), daemon=True).start()

    def read(self, fd):
        with open(fd, encoding="utf-8") as file:
            for line in file:
                self.lines.put(line.rstrip("\n"))

    def next(self):
        return self.lines.get(timeout=PATIENCE)

    def json(self):
        return json.loads(self.next())


class Watch(CliCase):
    def hold(self, key, value):
        self.connect().send(lqwire.value_frame(key, 1, value))
        self.until(lambda: self.connect().look(key).holders == 1, "it is held")

    def test_prints_each_change(self):
        watch = self.start("watch", "k")
        out = Lines(watch.stdout)
        self.assertEqual(out.next(), "free")
        first = self.output("acquire", "k", "--shared", "--name", "web 1", "--value", "web-1:80")
        self.assertEqual(out.next(), "held holders=1 name='web 1' address=127.0.0.1 value=web-1:80")
        second = self.output("acquire", "k", "--shared", "--name", "b", "--value", "")
        self.assertEqual(out.next(), "held holders=2 name='web 1' address=127.0.0.1 value=web-1:80")
        self.assertIn("\nvalue of the oldest: web-1:80\n", self.output("who", "k"))
        self.output("release", "k", first)
        self.assertEqual(out.next(), "held holders=1 name=b address=127.0.0.1")
        self.assertNotIn("value", self.output("who", "k"))
        self.assertEqual(self.output("leader", "k"), "\n")
        self.output("release", "k", second)
        self.assertEqual(out.next(), "free")
        watch.send_signal(signal.SIGINT)
        self.assertEqual((watch.wait(PATIENCE), watch.stderr.read()), (-signal.SIGINT, ""))

    def test_resumes_with_a_reset_after_a_restart(self):
        watch = self.start("watch", "k", "--json")
        out, err = Lines(watch.stdout), Lines(watch.stderr)
        free = out.json()
        self.output("acquire", "k", "--name=a", "--value=v")
        held = out.json()
        self.assertGreater(held.pop("revision"), free["revision"])
        self.assertEqual(held, {"command": "watch", "result": "held", "key": "k", "holders": 1, "instance": free["instance"],
                                "holder": {"name": "a", "address": "127.0.0.1", "value": "v"}, "reset": False})
        self.server.kill()
        self.assertRegex(err.next(), r"^loquet: the watch of 'k' is interrupted: .*127.0.0.1:\d+.*; retrying$")
        self.addCleanup(Single(listen="%s:%d" % self.server.address).start().kill)
        reset = out.json()
        self.assertEqual((reset["result"], reset["reset"], "holder" in reset), ("free", True, False))
        self.assertNotEqual(reset["instance"], free["instance"])
        self.assertEqual(err.next(), "loquet: the watch of 'k' is up to date again")

    def test_waits_for_a_server_to_start(self):
        endpoint = free_endpoint()
        watch = self.start("watch", "k", "--endpoints", endpoint)
        self.assertIn("could not connect to " + endpoint, Lines(watch.stderr).next())
        self.addCleanup(Single(listen=endpoint).start().kill)
        self.assertEqual(Lines(watch.stdout).next(), "free")

    def test_ends_when_its_reader_leaves(self):
        watch = self.start("watch", "k")
        self.assertEqual(watch.stdout.readline(), "free\n")
        watch.stdout.close()
        self.assertEqual((watch.wait(PATIENCE), watch.stderr.read()), (74, ""))
        with open("/dev/full", "wb") as full:
            self.assertSays(self.loquet("watch", "k", stdout=full), 74, "cannot write the output")

    def test_leader(self):
        self.assertSays(self.loquet("leader", "k"), 76, "'k' has no leader")
        self.assertEqual(self.ask("leader", "k", code=76)["result"], "free")
        token = self.output("acquire", "k")
        self.assertSays(self.loquet("leader", "k", "--verbose"), 0, "the leader of 'k' has no value", "--value")
        self.output("release", "k", token)
        value = "http://[::1]:80/?a=b c&é"
        self.assertEqual(self.output("run", "k", "--value", value, "--", lqprograms.find("LOQUET"), "leader", "k"), value + "\n")

    def test_hostile_values(self):
        self.hold(b"k", HOSTILE.encode())
        self.assertEqual(self.output("leader", "k"), r"\x1b[2J\x9b\u202e\x00\x0a<b>'" + "\n")
        self.assertIn("\nvalue: %s\n" % ESCAPED, self.output("who", "k"))
        self.assertTrue(Lines(self.start("watch", "k").stdout).next().endswith(" value=" + ESCAPED))
        self.assertEqual(self.ask("who", "k")["held_by"][0]["value"], HOSTILE)
        line = Lines(self.start("watch", "k", "--json").stdout).next()
        self.assertNotRegex(line, CONTROLS)
        self.assertEqual(json.loads(line)["holder"]["value"], HOSTILE)

    def test_a_shell_reads_the_longest_binary_value_back(self):
        value = (bytes(range(1, 256)) * 5)[:1024]
        self.output("acquire", "k", "--name", "$(false) value='x", b"--value=" + value)
        self.assertEqual(base64.b64decode(self.ask("leader", "k")["holder"]["value_base64"]), value)
        line = Lines(self.start("watch", "k").stdout).next()
        self.assertNotRegex(line + self.output("leader", "k") + self.output("who", "k"), CONTROLS)
        words = subprocess.run(["bash", "-c", r"printf '%s\0' " + line], capture_output=True, check=True).stdout.split(b"\0")
        self.assertEqual(words, [b"held", b"holders=1", b"name=$(false) value='x", b"address=127.0.0.1", b"value=" + value, b""])


class Refusals(CliCase):
    options = ("--max-watches=1",)

    def test_limit_on_watches(self):
        self.connect().watch(b"other", 1)
        self.assertSays(self.loquet("watch", "k"), 75, "'k' cannot be watched", "limit on watches")
        self.assertEqual(self.ask("watch", "k", code=75)["result"], "busy")
