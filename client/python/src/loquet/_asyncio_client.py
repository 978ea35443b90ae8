"""The asyncio client. It runs in the caller's event loop."""

from __future__ import annotations

import asyncio
import functools
import inspect
import sys
from collections.abc import Awaitable, Callable, Coroutine, Generator, Iterable
from typing import Any, TypeVar, cast

from ._arguments import File, Seconds, Settings, key_of, milliseconds, acquire_params, token_of, checked_int
from ._lock_operations import Engine
from ._errors import Closed, Invalid, LoquetError
from ._holder import Holder, Status
from ._lease import Lease
from ._lock import BaseLock, as_current, refuse_generator

F = TypeVar("F", bound=Callable[..., Awaitable[Any]])


def _check_loop(engine: Engine) -> None:
    if engine.loop is not asyncio.get_running_loop():
        raise Invalid("this AsyncClient is in use in another event loop: create one client per loop")


class AsyncLock(BaseLock):
    """An acquired lock, which any task may use.

    `async with` releases the lock on exit. If the lock is lost, the body is cancelled and Lost is raised.
    """

    def __init__(self, engine: Engine, lease: Lease, renew: bool) -> None:
        super().__init__(lease)
        self._engine = engine
        self._lost = asyncio.Event()
        self._body: asyncio.Task[Any] | None = None
        self._cancelled = False  # Whether losing the lock has cancelled the body of the `async with` block.
        self._cancels_before = 0
        lease.monitor(self._notify_loss, renews=renew)

    @property
    def lost(self) -> asyncio.Event:
        """An event that is set when the lock is lost. Releasing the lock does not set it."""
        return self._lost

    async def renew(self, lease: Seconds | None = None) -> None:
        """Restarts the lease. If `lease` is given, it also applies to later renewals."""
        lease_ms = None if lease is None else milliseconds("lease", lease, 1)
        self.check()
        _check_loop(self._engine)
        await self._lease.renew(lease_ms)

    async def release(self) -> None:
        """Releases the lock. Raises Lost if the lock was already lost.

        The release continues if the caller is cancelled. It is safe to call this method twice.
        """
        if self._lease.settled:
            return
        if self._engine.closed:
            self._raise_loss()
            raise Closed()
        _check_loop(self._engine)
        await self._lease.release()

    async def __aenter__(self) -> AsyncLock:
        self.check()
        _check_loop(self._engine)
        if self._body:
            raise Invalid("this lock is already in use by an 'async with' block")
        self._body = asyncio.current_task()
        if sys.version_info >= (3, 11) and self._body:
            self._cancels_before = self._body.cancelling()
        return self

    async def __aexit__(self, kind: object, leaving: BaseException | None, traceback: object) -> None:
        body, self._body = self._body, None
        only_ours = self._cancelled
        if sys.version_info >= (3, 11) and body and self._cancelled:
            only_ours = body.uncancel() <= self._cancels_before
        try:
            await self.release()
        except LoquetError as error:
            self._handle_exit_error(error, None if only_ours and isinstance(leaving, asyncio.CancelledError) else leaving)

    def _notify_loss(self) -> None:
        self._lost.set()
        # Cancel later, not now: if the `async with` body detected the loss itself, it may exit before its next await.
        self._engine.loop.call_soon(self._cancel)

    def _cancel(self) -> None:
        if self._body:
            self._cancelled = self._body.cancel()


class Acquiring(Coroutine[Any, Any, AsyncLock]):
    """A coroutine that returns a lock. It can also be used directly in `async with`, without `await`."""

    def __init__(self, coroutine: Coroutine[Any, Any, AsyncLock]) -> None:
        self._coroutine = coroutine

    def __await__(self) -> Generator[Any, None, AsyncLock]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *exception: Any, **details: Any) -> Any:
        return self._coroutine.throw(*exception, **details)

    def close(self) -> None:
        self._coroutine.close()

    async def __aenter__(self) -> AsyncLock:
        self._lock = await self._coroutine
        return await self._lock.__aenter__()

    async def __aexit__(self, kind: object, leaving: BaseException | None, traceback: object) -> None:
        await self._lock.__aexit__(kind, leaving, traceback)


class AsyncClient:
    """Acquires locks for the tasks of one event loop.

    The arguments are the same as for `Client`. The client may be created before the loop is running.
    """

    def __init__(self, endpoints: str | Iterable[str] | None = None, *, name: str | None = None,
                 cert: File = None, key: File = None, ca: File = None) -> None:
        self._settings = Settings(endpoints, name, cert, key, ca)
        self._engine: Engine | None = None
        self._closed = False

    def lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1, renew: bool = True) -> Acquiring:
        """Like `Client.lock`, for use with `async with` or `await`.

        If the call is cancelled, it leaves the server's queue and releases any grant that arrives late.
        """
        async def lock() -> AsyncLock:
            engine = self._running()
            return AsyncLock(engine, await engine.acquire(acquire_params(key, wait, lease, limit)), renew)

        return Acquiring(lock())

    acquire = lock

    async def try_lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1, renew: bool = True) -> AsyncLock | None:
        """Like `lock`, but returns None instead of raising Held. All other errors are raised."""
        engine = self._running()
        granted = await engine.try_acquire(acquire_params(key, wait, lease, limit))
        return AsyncLock(engine, granted, renew) if granted else None

    try_acquire = try_lock

    def adopt(self, key: str, token: int | str, *, lease: Seconds = 30, renew: bool = True) -> Acquiring:
        """Takes over a lock that was acquired elsewhere, by renewing it. Raises Lost if the token does not hold the key."""
        async def adopt() -> AsyncLock:
            engine = self._running()
            return AsyncLock(engine, await engine.adopt(key_of(key), token_of(token), milliseconds("lease", lease, 1)), renew)

        return Acquiring(adopt())

    def locked(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1) -> Callable[[F], F]:
        """Returns a decorator that runs each call of an `async def` under the lock. `loquet.current_lock()` returns that lock."""
        def decorate(function: F) -> F:
            refuse_generator(function)
            if not inspect.iscoroutinefunction(function) and not inspect.iscoroutinefunction(inspect.unwrap(function)):
                raise TypeError("AsyncClient.locked requires an 'async def' function: use Client.locked instead")

            @functools.wraps(function)
            async def guarded(*args: Any, **kwargs: Any) -> Any:
                async with self.lock(key, wait=wait, lease=lease, limit=limit) as lock:
                    with as_current(lock):
                        return await function(*args, **kwargs)

            return cast(F, guarded)

        acquire_params(key, wait, lease, limit)
        return decorate

    async def who(self, key: str, index: int = 0) -> Holder | None:
        """Returns a holder of the key, or None. `index` selects among several holders; 0 is the oldest."""
        return (await self.status(key, index)).holder

    async def status(self, key: str, index: int = 0) -> Status:
        """Returns the numbers of holders and waiters of the key, even if `who` would return None."""
        return await self._running().status(key_of(key), checked_int("index", index, 0, 999))

    async def aclose(self) -> None:
        """Aborts pending calls and closes all connections within about 2 s.

        Locks that were not released are reported as lost. The servers free them when their leases expire.
        """
        engine = self._running() if self._engine and not self._closed else None
        self._closed = True
        if engine:
            try:
                await asyncio.sleep(0)  # Let a task that was just cancelled exit its block and release its lock.
            finally:
                await engine.close()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.aclose()

    def __repr__(self) -> str:
        return f"<loquet.AsyncClient {self._settings}>"

    def _running(self) -> Engine:
        if self._closed:
            raise Closed()
        if self._engine and self._engine.loop.is_closed():
            self._engine.disown("its event loop was closed")
        if not self._engine or self._engine.closed:
            self._engine = Engine(self._settings, asyncio.get_running_loop())
        _check_loop(self._engine)
        return self._engine
