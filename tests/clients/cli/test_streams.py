"""Standard input, output and error: closed, full, without a reader, a terminal; and messages that nobody asked for."""

import json
import os
import pty
import subprocess

from tests.clients.cli.admins import Cluster
from tests.clients.cli.clicase import CliCase, program
from tests.support.lqports import free_endpoint


class Unwritable(CliCase):
    def shell(self, command, *args):
        """Runs `command` of the shell, where "$0" is loquet; returns (status, stdout, stderr)."""
        run = subprocess.run(["/bin/sh", "-c", command, program(), *args], env=self.environment, text=True,
                             capture_output=True, check=False)  # fmt: skip
        return run.returncode, run.stdout, run.stderr

    def test_token_that_gets_lost(self):
        """The token can't be printed, so nobody would ever know it, and the lock is given back."""
        for command in (
            '"$0" acquire --lease 30 k >&-',
            '"$0" --json acquire --lease 30 k >&-',
            '"$0" acquire --lease 30 k >&- 2>&- <&-',
            '"$0" acquire --lease 30 k >/dev/full',
            '"$0" --json acquire --lease 30 k >/dev/full',
            '"$0" acquire --lease 30 k 1</dev/null',
        ):
            with self.subTest(command):
                status, _, err = self.shell(command)
                self.assertEqual(status, 74, err)
                if "2>&-" not in command and "json" not in command:
                    self.assertIn("released again", err)
                self.assertFalse(self.is_held("k"))

    def test_token_without_reader(self):
        for words in (("acquire", "k"), ("--json", "acquire", "k")):
            read, write = os.pipe()
            os.close(read)
            self.assertSays(self.loquet(*words, stdout=write), 74, "released again")
            os.close(write)
            self.assertFalse(self.is_held("k"))

    def test_closed_input_or_error_is_no_trouble(self):
        for command in ('"$0" acquire --lease 30 k 2>&-', '"$0" acquire --lease 30 k <&-', '"$0" acquire --lease 30 k <&- 2>&-'):
            with self.subTest(command):
                status, out, _ = self.shell(command)
                self.assertEqual(status, 0)
                self.assertEqual(self.loquet("release", "k", out.strip())[0], 0)

    def test_command_of_run_may_write(self):
        status, out, err = self.shell('"$0" run k -- sh -c "echo hello" >&-')
        self.assertEqual((status, out, err), (0, "", ""))

    def test_every_output(self):
        """What was asked for is done, but not told."""
        cluster = Cluster(1).start(self)
        self.environment["LOQUET_ADMIN"] = cluster.admins
        for words in ("ping", "status", "member list", "version", "--version", "--help", "ping --help",
                      "completion bash", "renew k %d", "--json renew k %d", "release k %d"):  # fmt: skip
            if "%d" in words:
                words %= self.take("k")[1]
            for target in (">&-", ">/dev/full"):
                with self.subTest(words, target=target):
                    status, _, err = self.shell('"$0" %s %s' % (words, target))
                    self.assertEqual(status, 74, err)
                    self.assertTrue(err.startswith("loquet: cannot write the output: "), err)
                if "release" in words:
                    self.assertFalse(self.is_held("k"))
                    break
            if "renew" in words:
                self.assertEqual(self.loquet("release", "k", words.split()[-1])[0], 0)

    def test_reader_that_has_enough(self):
        read, write = os.pipe()
        os.close(read)
        self.assertEqual(self.loquet("--help", stdout=write), (74, None, ""))
        os.close(write)

    def test_failure_counts_more(self):
        """74 would say that nothing is held."""
        self.take("k")
        self.assertEqual(self.shell('"$0" --json acquire --lease 30 k >&-')[0], 75)
        self.assertEqual(self.shell('"$0" --json release k 5 >/dev/full')[0], 76)


class Quiet(CliCase):
    """Cron mails whatever is printed."""

    def test_success_says_nothing_on_standard_error(self):
        self.use_node()
        good = self.environment["LOQUET_ENDPOINTS"]
        dead = free_endpoint()
        self.environment["LOQUET_ADMIN"] = Cluster(1).start(self).admins
        for endpoints in (good, "%s,%s" % (dead, good), "no-such-host.invalid,%s" % good):
            self.environment["LOQUET_ENDPOINTS"] = endpoints
            for _ in range(3):  # they are tried from a random one on
                status, token, err = self.loquet("acquire", "k", "--wait", "5")
                self.assertEqual((status, err), (0, ""))
                for words in (("renew", "k", token.strip()), ("release", "k", token.strip()), ("ping",)):
                    status, _, err = self.loquet(*words)
                    self.assertEqual((status, err), (0, ""), words)
                self.assertEqual(self.loquet("run", "k", "--", "true"), (0, "", ""))
        for words in (("status",), ("member", "list"), ("member", "add", 2, "h:1"), ("transfer", 1), ("version",),
                      ("bench", "--seconds", 1)):  # fmt: skip
            status, _, err = self.loquet(*words)
            self.assertEqual((status, err), (0, ""), words)

    def test_verbose(self):
        self.assertIn("acquired k\n", self.loquet("--verbose", "acquire", "k")[2])
        self.assertEqual(self.loquet("--verbose", "--json", "acquire", "k2")[2], "")
        outcome = self.loquet("acquire", "k", "--verbose", "--wait", "0.3", "--endpoints", "127.0.0.1:1")
        self.assertSays(outcome, 69, "retrying")

    def test_terminal(self):
        ours, theirs = pty.openpty()
        status, _, _ = self.loquet("acquire", "k", stderr=theirs)
        os.close(theirs)
        self.assertEqual((status, os.read(ours, 1000)[:12]), (0, b"acquired k\r\n"))
        os.close(ours)


class Text(CliCase):
    """What users and servers write stays text in a terminal."""

    EVIL = "a\x1b]0;b\x07\u202ec\u009b\nd"
    SHOWN = "a\\x1b]0;b\\x07\\u202ec\\x9b"

    def test_keys(self):
        key = self.EVIL.partition("\n")[0]
        token = self.loquet("acquire", key)[1].strip()
        for words, code in (
            (("acquire", key), 75),
            (("acquire", key, "--wait", "0.1"), 75),
            (("acquire", key, "--endpoints", "127.0.0.1:1"), 69),
            (("renew", key, 5), 76),
            (("renew", key, token), 0),
            (("release", key, token), 0),
            (("release", key, token), 76),
        ):
            with self.subTest(words):
                status, out, err = self.loquet(*words)
                self.assertEqual(status, code)
                self.assertIn(self.SHOWN, out + err)
                self.assertEqual([c for c in out + err if c < " " and c != "\n" or c in "\u202e\u009b"], [])

    def test_arguments(self):
        for words in ((self.EVIL,), ("--" + self.EVIL, "ping"), ("ping", self.EVIL), ("acquire", self.EVIL),
                      ("ping", "--endpoints", self.EVIL), ("acquire", "k", "--wait", self.EVIL),
                      ("release", "k", self.EVIL), ("member", self.EVIL), ("member", "promote", self.EVIL),
                      ("completion", self.EVIL), ("ping", "--config", self.EVIL)):  # fmt: skip
            with self.subTest(words):
                status, out, err = self.loquet(*words)
                self.assertEqual((status, out), (64, ""), err)
                self.assertEqual([c for c in err[:-1] if c < " " or c in "\u202e\u009b"], [], err)

    def test_messages_of_nodes(self):
        cluster = Cluster(1).start(self)
        cluster.script = lambda *unused: (400, {"error": "invalid", "message": self.EVIL})
        self.assertSays(self.loquet("member", "remove", 1, "--admin", cluster.admins), 78, self.SHOWN + "\\x0ad")
        answer = json.loads(self.loquet("--json", "member", "remove", 1, "--admin", cluster.admins)[1])
        self.assertIn(self.EVIL, answer["message"])
