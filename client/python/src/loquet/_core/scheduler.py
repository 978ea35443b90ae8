"""Time, timers and operations.

There are two clocks. Deadlines and leases use `now`, which is real time. Timeouts that blame a server use `running`,
which stops while this process is stalled. A stall shows as an iteration that starts later than `due`.
"""

from __future__ import annotations

import itertools
import random
from collections import deque
from collections.abc import Callable, Generator
from heapq import heapify, heappop, heappush
from math import inf
from typing import Any

from .. import _limits as limits
from .._errors import Closed, LoquetError, Unknown

# The body of an operation. It yields the time at which to resume at the latest, and may be resumed earlier at any time.
Steps = Generator[float, None, None]


class Timer:
    when = inf  # Assigning infinity cancels the timer.
    scheduler: Scheduler  # set if a request may resume this timer
    outlasts_close = False  # Whether it may start and send requests after the client is closed.

    def fire(self) -> None:
        raise NotImplementedError


class Alarm(Timer):
    """A timer that calls a function."""

    def __init__(self, action: Callable[[], None]) -> None:
        self._action = action

    def fire(self) -> None:
        self._action()


class Operation(Timer):
    """Work that takes several iterations. `start` and `abandon` are idempotent, so a driver may repeat them."""

    done = False
    error: LoquetError | None = None
    waiter: Any = None  # what the driver uses to wake the caller
    parent: Operation | None = None  # the operation to resume at the end, if there is no caller
    aborts_on_close = False  # Whether closing the client abandons this operation at once.
    restarts = False  # Whether the body starts again after an exception has interrupted it.
    delays_close = True  # Whether closing the client, or exiting, waits briefly for this operation.
    _steps: Any = None

    def steps(self) -> Steps:
        raise NotImplementedError

    def start(self) -> None:
        if self._steps is None and not self.done:
            if self.scheduler.stopped and not self.outlasts_close:
                self.finish(Closed())
            else:
                self.scheduler.operations[self] = None
                self._steps = self.steps()
                self.fire()

    def fire(self) -> None:
        if not self.done:
            try:
                when = next(self._steps, None)
            except LoquetError as error:
                self.finish(error.with_traceback(None))
                return
            if when is None:
                self.finish(None)
            elif when != self.when:
                self.scheduler.set(self, when)

    def finish(self, error: LoquetError | None) -> None:
        if not self.done:
            self.error, self.when = error, inf
            self.done = True
            if self.waiter is not None:
                self.scheduler.finished.append(self)
            elif self.parent:
                self.scheduler.ready.append(self.parent)
        self.scheduler.operations.pop(self, None)
        if self.scheduler.stopped:
            self.scheduler.ready.append(self.scheduler.cleanup)

    def stop(self, error: LoquetError) -> None:
        """Ends the operation early. Does nothing if the operation itself is the caller."""
        if self._steps is not None:
            if self._steps.gi_running:
                return
            self._steps.close()
        self.finish(error)

    def abandon(self) -> None:
        """Handles a caller that has stopped waiting. By default, the operation continues."""

    def repair(self) -> None:
        """Cleans up after an exception that ended the body at an arbitrary point."""

    def recover(self) -> None:
        self.when = inf
        if self.done:
            if self.waiter is not None:
                self.scheduler.finished.append(self)  # The exception may have struck before the caller was woken.
            self.finish(None)
        elif self._steps is not None and self._steps.gi_frame is not None:
            self.scheduler.ready.append(self)
        elif self.restarts:
            self._steps = self.steps()
            self.scheduler.ready.append(self)
        else:
            self.repair()
            self.finish(Unknown("the outcome is unknown, because an exception interrupted the client"))


class Backoff:
    """The delays between the attempts of an operation that never gives up."""

    def __init__(self, scheduler: Scheduler, rng: random.Random) -> None:
        self._scheduler, self._rng = scheduler, rng
        self._delay, self._ended_at = limits.RESTART_DELAY_MIN, -inf

    def sleep(self, deadline: float = inf) -> Steps:
        scheduler = self._scheduler
        is_stable = scheduler.now >= self._ended_at + limits.STABLE
        self._delay = limits.RESTART_DELAY_MIN if is_stable else min(2 * self._delay, limits.RESTART_DELAY_MAX)
        self._ended_at = min(scheduler.now + self._delay * self._rng.uniform(0.5, 1), deadline)
        while scheduler.now < self._ended_at:
            yield self._ended_at


class Scheduler:
    def __init__(self, now: float, cleanup: Timer) -> None:
        self.cleanup = cleanup  # fired whenever an operation ends while the scheduler is stopped
        self.now = self.running = now
        self.stalled = 0.0  # the total time for which this process is known to have been stalled
        self.last_stall = 0.0  # the length of the stall that preceded this iteration
        self.due = inf
        self.stopped = False
        self.operations: dict[Operation, None] = {}
        self.ready: deque[Timer] = deque()
        self.finished: deque[Operation] = deque()
        self._heap: list[tuple[float, int, Timer]] = []  # An entry is obsolete if its timer now has a different time.
        self._order = itertools.count()
        self._compact_at = 64

    def advance(self, now: float) -> None:
        if now > self.now:
            self.last_stall = 0.0
            if now > self.due + limits.STALL_MIN:
                self.last_stall = now - self.due
                self.stalled += self.last_stall
                self.due = now
            self.now, self.running = now, now - self.stalled

    def stalled_until(self, now: float) -> float:
        """Returns `stalled` plus a stall that has not been followed by an iteration yet."""
        return self.stalled + max(now - self.due, 0.0)

    def set(self, timer: Timer, when: float) -> None:
        timer.when = when
        if when != inf:
            heappush(self._heap, (when, next(self._order), timer))
            if when < self.due:
                self.due = max(self.now, min(when, self.now + limits.TIMER_DELAY_MAX))

    def run_ready(self) -> None:
        ready = self.ready
        while ready:
            ready.popleft().fire()

    def run(self) -> None:
        """Runs the operations that can proceed and then the timers, so that a response always beats its timeout."""
        heap, ready, now = self._heap, self.ready, self.now
        while True:
            while ready:
                ready.popleft().fire()
            if not heap:
                self.due = inf
                return
            when, _, timer = heap[0]
            if when != timer.when:
                heappop(heap)
            elif when <= now:
                heappop(heap)
                timer.when = inf
                timer.fire()
            else:
                break
        self.due = when if when < now + limits.TIMER_DELAY_MAX else now + limits.TIMER_DELAY_MAX
        if len(heap) > self._compact_at:
            live = [entry for entry in heap if entry[0] == entry[2].when]
            heapify(live)
            self._heap, self._compact_at = live, 2 * len(live) + 64
