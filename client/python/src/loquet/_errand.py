"""Releases, renewals and questions. Repeating them does no harm, so they go from server to server until one answers."""

from __future__ import annotations

import math

from . import _limits as limits
from ._clock import now
from ._errors import Unavailable, Unknown
from ._holder import quoted
from ._pool import Pool
from ._request import Fault, Patience, Request
from ._wire import Answer

_VERBS = {"R": "released", "K": "renewed", "L": "renewed"}


class Errand:
    sent_at = math.inf  # of the copy that was answered
    strayed = False  # a copy got no answer: it may have been done, or may still be
    may_shorten = False  # such a copy was a K or L with a lease, so it may replace a later renewal
    extend_ms: int | None = None  # see Request
    must_shorten = False  # after the answer X, one L follows, which is never resent

    def __init__(self, op: str, number: int, key: bytes, lease_ms: int = 0, patience: Patience = Patience.UNLESS_DENIED) -> None:
        self._op, self._number, self._key, self._lease_ms, self._patience = op, number, key, lease_ms, patience

    async def run(self, pool: Pool, seconds: float) -> Answer:
        deadline, shortens = now() + seconds, False
        while True:
            request = Request(self._op, self._number, self._key, deadline)
            request.lease_ms, request.patience, request.extend_ms = self._lease_ms, self._patience, self.extend_ms
            pool.submit(request)
            try:
                share = max(min(seconds, limits.TRANSPORT) / 3, limits.ANSWER_MIN)
                await self._wait(pool, request, math.inf if shortens else share)
            finally:
                if not request.answer:
                    pool.withdraw(request)
                    if request.fault is None or request.fault.error is Unknown:
                        self.strayed = True
                        self.may_shorten |= request.op in "KL" and request.lease_ms > 0
            if request.answer and request.answer.op == "X" and self.must_shorten:
                self._op, self._lease_ms, self.extend_ms, shortens = "L", request.lease_ms, None, True
                continue
            if request.answer:
                self.sent_at = request.sent_at
                return request.answer
            fault = request.fault or self._too_slow(pool, request)
            again = not shortens if fault.error is Unknown else fault.error is Unavailable and self._patience is not Patience.ONE_ROUND
            if again and now() < deadline:
                continue
            if self.strayed and self._op in _VERBS and self._number:
                raise Unknown(f"{quoted(self._key)} may or may not have been {_VERBS[self._op]}: {fault.text}")
            raise Unavailable(fault.text) if fault.error is Unknown else fault.error(fault.text)

    @staticmethod
    async def _wait(pool: Pool, request: Request, share: float) -> None:
        """Until the outcome or the deadline, or until a server has had its share of the time and there is another."""
        until = min(request.sent_at, request.queued_at) + share
        while True:
            await request.wait(pool.loop, min(until, request.deadline))
            if not request.is_open() or now() >= request.deadline:
                return
            until = min(request.sent_at, now()) + share
            if request.connection and now() >= until:
                if len(pool.servers.ring) > 1:
                    return
                request.connection.watch(limits.ANSWER_MIN, limits.ANSWER_MIN)  # perhaps only the connection is dead
                until = now() + max((request.deadline - now()) / 3, limits.ANSWER_MIN)

    @staticmethod
    def _too_slow(pool: Pool, request: Request) -> Fault:
        connection = request.connection
        assert connection
        fault = Fault(Unknown, connection.says("did not answer in time"))
        if not connection.retired and now() >= request.sent_at + limits.ANSWER_MIN:
            connection.retire()
            pool.blame(connection, fault)
        return fault
