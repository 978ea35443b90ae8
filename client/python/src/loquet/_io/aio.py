"""The driver of the asyncio client. It runs the core in the loop's callbacks, and creates no tasks.

Sockets are watched directly, without asyncio's transports, so that a response is handled and the next renewal is
written in the loop iteration that notices them. While the loop is blocked, a thread renews the locks (see stand_in.py).
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import os
import time
import types
from collections.abc import Callable, Sequence
from functools import partial
from math import inf

from .. import _limits as limits
from .._arguments import Settings
from .._clock import now, timer_delay
from .._core.lease import BLOCKED
from .._core.scheduler import Operation
from .._core.server_selection import Address, Endpoint
from .._errors import Closed
from .._reporter import Reporter
from . import native
from .driver import Driver, NetworkFactory, drivers
from .network import start_thread
from .stand_in import StandIn


class AsyncDriver(Driver):
    def __init__(self, settings: Settings, reporter: Reporter, network: NetworkFactory) -> None:
        self.loop = asyncio.get_running_loop()
        self._slowly_resolved = settings.slowly_resolved
        super().__init__(settings, reporter, network)
        self.network.before_close = self._unwatch
        self._context = contextvars.Context()  # Callbacks must not keep, or act in, the context of the first caller.
        self._watched: tuple[tuple[int, int], ...] = ()
        self._registered: dict[int, int] = {}
        self._must_poll = False  # Whether the loop cannot watch sockets, like the default loop on Windows.
        self._timer: asyncio.TimerHandle | None = None
        self._timer_due = inf
        self._is_running = self._is_flush_pending = self._damaged = False
        self._stand_in = StandIn(self, settings, network, self.loop.is_closed, lambda: self._is_running)
        self.network.on_resolved = self._share_addresses
        for endpoint, addresses in self._slowly_resolved.copy().items():
            self.core.router.assume_addresses(endpoint, addresses)

    def _share_addresses(self, endpoint: Endpoint, addresses: list[Address], seconds: float) -> None:
        """Passes a slow lookup's result to the client's other event loops. With a loop per call, each call could time out otherwise."""
        if seconds < limits.LOOKUP_SLOW:
            self._slowly_resolved.pop(endpoint, None)
            return
        self._slowly_resolved[endpoint] = addresses
        for other in drivers.members():
            if other is not self and isinstance(other, AsyncDriver) and other._slowly_resolved is self._slowly_resolved:
                other.post(partial(other.core.router.assume_addresses, endpoint, addresses))

    def is_current(self) -> bool:
        return asyncio._get_running_loop() is self.loop

    def post(self, function: Callable[[], object]) -> None:
        if not self.is_disowned():
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self.loop.call_soon_threadsafe(self._iterate, (), function, context=contextvars.Context())

    def run(self, function: Callable[[], object]) -> None:
        """Calls a function in an iteration: at once if possible, and otherwise soon."""
        if self._is_running or not self.is_current():
            self.post(function)
        else:
            self._iterate((), function)

    def catch_up(self) -> None:
        if not self._is_running and self.is_current():
            self._iterate(None)

    async def call(self, operation: Operation) -> None:
        """Runs an operation and raises its error. If the caller is cancelled, the operation is abandoned."""
        if self.disowned:
            raise Closed()
        waiter = operation.waiter = self.loop.create_future()
        try:
            if self._is_running:  # A finalizer or signal handler is driving this coroutine.
                self.post(operation.start)
            else:
                self._iterate((), operation.start, may_batch=True)
            await waiter
        except BaseException:
            self.run(operation.abandon)
            raise
        if operation.error:
            raise operation.error

    def _iterate(self, ready: Sequence[tuple[int, int]] | None, function: Callable[[], object] | None = None, *,
                 may_batch: bool = False) -> None:
        """Reads the connections in `ready`, or all of them if it is None, and runs the core."""
        if self.disowned or (self.pid != os.getpid() and self.is_disowned()):
            return
        scheduler, time = self.core.scheduler, now()
        try:
            self._is_running = True
            if time > scheduler.due + limits.STALL_MIN or (function and time > scheduler.now + limits.STALL_MIN):
                ready, may_batch = None, False  # Read what has arrived before judging any server, or sending it a request.
            scheduler.advance(time)
            if self._damaged:
                self._recover()
            if ready is None:
                self.network.service_all(True)
            elif ready:
                self.network.service(ready, True)
            if function:
                scheduler.run_ready()
                function()
            scheduler.run()
            self._write(may_batch and len(scheduler.operations) > 1 + len(self.core.watches))
            if self.core.covered and not self._stand_in.is_enlisted:
                self._stand_in.enlist()
            self._deliver()
        except BaseException:  # such as KeyboardInterrupt, after which the loop may run again to cancel its tasks
            self._damaged = True
            self.post(bool)
            raise
        finally:
            self._is_running = False

    def _recover(self) -> None:
        super()._recover()
        self._timer_due, self._is_flush_pending, self._damaged = inf, False, False
        self._stand_in.is_enlisted = False

    def _write(self, later: bool) -> None:
        """Carries out the router's outputs, or leaves them until the other tasks of this loop iteration have added theirs."""
        router, scheduler = self.core.router, self.core.scheduler
        if not later:
            self._is_flush_pending = False
            while router.changed or router.lookups:
                self.network.sync(True)
                if scheduler.ready:
                    scheduler.run()
            if self.network.watched is not self._watched:
                self._watch()
        elif not self._is_flush_pending:
            self._is_flush_pending = True
            self.loop.call_soon(self._iterate, (), context=self._context)
        due = min(scheduler.due, scheduler.now + limits.RECHECK) if self._must_poll and self._watched else scheduler.due
        # An overdue timer may have been lost to KeyboardInterrupt.
        if due < self._timer_due or (self._timer_due < scheduler.now - limits.STALL_MIN and due != inf):
            self._set_timer(due)
        elif self._timer and self.core.is_finished():
            self._timer.cancel()
            self._timer_due = inf

    def _deliver(self) -> None:
        finished, losses = self.core.scheduler.finished, self.core.losses
        while losses:
            listener, lease = losses[0]
            if listener:
                listener.notify()
            if not self._stand_in.has_thread and BLOCKED in (lease.loss or "") and not lease.is_leadership:
                self.loop.call_soon(self.reporter.report_no_thread, context=self._context)
            losses.popleft()
        if self.core.router.events:
            self.loop.call_soon(self.deliver_events, context=self._context)
        while finished:
            if not (waiter := finished[0].waiter).done():
                waiter.set_result(None)
            finished.popleft()

    def _watch(self) -> None:
        watched = self.network.watched
        try:
            for descriptor, events in watched:
                before = self._registered.get(descriptor, 0)
                self._registered[descriptor] = events
                if not before:
                    self._context.copy().run(self.loop.add_reader, descriptor, self._iterate, ((descriptor, 0),))
                if events & ~before & native.WRITE:
                    self._context.copy().run(self.loop.add_writer, descriptor, self._iterate, ((descriptor, 0),))
                elif before & ~events & native.WRITE:
                    self.loop.remove_writer(descriptor)
        except NotImplementedError:
            self._must_poll = True
        self._watched = watched

    def _unwatch(self, descriptor: int) -> None:
        if descriptor in self._registered and not self._must_poll:
            self.loop.remove_reader(descriptor)
            self.loop.remove_writer(descriptor)
        self._registered.pop(descriptor, None)

    def _set_timer(self, due: float) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer_due = due
        self._timer = self.call_later(timer_delay(due - self.core.scheduler.now), lambda: self._on_timer(due))

    def _on_timer(self, due: float) -> None:
        if due == self._timer_due:
            self._timer_due = inf
            self._iterate(None if self._must_poll else ())

    def call_later(self, seconds: float, function: Callable[[], None]) -> asyncio.TimerHandle | None:
        """Sets a timer that works even if a test has frozen the loop's clock. Such a timer cannot be cancelled."""
        def sleep() -> None:
            native.sleep(seconds)
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self.loop.call_soon_threadsafe(function)

        if not isinstance(time.monotonic, types.BuiltinFunctionType) and start_thread(sleep):
            return None
        return self.loop.call_later(seconds, function, context=self._context)
