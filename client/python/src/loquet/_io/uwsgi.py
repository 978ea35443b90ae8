"""The driver of the blocking client in a uWSGI master.

By default, uWSGI forks without the GIL and without Python's at-fork hooks. If another thread holds or awaits the GIL at
that moment, the worker hangs. This driver therefore has no permanent background thread. Callers do all the work, and a
*renewer* thread exists only while a lock is held or an operation has no caller. The renewer sleeps until a lease is
due. A call returns only when every thread of the driver has exited or is asleep in the kernel. Locks are
not watched for an early notice of loss, and observers are served only during calls.
"""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Callable
from math import inf

from .. import _limits as limits
from .._arguments import Settings
from .._clock import now, timer_delay
from .._core.operations import Close
from .._core.scheduler import Operation
from .._reporter import Reporter
from . import native
from .blocking import _LINGER, _RETRY, BlockingDriver
from .driver import NetworkFactory
from .network import start_thread

_OPTION = "py-call-uwsgi-fork-hooks"
_SETTLE = 1.0  # how long a call waits for threads that are held up by a server, a name lookup or a hook
_RECHECK = 0.0005


def is_master() -> bool:
    """Returns whether uWSGI may fork workers from this process. Without `master`, that ends when it becomes worker 1."""
    uwsgi = sys.modules.get("uwsgi")
    try:
        # Mules and spoolers also have the worker ID 0.
        return uwsgi is not None and uwsgi.worker_id() == 0 and uwsgi.masterpid() in (0, os.getpid())
    except AttributeError:  # The module is a stand-in outside uWSGI.
        return False


def forks_unsafely() -> bool:
    """Returns whether uWSGI may fork this process while another thread holds or awaits the GIL."""
    if not is_master():
        return False
    value = getattr(sys.modules["uwsgi"], "opt", {}).get(_OPTION, b"no")
    if isinstance(value, list):  # The option was given several times.
        value = value[-1]
    return value is not True and value.lower() in (b"false", b"off", b"no", b"0")


def driver_class() -> type[BlockingDriver]:
    return MasterDriver if forks_unsafely() else BlockingDriver


class _Thread:
    native_id = 0
    is_parked = has_returned = False

    def is_quiet(self) -> bool:
        """Returns whether the thread is done with the GIL. The thread sets its flags earlier, so the kernel must confirm them."""
        if not (self.is_parked or self.has_returned):
            return False
        try:
            with open(f"/proc/self/task/{self.native_id}/stat", "rb") as file:
                return file.read().rpartition(b") ")[2][:1] == b"S" and self.is_parked
        except OSError:  # The thread has exited, or this system has no /proc.
            return True


class MasterDriver(BlockingDriver):
    _has_warned = False

    def __init__(self, settings: Settings, reporter: Reporter, network: NetworkFactory) -> None:
        super().__init__(settings, reporter, network)
        self._threads: dict[_Thread, None] = {}
        self._renewer: dict[int, _Thread] = {}  # at most one entry, under the key 0
        self.core.notice_after = inf
        self.network.start_thread = lambda function: self._start(_Thread(), function)

    def start(self) -> None:
        """The renewer starts when there is work."""

    def _wake_thread(self) -> None:
        self._resume()

    def call(self, operation: Operation, own_leases: int = 0) -> None:
        if not is_master():
            self._settle()  # Worker 1 gets its background thread before its first call.
        try:
            super().call(operation, own_leases)
        finally:
            self._settle()

    def catch_up(self) -> None:
        super().catch_up()
        self._settle()

    def abandon(self, operation: Operation) -> None:
        super().abandon(operation)
        self._settle()

    def stop(self, close: type[Close] = Close) -> None:
        super().stop(close)
        self._settle()

    def _shut_down(self) -> None:
        renewer = self._renewer.get(0)
        if not renewer or renewer.native_id == threading.get_native_id():  # The renewer may be waiting for its wakeup.
            super()._shut_down()

    def _settle(self) -> None:
        """Leaves the remaining work to the renewer, and waits until no thread of this driver needs the GIL."""
        if self._thread is not None or self.is_disowned() or sys.is_finalizing():
            return
        self._resume()
        caller = threading.get_native_id()
        if self.is_interrupted() or any(each.native_id == caller and not each.has_returned for each in list(self._threads)):
            return
        deadline, passes = now() + _SETTLE, 0
        # One pass is not enough, because a thread may wake or start another that the pass has already checked.
        while self._threads and passes < 2 and self._thread is None and now() < deadline:
            native.sleep(_RECHECK)
            passes = passes + 1 if all(each.is_quiet() for each in list(self._threads)) else 0

    def _spawn(self, function: Callable[[], object]) -> bool:
        return self._start(_Thread(), function) if self._thread is None else super()._spawn(function)

    def _start(self, thread: _Thread, function: Callable[[], object]) -> bool:
        def run() -> None:
            thread.native_id = threading.get_native_id()
            try:
                function()
            finally:
                thread.is_parked, thread.has_returned = False, True

        for each in list(self._threads):
            if each.has_returned and each.is_quiet():
                self._threads.pop(each, None)
        self._threads[thread] = None
        is_started = False
        try:
            is_started = start_thread(run)
        finally:
            if not is_started:
                self._threads.pop(thread, None)
                if self._renewer.get(0) is thread:
                    self._renewer.clear()
        return is_started

    # The renewer.

    def _next_work(self) -> float:
        """Returns when the renewer is needed next, or infinity."""
        scheduler = self.core.scheduler
        if self.disowned or self._is_shut_down:
            return inf
        has_operations = len(scheduler.operations) > len(self.core.watches)
        needs_iteration = self._inbox or self._damaged or scheduler.stopped
        has_unattended_operations = has_operations and not self._active
        if needs_iteration or has_unattended_operations or not is_master():
            return -inf
        return min((-inf if lease.renewal or lease.attempt else lease.when for lease in self.core.all_leases()), default=inf)

    def _resume(self) -> None:
        """Wakes the renewer, or starts it if there is work."""
        if renewer := self._renewer.get(0):
            renewer.is_parked = False
            self._wakeups[1].wake()
        elif self._next_work() < inf:
            thread = _Thread()
            if self._renewer.setdefault(0, thread) is thread and not self._start(thread, lambda: self._renew(thread)):
                self.reporter.warn("cannot start the thread that renews locks")

    def _renew(self, thread: _Thread) -> None:
        me, scheduler = (native.thread_id(), native.closed_gate()), self.core.scheduler
        while (when := self._next_work()) < inf:
            if not is_master():
                self.core.notice_after = limits.EARLY_NOTICE_AFTER
                self._serve()
                break
            if when > now():
                self._warn_once()
                scheduler.due = max(scheduler.due, when)  # A planned sleep is not a stall.
                thread.is_parked = True
                self.network.wait(self._wakeups[1], max(when - now(), 0), False)
                thread.is_parked = False
            elif not self._iterate_in_background(me, ()):
                native.sleep(_RETRY)
            elif self._next_work() <= now():
                self.network.wait(self._wakeups[1], min(timer_delay(scheduler.due - now()), _LINGER), True)
                self._iterate_in_background(me, None)
        self._renewer.clear()
        self._resume()  # Another thread may have added work since the last check.

    def _warn_once(self) -> None:
        # The main thread of a master runs no Python code after it has loaded the application.
        if not self._has_warned and self.core.router.renewing and self._main_thread not in sys._current_frames():
            self._has_warned = True
            self.reporter.warn("the uWSGI master holds a lock, and a worker that is forked during a renewal can hang: "
                               "set the uWSGI option %s or lazy-apps", _OPTION)
