"""Checks that the reference of the commands keeps the layout of their help."""

import pathlib
import re
import subprocess
import tempfile
import unittest

from tests.clients.cli.help_text import commands_of
from tests.support import lqmanual
from tests.support.lqprograms import ROOT, find


def help_of(*words):
    return subprocess.run([find("LOQUET"), "help", *words], check=True, capture_output=True, text=True).stdout


class CommandReference(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([ROOT / "deploy/site/reference.py", "--into", folder, "commands"], check=True)
            page = pathlib.Path(folder, "commands.md").read_text(encoding="utf-8")
        cls.paragraphs = {section.heading: section.paragraphs for section in lqmanual.parse("commands.md", page)}

    def test_every_row_of_the_help_is_a_row(self):
        for command in commands_of(help_of()):
            text = re.sub(r"(?m)^(Examples|Global options):\n(.+\n)*", "", help_of(command))
            shown = [match[1] for each in self.paragraphs[f"loquet {command}"] if (match := re.match(r"(?:- `|\| (?=\d))([^\s`]+)", each))]
            with self.subTest(command):
                self.assertEqual(shown, re.findall(r"(?m)^  (\S+)", text))

    def test_the_outcomes_of_a_run_have_three_columns(self):
        for row in ("| 0 | `done` | the run has succeeded |", "| 70 | `too_late` | a later run has begun during the wait |"):
            self.assertIn(row, self.paragraphs["loquet run"])
