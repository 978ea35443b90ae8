"""Idempotent requests: releases, renewals and queries. They are safe to repeat, so they are retried until a server responds."""

from __future__ import annotations

import math

from . import _limits as limits
from ._clock import now
from ._errors import Unavailable, Unknown
from ._holder import quoted
from ._pool import Pool
from ._request import Failure, RetryPolicy, Request
from ._wire import Response

_VERBS = {"R": "released", "K": "renewed", "L": "renewed"}


class IdempotentRequest:
    sent_at = math.inf  # when the attempt that got a response was sent
    # Whether an attempt got no response, so that it may have been executed or may be executed later.
    unanswered = False
    # Whether the unanswered attempt was a plain (not extend-only) renewal, which may shorten the lease if it arrives
    # late.
    may_shorten = False
    extend_ms: int | None = None  # see Request.extend_ms
    # An extend-only renewal (X) may leave a longer lease than requested. If that happens and this flag is set, one
    # renewal that can shorten the lease (L) follows. That renewal is not retried.
    must_shorten = False

    def __init__(self, op: str, number: int, key: bytes, lease_ms: int = 0, policy: RetryPolicy = RetryPolicy.UNLESS_DENIED) -> None:
        self._op, self._number, self._key, self._lease_ms, self._policy = op, number, key, lease_ms, policy

    async def run(self, pool: Pool, seconds: float) -> Response:
        deadline, shortens = now() + seconds, False
        while True:
            request = Request(self._op, self._number, self._key, deadline)
            request.lease_ms, request.policy, request.extend_ms = self._lease_ms, self._policy, self.extend_ms
            pool.submit(request)
            try:
                attempt_timeout = max(min(seconds, limits.REQUEST_TIMEOUT) / 3, limits.RESPONSE_MIN)
                await self._wait(pool, request, math.inf if shortens else attempt_timeout)
            finally:
                if not request.response:
                    pool.withdraw(request)
                    if request.failure is None or request.failure.error is Unknown:
                        self.unanswered = True
                        self.may_shorten |= request.op in "KL" and request.lease_ms > 0
            if request.response and request.response.op == "X" and self.must_shorten:
                self._op, self._lease_ms, self.extend_ms, shortens = "L", request.lease_ms, None, True
                continue
            if request.response:
                self.sent_at = request.sent_at
                return request.response
            failure = request.failure or self._too_slow(pool, request)
            again = not shortens if failure.error is Unknown else failure.error is Unavailable and self._policy is not RetryPolicy.ONE_ROUND
            if again and now() < deadline:
                continue
            if self.unanswered and self._op in _VERBS and self._number:
                raise Unknown(f"it is unknown whether {quoted(self._key)} was {_VERBS[self._op]}: {failure.text}")
            raise Unavailable(failure.text) if failure.error is Unknown else failure.error(failure.text)

    @staticmethod
    async def _wait(pool: Pool, request: Request, attempt_timeout: float) -> None:
        """Waits until the request completes or its deadline passes.

        If there is another server to try, also stops waiting after `attempt_timeout`.
        """
        until = min(request.sent_at, request.queued_at) + attempt_timeout
        while True:
            await request.wait(pool.loop, min(until, request.deadline))
            if not request.is_open() or now() >= request.deadline:
                return
            until = min(request.sent_at, now()) + attempt_timeout
            if request.connection and now() >= until:
                if len(pool.servers.rotation) > 1:
                    return
                # There is no other server to try, so keep waiting, but ping in case this connection is dead.
                request.connection.watch(limits.RESPONSE_MIN, limits.RESPONSE_MIN)
                until = now() + max((request.deadline - now()) / 3, limits.RESPONSE_MIN)

    @staticmethod
    def _too_slow(pool: Pool, request: Request) -> Failure:
        connection = request.connection
        assert connection
        failure = Failure(Unknown, connection.describe("did not respond in time"))
        if not connection.retired and now() >= request.sent_at + limits.RESPONSE_MIN:
            connection.retire()
            pool.report_failure(connection, failure)
        return failure
