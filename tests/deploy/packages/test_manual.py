"""Runs last, and only if the whole folder is tested, which must be done without -n: see conftest.py."""

import unittest

from tests.deploy.packages import manual


class Manual(unittest.TestCase):
    def test_all_commands_were_run(self):
        elsewhere = {"Build the packages", "Tarball"}  # prepare.py and tests/deploy/platforms run the commands under these headings
        left = {block for block in manual.blocks() if block[0] not in elsewhere} - manual.taken
        self.assertEqual(sorted(left), [], "commands of the manual that no test ran")
