"""Code shared by the blocking and asyncio lock classes."""

from __future__ import annotations

import os
import weakref
from collections.abc import Callable
from typing import NoReturn, Optional

from . import _limits as limits
from ._arguments import Seconds, hold_seconds, keep_ms
from ._clock import now
from ._core.lease import Lease
from ._core.min_hold import MinHold
from ._core.release import Release
from ._core.renewal import Renewal
from ._core.scheduler import Operation
from ._errors import Invalid, LoquetError, Lost
from ._event import Event
from ._holder import quoted
from ._io.driver import Driver
from ._reporter import logger


class AlreadyAcquired(Invalid, AttributeError):
    """Raised by the `acquire` method of a lock. Without that method, the same mistake would raise AttributeError."""

    def __init__(self, message: str = "a lock has no acquire(), because lock() itself acquires it: use 'with client.lock(key):', "
                                      "or try_lock(key) to get None if the key is held") -> None:
        super().__init__(message)


class BaseLock:
    """The members of `Lock` and `AsyncLock` that do not contact a server. They may be used from any thread."""

    _block: tuple[bytes, object] | None = None  # this lock's entry in Driver.blocks
    _acquired_at = 0.0  # set only if there is a hook, and only until the release has been reported
    _new_release: type[Release] = Release
    _new_renewal: Callable[[Lease, Optional[int]], Operation] = Renewal

    def __init__(self, driver: Driver, lease: Lease, limit: int, max_hold: Seconds | None) -> None:
        self._driver = driver
        self._lease = lease
        self._limit = lease.limit = limit
        lease.handle = weakref.ref(self)
        if max_hold is not None:
            lease.max_hold = hold_seconds(max_hold)

    @property
    def key(self) -> str:
        return self._lease.key.decode()

    @property
    def token(self) -> int:
        """The fencing token, which is greater than every earlier token. Pass it to the resource that the lock protects."""
        return self._lease.token

    @property
    def slots(self) -> tuple[int, ...]:
        """The numbers, from 0 and ascending, that no other holder of the pool has. Empty if the lock was adopted or has no pool."""
        return self._lease.granted

    @property
    def items(self) -> tuple[str, ...]:
        """The pool's items for `slots`. Empty unless the pool is a list."""
        return self._lease.pool.items_of(self._lease.granted) if self._lease.pool else ()

    @property
    def slot(self) -> int | None:
        """The first of `slots`, or None."""
        return next(iter(self.slots), None)

    @property
    def item(self) -> str | None:
        """The first of `items`, or None."""
        return next(iter(self.items), None)

    @property
    def held(self) -> bool:
        """Whether the lock is guaranteed to be held right now."""
        return self._why_not_held() is None

    @property
    def remaining(self) -> float:
        """The seconds for which the lock is guaranteed to be held without another renewal."""
        return max(self._lease.held_until() - now(), 0.0) if self.held else 0.0

    def check(self) -> None:
        """Raises Lost unless the lock is guaranteed to be held right now."""
        if why := self._why_not_held():
            raise self._lease.error(why)

    def __repr__(self) -> str:
        state = "held" if self.held else "lost" if self._is_lost() else "released"
        return f"<loquet.{type(self).__name__} {self._subject()} {state}>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("cannot copy or pickle a lock: pass its key and token to adopt() instead")

    def _keep_at_least(self, time: Seconds | None) -> None:
        """Sets the minimum hold, before the acquire starts."""
        if ms := keep_ms(time):
            self._lease.min_hold = MinHold(ms, self._lease.lease_ms)
            self._lease.lease_ms = self._lease.min_hold.first_lease_ms()

    def _subject(self) -> str:
        return quoted(self._lease.key)

    def _is_lost(self) -> bool:
        return self._lease.loss is not None

    def _why_not_held(self) -> str | None:
        driver, lease, time = self._driver, self._lease, now()
        if driver.pid != os.getpid() or driver.disowned:
            if driver.is_disowned() and not lease.released:
                lease.loss = lease.loss or driver.disowned
        elif lease.monitored and not lease.loss:
            was_stalled = time >= lease.held_until() or time > driver.core.scheduler.due + limits.STALL_MIN
            if was_stalled:  # A renewal may be overdue, or its confirmation may be waiting to be read.
                driver.catch_up()
                time = now()
        return lease.why_not_held(time)

    def _raise_loss(self) -> None:
        if self._lease.loss:
            raise self._lease.error(self._lease.loss) from None

    def _enter_block(self, caller: object) -> None:
        block = self._lease.key, caller
        if block not in self._driver.blocks:
            self._block = block
            self._driver.blocks[block] = self._limit

    def _leave_block(self) -> None:
        if block := self._block:
            self._block = None
            self._driver.blocks.pop(block, None)

    def _warn_if_waiting_for_itself(self, caller: object) -> None:
        limit = self._driver.blocks.get((self._lease.key, caller))
        if limit is not None and 1 in (limit, self._limit):
            self._driver.reporter.warn("waiting for %s inside a block that holds it; locks are not reentrant", quoted(self._lease.key))

    def _report_acquire(self, began: float, error: LoquetError | None) -> None:
        """Completes the error of a failed acquire, and reports the outcome to the hook."""
        if error:
            error.key = error.key or self.key
        if self._driver.reporter.hook:
            self._acquired_at = now()
            self._report("acquire_failed" if error else "acquired", self._acquired_at - began, error)

    def _report_release(self, error: LoquetError | None) -> None:
        if error:
            error.key = error.key or self.key
        if acquired_at := self._acquired_at:
            self._acquired_at = 0.0
            self._report("released", now() - acquired_at, error)

    def _report(self, kind: str, duration: float, error: LoquetError | None) -> None:
        if not self._driver.is_disowned():
            self._driver.deliver_events()
            for event in self._events_of(kind, duration, error):
                self._driver.reporter.report(event)

    def _events_of(self, kind: str, duration: float, error: LoquetError | None) -> list[Event]:
        return [Event(kind, self.key, None if kind == "acquire_failed" else self.token, self._lease.server(), duration, error)]

    def _handle_exit_error(self, error: LoquetError, leaving: BaseException | None) -> None:
        """Handles a failed release at the end of a `with` block.

        Lost means that the block may have run without the lock, so it is raised, unless the block is already ending
        with Lost, a process exit or a cancellation. Other errors are only logged.
        """
        if not isinstance(error, Lost):
            logger.warning("%s may stay locked: %s", self._subject(), error)
        elif leaving is None or (isinstance(leaving, Exception) and not isinstance(leaving, Lost)):
            raise error from leaving
