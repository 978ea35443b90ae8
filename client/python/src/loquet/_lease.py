"""Tracks how long a token is guaranteed to hold its key, and renews the lease.

    granted --monitor()--> monitored --release()--> released
                               +--NOT_HELD response, expiry, close, fork--> lost

A lease is counted from the time its request was sent. The lock is declared lost shortly before the lease expires, so
that the application has time to stop. This needs only the local clock, so it works even if the network is down. A lost
lock stays lost. It is not released automatically, because the application may still be using it until it calls release().

Other threads may call `why_not_held` and read attributes. Everything else runs in the event loop.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable

from . import _limits as limits
from ._clock import TRUSTED_FRACTION, timer_delay, now
from ._idempotent import IdempotentRequest
from ._errors import Invalid, LoquetError, Lost, Unknown
from ._holder import quoted
from ._pool import Pool
from ._request import RetryPolicy

_NOT_HELD = "its lease expired, or another client released it"


def fits_basic_frame(lease_ms: int) -> bool:
    """Returns whether the lease fits the basic acquire (A) and renew (K) frames, which every server version supports."""
    return lease_ms % 1000 == 0 and 0 < lease_ms <= limits.BASIC_MAX_MS


def _valid_seconds(lease_ms: float) -> float:
    """Returns how many seconds the lock counts as held, measured from when a lease of `lease_ms` was requested."""
    return lease_ms / 1000 * TRUSTED_FRACTION - min(lease_ms / 10_000, 1.0)


class Lease:
    until = math.inf  # when the lock will be declared lost
    loss: str | None = None
    released = False  # The application has released the lock.
    settled = False  # A server has confirmed the release.
    _renews = False
    _renew_at = math.inf
    # The shortest lease among unanswered renewals. Such a renewal may arrive at any time and override a longer lease.
    _unanswered_ms = math.inf
    # Whether the server's max_lease has been lowered to less than this lease's length. If so, renewals specify no
    # length, which keeps the current one.
    _capped = False
    _last_error = ""  # why the last automatic renewal failed
    _notify_loss: Callable[[], None] | None = None
    _timer: asyncio.TimerHandle | None = None
    _renewal: asyncio.Task[None] | None = None
    _renewal_lock: asyncio.Lock | None = None

    def __init__(self, pool: Pool, active_leases: set[Lease], key: bytes, token: int, lease_ms: int) -> None:
        self._pool, self._active_leases, self.key, self.token, self.lease_ms = pool, active_leases, key, token, lease_ms

    def count_from(self, sent_at: float) -> None:
        lease_ms = min(self.lease_ms, self._unanswered_ms)
        self.until = sent_at + _valid_seconds(lease_ms)
        self._renew_at = sent_at + min(lease_ms / 3000, limits.RENEW_MAX)

    def why_not_held(self) -> str | None:
        if self.loss:
            return self.loss
        if self.released:
            return "it was released"
        if now() >= self.until:
            self.loss = "no renewal was confirmed in time" + self._last_error if self._renews else "its lease expired without renewal"
        return self.loss

    def error(self, why: str) -> Lost:
        return Lost(f"lock {quoted(self.key)} is no longer held: {why}")

    def check(self) -> None:
        if why := self.why_not_held():
            raise self.error(why)

    # Monitoring.

    def monitor(self, notify_loss: Callable[[], None], *, renews: bool) -> None:
        """Starts watching for expiry, and renewing if `renews` is set. `notify_loss` is called once if the lock is lost."""
        self._notify_loss, self._renews = notify_loss, renews
        self._active_leases.add(self)
        self._tick()

    def stop(self) -> None:
        self._notify_loss = None
        self._active_leases.discard(self)
        if self._timer:
            self._timer.cancel()
        if self._renewal:
            self._renewal.cancel()

    def lose(self, why: str) -> None:
        self.loss, notify_loss = self.loss or why, self._notify_loss
        self.stop()
        if notify_loss:
            notify_loss()

    def _tick(self) -> None:
        if not self._notify_loss:
            return
        if why := self.why_not_held():
            self.lose(why)
            return
        time, due = now(), self.until
        if self._renews and not self._renewal:
            if time >= self._renew_at:
                self._renewal = self._pool.spawn(self._auto_renew())
                self._renewal.add_done_callback(self._renewal_ended)
            else:
                due = min(due, self._renew_at)
        if self._timer:
            self._timer.cancel()
        self._timer = self._pool.loop.call_later(timer_delay(due - time), self._tick)

    # Renewing.

    def _renewal_mutex(self) -> asyncio.Lock:
        """Returns the mutex that serializes renewals. Concurrent renewals could reach the server in any order."""
        self._renewal_lock = self._renewal_lock or asyncio.Lock()
        return self._renewal_lock

    def _renewal_ended(self, _: object) -> None:
        self._renewal = None
        self._tick()

    async def _auto_renew(self) -> None:
        async with self._renewal_mutex():
            if now() < self._renew_at:
                return  # The application has just renewed the lock.
            try:
                # Time out just before the lock expires, so that the Lost error can include the cause.
                await self.extend(self.lease_ms, min(limits.REQUEST_TIMEOUT, self.until - now() - 0.01), RetryPolicy.ENDLESS)
            except LoquetError as error:
                if now() < self.until - 0.02 or not self._last_error:
                    self._last_error = f" ({error})"
                if isinstance(error, Invalid) and not self._capped:
                    self._capped = True
                else:
                    self._renew_at = now() + min(self.lease_ms / 10_000, limits.RETRY_MAX)

    async def renew(self, lease_ms: int | None) -> None:
        # Wait for a pending automatic renewal: cancelling it would leave an unanswered renewal in flight.
        async with self._renewal_mutex():
            self.check()
            lease_ms = lease_ms or self.lease_ms
            await self.extend(lease_ms, limits.REQUEST_TIMEOUT, must_shorten=True)
            self.check()
            self.check_no_unanswered_renewal(lease_ms)

    def check_no_unanswered_renewal(self, lease_ms: float) -> None:
        """Raises Unknown if an unanswered renewal may still shorten a lease of `lease_ms`."""
        if self._unanswered_ms < lease_ms:
            raise Unknown(f"{quoted(self.key)} was renewed, but an unanswered renewal may still arrive and shorten the lease")

    async def extend(self, lease_ms: int, seconds: float, policy: RetryPolicy = RetryPolicy.UNLESS_DENIED, *,
                     must_shorten: bool = False) -> None:
        requested_ms = 0 if self._capped and lease_ms == self.lease_ms else lease_ms
        call = IdempotentRequest("K" if fits_basic_frame(requested_ms) else "L", self.token, self.key, requested_ms, policy)
        call.extend_ms, call.must_shorten = lease_ms, must_shorten
        before = self.until
        # If this renewal shortens the lease, use the earlier expiry from now on. The server shortens the lease before its
        # response reaches the client.
        self.until = min(before, now() + _valid_seconds(lease_ms))
        self._tick()
        try:
            response = await call.run(self._pool, seconds)
        except BaseException:
            if not call.may_shorten:
                self.until = before
            else:
                self._unanswered_ms = min(self._unanswered_ms, lease_ms)
                self._renew_at = min(self._renew_at, self.until - _valid_seconds(lease_ms) / 2)
                self._tick()
            raise
        if response.op == "N":
            if not self.released:
                self.lose(_NOT_HELD)
            raise self.error(_NOT_HELD)
        if call.may_shorten:
            self._unanswered_ms = min(self._unanswered_ms, lease_ms)
        self.lease_ms, self._capped, self._last_error = lease_ms, requested_ms == 0, ""
        self.count_from(call.sent_at)
        self._tick()

    # Releasing.

    def release_in_background(self) -> None:
        """Releases the lock without waiting for the response."""
        self.released = True
        self.stop()
        self._pool.release_in_background(self.key, self.token, self.lease_ms)

    async def release(self) -> None:
        again = self.released
        if not again and (why := self.why_not_held()):
            self.lose(why)
            if why != _NOT_HELD:
                self.release_in_background()  # Release anyway, because the server may still consider the lock held.
        if self.loss:
            raise self.error(self.loss)
        self.released = True
        self.stop()
        call = IdempotentRequest("R", self.token, self.key)
        try:
            response = await call.run(self._pool, limits.REQUEST_TIMEOUT)
        except asyncio.CancelledError:
            self.release_in_background()
            raise
        # NOT_HELD (N) normally means that the lock was lost. After a retry, it may only mean that an earlier attempt to
        # release the lock succeeded.
        if response.op == "N" and not (again or call.unanswered):
            self.loss = _NOT_HELD
            raise self.error(_NOT_HELD)
        self.settled = True
