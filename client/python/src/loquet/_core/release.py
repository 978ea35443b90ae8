"""Releases a lock for the application. A release that gets no answer in time continues in the background."""

from __future__ import annotations

from .. import _limits as limits
from .._errors import LoquetError, TlsError, Unavailable, Unknown
from .._event import MAY_OUTLAST
from .._wire import OP_NOT_HELD, OP_RELEASE
from .idempotent_request import IdempotentRequest
from .lease import HELD_TOO_LONG, NOT_HELD, Lease
from .scheduler import Operation, Steps


class Release(Operation):
    outlasts_close = True
    _was_held = False

    def __init__(self, lease: Lease) -> None:
        self.scheduler = lease.core.scheduler
        self._lease = lease

    def steps(self) -> Steps:
        lease = self._lease
        again = lease.released
        if not again and (why := lease.why_not_held(self.scheduler.now)):
            lease.lose(why)
            if why == HELD_TOO_LONG or (lease.core.closed and why != NOT_HELD):
                try:
                    yield from self._send()  # The server still holds the lock, so the caller expects a free key.
                except LoquetError:
                    pass
            elif why != NOT_HELD:
                lease.release_in_background()  # Release anyway, because the server may still consider the lock held.
        if lease.loss:
            raise lease.error(lease.loss)
        yield from self._send()
        if not self._was_held and not again:
            lease.loss = NOT_HELD
            lease.report("lost", error=lease.error(NOT_HELD))
            raise lease.error(NOT_HELD)
        lease.settled = True

    def _send(self) -> Steps:
        lease = self._lease
        lease.released = True
        lease.stop()
        if lease.min_hold:
            yield from self._await_renewal()
        call = IdempotentRequest(lease.core.router, OP_RELEASE, lease.token, lease.key)
        call.min_hold = lease.min_hold
        if lease.loss and lease.confirmed_by:  # The lease may have ended long ago, and another instance may reuse its token.
            call.granted_by = lease.confirmed_by.connection
        try:
            response = yield from call.run(self, limits.REQUEST_TIMEOUT)
        except (Unavailable, Unknown, TlsError) as error:
            lease.release_in_background()
            error.args = (f"{error}; the release continues in the background",)
            raise
        except LoquetError:
            if lease.kept_ms():
                lease.release_after_min_hold()
            raise
        finally:
            lease.left_unanswered |= call.unanswered
        # NOT_HELD normally means that the lock was lost. After a retry, it may only mean that an earlier attempt to
        # release the lock succeeded.
        self._was_held = response.op != OP_NOT_HELD or call.unanswered
        if call.answered.op != OP_RELEASE and response.op != OP_NOT_HELD:  # The lease is now the rest of the minimum hold.
            if lease.left_unanswered:
                lease.report(MAY_OUTLAST)
            if lease.left_unanswered or self.scheduler.now > call.answered.sent_at + limits.DEADLINE_MARGIN:
                lease.release_after_min_hold()

    def _await_renewal(self) -> Steps:
        """Gives a renewal in flight a moment, because it would extend the minimum hold if it arrived last."""
        lease, deadline = self._lease, self.scheduler.now + limits.DEADLINE_MARGIN
        while lease.renewal and lease.kept_ms() and self.scheduler.now < deadline:
            yield self.scheduler.now + limits.RECHECK
        lease.end_renewal()
        lease.left_unanswered |= bool(lease.cover and lease.cover.may_arrive)

    def abandon(self) -> None:
        self.start()

    def repair(self) -> None:
        self._lease.release_in_background()
