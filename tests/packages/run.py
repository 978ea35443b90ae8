#!/usr/bin/python3
"""Tests the Debian packages on clean machines with a real systemd, by the commands of docs/install.md. Needs root.

usage: tests/packages/run.py [--built] [NAME]...

NAME picks the tests whose id contains it. Packages, clean root and archive are made first, in LQ_BUILD; --built takes
those that are there. LQ_LONG=1 cuts the power at more moments.
"""

import os
import shlex
import signal
import sys
import unittest

sys.dont_write_bytecode = True

import manual  # noqa: E402
import packagecase  # noqa: E402
from machines import ARCHIVE, HERE, NEW, RELEASED, ROOT, TOP, call  # noqa: E402


def build():
    call("bash", "-ec", "%s %s" % (manual.commands("Build the packages").strip(), shlex.quote(str(NEW))), cwd=TOP)
    call(HERE / "released.sh", RELEASED)


def prepare():
    packagecase.at_once(lambda step: step(), [build, lambda: call(HERE / "root.sh", ROOT)])
    call(HERE / "archive.sh", ROOT, ARCHIVE, *NEW.glob("*.deb"), "prometheus", "gcc", "libc6-dev", "pkgconf")


def all_commands_were_run():
    left = set(manual.blocks()) - manual.taken
    assert not left, "commands of docs/install.md that no test ran: %s" % sorted(left)


def main(words):
    names = [word for word in words if word != "--built"]
    if os.geteuid() != 0 or any(name.startswith("-") for name in names):
        return __doc__
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.umask(0o022)
    if "--built" not in words:
        prepare()
    loader = unittest.TestLoader()
    loader.testNamePatterns = ["*%s*" % name for name in names] or None
    suite = loader.discover(str(HERE))
    if not words:
        suite.addTest(unittest.FunctionTestCase(all_commands_were_run))
    with packagecase.disks:
        result = unittest.TextTestRunner(sys.stdout, verbosity=2).run(suite)
    failed = len({getattr(test, "test_case", test).id() for test, _ in result.failures + result.errors})
    print("%d passed, %d failed" % (result.testsRun - failed, failed))
    return 1 if failed or not result.testsRun else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
