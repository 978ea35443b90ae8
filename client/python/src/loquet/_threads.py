"""The client for threads."""

from __future__ import annotations

import functools
import inspect
import os
import threading
import weakref
from collections.abc import Callable, Iterable
from typing import Any, Optional, TypeVar, cast

from ._arguments import File, Seconds, Settings, key_of, milliseconds, acquire_params, token_of, checked_int
from ._errors import Closed, Invalid, LoquetError, Lost
from ._holder import Holder, Status
from ._lease import Lease
from ._lock import BaseLock, as_current, refuse_generator, refuse_unstarted
from ._runner import Runner

F = TypeVar("F", bound=Callable[..., Any])
OnLost = Optional["Callable[[Lost], object]"]


class Lock(BaseLock):
    """A lock that was acquired. It belongs to no thread. `with` releases it at the end, and raises Lost if it was lost."""

    def __init__(self, client: Client, runner: Runner, lease: Lease, renew: bool, on_lost: OnLost) -> None:
        super().__init__(lease)
        self._client = client  # which therefore stays open while the lock is kept
        self._runner, self._on_lost = runner, on_lost
        self._lost = threading.Event()
        self._entered = False
        lease.monitor(self._notify_loss, renews=renew)

    @property
    def lost(self) -> threading.Event:
        """Set when the lock is lost, not when it is released. `lock.lost.wait(5)` is a sleep that a loss ends."""
        if self._lease.loss and not self._lost.is_set():
            self._lost.set()  # in a forked child no thread does
        return self._lost

    def renew(self, lease: Seconds | None = None) -> None:
        """Lets the lease begin anew; with `lease`, that is its length from now on."""
        lease_ms = None if lease is None else milliseconds("lease", lease, 1)
        self.check()
        self._runner.call(lambda: self._lease.renew(lease_ms))

    def release(self) -> None:
        """Raises Lost if it was lost before. Renewal ends whatever happens. Releasing twice does no harm."""
        try:
            if not self._lease.settled:
                self._runner.call(self._lease.release)
        except Closed:
            self._raise_loss()
            raise

    def __enter__(self) -> Lock:
        self.check()
        if self._entered:
            raise Invalid("this lock is in a 'with' already, whose end releases it")
        self._entered = True
        return self

    def __exit__(self, kind: object, leaving: BaseException | None, traceback: object) -> None:
        try:
            self.release()
        except LoquetError as error:
            self._handle_exit_error(error, leaving)

    def _notify_loss(self) -> None:
        self._lost.set()
        if self._on_lost and self._lease.loss:  # in its own thread it may block, and use the client
            threading.Thread(target=self._on_lost, args=(self._lease.error(self._lease.loss),), name="loquet-lost", daemon=True).start()


def _release_in_background(lock: Lock | None) -> None:
    if lock:
        lock._lease.release_in_background()


def _stop_monitoring(lock: Lock) -> None:
    lock._lease.stop()


def _check_callback(on_lost: OnLost) -> None:
    if on_lost is not None and (not callable(on_lost) or inspect.iscoroutinefunction(on_lost)):
        raise Invalid(f"on_lost is a plain function that takes the error, not {on_lost!r:.80}")


class Client:
    """Takes locks for any number of threads. It connects when it is first used, and anew in a forked child.

    `endpoints` is "HOST[:PORT],..." or a list. `name` is what others see of a holder. `cert`, `key` and `ca` are PEM files; with `ca`
    or `cert` it speaks only TLS. The defaults are LOQUET_ENDPOINTS (or 127.0.0.1:7311), LOQUET_NAME (or "HOST/PID PROGRAM"),
    LOQUET_TLS_CERT, LOQUET_TLS_KEY and LOQUET_TLS_CA.
    """

    def __init__(self, endpoints: str | Iterable[str] | None = None, *, name: str | None = None,
                 cert: File = None, key: File = None, ca: File = None) -> None:
        self._settings = Settings(endpoints, name, cert, key, ca)
        self._runner: Runner | None = None
        self._mutexes: dict[int, threading.RLock] = {}
        self._closed = False

    def lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1,
             renew: bool = True, on_lost: OnLost = None) -> Lock:
        """Acquires the key as one of at most `limit` holders, or raises: Held if others still have it after `wait` seconds.

        The lock is renewed until it is released, unless `renew` is false. If this process dies, it is free after `lease` seconds.
        If it is lost, `on_lost` is called with the error, in a thread of its own.
        """
        async def take() -> Lock:
            return Lock(self, runner, await runner.engine.acquire(params), renew, on_lost)

        _check_callback(on_lost)
        params, runner = acquire_params(key, wait, lease, limit), self._running()
        return runner.call(take, _release_in_background)

    acquire = lock

    def try_lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1,
                 renew: bool = True, on_lost: OnLost = None) -> Lock | None:
        """Like `lock`, but returns None in place of Held. All other errors are raised."""
        async def take() -> Lock | None:
            granted = await runner.engine.try_acquire(params)
            return Lock(self, runner, granted, renew, on_lost) if granted else None

        _check_callback(on_lost)
        params, runner = acquire_params(key, wait, lease, limit), self._running()
        return runner.call(take, _release_in_background)

    try_acquire = try_lock

    def adopt(self, key: str, token: int | str, *, lease: Seconds = 30, renew: bool = True, on_lost: OnLost = None) -> Lock:
        """Takes over a lock that was acquired elsewhere, by renewing it. Raises Lost if the token does not hold the key."""
        async def take() -> Lock:
            return Lock(self, runner, await runner.engine.adopt(*checked), renew, on_lost)

        _check_callback(on_lost)
        checked, runner = (key_of(key), token_of(token), milliseconds("lease", lease, 1)), self._running()
        return runner.call(take, _stop_monitoring)

    def locked(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1, on_lost: OnLost = None) -> Callable[[F], F]:
        """A decorator: each call runs under the lock, which `loquet.current_lock()` returns."""
        def decorate(function: F) -> F:
            refuse_generator(function)
            if inspect.iscoroutinefunction(function):
                raise TypeError("a coroutine would run after its lock was released: use AsyncClient.locked")

            @functools.wraps(function)
            def guarded(*args: Any, **kwargs: Any) -> Any:
                with self.lock(key, wait=wait, lease=lease, limit=limit, on_lost=on_lost) as lock, as_current(lock):
                    result = function(*args, **kwargs)
                    refuse_unstarted(function, result)
                    return result

            return cast(F, guarded)

        acquire_params(key, wait, lease, limit)
        return decorate

    def who(self, key: str, index: int = 0) -> Holder | None:
        """Who holds the key, or None. `index` counts its holders, the longest-standing first."""
        return self.status(key, index).holder

    def status(self, key: str, index: int = 0) -> Status:
        """How many hold the key and how many wait, also where `who` finds nobody."""
        checked, runner = (key_of(key), checked_int("index", index, 0, 999)), self._running()
        return runner.call(lambda: runner.engine.status(*checked))

    def close(self) -> None:
        """Ends calls and connections within about 2 s. Locks that were not released are lost, and free when their leases end."""
        with self._mutex():
            self._closed = True
        if self._runner:
            self._runner.stop()
            self._runner.join()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<loquet.Client {self._settings}>"

    def _mutex(self) -> threading.RLock:
        """One for each process: the parent's may have been held at the fork."""
        return self._mutexes.setdefault(os.getpid(), threading.RLock())

    def _running(self) -> Runner:
        if self._runner and not self._runner.engine.closed:
            return self._runner
        with self._mutex():
            if self._closed:
                raise Closed()
            if not self._runner or self._runner.engine.inherited:
                self._runner = Runner(self._settings)
                weakref.finalize(self, self._runner.stop).atexit = False
            return self._runner
