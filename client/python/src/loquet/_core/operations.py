"""The operations other than acquiring and renewing."""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

from .. import _limits as limits
from .._errors import Closed, LoquetError
from .._holder import ElectionState, Status, parse_state, parse_status
from .claim import Claim
from .idempotent import IdempotentRequest
from .lease import NOT_HELD, Lease, Renewal
from .scheduler import Operation, Steps

if TYPE_CHECKING:
    from .core import Core


class Release(Operation):
    def __init__(self, lease: Lease) -> None:
        self.scheduler = lease.core.scheduler
        self._lease = lease

    def steps(self) -> Steps:
        lease = self._lease
        again = lease.released
        if not again and (why := lease.why_not_held(self.scheduler.now)):
            lease.lose(why)
            if why != NOT_HELD and not lease.core.closed:
                lease.release_in_background()  # Release anyway, because the server may still consider the lock held.
        if lease.loss:
            raise lease.error(lease.loss)
        lease.released = True
        lease.stop()
        call = IdempotentRequest(lease.core.pool, "R", lease.token, lease.key)
        response = yield from call.run(self, limits.REQUEST_TIMEOUT)
        # NOT_HELD (N) normally means that the lock was lost. After a retry, it may only mean that an earlier attempt to
        # release the lock succeeded.
        if response.op == "N" and not (again or call.unanswered):
            lease.loss = NOT_HELD
            lease.report("lost", error=lease.error(NOT_HELD))
            raise lease.error(NOT_HELD)
        lease.settled = True

    def abandon(self) -> None:
        self.start()

    def repair(self) -> None:
        self._lease.release_in_background()


class BackgroundRelease(Operation):
    """A release that nobody waits for. If it fails, the lock is freed when its lease expires."""

    def __init__(self, core: Core, key: bytes, token: int, lease_ms: int) -> None:
        self.scheduler, self._core, self._key, self._token, self._lease_ms = core.scheduler, core, key, token, lease_ms

    def steps(self) -> Steps:
        is_long = self._lease_ms > limits.BASIC_MAX_MS
        seconds = limits.FIRST_LEASE_MS / 1000 if is_long else min(self._lease_ms / 1000, limits.REQUEST_TIMEOUT)
        yield from IdempotentRequest(self._core.pool, "R", self._token, self._key).run(self, seconds)

    def repair(self) -> None:
        self._core.release_in_background(self._key, self._token, self._lease_ms)


class BackgroundAbandon(Operation):
    """Ends whatever the unknown attempts of a claim have obtained (the "abandon what stays unknown" rule)."""

    restarts = True

    def __init__(self, core: Core, key: bytes, claim: Claim, lease_ms: int) -> None:
        self.scheduler, self._core, self._key, self._claim = core.scheduler, core, key, claim
        self._deadline = self.scheduler.now + lease_ms / 1000  # By then, an unseen grant has expired.

    def steps(self) -> Steps:
        core = self._core
        core.abandons[self] = None
        if len(core.abandons) > limits.ABANDONS_MAX:
            next(iter(core.abandons)).stop(Closed())
        call = IdempotentRequest(core.pool, "Z", next(core.owners), self._key)
        call.claim, call.deadline = self._claim, self._deadline
        yield from call.run(self, self._deadline - self.scheduler.now)

    def finish(self, error: LoquetError | None) -> None:
        super().finish(error)
        self._core.abandons.pop(self, None)


class Adopt(Renewal):
    """Confirms a token that was acquired elsewhere, and then monitors its lease."""

    def steps(self) -> Steps:
        yield from super().steps()
        if self.lease.core.closed:
            raise Closed()
        # An unanswered renewal may still be executed and shorten the lease. Other processes that use this token
        # would be unaware of that risk, so fail if there is such a renewal.
        self.lease.check_no_unanswered_renewal(inf)

    def finish(self, error: LoquetError | None) -> None:
        was_done = self.done
        super().finish(error)
        if error:
            self.lease.stop()
        elif not was_done:
            self.lease.monitor()

    def abandon(self) -> None:
        self.stop(Closed())
        self.lease.stop()


class Query(Operation):
    status: Status

    def __init__(self, core: Core, key: bytes, index: int) -> None:
        self.scheduler, self._call = core.scheduler, IdempotentRequest(core.pool, "W", index, key)

    def steps(self) -> Steps:
        self.status = parse_status((yield from self._call.run(self, limits.REQUEST_TIMEOUT)))

    def abandon(self) -> None:
        self.stop(Closed())


class ReadState(Operation):
    state: ElectionState

    def __init__(self, core: Core, key: bytes) -> None:
        self.scheduler, self._call = core.scheduler, IdempotentRequest(core.pool, "O", next(core.owners), key)

    def steps(self) -> Steps:
        self.state = parse_state((yield from self._call.run(self, limits.REQUEST_TIMEOUT)))

    def abandon(self) -> None:
        self.stop(Closed())


class Drain(Operation):
    """Waits briefly for pending cancellations, releases and abandons. Does not wait for acquires that still have a caller."""

    delays_close = False

    def __init__(self, core: Core) -> None:
        self.scheduler, self._core = core.scheduler, core

    def steps(self) -> Steps:
        deadline = self.scheduler.now + limits.CLOSE
        while self.scheduler.now < deadline and any(each.delays_close for each in self.scheduler.operations):
            yield self.scheduler.now + limits.RECHECK


class Close(Drain):
    def steps(self) -> Steps:
        core = self._core
        core.closed = True
        for operation in list(self.scheduler.operations):
            if operation.aborts_on_close:
                operation.abandon()
        for lease in core.all_leases():
            lease.lose("the client was closed")
        yield from super().steps()
        self.repair()

    def abandon(self) -> None:
        self.start()

    def repair(self) -> None:
        self._core.closed = self.scheduler.stopped = True
        for lease in self._core.all_leases():
            lease.lose("the client was closed")
        self._core.pool.close()
