"""The examples do what they say, against a real server. LQ_EXAMPLES names their folder."""

import os
import re
import sqlite3
import subprocess
import tempfile

from tests.support import lqcase, lqprograms
from tests.support.lqsandbox import ERRORS, OPTIONAL, THREADS, without

SECONDS = 30


class ExamplesCase(lqcase.LoquetCase):
    def launch(self, name, *arguments):
        path = os.path.join(lqprograms.find("LQ_EXAMPLES"), name)
        command = [path, "%s:%d" % self.server.address, *map(str, arguments)]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        self.addCleanup(process.wait)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.stdin.close)
        self.addCleanup(process.kill)
        return process

    def finish(self, process, status=0):
        out, _ = process.communicate(timeout=SECONDS)
        self.assertEqual(process.returncode, status, out)
        return out.splitlines()


class Worker(ExamplesCase):
    def test_each_runs_by_itself(self):
        workers = [self.launch("worker", "nightly", 5) for _ in range(4)]
        lines = [line for worker in workers for line in self.finish(worker)]
        self.assertEqual(len(lines), 20)
        tokens = sorted(int(re.fullmatch(r"done (\d+)", line)[1]) for line in lines)
        self.assertEqual(len(set(tokens)), 20)

    def test_in_a_sandbox(self):
        """glibc does without clone3 only after ENOSYS."""
        worker = [os.path.join(lqprograms.find("LQ_EXAMPLES"), "worker"), "%s:%d" % self.server.address, "k", "1"]
        cases = [(call, error, call) for call in ("getrandom", "timerfd_create", "timerfd_settime", "eventfd2") for error in ERRORS]
        cases += [(OPTIONAL + ",clone3", "ENOSYS", ""), (OPTIONAL, "EPERM", ""), (THREADS, "EPERM", "clone3")]
        for calls, error, complaint in cases:
            with self.subTest(calls=calls, error=error):
                done = subprocess.run([*without(calls, error), *worker], capture_output=True, text=True, timeout=SECONDS, check=False)
                self.assertEqual(done.returncode, 1 if complaint else 0, done.stderr)
                self.assertIn(complaint, done.stderr)


class Leader(ExamplesCase):
    def test_a_follower_learns_each_address(self):
        follower = self.launch("leader", "scheduler")
        self.assertEqual(follower.stdout.readline(), "no leader\n")
        first = self.launch("leader", "scheduler", "first:80")
        token = re.fullmatch(r"leads (\d+)\n", first.stdout.readline())[1]
        self.assertEqual(follower.stdout.readline(), "leader first:80\n")
        self.assertEqual(self.finish(self.launch("leader", "scheduler", "canceled:80")), [])
        second = self.launch("leader", "scheduler", "\x1b[2J:80")
        self.assertEqual(self.finish(first), ["steps down " + token])
        self.assertRegex(second.stdout.readline(), r"leads \d+")
        line = follower.stdout.readline()
        self.assertEqual(follower.stdout.readline() if line == "no leader\n" else line, "leader ?[2J:80\n")
        self.assertEqual(self.finish(follower), [])

    def test_a_frozen_server_makes_the_leader_step_down(self):
        """By the clock: nobody tells it."""
        leader = self.launch("leader", "scheduler", "first:80")
        self.assertRegex(leader.stdout.readline(), r"leads \d+")
        self.server.freeze()
        self.addCleanup(self.server.thaw)
        self.assertRegex(leader.stdout.readline(), r"steps down \d+")


class Slots(ExamplesCase):
    def test_never_more_than_two(self):
        runs = [self.launch("slots", "import", 2, 20000) for _ in range(6)]
        spans = [tuple(map(int, re.fullmatch(r"ran (\d+) (\d+)", self.finish(run)[0]).groups())) for run in runs]
        together = [sum(begin <= at < end for begin, end in spans) for at, _ in spans]
        self.assertEqual(max(together), 2, spans)

    def test_says_who_has_them(self):
        with self.connect() as c:
            self.assertEqual(c.acquire(b"import", self.owner(), lease=30).op, "A")
            line = self.finish(self.launch("slots", "import", 2, 0), 1)[0]
        self.assertRegex(line, r"^not run: 'import' is held by \S+ for [\d.]+ s$")


class Fenced(ExamplesCase):
    def test_an_old_token_is_refused(self):
        folder = tempfile.TemporaryDirectory(prefix="lqexample-")
        self.addCleanup(folder.cleanup)
        database = os.path.join(folder.name, "rows.db")
        self.finish(self.launch("fenced", database, "row"))
        sleeper = self.launch("fenced", database, "row", 4)  # longer than its lease
        self.wait_until_held(b"row")
        writer = self.launch("fenced", database, "row", 3)  # reads before the sleeper writes, and writes after it
        self.assertRegex(self.finish(writer)[0], r"written \d+")
        self.assertRegex(self.finish(sleeper, 1)[0], r"refused \d+")
        db = sqlite3.connect(database)
        self.addCleanup(db.close)
        self.assertEqual(db.execute("SELECT value FROM counters").fetchall(), [(2,)])

    def wait_until_held(self, key):
        """Somebody else holds it."""
        with self.connect() as c:
            while True:
                owner = self.owner()
                answer = c.acquire(key, owner)
                if answer.op != "A":
                    return
                c.release(key, answer.token)
