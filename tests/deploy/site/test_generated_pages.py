"""Checks that docs/reference/ has exactly what deploy/site/reference.py writes."""

import os
import pathlib
import subprocess
import tempfile
import unittest

from tests.support.lqprograms import ROOT, find


def pages_in(folder):
    return {path.name: path.read_text(encoding="utf-8") for path in folder.iterdir()}


class GeneratedPages(unittest.TestCase):
    def test_no_page_is_stale(self):
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([ROOT / "deploy/site/reference.py", "--into", folder], check=True)
            fresh, checked_in = pages_in(pathlib.Path(folder)), pages_in(ROOT / "docs/reference")
        stale = sorted(name for name in fresh.keys() | checked_in.keys() if fresh.get(name) != checked_in.get(name))
        self.assertFalse(stale, "run deploy/site/reference.py, and commit docs/reference/")

    def test_the_quick_build_suffices_and_no_build_is_one_line(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        command = [ROOT / "deploy/site/reference.py", "--into", folder / "pages"]
        environment = {"PATH": os.environ["PATH"], "LQ_BUILD": folder}
        for page in ("commands", "metrics"):
            done = subprocess.run([*command, page], env=environment, capture_output=True, text=True, check=False)
            self.assertRegex(done.stderr, r"\Areference: .* is missing\. Build it with: .*\n\Z")
        (folder / "quick/client/cli").mkdir(parents=True)
        (folder / "quick/client/cli/loquet").symlink_to(find("LOQUET"))
        subprocess.run([*command, "commands"], env=environment, check=True)
        self.assertIn("## loquet run\n", pages_in(folder / "pages")["commands.md"])
