#!/usr/bin/python3
"""Tests the Debian packages on clean machines with a real systemd, using the commands in docs/install.md. Needs
root.

usage: tests/packages/run.py [--prepare | --built] [NAME]...

NAME selects the tests whose ID contains it. The packages, the clean root and the apt archive are built first, in
LQ_BUILD. --prepare only builds them, and --built reuses existing ones. LQ_LONG=1 tests power failures at more
points. LQ_PACKAGES names a directory of packages built elsewhere, and LQ_DEBIAN is their Debian release.
"""

import os
import shlex
import signal
import sys
import unittest

sys.dont_write_bytecode = True
sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import manual  # noqa: E402
import packagecase  # noqa: E402
import quiet  # noqa: E402
from machines import ARCHIVE, HERE, NEW, RELEASE, RELEASED, ROOT, TOP, call  # noqa: E402


def build():
    RELEASED.mkdir(parents=True, exist_ok=True)
    if not os.environ.get("LQ_PACKAGES"):
        call("bash", "-ec", "%s %s" % (manual.commands("Build the packages").strip(), shlex.quote(str(NEW))), cwd=TOP, seconds=None)
        call(HERE / "build_0_1_0_packages.sh", RELEASED, seconds=None)


def bootstrap():
    call(TOP / "tests/platforms/bootstrap.sh", RELEASE, ROOT, "--include=systemd,systemd-sysv,dbus,strace", seconds=None)


def prepare():
    packagecase.at_once(lambda step: step(), [build, bootstrap])
    past = ["libmicrohttpd12"] if any(RELEASED.glob("*.deb")) else []  # only the packages of past releases need it
    call(HERE / "archive.sh", ROOT, ARCHIVE, *NEW.glob("*.deb"), "prometheus", "prometheus-alertmanager", "openssh-server",
         "curl", "gcc", "libc6-dev", "pkgconf", *past)


def all_commands_were_run():
    elsewhere = {"Build the packages", "Tarball"}  # prepare() and tests/platforms run the commands under these headings
    left = {block for block in manual.blocks() if block[0] not in elsewhere} - manual.taken
    assert not left, "commands of the manual that no test ran: %s" % sorted(left)


def main(words):
    names = [word for word in words if word not in ("--prepare", "--built")]
    if os.geteuid() != 0 or any(name.startswith("-") for name in names):
        return __doc__
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.umask(0o022)
    if "--built" not in words:
        prepare()
    if "--prepare" in words:
        return 0
    suite = quiet.discover(str(HERE), names)
    if not names:
        suite.addTest(unittest.FunctionTestCase(all_commands_were_run))
    with packagecase.disks:
        return quiet.run_suite(suite)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
