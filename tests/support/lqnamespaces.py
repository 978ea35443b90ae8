"""Namespaces of a run's own: network, mounts and processes. What is made in them ends with the run, whatever happens to it."""

import functools
import os
import re
import subprocess
import sys
import unittest

MARK = "LQ_IN_NAMESPACES"
NAMESPACES = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
WAYS = ([], ["--user", "--map-root-user"])  # as root, or where anybody may have a user namespace


def is_inside():
    return bool(os.environ.get(MARK))


@functools.cache
def way():
    """Further arguments for unshare, or None if namespaces cannot be had."""
    for extra in WAYS:
        command = ["unshare", *extra, *NAMESPACES, "true"]
        try:
            if subprocess.run(command, capture_output=True, check=False, timeout=20).returncode == 0:
                return extra
        except (FileNotFoundError, subprocess.TimeoutExpired):
            return None
    return None


def enter(arguments, before_exec=lambda: None):
    """Executes this program again, with these arguments, inside of new namespaces; returns if that can't be."""
    os.environ["PATH"] += ":/usr/sbin:/sbin"  # nft, tc and ethtool are there; an ordinary user's PATH does not look there
    extra = way()
    if extra is not None:
        os.environ[MARK] = "yes"
        before_exec()
        os.execvp("unshare", ["unshare", *extra, *NAMESPACES, sys.executable, "-B", os.path.abspath(sys.argv[0]), *arguments])


def rerun(case, environment):
    """Runs this test again, in a process inside of new namespaces, and fails or skips as it does there."""
    extra = way()
    assert extra is not None, "there are no namespaces to be had here"
    environment = {**environment, MARK: "yes", "PATH": environment["PATH"] + ":/usr/sbin:/sbin"}
    # PID 1 is a shell, so that orphans are reaped.
    command = ["unshare", *extra, *NAMESPACES, "bash", "-c", 'ip link set lo up && "$@"; exit', "-",
               sys.executable, "-B", "-W", "ignore::ResourceWarning", "-m", "unittest", "-v", case.id()]
    done = subprocess.run(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if re.search(r"^(OK|NO TESTS RAN) \(skipped=1\)$", done.stdout, re.M):
        raise unittest.SkipTest(re.search(r"skipped ['\"](.*)['\"]$", done.stdout, re.M)[1])
    # Summaries show only the first line, so it names the exception.
    causes = re.findall(r"^[\w.]+(?:Error|Exception|Expired)\b.*", done.stdout, re.M)
    assert done.returncode == 0, "\n".join([*causes[-1:], done.stdout])


def inside(cls):
    """Decorates a test class so that each test runs in namespaces of its own, together with the class's fixtures."""
    if is_inside():
        return cls
    tests = {name: lambda case: rerun(case, os.environ) for name in unittest.defaultTestLoader.getTestCaseNames(cls)}
    stand_in = type(cls.__name__, (unittest.TestCase,), {**tests, "__module__": cls.__module__})
    return unittest.skipIf(way() is None, "there are no namespaces to be had here")(stand_in)
