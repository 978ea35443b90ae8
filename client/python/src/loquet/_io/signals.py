"""Keeps signals away from the client's threads.

The kernel delivers a signal to any thread that does not block it. A program that blocks SIGTERM in its only thread, to
wait for it or to protect a critical section, would otherwise be killed through a thread that it does not know about.
"""

from __future__ import annotations

import contextlib
import importlib
from collections.abc import Callable, Iterable

_signal = importlib.import_module("_signal")  # `signal` converts every number to an enum, which is slow.
_set_mask = getattr(_signal, "pthread_sigmask", None)
# The thread that causes one of these signals must handle it.
_FAULTS = {getattr(_signal, "SIG" + name, 0) for name in ("SEGV", "BUS", "FPE", "ILL", "ABRT", "TRAP", "SYS")}
_BLOCKABLE = set(_signal.valid_signals()) - _FAULTS - {_signal.SIGKILL, _signal.SIGSTOP} if _set_mask else set()


def blocked() -> set[int]:
    """Returns the signals that the calling thread blocks."""
    return set(_set_mask(_signal.SIG_BLOCK, ())) if _set_mask else set()


def call_blocking_all(start: Callable[[], object]) -> None:
    """Calls a function that starts a thread of the client. A thread inherits its mask, so it is never open to signals."""
    _call_with_mask(start, _BLOCKABLE)


def call_as_application(start: Callable[[], object], at_least: set[int]) -> None:
    """Calls a function that starts a thread for the application's code, whose child processes must be able to get signals.

    That thread blocks `at_least`, and what the main thread blocks.
    """
    if blocked() >= _BLOCKABLE:
        _call_with_mask(start, at_least | _blocked_in_main_thread())
    else:  # This is a greenlet in a thread of the application.
        start()


def _blocked_in_main_thread() -> set[int]:
    with contextlib.suppress(OSError), open("/proc/self/status", "rb") as status:
        for line in status:
            if line.startswith(b"SigBlk:"):
                bits = int(line.split()[1], 16)
                return {number for number in _BLOCKABLE if bits >> (number - 1) & 1}
    return set()


def _call_with_mask(function: Callable[[], object], mask: Iterable[int]) -> None:
    if not _set_mask:
        function()
        return
    before = blocked()
    try:
        _set_mask(_signal.SIG_SETMASK, mask)
        function()
        _set_mask(_signal.SIG_SETMASK, before)
    except BaseException:  # Unlike `finally`, this also covers an exception that strikes just before the line above.
        _set_mask(_signal.SIG_SETMASK, before)
        raise
