"""The locks of the asyncio client."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Coroutine, Generator
from types import FrameType
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar

from ._arguments import Seconds, key_of, milliseconds
from ._async_block import enclosing_generator, is_awaiting
from ._core.lease import Lease
from ._core.scheduler import Operation
from ._errors import Closed, Invalid, LoquetError
from ._io.aio import AsyncDriver
from ._lock import AlreadyAcquired, BaseLock
from ._lock_set import BaseLockSet

if TYPE_CHECKING:
    from ._asyncio_client import AsyncClient

L = TypeVar("L", bound="AsyncLock")


def check_loop(driver: AsyncDriver) -> None:
    if driver.loop is not asyncio.get_running_loop():
        raise Invalid("this AsyncClient is in use in another event loop: create one client per loop")


def _new_event(driver: AsyncDriver) -> asyncio.Event:
    """Before Python 3.10, an event binds to the calling thread's loop, and its `loop` argument is deprecated."""
    running = asyncio._get_running_loop()
    try:
        asyncio._set_running_loop(driver.loop)
        return asyncio.Event()
    finally:
        asyncio._set_running_loop(running)


class _LossListener:
    """Tells the application of a loss. The core refers to this and not to the lock, so that it can notice a dropped lock."""

    __slots__ = ("_client", "pin", "event", "entered")

    def __init__(self, client: AsyncClient, pin: object) -> None:
        self._client, self.pin = client, pin  # These references keep the driver open as long as the lock is in use.
        self.event: asyncio.Event | None = None  # created on demand, because it is larger than the lock
        self.entered: AsyncLock | None = None  # the lock, while its `async with` block runs

    def notify(self) -> None:
        if self.event:
            self.event.set()
        if lock := self.entered:
            # Cancel later, not now: if the `async with` body detected the loss itself, it may exit before its next await.
            lock._driver.loop.call_soon(lock._cancel)


class AsyncLock(BaseLock):
    """An acquired lock, which any task may use.

    `async with` releases the lock on exit. If the lock is lost, the body is cancelled and Lost is raised. Before Python
    3.11, a cancellation of your own that coincides with a loss also surfaces as Lost. In an async generator, a loss cancels
    only the generator's own awaits, so call `check` before each `yield`.

    Like a `Lock`, it is still renewed if it is dropped without a release, and the client then logs a warning.
    """

    _driver: AsyncDriver
    _body: asyncio.Task[Any] | None = None
    _generator: FrameType | None = None  # the async generator that contains the `async with` block
    _cancelled = False  # Whether losing the lock has cancelled the body of the `async with` block.
    _cancels_before = 0

    def __init__(self, client: AsyncClient, key: str, lease: Seconds, limit: int, renew: bool, max_hold: Seconds | None) -> None:
        driver, pin = client._running()
        BaseLock.__init__(self, driver, Lease(driver.core, key_of(key), milliseconds("lease", lease, 1), renew), limit, max_hold)
        self._listener = self._lease.holder = _LossListener(client, pin)

    @property
    def lost(self) -> asyncio.Event:
        """An event that is set when the lock is lost. Releasing the lock does not set it."""
        listener, is_new = self._listener, self._listener.event is None
        event = listener.event = listener.event or _new_event(self._driver)
        if self._lease.loss and (is_new or self._driver.is_current()):
            event.set()
        return event

    async def renew(self, lease: Seconds | None = None) -> None:
        """Restarts the lease. If `lease` is given, it also applies to later renewals."""
        lease_ms = None if lease is None else milliseconds("lease", lease, 1)
        self.check()
        check_loop(self._driver)
        try:
            await self._driver.call(self._new_renewal(self._lease, lease_ms))
        except LoquetError as error:
            error.key = error.key or self.key
            raise

    async def release(self) -> None:
        """Releases the lock. Raises Lost if the lock was already lost.

        The release continues in the background if the caller is cancelled, or if no server answers within 5 s. It is safe
        to call this method twice.
        """
        if self._lease.settled:
            return
        self._leave_block()
        is_closed = self._driver.is_disowned() or (self._driver.core.closed and not self._driver.is_current())
        if not is_closed:
            check_loop(self._driver)
        try:
            if is_closed:
                self._why_not_held()
                self._raise_loss()
                raise Closed()
            await self._driver.call(self._new_release(self._lease))
        except LoquetError as error:
            self._report_release(error)
            raise
        finally:
            self._listener.pin = None
            if self._acquired_at:
                self._report_release(None)

    def acquire(self, *args: object, **kwargs: object) -> NoReturn:
        """Releases the lock and raises an error that explains the API, like `Lock.acquire`."""
        if not self._body:
            self._driver.run(self._new_release(self._lease).start)
            self._report_release(None)
        raise AlreadyAcquired()

    async def __aenter__(self: L) -> L:
        if self._driver.core.closed and not self._body and self._is_lost():
            await self.release()  # The client was closed right after the grant, and Python will not call __aexit__.
        self.check()
        check_loop(self._driver)
        if self._body:
            raise Invalid("this lock is already in use by an 'async with' block")
        self._body, self._generator = asyncio.current_task(), enclosing_generator(sys._getframe())
        self._listener.entered = self
        self._enter_block(self._body)
        if sys.version_info >= (3, 11) and self._body:
            self._cancels_before = self._body.cancelling()
        return self

    async def __aexit__(self, kind: object, leaving: BaseException | None, traceback: object) -> None:
        body, self._body, self._generator = self._body, None, None
        only_ours, self._listener.entered = self._cancelled, None
        if sys.version_info >= (3, 11) and body and self._cancelled:
            only_ours = body.uncancel() <= self._cancels_before
        if isinstance(leaving, GeneratorExit) and not self._driver.is_current():
            self._leave_block()  # The garbage collector is closing a coroutine, which can no longer await anything.
            self._driver.post(self._new_release(self._lease).start)
            return
        try:
            await self.release()
        except LoquetError as error:
            self._handle_exit_error(error, None if only_ours and isinstance(leaving, asyncio.CancelledError) else leaving)

    async def _obtain(self: L, operation: Operation, began: float) -> L:
        try:
            await self._driver.call(operation)
            if self._driver.reporter.hook:
                self._report_acquire(began, None)
            return self
        except LoquetError as error:
            self._report_acquire(began, error)
            self._listener.pin = None  # A traceback may keep this lock.
            raise
        except BaseException:
            self._driver.run(operation.abandon)
            self._listener.pin = None
            raise

    def _forget_body(self) -> None:
        """Ends the block without releasing the lock, so that a loss cancels nothing."""
        self._body = self._listener.entered = None

    def _cancel(self, delay: float = 0.005) -> None:
        body, generator = self._body, self._generator
        if not body or self._cancelled:
            return
        if generator:
            # Each step of a generator may run in a different task, as with wait_for(anext(generator)).
            body = next((task for task in (asyncio.all_tasks() if body.done() else [body]) if is_awaiting(task, generator)), None)
            if not body:  # The consumer is running. Check again, in case it resumes the generator.
                self._driver.call_later(delay, lambda: self._cancel(min(delay * 1.2, 0.25)))
                return
            if sys.version_info >= (3, 11):
                self._cancels_before = body.cancelling()
        self._body, self._cancelled = body, body.cancel()


class AsyncLockSet(BaseLockSet, AsyncLock):
    """A lock on several keys, each with its own token. Losing one key loses the set."""


class Acquiring(Coroutine[Any, Any, L]):
    """A coroutine that returns a lock. It can also be used directly in `async with`, without `await`."""

    def __init__(self, coroutine: Coroutine[Any, Any, L]) -> None:
        self._coroutine = coroutine
        # Bypass the method below. KeyboardInterrupt there would end a task, but leave its acquire running.
        self.send = coroutine.send  # type: ignore[assignment]

    def __await__(self) -> Generator[Any, None, L]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *exception: Any, **details: Any) -> Any:
        return self._coroutine.throw(*exception, **details)

    def close(self) -> None:
        self._coroutine.close()

    def acquire(self, *args: object, **kwargs: object) -> NoReturn:
        """Raises an error that explains the API, like `Lock.acquire`. Nothing has been acquired yet."""
        self.close()
        raise AlreadyAcquired()

    async def __aenter__(self) -> L:
        self._lock = await self._coroutine
        return await self._lock.__aenter__()

    async def __aexit__(self, kind: object, leaving: BaseException | None, traceback: object) -> None:
        await self._lock.__aexit__(kind, leaving, traceback)
