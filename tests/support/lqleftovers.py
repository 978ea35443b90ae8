"""Kills the processes that tests leave behind.

A process can leave its group and session and clear its environment, but it keeps its resource limits. So a test process
marks its descendants by setting a limit that Linux ignores to a number made of PIDs.
"""

import contextlib
import os
import resource
import signal

RLIMIT_LOCKS = 10
PID_MAX = 1 << 22


def mark_descendants(is_worker):
    """A worker's mark includes its parent, which can then clean up even after a worker that crashed."""
    mark = os.getppid() * PID_MAX + os.getpid() if is_worker else os.getpid() * PID_MAX
    resource.setrlimit(RLIMIT_LOCKS, (mark, resource.RLIM_INFINITY))


def kill():
    """Kills the descendants of this process, which has called mark_descendants()."""
    for pid in {int(name) for name in os.listdir("/proc") if name.isdigit()} - {os.getpid()}:
        with contextlib.suppress(OSError):
            mark = resource.prlimit(pid, RLIMIT_LOCKS)[0]
            if mark > PID_MAX and os.getpid() in divmod(mark, PID_MAX):
                os.kill(pid, signal.SIGKILL)
