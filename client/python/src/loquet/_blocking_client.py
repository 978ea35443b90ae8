"""The blocking client, for use with threads, gevent and eventlet."""

from __future__ import annotations

import contextlib
import functools
import inspect
import os
import sys
import threading
import weakref
from collections.abc import Callable
from typing import Any, NoReturn, Optional, TypeVar, cast

from ._arguments import SHARED, Seconds, checked_int, key_of, milliseconds, token_of
from ._client import BaseClient
from ._clock import now
from ._core.acquire import Acquire
from ._core.lease import Lease, Renewal
from ._core.operations import Adopt, Query, Release
from ._core.scheduler import Operation
from ._decorator import Key, KeySource, as_current, refuse_generator, refuse_unstarted
from ._errors import Closed, Held, Invalid, LoquetError, Lost, Unavailable
from ._holder import Holder, Status, quoted
from ._io.blocking import BlockingDriver
from ._io.uwsgi import driver_class
from ._lock import AlreadyAcquired, BaseLock
from ._reporter import check_callback

F = TypeVar("F", bound=Callable[..., Any])
OnLost = Optional["Callable[[Lost], object]"]


class Lock(BaseLock):
    """An acquired lock, which any thread may use. `with` releases the lock on exit, and raises Lost if it was lost."""

    _driver: BlockingDriver
    _entered = False

    def __init__(self, client: Client, key: str, lease: Seconds, limit: int, renew: bool, on_lost: OnLost) -> None:
        if on_lost is not None:
            check_callback("on_lost", on_lost, "error")
        data, lease_ms, driver = key_of(key), milliseconds("lease", lease, 1), client._running(key)
        BaseLock.__init__(self, driver, Lease(driver.core, data, lease_ms, renew), limit)
        self._client = client  # This reference keeps the client open as long as the lock is in use.
        self._on_lost = on_lost
        self._events: dict[int, threading.Event] = {}  # by process ID, because an inherited event may be locked forever

    @property
    def lost(self) -> threading.Event:
        """An event that is set when the lock is lost, but not when it is released.

        `lock.lost.wait(5)` sleeps for 5 s, or until the lock is lost.
        """
        event = self._events.get(os.getpid())
        if event is None:
            if not self._driver.is_disowned():
                self._driver.relay()
            event = self._events.setdefault(os.getpid(), threading.Event())
        if self._why_not_held() and self._lease.loss and not event.is_set():
            event.set()
        return event

    def renew(self, lease: Seconds | None = None) -> None:
        """Restarts the lease. If `lease` is given, it also applies to later renewals."""
        lease_ms = None if lease is None else milliseconds("lease", lease, 1)
        self.check()
        try:
            if self._driver.is_interrupted():
                self._renew_with_spare(lease_ms or self._lease.lease_ms)
            else:
                self._driver.call(Renewal(self._lease, lease_ms), own_leases=1)
        except LoquetError as error:
            error.key = self.key
            raise

    def release(self) -> None:
        """Releases the lock. Raises Lost if the lock was already lost.

        Automatic renewal stops even if the release fails. It is safe to call this method twice.
        """
        lease, driver = self._lease, self._driver
        if lease.settled:
            return
        release = Release(lease)
        try:
            self._leave_block()
            if driver.is_disowned():
                self._why_not_held()
                raise Closed()
            if driver.is_interrupted():
                self._release_with_spare()
            else:
                driver.call(release, own_leases=1)
        except LoquetError as error:
            self._report_release(error)
            if isinstance(error, Closed):
                self._raise_loss()
            raise
        except BaseException:
            driver.abandon(release)
            raise
        if self._acquired_at:
            self._report_release(None)

    def acquire(self, *args: object, **kwargs: object) -> NoReturn:
        """Releases the lock and raises an error that explains the API.

        With redis-py and `threading`, this method acquires the lock. Code that calls it does not know that it holds one.
        """
        if not self._entered:
            with contextlib.suppress(LoquetError):
                self.release()
        raise AlreadyAcquired()

    def __enter__(self) -> Lock:
        if self._entered:
            self.check()
            raise Invalid("this lock is already in use by a 'with' block")
        try:
            self.check()
            self._entered = True
            self._enter_block(threading.get_ident())
            return self
        except LoquetError:
            raise
        except BaseException:  # Python will not call __exit__.
            self._leave_block()
            self._driver.abandon(Release(self._lease))
            raise

    def __exit__(self, kind: object, leaving: BaseException | None, traceback: object) -> None:
        try:
            self.release()
        except LoquetError as error:
            self._handle_exit_error(error, leaving)
        except BaseException:
            self._driver.abandon(Release(self._lease))
            raise

    def _obtain(self, operation: Operation, began: float) -> None:
        try:
            self._driver.call(operation)
        except LoquetError as error:
            self._report_acquire(began, error)
            raise
        if self._driver.reporter.hook:
            self._report_acquire(began, None)

    # A signal handler or finalizer may call a method in the middle of one of the driver's iterations. That iteration
    # cannot continue before the method returns, so a spare driver sends the request for a copy of the lease.

    def _copy_lease(self, spare: BlockingDriver) -> Lease:
        lease = self._lease
        copy = Lease(spare.core, lease.key, lease.lease_ms, False)
        copy.token, copy.until, copy.unanswered_ms, copy.capped = lease.token, lease.until, lease.unanswered_ms, lease.capped
        return copy

    def _release_with_spare(self) -> None:
        lease = self._lease
        was_held = lease.why_not_held(now()) is None
        lease.released = lease.released or was_held
        self._driver.post(Release(lease).start)
        self._raise_loss()
        # A signal handler may exit the process next. Other threads run only finalizers, which need not wait.
        if was_held and self._driver.in_main_thread():
            spare = self._driver.usable()
            spare.call(Release(self._copy_lease(spare)))

    def _renew_with_spare(self, lease_ms: int) -> None:
        lease, spare = self._lease, self._driver.usable()
        if lease.renewal and lease_ms != lease.lease_ms:
            raise Unavailable(f"cannot change the lease of {quoted(lease.key)} in a signal handler that interrupted its renewal")
        copy = self._copy_lease(spare)
        try:
            spare.call(Renewal(copy, lease_ms))
        finally:
            lease.until, lease.lease_ms, lease.loss = copy.until, copy.lease_ms, lease.loss or copy.loss
            lease.unanswered_ms = min(lease.unanswered_ms, copy.unanswered_ms)
            lease.renew_at = min(lease.renew_at, copy.renew_at)
            self._driver.post(lease.fire)

    def _wants_notice(self) -> bool:
        return bool(self._events or self._on_lost)

    def _notify_loss(self) -> None:
        """Runs in a thread or greenlet of its own, or in the background thread if none can be started."""
        if event := self._events.get(os.getpid()):
            event.set()
        on_lost, self._on_lost = self._on_lost, None
        if on_lost and self._lease.loss:
            thread = threading.Thread(target=on_lost, args=(self._lease.error(self._lease.loss),), name="loquet-lost", daemon=True)
            try:
                thread.start()
            except RuntimeError:  # The process is out of threads.
                with contextlib.suppress(SystemExit):
                    thread.run()


class Client(BaseClient):
    """A thread-safe lock client. It connects on first use, and reconnects in a forked child.

    `endpoints` is "HOST[:PORT],..." or a list. `name` is shown to other clients as the name of the holder. `cert`,
    `key` and `ca` are PEM files; with any of them or with `tls`, the client uses only TLS. The defaults are
    LOQUET_ENDPOINTS (or 127.0.0.1:7311), LOQUET_NAME (or "HOST/PID PROGRAM"), LOQUET_TLS, LOQUET_TLS_CERT,
    LOQUET_TLS_KEY and LOQUET_TLS_CA. `on_event` is called with each `Event`.
    """

    def lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1,
             renew: bool = True, on_lost: OnLost = None) -> Lock:
        """Acquires the key as one of at most `limit` holders. Raises Held if it is still held by others after `wait` seconds.

        Unless `renew` is false, the lock is renewed until it is released. If this process dies, the lock is freed after
        `lease` seconds. If the lock is lost, `on_lost` is called with the error in a separate thread.
        """
        lock, acquire, began = self._prepare(key, wait, lease, limit, renew, on_lost)
        try:
            lock._obtain(acquire, began)
            return lock
        except LoquetError:
            raise
        except BaseException:
            lock._driver.abandon(acquire)
            raise

    acquire = lock

    def try_lock(self, key: str, *, wait: Seconds = 0, lease: Seconds = 30, limit: int = 1,
                 renew: bool = True, on_lost: OnLost = None) -> Lock | None:
        """Like `lock`, but returns None instead of raising Held. All other errors are raised."""
        lock, acquire, began = self._prepare(key, wait, lease, limit, renew, on_lost)
        acquire.names_holder = False
        try:
            lock._obtain(acquire, began)
            return lock
        except Held:
            return None
        except LoquetError:
            raise
        except BaseException:
            lock._driver.abandon(acquire)
            raise

    try_acquire = try_lock

    def _prepare(self, key: str, wait: Seconds, lease: Seconds, limit: int, renew: bool, on_lost: OnLost) -> tuple[Lock, Acquire, float]:
        try:
            began, wait_ms = now(), milliseconds("wait", wait, 0)
            lock = Lock(self, key, lease, checked_int("limit", limit, 1, SHARED), renew, on_lost)
        except Invalid as error:
            error.key = key if isinstance(key, str) else None
            raise
        if wait_ms and lock._driver.blocks:
            lock._warn_if_waiting_for_itself(threading.get_ident())
        return lock, Acquire(lock._lease, wait_ms, limit, began), began

    def adopt(self, key: str, token: int | str, *, lease: Seconds = 30, renew: bool = True, on_lost: OnLost = None) -> Lock:
        """Takes over a lock that was acquired elsewhere, by renewing it. Raises Lost if the token does not hold the key."""
        number, began = token_of(token), now()
        lock = Lock(self, key, lease, SHARED, renew, on_lost)
        lock._lease.token = number
        adopt = Adopt(lock._lease)
        try:
            lock._obtain(adopt, began)
            return lock
        except BaseException:
            lock._driver.abandon(adopt)
            raise

    def locked(self, fixed_key: Key = None, /, *, key: Key = None, template: str | None = None, wait: Seconds = 0,
               lease: Seconds = 30, limit: int = 1, on_lost: OnLost = None) -> Callable[[F], F]:
        """Returns a decorator that runs each call of a function under a lock. `loquet.current_lock()` returns that lock.

        A str key is used as it is. To derive the key from the call, pass a `template` such as "users/{user_id}", or as
        `key` a function that takes the same arguments as the decorated one.
        """
        def decorate(function: F) -> F:
            refuse_generator(function)
            if inspect.iscoroutinefunction(function):
                raise TypeError("a coroutine would run after its lock was released: use AsyncClient.locked")
            key_for = source.bind(function)

            @functools.wraps(function)
            def guarded(*args: Any, **kwargs: Any) -> Any:
                with self.lock(key_for(*args, **kwargs), wait=wait, lease=lease, limit=limit, on_lost=on_lost) as lock, as_current(lock):
                    result = function(*args, **kwargs)
                    refuse_unstarted(function, result)
                    return result

            return cast(F, guarded)

        source = KeySource(fixed_key, key, template)
        milliseconds("wait", wait, 0), milliseconds("lease", lease, 1), checked_int("limit", limit, 1, SHARED)
        return decorate

    def who(self, key: str, index: int = 0) -> Holder | None:
        """Returns a holder of the key, or None. `index` selects among several holders; 0 is the oldest."""
        return self.status(key, index).holder

    def status(self, key: str, index: int = 0) -> Status:
        """Returns the numbers of holders and waiters of the key, even if `who` would return None."""
        checked, driver = (key_of(key), checked_int("index", index, 0, 999)), self._running(key)
        query = Query(driver.core, *checked)
        try:
            driver.call(query)
        except LoquetError as error:
            error.key = key
            raise
        return query.status

    def close(self) -> None:
        """Aborts pending calls and closes all connections within about 2 s.

        Locks that were not released are reported as lost. The servers free them when their leases expire.
        """
        self._closed = True
        for driver in list(self._drivers.values()):
            driver.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _running(self, key: str) -> BlockingDriver:
        driver: BlockingDriver | None = self._drivers.get(os.getpid())
        if driver is None or driver.disowned or self._closed:
            try:
                driver = self._start()
            except LoquetError as error:
                error.key = key
                raise
        return driver.usable()

    def _start(self) -> BlockingDriver:
        """Creates the driver of this process. If several threads do so at once, they all use the same one."""
        for pid, old in list(self._drivers.items()):
            if old.is_disowned() and self._drivers.get(pid) is old:
                self._drivers.pop(pid, None)
        if self._closed:
            raise Closed()
        new = driver_class()(self._settings, self._reporter, self._network)
        if not sys.is_finalizing():  # finalize() may import a module, which is impossible by then.
            weakref.finalize(self, new.stop).atexit = False
        new.start()
        driver: BlockingDriver = self._drivers.setdefault(os.getpid(), new)
        if driver is not new or self._closed:
            new.stop()
        return driver
