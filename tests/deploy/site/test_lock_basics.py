"""Runs the examples of the pages that explain locks, leases and the libraries, and compares their output."""

import os
import re
import sys

from tests.deploy.site import shown_output
from tests.deploy.site.lqshell import Case, Shell, isolated, run
from tests.deploy.site.test_tutorial import HELD, normalize
from tests.support import lqmanual
from tests.support.lqmanual import ROOT, covers

PAGE = "docs/start/how-locks-work.md"


class LockBasics(Case):
    @covers(PAGE, "Keys and holders", "Fencing tokens")
    @isolated
    def test_the_examples_print_what_the_pages_show(self):
        self.shell = Shell(PAGE)
        self.shell.type("loquetd --log-level warn &")
        self.shell.until("loquet ping")
        self.take_turns()
        self.run_once()
        self.assertShown(lqmanual.block(PAGE, "Fencing tokens"))
        self.set_the_lease()
        self.use_the_library()

    def assertShown(self, block):
        (command,) = block.commands
        self.assertEqual(normalize(self.shell.type(command)), normalize(block.text.partition("\n")[2]))

    def take_turns(self):
        self.shell.filled["sleep 120"] = "sh -c 'touch started; until loquet show report | grep -q POSITION; do sleep 0.1; done' &"
        self.shell.block("Keys and holders", "loquet run")
        self.shell.until("test -e started")
        self.assertShown(lqmanual.block(PAGE, "Keys and holders", "$ loquet who"))
        self.shell.type("loquet run report -- true", HELD)
        self.shell.type(f"loquet run {lqmanual.span(PAGE, 'Waiting for a lock', '--wait')} report -- true")

    def run_once(self):
        """--verbose prints the message that a user gets on a terminal."""
        first, second = (self.shell.type(f"loquet run {options} --once-per 1d --at any report -- echo ran")
                         for options in ("--name host-a", "--name host-b --verbose"))
        done = ("loquet: 'report' is already done for this period: the run of 2027-01-04 14:05:12 UTC+0100 succeeded on "
                f"host-a on {os.uname().nodename} (127.0.0.1)\n")
        self.assertEqual((first, shown_output.normalize(second)), ("ran\n", shown_output.normalize(done)))

    def set_the_lease(self):
        shown = self.shell.type("loquet run --name host-a --lease 10m report -- loquet who report")
        self.assertEqual(normalize(shown), "HOLDER ADDRESS HELD FOR LEASE LEFT\nhost-a 127.0.0.1 TIME TIME\n")

    def use_the_library(self):
        """The comment after each print is its output."""
        program = "".join(block.text for block in lqmanual.all_blocks("docs/programs/libraries.md") if block.language == "python")
        printed = run("env", f"PYTHONPATH={ROOT}/client/python/src", sys.executable, "-Bc", program)
        self.assertEqual(printed.splitlines(), re.findall(r"print\(.*\)  # (.*)", program))
