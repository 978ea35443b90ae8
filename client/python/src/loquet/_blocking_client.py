"""The blocking client, for use with threads."""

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
from ._background_thread import Runner

F = TypeVar("F", bound=Callable[..., Any])
OnLost = Optional["Callable[[Lost], object]"]


class Lock(BaseLock):
    """An acquired lock, which any thread may use. `with` releases the lock on exit, and raises Lost if it was lost."""

    def __init__(self, client: Client, runner: Runner, lease: Lease, renew: bool, on_lost: OnLost) -> None:
        super().__init__(lease)
        self._client = client  # This reference keeps the client open as long as the lock is in use.
        self._runner, self._on_lost = runner, on_lost
        self._lost = threading.Event()
        self._entered = False
        lease.monitor(self._notify_loss, renews=renew)

    @property
    def lost(self) -> threading.Event:
        """An event that is set when the lock is lost, but not when it is released.

        `lock.lost.wait(5)` sleeps for 5 s, or until the lock is lost.
        """
        if self._lease.loss and not self._lost.is_set():
            self._lost.set()  # Set the event here, because a forked child has no background thread to do so.
        return self._lost

    def renew(self, lease: Seconds | None = None) -> None:
        """Restarts the lease. If `lease` is given, it also applies to later renewals."""
        lease_ms = None if lease is None else milliseconds("lease", lease, 1)
        self.check()
        self._runner.call(lambda: self._lease.renew(lease_ms))

    def release(self) -> None:
        """Releases the lock. Raises Lost if the lock was already lost.

        Automatic renewal stops even if the release fails. It is safe to call this method twice.
        """
        try:
            if not self._lease.settled:
                self._runner.call(self._lease.release)
        except Closed:
            self._raise_loss()
            raise

    def __enter__(self) -> Lock:
        self.check()
        if self._entered:
            raise Invalid("this lock is already in use by a 'with' block")
        self._entered = True
        return self

    def __exit__(self, kind: object, leaving: BaseException | None, traceback: object) -> None:
        try:
            self.release()
        except LoquetError as error:
            self._handle_exit_error(error, leaving)

    def _notify_loss(self) -> None:
        self._lost.set()
        if self._on_lost and self._lease.loss:  # The callback gets its own thread, so it may block and use the client.
            threading.Thread(target=self._on_lost, args=(self._lease.error(self._lease.loss),), name="loquet-lost", daemon=True).start()


def _release_in_background(lock: Lock | None) -> None:
    if lock:
        lock._lease.release_in_background()


def _stop_monitoring(lock: Lock) -> None:
    lock._lease.stop()


def _check_callback(on_lost: OnLost) -> None:
    if on_lost is not None and (not callable(on_lost) or inspect.iscoroutinefunction(on_lost)):
        raise Invalid(f"on_lost must be a synchronous function that takes the error, not {on_lost!r:.80}")


class Client:
    """A thread-safe lock client. It connects on first use, and reconnects in a forked child.

    `endpoints` is "HOST[:PORT],..." or a list. `name` is shown to other clients as the name of the holder. `cert`,
    `key` and `ca` are PEM files; if `ca` or `cert` is given, the client uses only TLS. The defaults are
    LOQUET_ENDPOINTS (or 127.0.0.1:7311), LOQUET_NAME (or "HOST/PID PROGRAM"), LOQUET_TLS_CERT, LOQUET_TLS_KEY and
    LOQUET_TLS_CA.
    """

    def __init__(self, endpoints: str | Iterable[str] | None = None, *, name: str | None = None,
                 cert: File = None, key: File = None, ca: File = None) -> None:
        self._settings = Settings(endpoints, name, cert, key, ca)
        self._runner: Runner | None = None
        self._mutexes: dict[int, threading.RLock] = {}
        self._closed = False

    def lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1,
             renew: bool = True, on_lost: OnLost = None) -> Lock:
        """Acquires the key as one of at most `limit` holders. Raises Held if it is still held by others after `wait` seconds.

        Unless `renew` is false, the lock is renewed until it is released. If this process dies, the lock is freed after
        `lease` seconds. If the lock is lost, `on_lost` is called with the error in a separate thread.
        """
        async def take() -> Lock:
            return Lock(self, runner, await runner.engine.acquire(params), renew, on_lost)

        _check_callback(on_lost)
        params, runner = acquire_params(key, wait, lease, limit), self._running()
        return runner.call(take, _release_in_background)

    acquire = lock

    def try_lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1,
                 renew: bool = True, on_lost: OnLost = None) -> Lock | None:
        """Like `lock`, but returns None instead of raising Held. All other errors are raised."""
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
        """Returns a decorator that runs each call of a function under the lock. `loquet.current_lock()` returns that lock."""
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
        """Returns a holder of the key, or None. `index` selects among several holders; 0 is the oldest."""
        return self.status(key, index).holder

    def status(self, key: str, index: int = 0) -> Status:
        """Returns the numbers of holders and waiters of the key, even if `who` would return None."""
        checked, runner = (key_of(key), checked_int("index", index, 0, 999)), self._running()
        return runner.call(lambda: runner.engine.status(*checked))

    def close(self) -> None:
        """Aborts pending calls and closes all connections within about 2 s.

        Locks that were not released are reported as lost. The servers free them when their leases expire.
        """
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
        """Returns this process's mutex. A forked child cannot use the parent's mutex, which may have been locked at the fork."""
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
