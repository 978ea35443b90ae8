"""Renews a lease on request."""

from __future__ import annotations

from math import inf

from .. import _limits as limits
from .._errors import LoquetError, Unavailable, Unknown
from .._holder import quoted
from .lease import Lease
from .scheduler import Operation, Steps


class Renewal(Operation):
    """A renewal that the application asked for. `lease_ms` of None keeps the current length."""

    is_automatic = False

    def __init__(self, lease: Lease, lease_ms: int | None = None) -> None:
        self.scheduler, self.lease, self._lease_ms = lease.core.scheduler, lease, lease_ms
        self._began = self.scheduler.now
        self._successors: list[Operation] = []

    def steps(self) -> Steps:
        lease, self._began = self.lease, self.scheduler.now
        lease.core.renewal_queue.take_over(lease)
        # Wait for a pending renewal: cancelling it would leave an unanswered renewal in flight.
        while isinstance(lease.renewal, Renewal) and not lease.renewal.done:
            until = self._began + limits.REQUEST_TIMEOUT if lease.renewal.is_automatic else inf
            if self.scheduler.now >= until:
                raise Unavailable(f"{quoted(lease.key)} was not renewed: its automatic renewal still awaits a response")
            lease.renewal._successors.append(self)
            yield until
        lease.renewal = self
        lease.check()
        lease_ms = lease.next_lease_ms(self._lease_ms)
        call = lease.renewal_request(lease_ms)
        call.must_shorten = True
        yield from lease.extend(self, call, limits.REQUEST_TIMEOUT)
        if lease.min_hold and self._lease_ms:
            lease.min_hold = lease.min_hold._replace(lease_ms=self._lease_ms)
        lease.check()
        if lease.unanswered_ms < lease_ms:
            raise Unknown(f"{quoted(lease.key)} was renewed, but an unanswered renewal may still arrive and shorten the lease")

    def finish(self, error: LoquetError | None) -> None:
        lease, was_done = self.lease, self.done
        super().finish(error)
        self.scheduler.ready.extend(self._successors)
        if lease.renewal is self:
            lease.renewal = None
        if lease.monitored and not was_done:
            if error or lease.core.router.config.all_events:
                lease.report("renew_failed" if error else "renewed", self.scheduler.now - self._began, error)
            self.scheduler.set(lease, self.scheduler.now)
