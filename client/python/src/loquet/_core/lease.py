"""Tracks how long a token is guaranteed to hold its key, and renews the lease.

    granted --monitor()--> monitored --release--> released
                               +--NOT_HELD response, expiry, close, fork--> lost

A lease is counted from the time its request was sent. The lock is declared lost shortly before the lease expires, so
that the application has time to stop. This needs only the local clock, so it works even if the network is down. A lost
lock stays lost. It is not released automatically, because the application may still be using it until it calls release().

Any thread may call `why_not_held` and `error`, and read attributes. Everything else belongs to the driver's iterations.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import inf
from typing import TYPE_CHECKING, Any

from .. import _limits as limits
from .._errors import Invalid, LoquetError, Lost, Unknown
from .._event import Event
from .._holder import quoted
from .idempotent import IdempotentRequest
from .request import Request, RetryPolicy
from .scheduler import Operation, Steps, Timer
from .watch import LossNotice

if TYPE_CHECKING:
    from .core import Core
    from .lease_set import LeaseSet

NOT_HELD = "its lease expired, or another client released it"
RELEASED = "it was released"


def fits_basic_frame(lease_ms: int) -> bool:
    """Returns whether the lease fits the basic acquire (A) and renew (K) frames, which every server version supports."""
    return lease_ms % 1000 == 0 and 0 < lease_ms <= limits.BASIC_MAX_MS


class Lease(Timer):
    until = inf  # when the lock will be declared lost
    renew_at = inf
    loss: str | None = None
    released = False  # The application has released the lock.
    settled = False  # A server has confirmed the release.
    monitored = False
    renewal: Operation | None = None  # Renewals run one at a time, because they could reach the server in any order.
    # The shortest lease among unanswered renewals. Such a renewal may arrive at any time and override a longer lease.
    unanswered_ms = inf
    # Whether the server's max_lease has been lowered to less than this lease's length. If so, renewals specify no
    # length, which keeps the current one.
    capped = False
    last_error = ""  # why the last automatic renewal failed
    limit = 1  # the limit of the grant, or more if it is unknown
    group: LeaseSet | None = None
    _notice: LossNotice | None = None
    _notice_at = inf  # when to start watching the key
    _hinted = False  # An event has arrived since the last automatic renewal began.

    def __init__(self, core: Core, key: bytes, lease_ms: int, renews: bool) -> None:
        self.core = core
        self.key = key
        self.lease_ms = lease_ms
        self.renews = renews
        self.token = 0
        self.holder: Any = None  # the object to notify of a loss, until monitoring ends
        self.confirmed_by: Request | None = None  # the request that `until` is counted from

    def reset(self, lease_ms: int, holder: Any) -> None:
        """Forgets a grant that the application never saw, so that another acquire can fill in this lease."""
        self.stop()
        self.lease_ms, self.holder, self.token, self.confirmed_by = lease_ms, holder, 0, None
        self.until = self.renew_at = self.unanswered_ms = inf
        self.loss, self.released = None, False

    def parts(self) -> Sequence[Lease]:
        """Returns the lease of each key."""
        return (self,)

    def _valid_seconds(self, lease_ms: float) -> float:
        """Returns how many seconds the lock counts as held, measured from when a lease of `lease_ms` was requested."""
        return lease_ms / 1000 * self.core.trusted_fraction - (lease_ms / 10_000 if lease_ms < 10_000 else 1.0)

    def count_from(self, request: Request) -> None:
        lease_ms = self.lease_ms if self.lease_ms < self.unanswered_ms else self.unanswered_ms
        self.confirmed_by = request
        self.until = request.sent_at + self._valid_seconds(lease_ms)
        self.renew_at = request.sent_at + (lease_ms / 3000 if lease_ms < 3000 * limits.RENEW_MAX else limits.RENEW_MAX)

    def server(self) -> str | None:
        connection = self.confirmed_by and self.confirmed_by.connection
        return str(connection.server.endpoint) if connection else None

    def why_not_held(self, now: float) -> str | None:
        if self.loss:
            return self.loss
        if self.released:
            return RELEASED
        if now >= self.until:
            self.loss = "no renewal was confirmed in time" + self._cause(now) if self.renews else "its lease expired without renewal"
        return self.loss

    def _cause(self, now: float) -> str:
        since = self.confirmed_by.sent_at - self.confirmed_by.sent_running if self.confirmed_by else inf
        blocked = self.core.scheduler.stalled_until(now) - since
        if blocked > min(self.lease_ms, self.unanswered_ms) / 3000:
            return f", because this process was blocked for at least {blocked:.1f} s"
        return self.last_error

    def error(self, why: str) -> Lost:
        error = Lost(f"lock {quoted(self.key)} is no longer held: {why}")
        error.key, error.certain = self.key.decode(), why in (NOT_HELD, RELEASED)
        return error

    def check(self) -> None:
        if why := self.why_not_held(self.core.scheduler.now):
            raise self.error(why)

    # Monitoring.

    def monitor(self) -> None:
        """Starts watching for expiry, and renewing if `renews` is set."""
        core, when = self.core, self.until
        self.monitored = True
        core.leases.setdefault(self.key, {})[self] = None
        if self.renews:
            core.pool.renewing[self] = None
            when = self._notice_at = core.scheduler.now + core.notice_after
            if self.renew_at < when:  # A renewal is always due before `until`.
                when = self.renew_at
        core.scheduler.set(self, when)

    def stop_renewing(self) -> None:
        self.renews, self._notice_at = False, inf
        self.core.pool.renewing.pop(self, None)
        if self._notice:
            self._notice.abandon()

    def renew_soon(self) -> None:
        """Renews now, or else after the renewal that is in flight, whose response may be out of date."""
        self._hinted = True
        self.core.scheduler.set(self, self.core.scheduler.now)

    def stop(self) -> None:
        self.monitored, self.holder, self.when = False, None, inf
        leases = self.core.leases.get(self.key)
        if leases is not None:
            leases.pop(self, None)
            if not leases:
                del self.core.leases[self.key]
        self.core.pool.renewing.pop(self, None)
        if self._notice:
            self._notice.abandon()
        if self.renewal and isinstance(self.renewal, _AutomaticRenewal):
            self.renewal.stop(self.error(self.loss or RELEASED))

    def lose(self, why: str) -> None:
        self.loss = self.loss or why
        if self.monitored:
            self.monitored = False
            self.core.losses.append(self.holder)
            self.report("lost", error=self.error(self.loss))
            if self.group:
                self.group.lose_member(self)
        self.stop()

    def report(self, kind: str, duration: float | None = None, error: LoquetError | None = None) -> None:
        if error:
            error.key = self.key.decode()
        self.core.pool.events.append(Event(kind, self.key.decode(), self.token, self.server(), duration, error))

    def fire(self) -> None:
        if not self.monitored:
            return
        scheduler = self.core.scheduler
        if self.released:
            self.stop()
        elif why := self.why_not_held(scheduler.now):
            self.lose(why)
        elif scheduler.now >= self._notice_at:
            self._notice = self._notice or LossNotice(self)
            self._notice.start()
            self._notice_at = inf
            self.fire()
        elif not self.renews or (self.renewal and not self.renewal.done):
            scheduler.set(self, self.until)
        elif scheduler.now < self.renew_at and not self._hinted:
            when = self.renew_at if self.renew_at < self._notice_at else self._notice_at
            scheduler.set(self, when if when < self.until else self.until)
        else:
            self.renewal = _AutomaticRenewal(self)
            self.renewal.start()
            self._hinted = False

    def release_in_background(self) -> None:
        """Releases the lock without waiting for the response."""
        self.released = True
        self.core.release_in_background(self.key, self.token, self.lease_ms)
        self.stop()

    # Renewing.

    def check_no_unanswered_renewal(self, lease_ms: float) -> None:
        """Raises Unknown if an unanswered renewal may still shorten a lease of `lease_ms`."""
        if self.unanswered_ms < lease_ms:
            raise Unknown(f"{quoted(self.key)} was renewed, but an unanswered renewal may still arrive and shorten the lease")

    def renewal_request(self, lease_ms: int) -> IdempotentRequest:
        requested_ms = 0 if self.capped and lease_ms == self.lease_ms else lease_ms
        call = IdempotentRequest(self.core.pool, "K" if fits_basic_frame(requested_ms) else "L", self.token, self.key, requested_ms)
        call.extend_ms = lease_ms
        return call

    def extend(self, operation: Operation, call: IdempotentRequest, seconds: float) -> Steps:
        """Runs a request from `renewal_request`.

        A confirmation counts even if it is read after `until`, provided that no loss was reported: it proves that the
        server held the lock without a gap.
        """
        lease_ms, before = call.extend_ms or self.lease_ms, self.until
        # If this renewal shortens the lease, use the earlier expiry from now on. The server shortens the lease before its
        # response reaches the client.
        self.until = min(before, self.core.scheduler.now + self._valid_seconds(lease_ms))
        if self.monitored:
            self.core.scheduler.set(self, self.until)
        try:
            response = yield from call.run(operation, seconds)
        except BaseException:
            if not call.may_shorten:
                self.until = before
            else:
                self.unanswered_ms = min(self.unanswered_ms, lease_ms)
                self.renew_at = min(self.renew_at, self.until - self._valid_seconds(lease_ms) / 2)
            raise
        if response.op == "N":
            if not self.released:
                self.lose(NOT_HELD)
            raise self.error(NOT_HELD)
        if call.may_shorten:
            self.unanswered_ms = min(self.unanswered_ms, lease_ms)
        self.capped = self.capped and lease_ms == self.lease_ms
        self.lease_ms, self.last_error = lease_ms, ""
        self.count_from(call.answered)


class Renewal(Operation):
    """A renewal that the application asked for. `lease_ms` of None keeps the current length."""

    def __init__(self, lease: Lease, lease_ms: int | None = None) -> None:
        self.scheduler, self.lease, self._lease_ms = lease.core.scheduler, lease, lease_ms
        self._began = self.scheduler.now
        self._successors: list[Operation] = []

    def steps(self) -> Steps:
        lease, self._began = self.lease, self.scheduler.now
        # Wait for a pending renewal: cancelling it would leave an unanswered renewal in flight.
        while isinstance(lease.renewal, Renewal) and not lease.renewal.done:
            lease.renewal._successors.append(self)
            yield inf
        lease.renewal = self
        lease.check()
        lease_ms = self._lease_ms or lease.lease_ms
        call = lease.renewal_request(lease_ms)
        call.must_shorten = True
        yield from lease.extend(self, call, limits.REQUEST_TIMEOUT)
        lease.check()
        lease.check_no_unanswered_renewal(lease_ms)

    def finish(self, error: LoquetError | None) -> None:
        lease, was_done = self.lease, self.done
        super().finish(error)
        self.scheduler.ready.extend(self._successors)
        if lease.renewal is self:
            lease.renewal = None
        if lease.monitored and not was_done:
            if error or lease.core.pool.config.all_events:
                lease.report("renew_failed" if error else "renewed", self.scheduler.now - self._began, error)
            self.scheduler.set(lease, self.scheduler.now)


class _AutomaticRenewal(Renewal):
    delays_close = False

    def steps(self) -> Steps:
        lease, scheduler = self.lease, self.scheduler
        call = lease.renewal_request(lease.lease_ms)
        # Time out just before the lock expires, so that the Lost error can include the cause.
        call.policy, call.deadline = RetryPolicy.ENDLESS, max(lease.until - 0.01, (scheduler.now + lease.until) / 2)
        try:
            yield from lease.extend(self, call, min(limits.REQUEST_TIMEOUT, call.deadline - scheduler.now))
        except LoquetError as error:
            if scheduler.now < lease.until - 0.02 or not lease.last_error:
                lease.last_error = f" ({error})"
            if isinstance(error, Invalid) and not lease.capped:
                lease.capped = True
            else:
                lease.renew_at = scheduler.now + min(lease.lease_ms / 10_000, limits.RETRY_MAX)
            raise
