"""Tests command lines in which | or > follows `loquet run --once-per`."""

import os
import pathlib
import pty
import subprocess

from tests.clients.cli.clicase import ScriptCase

RUN = "loquet run --name $HOST --once-per 1d --at any job -- echo rows"


class Pipes(ScriptCase):
    def start_cron(self, host, line, shell="/bin/sh", errors=subprocess.STDOUT):
        """Starts a line with one pipe for its output and errors, as cron does."""
        return self.start(prefix=[shell, "-c", line], cwd=self.folder, stderr=errors, env={**self.environment, "HOST": host})

    def cron(self, *args, **options):
        return self.start_cron(*args, **options).end()

    def test_skip_that_leaves_an_empty_result_fails_but_the_job_runs(self):
        self.assertEqual(self.cron("a", RUN + " | cat >backup")[:2], (0, ""))
        self.assertEqual(pathlib.Path(self.folder, "backup").read_text(), "rows\n")
        for line, code in (("%s >backup", 64), ("%s | cat >backup", 0), ("timeout 9 %s | cat >backup", 0),
                           ("(%s; true) | cat >backup", 0), ("result=$(%s)", 64)):
            for shell in "/bin/sh", "/bin/bash":
                with self.subTest(line=line, shell=shell):
                    status, mail, _ = self.cron("b", line % RUN.replace(" job", " --quiet job"), shell)
                    self.assertEqual(status, code)
                    self.assertRegex(mail, r"^loquet: 'job' is already done.*empty result.*2>&1.*script.*\n$")

    def test_a_script_that_is_redirected_to_a_log_is_told_the_cure(self):
        self.cron("a", RUN)
        self.script("night.sh", RUN + "; exit")
        status, mail, _ = self.cron("b", "./night.sh >night.log")
        self.assertEqual(status, 64)
        self.assertRegex(mail, r"its calling script.*empty result\. If the output is a log, add 2>&1, as in >FILE 2>&1")
        self.assertEqual(self.cron("b", "./night.sh >night.log 2>&1")[:2], (0, ""))

    def test_host_that_has_waited_for_the_run_says_so_too(self):
        connection, token = self.take("job")
        hosts = []
        for host in "ab":
            hosts.append(self.start_cron(host, RUN + " | cat"))
            self.until(lambda: self.ask("who", "job")["waiters"] == len(hosts), "it waits")
        connection.release(b"job", token)
        self.assertRegex("".join(host.end()[1] for host in hosts), "^rows\nloquet: .*empty result")

    def test_skip_whose_output_is_a_log_succeeds(self):
        self.cron("a", RUN)
        self.script("wrapper", RUN + "; exit")
        for line in (*(RUN + tail for tail in ("", " >>log", " >log 2>&1", " >/dev/null", " 2>&1 | cat", " >out 2>errors")),
                     "./wrapper | cat", RUN.replace(" job", " --json job") + " 2>/dev/null >result"):
            for errors in subprocess.STDOUT, subprocess.PIPE:  # The second is a container's.
                with self.subTest(line=line, errors=errors):
                    status, mail, more = self.cron("b", line, errors=errors)
                    self.assertEqual((status, mail, more or ""), (0, "", ""))

    def test_two_pipes_of_a_container_are_a_log(self):
        self.cron("a", RUN)
        supervisor = self.start(prefix=["sh", "-c", "exec cat"], stdin=subprocess.PIPE)
        line = f"{RUN} >/proc/{supervisor.pid}/fd/1 2>/proc/{supervisor.pid}/fd/2; exit"
        self.assertEqual([self.cron("b", line, shell)[0] for shell in ("/bin/sh", "/bin/bash")], [0, 0])

    def test_someone_who_tries_the_line_at_a_terminal_is_told(self):
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.assertEqual(self.cron("a", RUN + " | cat", errors=theirs)[:2], (0, "rows\n"))
        os.close(theirs)
        self.assertIn(b"on every host", os.read(ours, 4096))
