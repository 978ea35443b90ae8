"""The state of one client in one process."""

from __future__ import annotations

import itertools
from collections import deque
from typing import Any

from .. import _limits as limits
from .background_release import BackgroundReleases
from .claim import Claim
from .early_notice import EarlyNotices
from .lease import Lease
from .renewal_queue import RenewalQueue
from .router import Config, Router
from .scheduler import Alarm, Operation, Scheduler


class Core:
    def __init__(self, config: Config, now: float, trusted_fraction: float) -> None:
        """`trusted_fraction` is the part of a lease that can be relied on, given the error of the driver's clock."""
        self.trusted_fraction = trusted_fraction
        self.scheduler = Scheduler(now, Alarm(self._disconnect))
        self.renewal_queue, self.notices, self.releases = RenewalQueue(self), EarlyNotices(self), BackgroundReleases(self)
        self.router = Router(config, self.scheduler, self.releases.add)
        self.owners = itertools.count(config.rng.getrandbits(62))
        self.leases: dict[bytes, dict[Lease, None]] = {}  # the monitored leases, by key
        self.covered: dict[Lease, None] = {}  # those that a thread renews while the driver's event loop is blocked
        self.losses: deque[tuple[Any, Lease]] = deque()  # Output for the driver: each lease that was lost, after its `holder`.
        self.watches: dict[Operation, None] = {}  # the operations that may run for ever without a caller
        self.abandons = BackgroundReleases(self)
        self.delayed_releases: dict[Lease, tuple[Alarm, float]] = {}  # the alarm for the end of each minimum hold, and its time
        self.notice_after = limits.EARLY_NOTICE_AFTER  # A driver that must not read between renewals sets infinity.
        self.closed = False
        self.nobody = Operation()  # stands in for the operation of a request that nobody waits for any longer
        self.nobody.done, self.nobody.scheduler = True, self.scheduler

    def all_leases(self) -> list[Lease]:
        return [lease for leases in list(self.leases.values()) for lease in list(leases)]

    def is_finished(self) -> bool:
        """Returns whether the client is closed and has nothing left to do. A later release changes that."""
        return self.scheduler.stopped and not self.releases and not any(each.outlasts_close for each in self.scheduler.operations)

    def _disconnect(self) -> None:
        if self.is_finished():
            self.router.close()

    def abandon_in_background(self, key: bytes, claim: Claim, lease_ms: int) -> None:
        """Ends whatever the unknown attempts of a claim have obtained (the "abandon what stays unknown" rule)."""
        if len(self.abandons) >= limits.ABANDONS_MAX:
            self.abandons.drop_oldest()
        self.abandons.add(key, next(self.owners), lease_ms, None, claim)

    def recover(self) -> None:
        """Repairs the state after an exception, such as KeyboardInterrupt, ended an iteration at an arbitrary point.

        Only an operation whose body was running fails. Counters and timers are rebuilt, and connections are replaced
        once their pending requests have been answered.
        """
        self.router.recover()
        for operation in list(self.scheduler.operations):
            operation.recover()
        self.abandons.recover()
        self.renewal_queue.recover()
        self.notices.recover()
        self.releases.recover()
        for alarm, when in self.delayed_releases.values():
            self.scheduler.set(alarm, when)
        for lease in self.all_leases():
            if lease.monitored:
                self.scheduler.set(lease, self.scheduler.now)
            else:
                lease.stop()
