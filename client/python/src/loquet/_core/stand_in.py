"""Renews the leases of an event loop that is blocked (the "renew while the event loop is blocked" rule).

The renewals run in another thread, in a core of their own. That thread only reads the loop's core, with two exceptions: it
publishes a `Cover` for each lease that it renews, and sets `loss` after NOT_HELD. It never declares a lease expired, because
the loop may have a confirmation that it has not read yet.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable
from heapq import heapify, heappop, heappush
from operator import attrgetter
from typing import TYPE_CHECKING

from .. import _limits as limits
from .._errors import Closed, LoquetError
from .._wire import OP_EXTEND_ONLY, OP_NOT_HELD
from .idempotent_request import IdempotentRequest
from .lease import NOT_HELD, Cover, Lease, renewal_interval
from .request import RetryPolicy
from .scheduler import Operation, Steps

if TYPE_CHECKING:
    from .core import Core


def patience(core: Core, now: float) -> float:
    """Returns how long to wait for a late loop before `Overdue.collect`, which costs far more than this."""
    left = min(map(attrgetter("until"), list(core.covered)), default=now) - now
    return min(max(left / 10, limits.STALL_MIN), limits.STAND_IN_PATIENCE_MAX)


def _overdue_after(sent_at: float, lease_ms: int) -> float:
    return sent_at + renewal_interval(lease_ms) + min(lease_ms / 10_000, limits.STAND_IN_GRACE_MAX)


def overdue_at(lease: Lease) -> float:
    """Returns when to stand in. Until then, a loop that is merely busy may still get its own renewal confirmed."""
    cover, request = lease.cover, lease.confirmed_by
    when = _overdue_after(request.sent_at if request else 0, lease.assured_ms)
    if not cover:
        return when
    # The thread's own lease may be the shorter one, as a minimum hold runs out.
    return max(when, _overdue_after(cover.sent_at, min(cover.lease_ms, lease.assured_ms)), cover.retry_at)


def _is_wanted(lease: Lease) -> bool:
    owner = lease.group or lease
    return lease in lease.core.covered and not (owner.loss or owner.released or lease.loss or lease.released)


class _Renewal(Operation):
    def __init__(self, core: Core, lease: Lease, on_loss: Callable[[Lease], object]) -> None:
        self.scheduler, self._router, self._lease, self._on_loss = core.scheduler, core.router, lease, on_loss

    def steps(self) -> Steps:
        lease, scheduler, hold = self._lease, self.scheduler, self._lease.min_hold
        began, stalled, before = scheduler.now, scheduler.stalled, lease.cover or Cover()
        lease_ms = min(lease.assured_ms, max(hold.lease_ms, hold.rest_ms(began))) if hold else lease.assured_ms
        call = IdempotentRequest(self._router, OP_EXTEND_ONLY, lease.token, lease.key, lease_ms)
        call.policy, call.granted_by = RetryPolicy.ENDLESS, lease.granted_by
        call.deadline = call.overtime = lease.held_until() - 0.01  # Fail in time for the Lost error to include the cause.
        lease.cover, cover = before._replace(may_arrive=True), before  # Either a release sees this, or the next line sees the release.
        try:
            if not _is_wanted(lease):
                return
            response = yield from call.run(self, min(limits.REQUEST_TIMEOUT, call.deadline - began))
            if response.op == OP_NOT_HELD:
                self._lose()
            else:
                sent_at = call.answered.sent_at
                excused = lease.scheduler.stalled_until(sent_at) + renewal_interval(lease_ms)
                cover = Cover(sent_at, lease_ms, excused, may_arrive=before.may_arrive)
        except LoquetError as error:
            self._leave_other_instances()
            cover = before._replace(retry_at=began + min(lease_ms / 10_000, limits.RENEW_RETRY_MAX))
            if scheduler.stalled - stalled > lease_ms / 3000:
                cover = cover._replace(error="")  # This thread was blocked too, so no server is to blame.
            elif began < call.deadline - 0.02:  # Otherwise the attempt was too short to learn anything.
                cover = cover._replace(error=f" ({error})")
        finally:
            lease.cover = cover._replace(may_arrive=True) if call.unanswered else cover

    def _lose(self) -> None:
        lease = self._lease
        if not lease.released:  # A release is marked before it is sent.
            lease.loss = lease.loss or NOT_HELD
            if lease.group:
                lease.group.blame(lease)
            self._on_loss(lease)

    def _leave_other_instances(self) -> None:
        """Makes the next attempt try another server, which may still belong to the instance that granted the lock."""
        granted_by = self._lease.granted_by
        for connection in list(self._router.connections):
            if granted_by and connection.usable and connection.instance != granted_by.instance:
                connection.retire()
                self._router.servers.rotate_to(connection.server, 1)


class Overdue:
    """The leases of one blocked loop, in the order in which they need a renewal."""

    def __init__(self) -> None:
        self.running: dict[Lease, _Renewal] = {}
        self._waiting: list[tuple[float, int, Lease]] | None = None  # a heap, or None while the loop runs
        self._order = itertools.count()

    def forget(self) -> None:
        """Leaves further renewals to the loop. Those in flight continue."""
        self._waiting = None

    def collect(self, blocked: Core) -> None:
        if self._waiting is None:
            self._waiting = [(overdue_at(each), next(self._order), each) for each in list(blocked.covered) if each not in self.running]
            heapify(self._waiting)

    def has_due(self, now: float) -> bool:
        return bool(self._waiting and self._waiting[0][0] <= now)

    def end_unwanted(self) -> None:
        for lease, renewal in self.running.items():
            if not renewal.done and not _is_wanted(lease):
                renewal.stop(Closed())

    def end_all(self) -> None:
        for renewal in self.running.values():
            renewal.stop(Closed())

    def renew(self, core: Core, on_loss: Callable[[Lease], object]) -> None:
        """Starts the renewals that are due. `core` is the thread's own."""
        now, waiting = core.scheduler.now, self._waiting
        for lease in [lease for lease, renewal in self.running.items() if renewal.done]:
            del self.running[lease]
            if waiting is not None:
                heappush(waiting, (overdue_at(lease), next(self._order), lease))
        while waiting and self.has_due(now) and len(self.running) < limits.RENEWALS_MAX:
            if _is_wanted(lease := heappop(waiting)[2]) and now < lease.held_until():
                renewal = self.running[lease] = _Renewal(core, lease, on_loss)
                renewal.start()
