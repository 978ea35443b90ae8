"""Delays a fork while another thread is inside OpenSSL or the resolver on behalf of a client.

Those libraries run without the GIL and take global locks. A child that is forked at that moment inherits a lock that
nobody will release, and hangs in its first handshake or lookup. Both sides poll and give up after a while, so that an
exception at any line cannot leave the other side waiting forever.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Any, TypeVar

from .._clock import now
from .native import sleep, thread_id

T = TypeVar("T")

TLS = 5.0  # how long a fork waits for OpenSSL, which only computes and reads files
LOOKUP = 0.1  # A lookup that takes longer is waiting for a name server, and holds no lock meanwhile.
_FORK = 1.0  # how long a thread waits for a fork, whose other hooks may be waiting for that thread
_RECHECK = 0.0005

_calls: dict[object, tuple[int, float]] = {}  # the thread of each guarded call, and until when forks wait for it
_forking: list[int] = []  # the threads that are about to fork


def guarded(seconds: float, function: Callable[..., T], *arguments: Any) -> T:
    """Calls a function. For up to `seconds`, forks wait for it."""
    call, thread = object(), thread_id()
    try:
        _calls[call] = thread, now() + seconds
        if _forking:
            _await_forks(call, thread, seconds)
        return function(*arguments)
    finally:
        _calls.pop(call, None)


def _await_forks(call: object, thread: int, seconds: float) -> None:
    if thread in _forking or sum(each == thread for each, _ in list(_calls.values())) > 1:
        return  # The fork is waiting for this thread.
    deadline = now() + _FORK
    while _forking and now() < deadline:
        del _calls[call]
        sleep(_RECHECK)
        _calls[call] = thread, now() + seconds


def _before_fork() -> None:
    _forking.append(thread := thread_id())
    while any(each != thread and now() < until for each, until in list(_calls.values())):
        sleep(_RECHECK)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_forking.pop, after_in_child=_forking.clear)
    os.register_at_fork(after_in_child=_calls.clear)
