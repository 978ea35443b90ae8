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

    def __init__(self, op: str, number: int, key: bytes, lease_ms: int = 0, patience: Patience = Patience.UNLESS_DENIED) -> None:
        self._op, self._number, self._key, self._lease_ms, self._patience = op, number, key, lease_ms, patience

    async def run(self, pool: Pool, seconds: float) -> Answer:
        deadline = now() + seconds
        while True:
            request = Request(self._op, self._number, self._key, deadline)
            request.lease_ms, request.patience = self._lease_ms, self._patience
            pool.submit(request)
            try:
                await self._wait(pool, request, max(min(seconds, limits.TRANSPORT) / 3, limits.ANSWER_MIN))
            finally:
                if not request.answer:
                    pool.withdraw(request)
                    self.strayed |= request.fault is None or request.fault.error is Unknown
            if request.answer:
                self.sent_at = request.sent_at
                return request.answer
            fault = request.fault or self._too_slow(pool, request)
            again = fault.error is Unknown or (fault.error is Unavailable and self._patience is not Patience.ONE_ROUND)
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
