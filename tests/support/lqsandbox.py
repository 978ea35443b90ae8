"""Makes system calls fail in a program and its descendants, as an old kernel or a sandbox does.

usage: lqsandbox.py ERRNO CALL[,CALL...] PROGRAM [ARGUMENT...]

A CALL is a name, or NAME:INDEX=VALUE to deny only calls whose argument at that index has that value.
"""

import ctypes
import errno
import os
import re
import signal
import struct
import sys

ERRORS = ("ENOSYS", "EPERM")
# What the programs or their libraries may call, and must be able to do without.
OPTIONAL = (
    "pidfd_open,pidfd_send_signal,close_range,memfd_create,renameat2,statx,faccessat2,openat2,rseq,membarrier,epoll_pwait2,"
    "io_uring_setup,io_uring_enter,io_uring_register,fallocate,preadv2,pwritev2,fadvise64,copy_file_range"
)
THREADS = "clone3,clone:0=%d" % 0x3D0F00  # the flags of pthread_create
ALLOW, FAIL, EQUAL = 0x7FFF0000, 0x00050000, 4  # from seccomp.h


def without(calls, error):
    """The words to put before a command."""
    return [sys.executable, "-IS", os.path.abspath(__file__), error, calls]


def deny(calls, error):
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(ALLOW))
    for call in calls.split(","):
        name, *argument = re.split("[:=]", call)
        number = seccomp.seccomp_syscall_resolve_name(name.encode())
        assert number != -1, "unknown system call " + name
        condition = struct.pack("IIQQ", int(argument[0]), EQUAL, int(argument[1]), 0) if argument else None
        code = seccomp.seccomp_rule_add_array(rules, FAIL | getattr(errno, error), number, bool(argument), condition)
        assert code == 0, call
    assert seccomp.seccomp_load(rules) == 0, "the kernel refused the filter"


if __name__ == "__main__":
    for ignored_by_python in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(ignored_by_python, signal.SIG_DFL)
    deny(sys.argv[2], sys.argv[1])
    os.execvp(sys.argv[3], sys.argv[3:])
