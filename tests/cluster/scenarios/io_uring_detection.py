"""Helpers for the two ways to write the journal, io_uring and a disk thread: the log message that announces each, and
whether this machine allows io_uring."""

import ctypes
import os
import subprocess
import tempfile

RING, THREAD = "the journal is written through io_uring", "the journal is written by a thread"


def honors_dsync():
    """Returns whether loquetd trusts the file system of the tests' data directories enough to try io_uring."""
    folder = tempfile.gettempdir()
    kind = subprocess.check_output(["stat", "--file-system", "--format=%t", folder], text=True).strip()
    return kind in ("ef53", "58465342") and os.major(os.stat(folder).st_dev) != 0


def has_ring():
    fd = ctypes.CDLL(None).syscall(425, 1, ctypes.create_string_buffer(120))  # io_uring_setup
    return fd >= 0 and os.close(fd) is None and honors_dsync()


def paths_used(node):
    """Returns which of the messages RING and THREAD the node has logged since its last start."""
    return {path for path in (RING, THREAD) if any(path in line for line in node.lines)}
