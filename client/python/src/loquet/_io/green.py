"""Support for gevent and eventlet.

Greenlets do no I/O of their own. The client's native thread does it, so renewals continue while a C call blocks the
hub. That thread must not touch green locks, so it reaches greenlets through a relay.
"""

from __future__ import annotations

import importlib
import os
import sys
import threading
from collections import deque
from collections.abc import Callable
from typing import Any

from .. import _limits as limits
from . import native


class _Gevent:
    def __init__(self) -> None:
        self._gevent = importlib.import_module("gevent")
        self.semaphore = importlib.import_module("gevent.lock").Semaphore
        self._wait_read = importlib.import_module("gevent.socket").wait_read
        self.spawn, self.current = self._gevent.spawn, self._gevent.getcurrent

    def hub(self) -> Any:
        return self._gevent.get_hub()

    @staticmethod
    def has_hub() -> bool:
        existing = getattr(sys.modules.get("gevent.hub"), "_get_hub", None)
        return existing is None or existing() is not None

    def wait_read(self, descriptor: int, seconds: float) -> None:
        self._wait_read(descriptor, seconds, TimeoutError())


class _Eventlet:
    def __init__(self) -> None:
        eventlet = importlib.import_module("eventlet")
        self._hubs = importlib.import_module("eventlet.hubs")
        self.semaphore, self.spawn, self.current = eventlet.Semaphore, eventlet.spawn_n, eventlet.getcurrent

    def hub(self) -> Any:
        return self._hubs.get_hub().greenlet

    @staticmethod
    def has_hub() -> bool:
        local = getattr(sys.modules.get("eventlet.hubs"), "_threadlocal", None)
        return local is None or hasattr(local, "hub")

    def wait_read(self, descriptor: int, seconds: float) -> None:
        self._hubs.trampoline(descriptor, read=True, timeout=seconds, timeout_exc=TimeoutError)


_PATCHERS: tuple[tuple[type[_Gevent] | type[_Eventlet], str, str, str], ...] = (
    (_Gevent, "gevent.monkey", "is_module_patched", "threading"), (_Eventlet, "eventlet.patcher", "is_monkey_patched", "thread"))


def _has_patched(module: str, function: str, part: str) -> bool:
    is_patched = getattr(sys.modules.get(module), function, None)  # The module may be half imported, or gone at exit.
    return bool(is_patched and is_patched(part))


def library(*, sockets: bool = True) -> type[_Gevent] | type[_Eventlet] | None:
    """Returns the library that has patched threads, if any. With `sockets`, patched sockets count too."""
    if "gevent.monkey" not in sys.modules and "eventlet.patcher" not in sys.modules:
        return None  # Every blocking call asks, so the usual case avoids the loop.
    for kind, module, function, threads in _PATCHERS:
        if module not in sys.modules:
            continue
        if _has_patched(module, function, threads) or (sockets and _has_patched(module, function, "socket")):
            return kind
    return None


class Relay:
    """A greenlet that calls the functions that other threads post. It belongs to the hub of the thread that creates it."""

    def __init__(self, kind: type[_Gevent] | type[_Eventlet]) -> None:
        self._library = kind()
        self._hub, self._pid = self._library.hub(), os.getpid()
        self.in_main_thread = threading.get_native_id() == self._pid  # known only on Linux
        self._greenlet: object = None
        self._posted: deque[Callable[[], object]] = deque()
        self._wakeup = native.Wakeup()
        self._running = True
        self._library.spawn(self._run)

    def is_current(self) -> bool:
        return self._running and self._hub is self._library.hub()

    def new_gate(self) -> native.Gate | None:
        """Returns a gate for the calling greenlet, or None in the hub and the relay, where a signal handler must not yield."""
        current = self._library.current()
        return None if current is self._hub or current is self._greenlet else _Gate(self, self._library.semaphore(0))

    def post(self, function: Callable[[], object]) -> None:
        self._posted.append(function)
        self._wakeup.wake()

    def spawn(self, function: Callable[[], object]) -> bool:
        """Has `function` run in a new greenlet. Returns False if the relay has stopped."""
        if self._running:
            self.post(lambda: self._library.spawn(function))
        return self._running

    def stop(self) -> None:
        self.post(lambda: setattr(self, "_running", False))

    def _run(self) -> None:
        self._greenlet = self._library.current()
        try:
            while self._running:
                try:
                    self._library.wait_read(self._wakeup.descriptor, 1)
                except TimeoutError:
                    pass
                if os.getpid() != self._pid:  # Greenlets survive a fork, but the wakeups are meant for the parent.
                    return
                self._wakeup.clear()
                while self._posted:
                    self._posted.popleft()()
        finally:
            self._running = False
            self._wakeup.close()


def polling_gate() -> native.Gate | None:
    """Returns a gate that needs no relay, or None unless the caller is a greenlet that may yield."""
    kind = library()
    if not kind or not kind.has_hub():
        return None
    active = kind()
    return None if active.current() is active.hub() else _PollingGate(active.semaphore(0))


class _PollingGate:
    def __init__(self, semaphore: Any) -> None:
        self._semaphore = semaphore

    def acquire(self, blocking: bool, timeout: float, /) -> bool:
        return bool(self._semaphore.acquire(blocking, min(timeout, limits.RECHECK)))

    def release(self) -> None:
        pass


class _Gate:
    def __init__(self, relay: Relay, semaphore: Any) -> None:
        self._relay, self._semaphore = relay, semaphore

    def acquire(self, blocking: bool, timeout: float, /) -> bool:
        return bool(self._semaphore.acquire(blocking, timeout))

    def release(self) -> None:
        self._relay.post(self._semaphore.release)
