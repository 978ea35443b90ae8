"""Tests deploy/install-deps.sh on a system without apt."""

import pathlib
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[3] / "deploy/install-deps.sh"


class WithoutApt(unittest.TestCase):
    def setUp(self):
        self.bin = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for program in pathlib.Path("/usr/bin").iterdir():
            if not program.name.startswith(("apt", "dpkg")):
                (self.bin / program.name).symlink_to(program)

    def install(self, *groups):
        environment = {"PATH": str(self.bin), "PKG_CONFIG_PATH": str(self.bin)}
        done = subprocess.run([SCRIPT, *groups], env=environment, capture_output=True, text=True, timeout=60)
        return done.returncode, done.stderr

    def test_succeeds_if_everything_is_there(self):
        self.assertEqual(self.install("build", "test"), (0, ""))

    def test_names_what_is_missing_or_too_old(self):
        (self.bin / "cmake").unlink()
        (self.bin / "raft.pc").write_text("Name: raft\nDescription: old\nVersion: 0.15.0\n")
        for groups in (["build"], []):
            status, report = self.install(*groups)
            missing = [line.split()[1:3] for line in report.splitlines() if line.startswith("MISSING")]
            self.assertEqual((status, missing), (1, [["CMake", "3.25"], ["raft", "0.22.1"]]), report)

    def test_says_which_steps_need_debian(self):
        status, report = self.install("build", "tarball")
        self.assertEqual(status, 1)
        self.assertIn("only on Debian", report)
