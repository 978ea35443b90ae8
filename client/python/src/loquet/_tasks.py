"""The client for asyncio. It runs in the caller's event loop."""

from __future__ import annotations

import asyncio
import functools
import inspect
import sys
from collections.abc import Awaitable, Callable, Coroutine, Generator, Iterable
from typing import Any, TypeVar, cast

from ._arguments import File, Seconds, Settings, key_of, milliseconds, acquire_params, token_of, checked_int
from ._engine import Engine
from ._errors import Closed, Invalid, LoquetError
from ._holder import Holder, Status
from ._lease import Lease
from ._lock import BaseLock, as_current, refuse_generator

F = TypeVar("F", bound=Callable[..., Awaitable[Any]])


def _check_loop(engine: Engine) -> None:
    if engine.loop is not asyncio.get_running_loop():
        raise Invalid("this AsyncClient is in use in another event loop: make one for each")


class AsyncLock(BaseLock):
    """A lock that was acquired. It belongs to no task. `async with` releases it at the end; a loss cancels the body and raises Lost."""

    def __init__(self, engine: Engine, lease: Lease, renew: bool) -> None:
        super().__init__(lease)
        self._engine = engine
        self._lost = asyncio.Event()
        self._body: asyncio.Task[Any] | None = None
        self._cancelled = False  # the body, by us
        self._cancels_before = 0
        lease.monitor(self._notify_loss, renews=renew)

    @property
    def lost(self) -> asyncio.Event:
        """Set when the lock is lost, not when it is released."""
        return self._lost

    async def renew(self, lease: Seconds | None = None) -> None:
        """Lets the lease begin anew; with `lease`, that is its length from now on."""
        lease_ms = None if lease is None else milliseconds("lease", lease, 1)
        self.check()
        _check_loop(self._engine)
        await self._lease.renew(lease_ms)

    async def release(self) -> None:
        """Raises Lost if it was lost before. It goes on if the caller is cancelled. Releasing twice does no harm."""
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
            raise Invalid("this lock is in an 'async with' already, whose end releases it")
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
        self._engine.loop.call_soon(self._cancel)  # if the body itself found the loss, it may leave before its next await

    def _cancel(self) -> None:
        if self._body:
            self._cancelled = self._body.cancel()


class Acquiring(Coroutine[Any, Any, AsyncLock]):
    """A coroutine that returns a lock, and that `async with` takes without an `await`."""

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
    """Takes locks for the tasks of one event loop. Its arguments are those of `Client`; it may be made before the loop runs."""

    def __init__(self, endpoints: str | Iterable[str] | None = None, *, name: str | None = None,
                 cert: File = None, key: File = None, ca: File = None) -> None:
        self._settings = Settings(endpoints, name, cert, key, ca)
        self._engine: Engine | None = None
        self._closed = False

    def lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1, renew: bool = True) -> Acquiring:
        """Like `Client.lock`, for `async with` or `await`. A call that is cancelled leaves the queue, and gives a late grant back."""
        async def lock() -> AsyncLock:
            engine = self._running()
            return AsyncLock(engine, await engine.acquire(acquire_params(key, wait, lease, limit)), renew)

        return Acquiring(lock())

    acquire = lock

    async def try_lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1, renew: bool = True) -> AsyncLock | None:
        """Like `lock`, but returns None in place of Held. All other errors are raised."""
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
        """A decorator for an `async def`: each call runs under the lock, which `loquet.current_lock()` returns."""
        def decorate(function: F) -> F:
            refuse_generator(function)
            if not inspect.iscoroutinefunction(function) and not inspect.iscoroutinefunction(inspect.unwrap(function)):
                raise TypeError("AsyncClient.locked is for an 'async def': use Client.locked")

            @functools.wraps(function)
            async def guarded(*args: Any, **kwargs: Any) -> Any:
                async with self.lock(key, wait=wait, lease=lease, limit=limit) as lock:
                    with as_current(lock):
                        return await function(*args, **kwargs)

            return cast(F, guarded)

        acquire_params(key, wait, lease, limit)
        return decorate

    async def who(self, key: str, index: int = 0) -> Holder | None:
        """Who holds the key, or None. `index` counts its holders, the longest-standing first."""
        return (await self.status(key, index)).holder

    async def status(self, key: str, index: int = 0) -> Status:
        """How many hold the key and how many wait, also where `who` finds nobody."""
        return await self._running().status(key_of(key), checked_int("index", index, 0, 999))

    async def aclose(self) -> None:
        """Ends calls and connections within about 2 s. Locks that were not released are lost, and free when their leases end."""
        engine = self._running() if self._engine and not self._closed else None
        self._closed = True
        if engine:
            try:
                await asyncio.sleep(0)  # a task that was just cancelled leaves its block, and so releases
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
            self._engine.disown("its event loop has ended")
        if not self._engine or self._engine.closed:
            self._engine = Engine(self._settings, asyncio.get_running_loop())
        _check_loop(self._engine)
        return self._engine
