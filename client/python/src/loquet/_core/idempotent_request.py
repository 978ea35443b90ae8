"""Idempotent requests: releases, renewals, abandons, queries and checks. They are retried until a server responds."""

from __future__ import annotations

from collections.abc import Generator
from math import inf
from typing import TYPE_CHECKING

from .. import _limits as limits
from .._errors import Unavailable, Unknown
from .._holder import quoted
from .._wire import OP_EXTEND, OP_EXTEND_ONLY, OP_RELEASE, OP_RENEW, PLAIN_RENEWALS, Response
from .claim import Claim
from .instance_conflict import INSTANCE_CONFLICT, OTHER_INSTANCE, check_instances
from .request import Failure, Request, RetryPolicy
from .router import Router
from .scheduler import Operation, Steps

if TYPE_CHECKING:
    from .connection import Connection

_VERBS = {OP_RELEASE: "released", OP_RENEW: "renewed", OP_EXTEND: "renewed"}


def response_timeout(seconds: float) -> float:
    """Returns how long one server gets to respond to a request that may take `seconds` in all."""
    timeout = (seconds if seconds < limits.REQUEST_TIMEOUT else limits.REQUEST_TIMEOUT) / 3  # min() and max() are slow.
    return timeout if timeout > limits.RESPONSE_TIMEOUT_MIN else limits.RESPONSE_TIMEOUT_MIN


class IdempotentRequest:
    policy = RetryPolicy.UNLESS_DENIED
    deadline = inf  # an additional limit in real time; the timeout given to `run` does not count this process's stalls
    answered: Request  # the attempt that got a response
    # Whether an attempt got no response, so that it may have been executed or may be executed later.
    unanswered = False
    # Whether the unanswered attempt was a plain (not extend-only) renewal, which may shorten the lease if it arrives
    # late.
    may_shorten = False
    extend_ms: int | None = None  # see Request.extend_ms
    # An EXTEND_ONLY renewal may leave a longer lease than requested. If that happens and this flag is set, one
    # renewal that can shorten the lease (EXTEND) follows. That renewal is not retried.
    must_shorten = False
    claim: Claim | None = None  # the claim to abandon
    token = 0  # the token to check
    granted_by: Connection | None = None  # see Request.granted_by
    # An attempt that the creator has already submitted, and when it did so, by the running clock.
    first: Request | None = None
    began = 0.0

    def __init__(self, router: Router, op: str, number: int, key: bytes, lease_ms: int = 0) -> None:
        self._router, self._op, self._number, self._key, self._lease_ms = router, op, number, key, lease_ms

    def run(self, operation: Operation, seconds: float) -> Generator[float, None, Response]:
        router, scheduler, shortens = self._router, self._router.scheduler, False
        first, timeout = self.first, response_timeout(seconds)
        self._ends = (self.began if first else scheduler.running) + seconds
        while True:
            request = first or self._new_attempt(operation)
            try:
                if first:
                    first = None
                else:
                    router.submit(request)
                    if request.is_open:
                        slow_at = scheduler.now + timeout
                        yield slow_at if slow_at < request.deadline else request.deadline
                if request.is_open:
                    yield from self._wait(request, inf if shortens else timeout)
            finally:
                if not request.response:
                    router.withdraw(request)
                    if request.failure is None or request.failure.error is Unknown:
                        self.unanswered = True
                        self.may_shorten |= request.op in PLAIN_RENEWALS and request.lease_ms > 0
            if request.failure is INSTANCE_CONFLICT:
                yield from check_instances(scheduler, router.connections, self._real_deadline())
            elif not request.response:
                self._check_retry(request.failure or self._too_slow(request), shortens)
            elif self.must_shorten and request.response.op == OP_EXTEND_ONLY:
                self._op, self._lease_ms, self.extend_ms, shortens = OP_EXTEND, request.lease_ms, None, True
            else:
                self.answered = request
                return request.response

    def _new_attempt(self, operation: Operation) -> Request:
        request = Request(operation, self._op, self._number, self._key, self._real_deadline())
        request.lease_ms, request.policy, request.extend_ms = self._lease_ms, self.policy, self.extend_ms
        request.claim, request.granted_by, request.token = self.claim, self.granted_by, self.token
        return request

    def _real_deadline(self) -> float:
        deadline = self._ends + self._router.scheduler.stalled
        return deadline if deadline < self.deadline else self.deadline

    def _check_retry(self, failure: Failure, shortens: bool) -> None:
        """Raises the error for `failure`, unless another attempt should follow."""
        if failure is OTHER_INSTANCE:
            raise failure.error(failure.text)
        again = not shortens if failure.error is Unknown else failure.error is Unavailable and self.policy is not RetryPolicy.ONE_ROUND
        if again and self._router.scheduler.now < self._real_deadline():
            return
        if self.unanswered and self._op in _VERBS and self._number:
            raise Unknown(f"it is unknown whether {quoted(self._key)} was {_VERBS[self._op]}: {failure.text}")
        raise Unavailable(failure.text) if failure.error is Unknown else failure.error(failure.text)

    def _wait(self, request: Request, timeout: float) -> Steps:
        """Waits until the request completes or its deadline passes.

        If there is another server to try, also stops waiting `timeout` after the request was sent.
        """
        scheduler = self._router.scheduler
        while request.is_open and scheduler.now < (deadline := self._real_deadline()):
            request.deadline = deadline
            left = min(request.sent_running - scheduler.running, 0) + timeout
            if request.connection and left <= limits.EPSILON:
                if len(self._router.servers.rotation) > 1:
                    return
                # There is no other server to try, so keep waiting, but ping in case this connection is dead.
                request.connection.watch(limits.RESPONSE_TIMEOUT_MIN, limits.RESPONSE_TIMEOUT_MIN)
                left = max((deadline - scheduler.now) / 3, limits.RESPONSE_TIMEOUT_MIN)
            yield min(scheduler.now + left, deadline)

    def _too_slow(self, request: Request) -> Failure:
        connection = request.connection
        assert connection
        failure = Failure(Unknown, connection.describe("did not respond in time"))
        if not connection.retired and self._router.scheduler.running >= request.sent_running + limits.RESPONSE_TIMEOUT_MIN - limits.EPSILON:
            connection.retire()
            self._router.report_failure(connection, failure)
        return failure
