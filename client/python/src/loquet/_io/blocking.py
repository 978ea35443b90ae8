"""The driver of the blocking client. Callers do their own I/O; a background thread covers the time between calls.

No thread ever waits for a mutex here, because signal handlers, finalizers and forks can strike while one is held. A
caller appends its operation to the inbox and then tries to take two roles:

- The *runner* runs one iteration of the core, including everything in the inbox. It never blocks.
- The *poller* waits for the sockets on behalf of all callers.

A caller that gets neither role sleeps on its gate until its operation is done or it is asked to poll. A role is taken
with `dict.setdefault`, which records its owner in the same atomic step, so an exception can never orphan it.

The background thread fires timers, and polls whenever no caller has done so recently. It also does all the work for
greenlets, and for the main thread if a slow signal handler there could hold up other threads or other locks.

Once the client is closed and has nothing left to do, the driver *shuts down*: its thread ends and its descriptors are
closed. A later release starts it again. Both happen within an iteration, so they never overlap.
"""

from __future__ import annotations

import atexit
import contextlib
import functools
import os
import sys
import threading
from collections import deque
from collections.abc import Callable, Sequence
from math import inf

from .. import _limits as limits
from .._arguments import Settings
from .._clock import now, timer_delay
from .._core.operations import Close, Drain
from .._core.scheduler import Operation
from .._errors import Closed, Unavailable
from .._reporter import Reporter
from . import green, native
from .driver import Driver, NetworkFactory, drivers
from .native import Gate, closed_gate, open_gate, thread_id
from .network import Wakeup, start_thread

Caller = tuple[int, Gate]  # a thread's ID, and the gate of one call
Ready = Sequence[tuple[int, int]]

_LINGER = 0.05  # The background thread leaves the sockets to the callers for this long after one of them has polled.
_FRESH = 0.002  # If nobody has polled for this long, an iteration first reads what arrived in the meantime.
_RETRY = 0.002  # how often a thread tries again if nobody will wake it
_BATCH = 8  # Larger batches save little, and leave the server idle while the callers take turns.
_RECHECK = 1.0  # how often a sleeping caller checks for a fork, for signals, and for the end of the background thread
# The checks per second of all sleeping callers together. A thread that awaits the GIL wakes every 5 ms, so thousands of them
# leave no CPU time for the one that has it.
_RECHECKS_MAX = 100
_WAKE_MAX = 256  # the most callers that are woken at once, for the same reason


class BlockingDriver(Driver):
    def __init__(self, settings: Settings, reporter: Reporter, network: NetworkFactory) -> None:
        super().__init__(settings, reporter, network)
        self._spare_arguments = settings, reporter, network
        self._spare: BlockingDriver | None = None
        self._inbox: deque[Callable[[], object]] = deque()
        # Each role has at most one entry, under the key 0.
        self._runner: dict[int, Caller] = {}
        self._poller: dict[int, Caller] = {}
        self._notifier: dict[int, object] = {}
        self._active: dict[Caller, None] = {}  # callers that can take a role
        self._leaving: dict[Caller, None] = {}  # active callers whose operation is done
        self._passive: dict[Caller, None] = {}  # callers that depend on the background thread
        self._relays: dict[int, green.Relay] = {}
        self._notices: deque[Callable[[], object]] = deque()  # loss notifications for which no thread could be started
        self._damaged = False  # An exception has interrupted an iteration.
        self._polled_at = self._other_thread_at = self._sleeps_until = self._drain_failed_at = -inf
        self._is_watching = False  # Whether the background thread is polling the sockets.
        self._main_thread = threading.main_thread().ident
        self._thread: int | None = None  # the ID of the background thread; 0 until it runs, None if there is none
        self._ended = closed_gate()
        self._is_shut_down = False
        self._open_wakeups()

    def _open_wakeups(self) -> None:
        wakeups: list[Wakeup] = []
        try:
            for _ in range(2):
                wakeups.append(self.network.new_wakeup())
        except OSError as error:
            for wakeup in wakeups:
                wakeup.close()
            raise Unavailable(f"cannot start the client: {error}") from error
        self._wakeups = wakeups

    def _wake_poller(self) -> None:
        self._wakeups[0].wake()

    def _wake_thread(self) -> None:
        self._wakeups[1].wake()

    def start(self) -> None:
        """Starts the background thread. While the interpreter exits, the driver works without it."""
        self._thread = 0
        try:
            if sys.is_finalizing():
                self._thread = None
            else:
                native.start_thread(self._serve)
        except RuntimeError as error:
            self._thread = None
            if "shutdown" not in str(error):
                self.disown("its client could not be started")
                raise Unavailable(f"cannot start the client's background thread: {error}") from error

    # Calling.

    def is_interrupted(self) -> bool:
        """Returns whether the caller is a signal handler or finalizer that has interrupted an iteration."""
        runner = self._runner.get(0)
        return runner is not None and runner[0] == thread_id()

    def in_main_thread(self) -> bool:
        return thread_id() == self._main_thread

    def usable(self) -> BlockingDriver:
        """Returns this driver, or else a spare with its own connections if the caller has interrupted this one."""
        if not self.is_interrupted():
            return self
        if not self._spare:
            spare = type(self)(*self._spare_arguments)
            spare.start()
            self._spare = spare
        return self._spare.usable()

    def post(self, function: Callable[[], object]) -> None:
        if not self.is_disowned():
            self._inbox.append(function)
            self._polled_at = -inf
            self._wake_thread()

    def call(self, operation: Operation, own_leases: int = 0) -> None:
        """Runs an operation and raises its error. `own_leases` is 1 if it concerns a lock that is being renewed.

        If an exception interrupts the call, the operation is abandoned.
        """
        thread = thread_id()
        gate = self._green_gate(thread) if green.library() else None
        me = operation.waiter = thread, gate or closed_gate()
        try:
            if thread != self._main_thread:
                self._other_thread_at = self.core.scheduler.now
            elif len(self.core.router.renewing) > own_leases or self._active or now() < self._other_thread_at + _RECHECK:
                gate = me[1]
            if gate and (self._has_thread(thread) or self._is_shut_down):
                self._passive[me] = None
                self.post(operation.start)
            else:
                self._active[me] = None
                self._inbox.append(operation.start)
                self._work(me, operation)
            if not operation.done:
                self._rest(me, operation)
        except BaseException:
            self._resign(me)
            self.abandon(operation)
            raise
        if operation.error:
            raise operation.error

    def wait(self, operation: Operation) -> None:
        """Like `call`, for an operation that may take days. The caller takes no role, so it slows no other caller down."""
        thread = thread_id()
        if not self._has_thread(thread):
            self.call(operation)
            return
        me = operation.waiter = thread, self._green_gate(thread)
        try:
            self.post(operation.start)
            self._rest(me, operation)
        except BaseException:
            self._resign(me)
            self.abandon(operation)
            raise
        if operation.error:
            raise operation.error

    def abandon(self, operation: Operation) -> None:
        self.post(operation.abandon)
        if not self._has_thread(thread_id()) and not self.is_disowned():
            self._iterate((thread_id(), closed_gate()), ())

    def _has_thread(self, caller: int) -> bool:
        """Returns whether the caller can rely on the background thread."""
        return self._thread is not None and self._thread != caller and not sys.is_finalizing()

    def _work(self, me: Caller, operation: Operation) -> None:
        """Takes roles until the operation is done, or until the caller should leave it to the background thread."""
        poller, scheduler = self._poller, self.core.scheduler
        ready: Ready | None = ()
        while True:
            # Callers that are about to leave will probably be back at once, so their requests can share a system call.
            should_run = ready or not self._leaving or len(self._inbox) >= _BATCH
            has_run = should_run and self._iterate(me, ready)
            if operation.done:
                break
            if has_run and not self._leaving and poller.setdefault(0, me) is me:
                self._polled_at = scheduler.now
                if not operation.done:
                    ready = self.network.wait(self._wakeups[0], self._poll_seconds(me), True)
                del poller[0]
            elif self._has_thread(me[0]):
                me[1].acquire(True, self._sleep_seconds(me))
                ready = ()
            else:
                native.wait_at(me[1], _RETRY)
                self._wake_leaving()
                ready = None
            if operation.done:
                break
            if self.pid != os.getpid() or self.disowned:
                raise Closed(f"the call was interrupted: {self.disowned or 'this process was forked'}")
            if me[0] == self._main_thread and len(self._active) > 1 and self._has_thread(me[0]):
                self._passive[me] = None
                self._wake_thread()
                break
        del self._active[me]
        self._leaving.pop(me, None)
        if self._active and not _wake_first(self._leaving):
            self._hand_over(me)

    def _poll_seconds(self, me: Caller) -> float:
        if self._has_thread(me[0]):
            return _RECHECK
        return min(timer_delay(self.core.scheduler.due - now()), _LINGER)

    def _sleep_seconds(self, me: Caller) -> float:
        """Only the main thread gets signals, so the others check less often the more they are."""
        callers = max(len(self._active), len(self.core.scheduler.operations))
        return _RECHECK if callers <= _RECHECKS_MAX or me[0] == self._main_thread else callers / _RECHECKS_MAX

    def _rest(self, me: Caller, operation: Operation) -> None:
        while not operation.done:
            native.wait_at(me[1], self._sleep_seconds(me) if self._has_thread(me[0]) else _RETRY)
            if not operation.done:
                if self.is_disowned():
                    raise Closed(f"the call was interrupted: {self.disowned}")
                if not self._has_thread(me[0]):
                    self._iterate(me, None)
        self._passive.pop(me, None)

    def _hand_over(self, me: Caller) -> None:
        """Makes sure that the remaining callers have a poller, and that their operations are started."""
        if not self._poller:
            _wake_first(self._active)
        elif self._inbox:
            self._iterate(me, ())
            if not self._poller:
                self._hand_over(me)

    def _wake_leaving(self) -> None:
        """Stops waiting for callers to leave one after another, which is slow beside a thread that computes.

        A crowd would fight for the GIL, so then it only gives up on the first caller, and wakes the next.
        """
        leaving = list(self._leaving)
        for caller in leaving if len(leaving) <= _WAKE_MAX else leaving[:1]:
            open_gate(caller[1])
            self._leaving.pop(caller, None)
        _wake_first(self._leaving)

    def _resign(self, me: Caller) -> None:
        if self._runner.get(0) is me:
            self._damaged = True
            del self._runner[0]
        if self._poller.get(0) is me:
            del self._poller[0]
        for callers in (self._active, self._leaving, self._passive):
            callers.pop(me, None)

    def catch_up(self) -> None:
        me = thread_id(), closed_gate()
        if not self.is_interrupted():
            try:
                for _ in range(round(_LINGER / _RETRY)):
                    if self._iterate(me, None):
                        break
                    native.sleep(_RETRY)
            except BaseException:
                self._resign(me)
                raise
            finally:
                self._wake_thread()

    # Iterating.

    def _iterate(self, me: Caller, ready: Ready | None) -> bool:
        """Runs the core, unless another thread is doing so. Reads all connections if `ready` is None."""
        runner = self._runner
        if sys.is_finalizing():
            self._take_over(me)
        if runner.setdefault(0, me) is not me:
            return False
        while True:
            try:
                self._run(me, ready)
            except BaseException:
                self._damaged = True
                raise
            finally:
                del runner[0]
            # A thread that posted something during the iteration relies on this thread.
            if not self._inbox or self._leaving or runner.setdefault(0, me) is not me:
                return True
            ready = ()

    def _take_over(self, me: Caller) -> None:
        """Takes the roles of daemon threads, which never run again once the interpreter is finalizing."""
        for caller in [*self._runner.values(), *self._poller.values(), *self._active]:
            if caller[0] != me[0]:
                self._resign(caller)

    def _run(self, me: Caller, ready: Ready | None) -> None:
        core, network, inbox = self.core, self.network, self._inbox
        scheduler, router = core.scheduler, core.router
        interruptible, watched, time = me[0] == self._main_thread, network.watched, now()
        may_have_unread_input = not ready and not self._poller and time > scheduler.now + _FRESH
        if time > scheduler.due + limits.STALL_MIN or may_have_unread_input:
            ready = None  # Read what has arrived before judging any server, or sending it a request.
        scheduler.advance(time)
        if self._damaged:
            self._recover()
        if ready is None:
            network.service_all(interruptible)
        elif ready:
            network.service(ready, interruptible)
        if inbox:
            scheduler.run_ready()
            while inbox:
                inbox[0]()
                inbox.popleft()
        scheduler.run()
        while router.changed or router.lookups:
            network.sync(interruptible)
            if scheduler.ready:
                scheduler.run()
        if core.losses or router.events:
            self._notify()
        if scheduler.finished:
            self._wake_callers(me)
        if network.watched is not watched and self._poller:
            self._wake_poller()
        thread_polls_old_sockets = network.watched is not watched and self._is_watching
        if scheduler.due < self._sleeps_until or core.is_finished() or thread_polls_old_sockets:
            if me[0] != self._thread:
                self._sleeps_until = -inf
                self._wake_thread()
        if scheduler.stopped:
            self._shut_down_or_restart(me)

    def _recover(self) -> None:
        super()._recover()
        for caller in [*self._active, *self._passive]:
            open_gate(caller[1])
        self._damaged = False

    def _wake_callers(self, me: Caller) -> None:
        """Wakes the first caller that has a result. Each wakes the next as it leaves, so that they do not fight for the GIL."""
        finished, leaving = self.core.scheduler.finished, self._leaving
        is_leaving = False
        while finished:
            caller = finished.popleft().waiter
            if caller is me:
                is_leaving = True
                continue
            leaving[caller] = None
            if caller not in self._active:
                leaving.pop(caller, None)
                self._passive.pop(caller, None)
                open_gate(caller[1])
            elif self._poller.get(0) is caller:
                self._wake_poller()
        if leaving and not is_leaving:
            _wake_first(leaving)

    # Notifying the application, which must never happen inside an iteration.

    def _notify(self) -> None:
        losses = self.core.losses
        while losses:
            listener, lease = losses[0]
            if listener and listener.is_wanted() and not self._spawn(notify := functools.partial(listener.notify, lease)):
                self._notices.append(notify)
                self._wake_thread()
            losses.popleft()
        ticket = object()
        if self.core.router.events and self._notifier.setdefault(0, ticket) is ticket:
            try:
                is_started = self._spawn(self._deliver)
            except BaseException:
                self._notifier.clear()
                raise
            if not is_started:
                self._notifier.clear()

    def _deliver(self) -> None:
        while True:
            try:
                if not self.is_disowned():
                    self.deliver_events()
            finally:
                self._notifier.clear()
            ticket = object()
            if self.disowned or not self.core.router.events or self._notifier.setdefault(0, ticket) is not ticket:
                return

    def _spawn(self, function: Callable[[], object]) -> bool:
        # The hub of another thread, such as a worker of gevent's thread pool, may never run again.
        relay = max(list(self._relays.values()), key=lambda each: each.in_main_thread, default=None)
        # If only sockets are patched, the application may wait on a native event, and no hub runs meanwhile.
        return bool(relay and green.library(sockets=False) and relay.spawn(function)) or start_thread(function)

    def relay(self) -> green.Relay | None:
        """Returns the relay of the calling thread's hub, or None without gevent or eventlet."""
        library, thread = green.library(), thread_id()
        if not library or not self._has_thread(thread) or self.core.closed:
            return None
        if not library.has_hub() and not green.library(sockets=False):
            return None  # This native thread has no greenlets, and a new hub would keep its descriptors after the thread ends.
        relay = self._relays.get(thread)
        if not relay or not relay.is_current():
            try:
                relay = self._relays[thread] = green.Relay(library)
            except OSError as error:
                raise Unavailable(f"cannot start the client: {error}") from error
        return relay

    def _green_gate(self, thread: int) -> Gate:
        if self.core.closed and not sys.is_finalizing():  # A relay ends with the background thread, which may be at any moment.
            return green.polling_gate() or closed_gate()
        relay = self.relay()
        return (relay and relay.new_gate()) or closed_gate()

    # The background thread.

    def _serve(self) -> None:
        self._thread = thread_id()
        me, scheduler = (self._thread, closed_gate()), self.core.scheduler
        ready: Ready = ()
        try:
            while not self.disowned:
                self._wake_leaving()  # A caller that is slow to leave must not hold up the others.
                self._sleeps_until, self._is_watching = inf, True  # From here on, other threads report every change.
                if not self._iterate_in_background(me, ready):
                    self._sleeps_until = -inf
                    ready = self.network.wait(self._wakeups[1], _RETRY, False)
                    continue
                if self._active and not self._leaving:
                    self._hand_over(me)
                if self._thread != me[0]:
                    break
                time, due = now(), scheduler.due
                self._is_watching = bool(self._passive) or time > self._polled_at + _LINGER
                due = due if self._is_watching else min(due, time + _LINGER)
                self._sleeps_until = min(self._sleeps_until, due)
                seconds = _LINGER if self._leaving else 3600 if due == inf else timer_delay(due - time)
                ready = self.network.wait(self._wakeups[1], min(seconds, max(due - time, 0.001)), self._is_watching)
        finally:
            if self._thread == me[0]:
                self._shut_down()
            open_gate(self._ended)

    def _iterate_in_background(self, me: Caller, ready: Ready | None) -> bool:
        try:
            has_run = self._iterate(me, ready)
            while self._notices:
                self._notices.popleft()()
            return has_run
        except Exception as error:  # such as MemoryError. The next iteration repairs the core.
            self._spawn(lambda error=error: self.reporter.report_defect(error))  # type: ignore[misc]
            native.sleep(_LINGER)
            return False

    # Ending.

    def close(self) -> None:
        if self._spare:
            self._spare.close()
        if self.is_disowned():
            return
        if self.is_interrupted():
            self.stop()
            return
        with contextlib.suppress(Closed):
            self.call(Close(self.core))
        if self._has_thread(thread_id()) and not self.core.scheduler.operations:
            self._ended.acquire(True, _RECHECK)
            open_gate(self._ended)
        self.deliver_events()

    def stop(self, close: type[Close] = Close) -> None:
        """Closes the driver without waiting."""
        if self._spare:
            self._spare.stop(close)
        if not self.core.scheduler.stopped:
            self.post(close(self.core).start)

    def _shut_down_or_restart(self, me: Caller) -> None:
        if not self.core.is_finished():
            if self._is_shut_down:
                self._open_wakeups()
                self._is_shut_down = False
                self.start()
        elif self._thread in (None, me[0]):  # The thread may be waiting for its wakeup.
            self._shut_down()

    def _shut_down(self) -> None:
        self._is_shut_down, self._thread = True, None
        for caller in [*self._active, *self._passive]:
            open_gate(caller[1])
        while self._relays:
            self._relays.popitem()[1].stop()
        self._close_wakeups()

    def disown(self, why: str) -> None:
        if not self.disowned:
            super().disown(why)
            self._close_wakeups()

    def _close_wakeups(self) -> None:
        for wakeup in getattr(self, "_wakeups", ()):
            wakeup.close()

    def drain(self) -> None:
        """A spawned worker runs both exit hooks, and must not wait for an unreachable cluster twice."""
        deadline = now() + limits.CLOSE_TIMEOUT
        if self.is_disowned() or self.is_interrupted() or now() < self._drain_failed_at + limits.CLOSE_TIMEOUT:
            return
        if self._inbox or self._runner or self.core.scheduler.operations:
            self.call(Drain(self.core))
            if now() >= deadline:
                self._drain_failed_at = now()


def _wake_first(callers: dict[Caller, None]) -> bool:
    """Returns False if there is no caller."""
    while callers:
        try:
            open_gate(next(iter(callers))[1])
            return True
        except (StopIteration, RuntimeError):  # Another thread has just changed the dictionary.
            pass
    return False


@atexit.register
def _drain() -> None:
    """Finishes pending releases at exit. Otherwise a lock that was granted just as Ctrl-C arrived would stay held."""
    for driver in drivers.members():
        if isinstance(driver, BlockingDriver):
            with contextlib.suppress(Closed):
                driver.drain()


def _drain_in_worker() -> None:
    """Forked workers of multiprocessing skip atexit hooks. They run this one before their other threads have ended."""
    with contextlib.suppress(Exception):  # If this hook raises, Python exits without waiting for any thread.
        multiprocessing = sys.modules.get("multiprocessing")  # Another thread may still be importing it.
        if multiprocessing and multiprocessing.parent_process():
            _drain()


# concurrent.futures relies on the same hook. Unlike multiprocessing's finalizers, it survives the start of a worker.
with contextlib.suppress(AttributeError, RuntimeError):  # The hook is private, and fails once the interpreter is exiting.
    threading._register_atexit(_drain_in_worker)  # type: ignore[attr-defined]
