"""Namespaces of a run's own: network, mounts and processes. What is made in them ends with the run, whatever happens to it."""

import os
import subprocess
import sys

MARK = "LQ_JEPSEN_INSIDE"
NAMESPACES = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
WAYS = ([], ["--user", "--map-root-user"])  # as root, or where anybody may have a user namespace


def is_inside():
    return bool(os.environ.get(MARK))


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
