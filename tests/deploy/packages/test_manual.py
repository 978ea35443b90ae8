"""Runs last, and only if the whole folder is tested, which must be done without -n: see conftest.py."""

import unittest

from tests.deploy.packages import manual


class Manual(unittest.TestCase):
    def test_all_commands_were_run(self):
        left = manual.blocks().keys() - manual.taken - {("Build the packages", 0)}  # prepare.py runs that
        self.assertEqual(sorted(left), [], "commands of the manual that no test ran")
