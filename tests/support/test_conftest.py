"""Tests tests/conftest.py, by running pytest on small suites."""

import os
import pathlib
import subprocess
import sys
import tempfile
import textwrap
import unittest

from tests.support.lqprograms import ROOT


class Conftest(unittest.TestCase):
    def pytest(self, body, *arguments, more="", **variables):
        """Returns the exit status, the output and the JUnit report of a run of a test class with this body."""
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "conftest.py").symlink_to(ROOT / "tests/conftest.py")
        (self.folder / "test_sample.py").write_text("import os, subprocess, time, unittest\nfrom tests.support import lqserver\n"
                                                    "class Sample(unittest.TestCase):"
                                                    + textwrap.indent(textwrap.dedent(body), "    ") + "\n" + more)
        command = [sys.executable, "-m", "pytest", "-c", ROOT / "pytest.ini", "--rootdir=.", "--confcutdir=.", "-p", "no:cacheprovider",
                   "-o", f"pythonpath={ROOT}", "--junitxml=report.xml", "test_sample.py", *arguments]
        done = subprocess.run(command, cwd=self.folder, env={**os.environ, **variables}, capture_output=True, text=True, timeout=100)
        return done.returncode, done.stdout + done.stderr, (self.folder / "report.xml").read_text()

    def test_a_misspelled_selector_fails_beside_a_valid_one(self):
        for arguments in (["-k", "right or wrnog"], ["-k", "right or wrnog", "-n2"], ["test_sample.py::Sample::wrnog"]):
            with self.subTest(arguments):
                status, output, _ = self.pytest("\ndef test_right(self): pass", *arguments)
                self.assertNotEqual(status, 0)
                self.assertIn("wrnog", output)

    def test_a_missing_program_ends_the_run_with_the_command_that_builds_it(self):
        status, output, _ = self.pytest("\ndef test_a(self): lqserver.Server().start()\ntest_b = test_a", LOQUETD="/none")
        self.assertEqual(status, 1)
        self.assertRegex(output, "(?s)/none is missing. Build it with: tests/parts.sh build release.* 1 failed")

    def test_a_failure_shows_its_subtest_the_server_log_and_the_seed(self):
        _, output, report = self.pytest("""
            def test_a(self):
                with lqserver.Server("--admin="), self.subTest(size=6 * 7):
                    self.fail()
            """, "-n1", LQ_SEED="1234")
        for text in ("{'size': 42}", "msg=listening", "LQ_SEED=1234"):
            self.assertIn(text, output)
            self.assertIn(text, report)
        self.assertIn('name="test_a"', report)

    def test_a_test_that_hangs_is_ended_with_its_processes(self):
        status, output, _ = self.pytest("""
            seconds = 1
            def test_a(self):
                subprocess.run("setsid sleep 100 & echo $! >pid", shell=True, env={})
                time.sleep(100)
            """)
        self.assertEqual(status, 1)
        self.assertIn("Timeout", output)
        state = subprocess.getoutput("ps -o state= -p " + (self.folder / "pid").read_text())
        self.assertIn(state, ("", "Z"))

    def test_spread_tests_do_not_share_their_class_fixture(self):
        for spread, status in ((True, 0), (False, 1)):
            self.assertEqual(status, self.pytest(f"""
                spread = {spread}
                @classmethod
                def setUpClass(cls): cls.unused = [1]
                def test_a(self): self.unused.pop()
                test_b = test_a
                """)[0])

    def test_a_class_can_start_first(self):
        first = "class First(unittest.TestCase):\n first = True\n def test_b(self): os.mkdir('began')"
        status, output, _ = self.pytest("\ndef test_a(self): os.rmdir('began')", more=first)
        self.assertEqual(status, 0, output)

    def test_a_test_that_runs_alone_overlaps_with_no_other(self):
        alone = "class Alone(unittest.TestCase):\n alone = True\n def test_b(self): time.sleep(0.5); assert not os.path.exists('busy')"
        status, output, _ = self.pytest("""
            def test_a(self):
                os.mkdir("busy")
                time.sleep(1)
                os.rmdir("busy")
            """, "-n2", more=alone)
        self.assertEqual(status, 0, output)
        self.assertIn("2 passed", output)
