"""One frame on its way to a server, and what came of it.

    queued in the pool --> sent on a connection --> answer
            |                       |
            +--> fault              +--> fault, or abandoned

A request is sent at most once. Whoever wants to repeat it makes a new one.
"""

from __future__ import annotations

import asyncio
import enum
import math
from typing import TYPE_CHECKING, NamedTuple

from ._clock import timer_delay, now
from ._errors import LoquetError
from ._wire import Response, encode

if TYPE_CHECKING:
    from ._connection import Connection


class Failure(NamedTuple):
    """Why there is no answer. With any error but Unknown the request certainly was not done."""

    error: type[LoquetError]
    text: str
    reached: bool = False  # a server said so, which explains more than one that is down


class RetryPolicy(enum.Enum):
    """What ends the search for a server before the deadline."""

    ONE_ROUND = enum.auto()  # each has failed once
    UNLESS_DENIED = enum.auto()  # TLS fails with all of them
    ENDLESS = enum.auto()  # nothing: a new certificate may come in time


class Request:
    # Set by who makes it, as far as the op has them.
    lease_ms = 0
    limit = 1
    extend_ms: int | None = None  # a renewal goes as X with this lease to a server at level 3
    waits = False
    policy = RetryPolicy.UNLESS_DENIED

    # Its progress.
    queued_at = sent_at = math.inf
    connection: Connection | None = None
    response: Response | None = None
    failure: Failure | None = None
    unwanted = False  # a grant is to be released
    abandoned = False  # its connection need not stay for it
    _waiter: asyncio.Future[None] | None = None

    def __init__(self, op: str, number: int, key: bytes, deadline: float) -> None:
        """`number` is the owner, token or index."""
        self.op, self.number, self.key, self.deadline = op, number, key, deadline

    def frame(self) -> bytes:
        if self.op in "RW":
            return encode(self.op, self.key, self.number)
        if self.op in "KLX":
            return encode(self.op, self.key, self.lease_ms // 1000 if self.op == "K" else self.lease_ms, self.number)
        left_ms = max(1, math.ceil((self.deadline - self.sent_at) * 1000 - 0.001)) if self.waits else 0  # duty 2
        if self.op == "A":
            return encode("A", self.key, math.ceil(left_ms / 1000), self.lease_ms // 1000, self.number)
        return encode("S", self.key, left_ms, self.lease_ms, self.limit, self.number)

    def is_open(self) -> bool:
        return self.response is None and self.failure is None

    def fail(self, failure: Failure) -> None:
        self.failure = failure
        self.wake()

    def wake(self) -> None:
        if self._waiter and not self._waiter.done():
            self._waiter.set_result(None)

    async def wait(self, loop: asyncio.AbstractEventLoop, until: float) -> None:
        """Returns when it is over or unwanted, or at that time."""
        while self.is_open() and not self.unwanted and (left := until - now()) > 0:
            self._waiter = loop.create_future()
            timer = loop.call_later(timer_delay(left), self.wake)
            try:
                await self._waiter
            finally:
                timer.cancel()
