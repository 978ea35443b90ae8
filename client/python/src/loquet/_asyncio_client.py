"""The asyncio client. It runs in the caller's event loop."""

from __future__ import annotations

import asyncio
import functools
import inspect
import sys
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Generator
from types import FrameType
from typing import Any, NoReturn, TypeVar, cast

from ._arguments import SHARED, Seconds, checked_int, key_of, milliseconds, token_of
from ._async_block import enclosing_generator, is_awaiting
from ._client import BaseClient
from ._clock import now
from ._core.acquire import Acquire
from ._core.lease import Lease, Renewal
from ._core.operations import Adopt, Close, Query, Release
from ._core.scheduler import Operation
from ._decorator import Key, KeySource, as_current, refuse_generator
from ._errors import Closed, Held, Invalid, LoquetError
from ._holder import Holder, Status
from ._io.aio import AsyncDriver
from ._lock import AlreadyAcquired, BaseLock

F = TypeVar("F", bound=Callable[..., Awaitable[Any]])


def _check_loop(driver: AsyncDriver) -> None:
    if driver.loop is not asyncio.get_running_loop():
        raise Invalid("this AsyncClient is in use in another event loop: create one client per loop")


def _close_dropped(reference: weakref.ref[AsyncDriver]) -> None:
    """Closes the connections of a client that was collected. The loop would keep them open as long as it runs."""
    if (driver := reference()) and not driver.core.closed:
        driver.post(Close(driver.core).start)


class AsyncLock(BaseLock):
    """An acquired lock, which any task may use.

    `async with` releases the lock on exit. If the lock is lost, the body is cancelled and Lost is raised.
    """

    _driver: AsyncDriver
    _body: asyncio.Task[Any] | None = None
    _generator: FrameType | None = None  # the async generator that contains the `async with` block
    _cancelled = False  # Whether losing the lock has cancelled the body of the `async with` block.
    _cancels_before = 0

    def __init__(self, client: AsyncClient, key: str, lease: Seconds, limit: int, renew: bool) -> None:
        driver = client._running()
        BaseLock.__init__(self, driver, Lease(driver.core, key_of(key), milliseconds("lease", lease, 1), renew), limit)
        self._client = client  # This reference keeps the client open as long as the lock is in use.
        self._lost = asyncio.Event()

    @property
    def lost(self) -> asyncio.Event:
        """An event that is set when the lock is lost. Releasing the lock does not set it."""
        if self._lease.loss and self._driver.is_current():
            self._lost.set()
        return self._lost

    async def renew(self, lease: Seconds | None = None) -> None:
        """Restarts the lease. If `lease` is given, it also applies to later renewals."""
        lease_ms = None if lease is None else milliseconds("lease", lease, 1)
        self.check()
        _check_loop(self._driver)
        try:
            await self._driver.call(Renewal(self._lease, lease_ms))
        except LoquetError as error:
            error.key = self.key
            raise

    async def release(self) -> None:
        """Releases the lock. Raises Lost if the lock was already lost.

        The release continues if the caller is cancelled. It is safe to call this method twice.
        """
        if self._lease.settled:
            return
        self._leave_block()
        is_closed = self._driver.is_disowned() or self._driver.core.closed
        if not is_closed:
            _check_loop(self._driver)
        try:
            if is_closed:
                self._why_not_held()
                self._raise_loss()
                raise Closed()
            await self._driver.call(Release(self._lease))
        except LoquetError as error:
            self._report_release(error)
            raise
        finally:
            if self._acquired_at:
                self._report_release(None)

    def acquire(self, *args: object, **kwargs: object) -> NoReturn:
        """Releases the lock and raises an error that explains the API, like `Lock.acquire`."""
        if not self._body:
            self._driver.run(Release(self._lease).start)
            self._report_release(None)
        raise AlreadyAcquired()

    async def __aenter__(self) -> AsyncLock:
        self.check()
        _check_loop(self._driver)
        if self._body:
            raise Invalid("this lock is already in use by an 'async with' block")
        self._body, self._generator = asyncio.current_task(), enclosing_generator(sys._getframe())
        self._enter_block(self._body)
        if sys.version_info >= (3, 11) and self._body:
            self._cancels_before = self._body.cancelling()
        return self

    async def __aexit__(self, kind: object, leaving: BaseException | None, traceback: object) -> None:
        body, self._body, self._generator = self._body, None, None
        only_ours = self._cancelled
        if sys.version_info >= (3, 11) and body and self._cancelled:
            only_ours = body.uncancel() <= self._cancels_before
        if isinstance(leaving, GeneratorExit) and not self._driver.is_current():
            self._leave_block()  # The garbage collector is closing a coroutine, which can no longer await anything.
            self._driver.post(Release(self._lease).start)
            return
        try:
            await self.release()
        except LoquetError as error:
            self._handle_exit_error(error, None if only_ours and isinstance(leaving, asyncio.CancelledError) else leaving)

    async def _obtain(self, operation: Operation, began: float) -> AsyncLock:
        try:
            await self._driver.call(operation)
            if self._driver.reporter.hook:
                self._report_acquire(began, None)
            return self
        except LoquetError as error:
            self._report_acquire(began, error)
            raise
        except BaseException:
            self._driver.run(operation.abandon)
            raise

    def _notify_loss(self) -> None:
        self._lost.set()
        # Cancel later, not now: if the `async with` body detected the loss itself, it may exit before its next await.
        self._driver.loop.call_soon(self._cancel)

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


class Acquiring(Coroutine[Any, Any, AsyncLock]):
    """A coroutine that returns a lock. It can also be used directly in `async with`, without `await`."""

    def __init__(self, coroutine: Coroutine[Any, Any, AsyncLock]) -> None:
        self._coroutine = coroutine
        # Bypass the method below. KeyboardInterrupt there would end a task, but leave its acquire running.
        self.send = coroutine.send  # type: ignore[assignment]

    def __await__(self) -> Generator[Any, None, AsyncLock]:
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

    async def __aenter__(self) -> AsyncLock:
        self._lock = await self._coroutine
        return await self._lock.__aenter__()

    async def __aexit__(self, kind: object, leaving: BaseException | None, traceback: object) -> None:
        await self._lock.__aexit__(kind, leaving, traceback)


class AsyncClient(BaseClient):
    """Acquires locks for the tasks of one event loop.

    The arguments are the same as for `Client`. The client may be created before the loop is running.
    """

    _driver: AsyncDriver | None = None

    def lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1, renew: bool = True) -> Acquiring:
        """Like `Client.lock`, for use with `async with` or `await`.

        If the call is cancelled, it leaves the server's queue and releases any grant that arrives late.
        """
        async def acquire() -> AsyncLock:
            lock, operation, began = self._prepare(key, wait, lease, limit, renew)
            return await lock._obtain(operation, began)

        return Acquiring(acquire())

    acquire = lock

    async def try_lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1, renew: bool = True) -> AsyncLock | None:
        """Like `lock`, but returns None instead of raising Held. All other errors are raised."""
        lock, operation, began = self._prepare(key, wait, lease, limit, renew)
        operation.names_holder = False
        try:
            return await lock._obtain(operation, began)
        except Held:
            return None

    try_acquire = try_lock

    def _prepare(self, key: str, wait: Seconds, lease: Seconds, limit: int, renew: bool) -> tuple[AsyncLock, Acquire, float]:
        try:
            began, wait_ms = now(), milliseconds("wait", wait, 0)
            lock = AsyncLock(self, key, lease, checked_int("limit", limit, 1, SHARED), renew)
        except LoquetError as error:
            error.key = key if isinstance(key, str) else None
            raise
        if wait_ms and lock._driver.blocks:
            lock._warn_if_waiting_for_itself(asyncio.current_task())
        return lock, Acquire(lock._lease, wait_ms, limit, began), began

    def adopt(self, key: str, token: int | str, *, lease: Seconds = 30, renew: bool = True) -> Acquiring:
        """Takes over a lock that was acquired elsewhere, by renewing it. Raises Lost if the token does not hold the key."""
        async def adopt() -> AsyncLock:
            number, began = token_of(token), now()
            lock = AsyncLock(self, key, lease, SHARED, renew)
            lock._lease.token = number
            return await lock._obtain(Adopt(lock._lease), began)

        return Acquiring(adopt())

    def locked(self, fixed_key: Key = None, /, *, key: Key = None, template: str | None = None, wait: Seconds = 0,
               lease: Seconds = 30, limit: int = 1) -> Callable[[F], F]:
        """Like `Client.locked`, for an `async def`."""
        def decorate(function: F) -> F:
            refuse_generator(function)
            if not inspect.iscoroutinefunction(function) and not inspect.iscoroutinefunction(inspect.unwrap(function)):
                raise TypeError("AsyncClient.locked requires an 'async def' function: use Client.locked instead")
            key_for = source.bind(function)

            @functools.wraps(function)
            async def guarded(*args: Any, **kwargs: Any) -> Any:
                async with self.lock(key_for(*args, **kwargs), wait=wait, lease=lease, limit=limit) as lock:
                    with as_current(lock):
                        return await function(*args, **kwargs)

            return cast(F, guarded)

        source = KeySource(fixed_key, key, template)
        milliseconds("wait", wait, 0), milliseconds("lease", lease, 1), checked_int("limit", limit, 1, SHARED)
        return decorate

    async def who(self, key: str, index: int = 0) -> Holder | None:
        """Returns a holder of the key, or None. `index` selects among several holders; 0 is the oldest."""
        return (await self.status(key, index)).holder

    async def status(self, key: str, index: int = 0) -> Status:
        """Returns the numbers of holders and waiters of the key, even if `who` would return None."""
        checked = key_of(key), checked_int("index", index, 0, 999)
        try:
            driver = self._running()
            query = Query(driver.core, *checked)
            await driver.call(query)
        except LoquetError as error:
            error.key = key
            raise
        return query.status

    async def aclose(self) -> None:
        """Aborts pending calls and closes all connections within about 2 s.

        Locks that were not released are reported as lost. The servers free them when their leases expire.
        """
        driver = self._running() if self._driver and not self._closed else None
        self._closed = True
        if driver:
            close = Close(driver.core)
            try:
                await asyncio.sleep(0)  # Let a task that was just cancelled exit its block and release its lock.
                await driver.call(close)
            except BaseException:  # The loop may be about to end, so close the sockets now.
                driver.run(close.start)
                driver.run(close.repair)
                raise

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.aclose()

    def _running(self) -> AsyncDriver:
        if self._closed:
            raise Closed()
        driver = self._driver
        if driver and not driver.is_disowned() and driver.loop.is_closed():
            driver.disown("its event loop was closed")
        if not driver or driver.disowned:
            driver = self._driver = AsyncDriver(self._settings, self._reporter, self._network)
            if not sys.is_finalizing():  # finalize() may import a module, which is impossible by then.
                weakref.finalize(self, _close_dropped, weakref.ref(driver)).atexit = False
        _check_loop(driver)
        return driver
