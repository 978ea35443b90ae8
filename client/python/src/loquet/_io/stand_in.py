"""The thread that renews the locks of blocked event loops. All asyncio clients of a process share it.

    no thread --first renewed lock--> ticking <--a lock--> parked --no lock for a while--> no thread

At each tick, the thread looks at every loop that has such a lock. Once a loop is blocked and a renewal is overdue, it creates
a driver with its own connections, and closes that when it has not been needed for a while. Nothing here takes a mutex, so
signal handlers and forks are safe. A forked child starts its own thread.
"""

from __future__ import annotations

import os
import weakref
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from math import inf

from .. import _limits as limits
from .._arguments import Settings
from .._clock import now
from .._core.lease import Lease
from .._core.router import Router
from .._core.stand_in import Overdue, patience
from .._reporter import Reporter
from . import native, uwsgi
from .driver import Driver, NetworkFactory
from .network import start_thread

_TICK = 0.1  # Two of them fit between the renewal and the loss of the shortest lease.
_RETRY_MAX = 0.5  # the longest pause after a failed start; shorter than TIMER_DELAY_MAX, so that an idle loop tries at each timer
_PARKED = 1.0  # The thread then ends, because Python 3.12 and later warn of a fork in a process with threads.


class _ThreadDriver(Driver):
    """Runs a core in the shared thread. Its events go nowhere, since the hook belongs to the loop."""

    def __init__(self, settings: Settings, network: NetworkFactory, blocked: Router) -> None:
        self._inbox: deque[Callable[[], object]] = deque()
        super().__init__(settings, Reporter(None), network)
        known = list(blocked.servers.rotation)
        for endpoint in blocked.servers.resolved_at:  # The name server may be slow or down.
            if addresses := [each.address for each in known if each.endpoint == endpoint and each.address]:
                self.core.router.assume_addresses(endpoint, addresses)

    def post(self, function: Callable[[], object]) -> None:
        self._inbox.append(function)

    def iterate(self, function: Callable[[], object]) -> None:
        scheduler, router = self.core.scheduler, self.core.router
        scheduler.advance(now())
        self.network.service_all(False)
        scheduler.run()
        function()
        while self._inbox or scheduler.ready or router.changed or router.lookups:
            while self._inbox:
                self._inbox.popleft()()
            scheduler.run()
            self.network.sync(False)
        router.events.clear()

    def close(self) -> None:
        self.core.router.close()
        self.network.sync(False)


class StandIn:
    """Stands in for one event loop. Only `enlist` is called by the loop, and the rest by the thread."""

    def __init__(self, driver: Driver, settings: Settings, network: NetworkFactory, is_closed: Callable[[], bool],
                 is_iterating: Callable[[], bool]) -> None:
        self.is_enlisted = False
        self.has_thread = True
        self._loop, self._settings, self._network, self._is_closed = driver, settings, network, is_closed
        self._is_iterating = is_iterating
        self._driver: _ThreadDriver | None = None
        self._overdue = Overdue()
        self._missed, self._blocked_at = -inf, inf  # when an iteration was due that has not come, and when that counts as blocked
        self._needed_at = -inf
        self._failing_since, self._retry_at = inf, -inf  # for starting the thread

    def enlist(self) -> None:
        """Makes the thread look after the loop until it has no more locks. If there is none, the loop's next iteration calls again."""
        time = self._loop.core.scheduler.now
        if time < self._retry_at:
            return
        self.is_enlisted = True
        self.has_thread = not uwsgi.forks_unsafely() and _threads.setdefault(os.getpid(), _Thread()).add(self)
        if self.has_thread:
            self._failing_since = inf
        else:  # The pause grows with the shortage, because some versions of CPython leak memory with each failed start.
            self.is_enlisted, self._failing_since = False, min(self._failing_since, time)
            self._retry_at = time + min(time - self._failing_since, _RETRY_MAX)

    def tick(self) -> bool:
        """Returns False once there is nothing to look after."""
        loop = self._loop
        if not loop.core.covered or loop.core.closed or self._is_closed():
            self._disconnect()
            return False
        try:
            self._renew(loop, now())
        except Exception as error:  # such as MemoryError. The next tick starts afresh.
            self._disconnect()
            loop.post(partial(loop.reporter.report_defect, error))
        return True

    def waits_for(self) -> tuple[Sequence[tuple[int, int]], float]:
        """Returns the descriptors to watch, and when the next tick is due at the latest."""
        return (self._driver.network.watched, self._driver.core.scheduler.due) if self._driver else ((), inf)

    def _renew(self, loop: Driver, time: float) -> None:
        def lose(lease: Lease) -> None:
            loop.post(lease.fire)

        # A loop that is inside a long iteration is catching up, and this thread would only take the GIL from it.
        due, overdue = inf if self._is_iterating() else loop.core.scheduler.due, self._overdue
        if due != self._missed:
            overdue.forget()
            self._missed = -inf
            if time > due + limits.STALL_MIN:
                # Count from now, because the whole process may have been paused, or the latest iteration may have been long.
                self._missed, self._blocked_at = due, time + patience(loop.core, time)
        elif time >= self._blocked_at:
            overdue.collect(loop.core)
        if overdue.running or overdue.has_due(time):
            self._driver = self._driver or _ThreadDriver(self._settings, self._network, loop.core.router)
            self._needed_at = time
        elif self._driver and due != self._missed and time > self._needed_at + limits.IDLE_TIMEOUT:
            self._disconnect()
        if self._driver:
            overdue.end_unwanted()
            self._driver.iterate(partial(overdue.renew, self._driver.core, lose))

    def _disconnect(self) -> None:
        driver, self._driver = self._driver, None
        if driver:
            self._overdue.end_all()
            driver.close()
        self._overdue = Overdue()


class _Thread:
    def __init__(self) -> None:
        self._enlisted: dict[weakref.ref[StandIn], None] = {}  # A loop that the application has dropped can still be collected.
        self._runner: dict[int, object] = {}  # at most one entry, under the key 0
        self._gate = native.closed_gate()

    def add(self, stand_in: StandIn) -> bool:
        """Returns False if no thread can be started."""
        self._enlisted[weakref.ref(stand_in)] = None
        native.open_gate(self._gate)
        if self._runner or start_thread(self._serve):
            return True
        self._enlisted.pop(weakref.ref(stand_in), None)
        return False

    def _serve(self) -> None:
        """A thread takes its role itself, so that a second one ends at once. It looks for work again after giving the role up."""
        me = object()
        while self._enlisted and self._runner.setdefault(0, me) is me:
            try:
                while self._enlisted or self._gate.acquire(True, _PARKED):
                    watched, due = self._tick()
                    seconds = min(max(due - now(), 0.001), _TICK)
                    if watched:
                        native.wait_for_descriptors(watched, seconds)
                    else:
                        native.sleep(seconds)
            finally:
                self._runner.clear()

    def _tick(self) -> tuple[list[tuple[int, int]], float]:
        watched: list[tuple[int, int]] = []
        due = inf
        for reference in list(self._enlisted):
            self._enlisted.pop(reference, None)
            if stand_in := reference():
                stand_in.is_enlisted = False  # From here on, the loop enlists it again if it gets a lock.
                if stand_in.tick():
                    self._enlisted[reference], stand_in.is_enlisted = None, True
                    descriptors, when = stand_in.waits_for()
                    watched += descriptors
                    due = min(due, when)
        return watched, due


_threads: dict[int, _Thread] = {}  # by process ID, because uWSGI forks without running at-fork hooks

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_threads.clear)
