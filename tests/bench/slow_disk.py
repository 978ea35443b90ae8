"""Delays the syncs of any program, including those that bypass libc, as Go programs do.

A seccomp filter hands each fsync, fdatasync and synchronous pwritev2 to this process, which lets it continue after the delay. The
filter also denies io_uring, whose writes it could not see, so loquetd uses its disk thread. This needs Linux 5.19, but no privileges.
"""

import concurrent.futures
import contextlib
import ctypes
import errno
import fcntl
import os
import platform
import select
import struct
import threading
from collections.abc import Callable
from typing import Any, NamedTuple


class Calls(NamedTuple):
    seccomp: int
    fsync: int
    fdatasync: int
    pwritev2: int
    io_uring_setup: int = 425


CALLS = {"x86_64": Calls(317, 74, 75, 328), "aarch64": Calls(277, 82, 83, 287)}

# From linux/prctl.h, linux/filter.h and linux/seccomp.h.
PR_SET_NO_NEW_PRIVS = 38
LOAD, JUMP_IF_EQUAL, JUMP_IF_SET, RETURN = 0x20, 0x15, 0x45, 0x06
NUMBER_OFFSET, SIXTH_ARGUMENT_OFFSET = 0, 56
ALLOW, NOTIFY, FAIL = 0x7FFF0000, 0x7FC00000, 0x00050000
SET_MODE_FILTER, NEW_LISTENER, WAIT_KILLABLE = 1, 1 << 3, 1 << 5
RECEIVE, SEND, NOTIFICATION_BYTES, CONTINUE = 0xC0502100, 0xC0182101, 80, 1


def install_filter() -> int:
    """Filters the calling thread and the processes that it starts. Returns the descriptor that receives their syncs."""
    calls = CALLS.get(platform.machine())
    if calls is None:
        raise OSError("cannot delay syncs on %s" % platform.machine())
    steps = [  # a jump skips the first number of steps if its condition holds, and otherwise the second
        (LOAD, 0, 0, NUMBER_OFFSET),
        (JUMP_IF_EQUAL, 7, 0, calls.io_uring_setup),
        (JUMP_IF_EQUAL, 4, 0, calls.fsync),
        (JUMP_IF_EQUAL, 3, 0, calls.fdatasync),
        (JUMP_IF_EQUAL, 0, 3, calls.pwritev2),
        (LOAD, 0, 0, SIXTH_ARGUMENT_OFFSET),
        (JUMP_IF_SET, 0, 1, os.RWF_DSYNC | os.RWF_SYNC),
        (RETURN, 0, 0, NOTIFY),
        (RETURN, 0, 0, ALLOW),
        (RETURN, 0, 0, FAIL | errno.ENOSYS),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    libc = ctypes.CDLL(None, use_errno=True)
    libc.prctl(*map(ctypes.c_ulong, (PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)))
    listener: int = libc.syscall(*map(ctypes.c_long, (calls.seccomp, SET_MODE_FILTER, NEW_LISTENER | WAIT_KILLABLE)),
                                 struct.pack("HP", len(steps), ctypes.addressof(code)))  # fmt: skip
    if listener < 0:
        raise OSError(ctypes.get_errno(), "cannot install a seccomp filter to delay syncs")
    return listener


class SlowDisk:
    """A context manager. Each sync of the processes that were started through `call` takes `sync_s` longer."""

    def __init__(self) -> None:
        self.sync_s = 0.0
        self.filtered_thread = concurrent.futures.ThreadPoolExecutor(1)
        self.receiver = threading.Thread(target=self.receive)
        self.is_over = threading.Event()

    def __enter__(self) -> "SlowDisk":
        self.listener = self.call(install_filter)
        self.receiver.start()
        return self

    def __exit__(self, *unused: object) -> None:
        self.is_over.set()
        self.receiver.join()
        self.filtered_thread.shutdown()
        os.close(self.listener)

    def call(self, function: Callable[..., Any], *arguments: object) -> Any:
        return self.filtered_thread.submit(function, *arguments).result()

    def receive(self) -> None:
        poll, delays = select.poll(), list[threading.Thread]()
        poll.register(self.listener, select.POLLIN)
        while not self.is_over.is_set():
            if poll.poll(100):
                notification = bytearray(NOTIFICATION_BYTES)
                with contextlib.suppress(FileNotFoundError):  # The caller was interrupted.
                    fcntl.ioctl(self.listener, RECEIVE, notification)
                    delays = [*filter(threading.Thread.is_alive, delays), threading.Thread(target=self.delay, args=(notification,))]
                    delays[-1].start()
        for delay in delays:
            delay.join()

    def delay(self, notification: bytearray) -> None:
        self.is_over.wait(self.sync_s)
        with contextlib.suppress(FileNotFoundError):  # The caller was killed.
            fcntl.ioctl(self.listener, SEND, notification[:8] + struct.pack("qiI", 0, 0, CONTINUE))
