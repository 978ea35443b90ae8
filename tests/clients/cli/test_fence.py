"""Tests `loquet fence`: which tokens it accepts, how long it locks the state file, and how it handles a damaged file."""

import json
import os
import pathlib
import random
import re
import subprocess
import sys

from tests.clients.cli.clicase import TERM, CliCase, program
from tests.support.lqprocess import state_of
from tests.support.lqseed import SEED


class Fence(CliCase):
    serverless = True

    def setUp(self):
        super().setUp()
        self.state = pathlib.Path(self.folder, "state")

    def begin(self, *words, **more):
        return self.start("fence", "--state", self.state, *words, cwd=self.folder, **more)

    def attempt(self, *words):
        """Returns the exit status, and asserts that the command ran if and only if the status is 0."""
        status, out, err = self.begin(*words, "--", "echo", "ran").end()
        self.assertEqual((out, err == ""), ("ran\n", True) if status == 0 else ("", False), err)
        return status

    def inside(self, *words, command=("sh", "-c", "echo in; exec cat")):
        """Starts a fenced command that runs until its standard input is closed."""
        run = self.begin(*words, "--", *command, stdin=subprocess.PIPE)
        self.assertEqual(run.stdout.readline(), "in\n")
        return run

    def queued(self, token):
        run = self.begin("--verbose", token, "echo", "ran")
        self.assertIn("waiting for another command", run.stderr.readline())
        self.until(lambda: state_of(run.pid) == "S", "it waits")
        return run

    def test_tokens(self):
        for token, code in ((9, 0), (9, 0), (8, 76), (10, 0), (9, 76), (" 10\r\n", 0), (2**64 - 1, 0), (2**63, 76)):
            self.assertEqual(self.attempt(token), code, token)
        self.assertEqual(os.listdir(self.folder), ["state"])
        self.assertSays(self.begin(7, "true").end(), 76, "token 7 is older than %d" % (2**64 - 1))
        self.assertEqual(json.loads(self.begin("--json", 7, "true").end()[2])["result"], "stale")

    def test_usage(self):
        for token in ("", "0", "abc", "1.5", 2**64):
            self.assertSays(self.begin(token, "true").end(), 64, "invalid token")
        self.assertSays(self.loquet("fence", 1, "true"), 64, "--state FILE is required")
        self.assertSays(self.begin(1).end(), 64, "COMMAND")
        self.assertFalse(self.state.exists())

    def test_the_command_has_its_options_and_its_status(self):
        self.assertEqual(self.begin(1, "echo", "--json", "--wait").end(), (0, "--json --wait\n", ""))
        self.assertEqual(self.begin(1, "sh", "-c", "kill -9 $$").end()[0], 137)
        self.assertSays(self.begin(1, "no-such-command", "--json").end(), 127, "no-such-command")
        self.assertSays(self.begin(1, self.state).end(), 126, "Permission denied")
        self.assertEqual(self.begin(2, "sh", "-c", "exit 41").end()[0], 41)
        self.assertEqual(self.attempt(1), 76)

    def test_a_signal_is_passed_on(self):
        run = self.inside(1, command=("sh", "-c", "trap 'exit 42' TERM; echo in; while :; do sleep 0.02; done"))
        run.send_signal(TERM)
        self.assertEqual(run.end()[0], 42)

    def test_a_second_command_waits(self):
        first = self.inside(1)
        self.assertEqual(self.attempt("--wait", 0.1, 9), 75)
        second = self.queued(2)
        self.assertEqual(first.end()[0], 0)
        self.assertEqual(second.end()[:2], (0, "ran\n"))

    def test_it_stays_locked_when_loquet_is_killed(self):
        run = self.inside(1)
        run.kill()
        run.wait()
        self.assertEqual(self.attempt("--wait", 0, 2), 75)
        run.stdin.close()
        self.assertEqual(self.attempt(2), 0)

    def test_state_stays_locked_when_the_command_closes_all_fds(self):
        self.inside(1, command=(sys.executable, "-Suc", "import os; os.closerange(3, 999); print('in'); os.read(0, 1)"))
        self.assertEqual(self.attempt("--wait", 0, 2), 75)

    def test_a_state_that_was_replaced_during_the_wait_counts(self):
        first, second = self.inside(1), self.queued(2)
        self.state.unlink()
        self.assertEqual(self.attempt(3), 0)
        first.end()
        self.assertEqual(second.end()[:2], (76, ""))

    def test_readers(self):
        self.assertEqual(self.attempt(5), 0)
        reader = self.inside("--shared", 8)
        self.assertEqual([self.attempt("--shared", 7), self.attempt("--shared", 4), self.attempt("--wait", 0, 9)], [0, 76, 75])
        reader.end()
        self.inside(9)
        self.assertEqual(self.attempt("--shared", "--wait", 0, 10), 75)

    def test_many_at_once_on_a_new_file(self):
        tokens = random.Random(SEED).sample(range(1, 13), 12)
        runs = {token: self.begin(token, "sh", "-c", "echo $0 >>log; sleep 0.02; echo $0 >>log", token) for token in tokens}
        codes = {token: run.end(60)[0] for token, run in runs.items()}
        self.assertLessEqual(set(codes.values()), {0, 76})
        self.assertEqual(codes[12], 0)
        logged = [int(word) for word in pathlib.Path(self.folder, "log").read_text().split()]
        self.assertEqual(logged, sorted(2 * [token for token in tokens if codes[token] == 0]))

    def test_a_damaged_state_is_refused_and_left_alone(self):
        self.assertEqual(self.attempt(4711), 0)
        good = self.state.read_bytes()
        for bad in (b"", good[:-1], good + b"\n", good.replace(b"4711 ", b"4710 "), bytes(len(good)), b"4711\n", good.upper()):
            self.state.write_bytes(bad)
            self.assertEqual((self.attempt(5000), self.state.read_bytes()), (65, bad))

    def test_state_path_that_is_not_a_regular_file(self):
        os.mkfifo(self.folder + "/pipe")
        os.symlink("nowhere", self.folder + "/link")
        for self.state, code in ((".", 73), ("missing/state", 73), ("link", 73), ("pipe", 65), ("x" * 5000, 73)):
            self.assertEqual(self.attempt(1), code, self.state)

    def traced(self, *options):
        words = ["strace", "-fqq", *options, program(), "fence", "--state", self.state, "5", "/bin/echo", "ran"]
        return subprocess.run(words, env={**self.environment, "ASAN_OPTIONS": "detect_leaks=0"}, capture_output=True, text=True)

    def test_the_token_is_durable_before_the_command_starts(self):
        calls = re.findall(r"(\w+)\(", self.traced("-e", "trace=flock,pwrite64,fsync,fdatasync,execve").stderr)
        self.assertEqual(calls[-5:], ["flock", "pwrite64", "fdatasync", "fsync", "execve"])
        for call in ("pwrite64", "fdatasync", "fsync"):
            result = self.traced("-e", "trace=" + call, "-e", "inject=%s:error=EIO" % call)
            self.assertEqual((result.returncode, result.stdout), (73, ""), result.stderr)
