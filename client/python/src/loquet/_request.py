"""A single request frame and its outcome.

    queued in the pool --> sent on a connection --> response
            |                       |
            +--> failure            +--> failure, or abandoned

A request is sent at most once. A retry uses a new Request.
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
    """Why a request got no response. Unless `error` is Unknown, the request was definitely not executed."""

    error: type[LoquetError]
    text: str
    # Whether a server reported this failure. Such a failure is more informative than a connection error.
    reached: bool = False


class RetryPolicy(enum.Enum):
    """Determines when a request stops looking for a usable server before its deadline."""

    ONE_ROUND = enum.auto()  # Stop after every server has failed once.
    UNLESS_DENIED = enum.auto()  # Stop early only if TLS fails with every server.
    ENDLESS = enum.auto()  # Never stop early, since a rejected certificate may be replaced before the deadline.


class Request:
    # Parameters. The creator sets those that apply to the opcode.
    lease_ms = 0
    limit = 1
    # The lease to request in an EXTEND_ONLY frame. If set, a renewal uses that frame on servers at feature level 3.
    extend_ms: int | None = None
    waits = False
    policy = RetryPolicy.UNLESS_DENIED

    # State.
    queued_at = sent_at = math.inf
    connection: Connection | None = None
    response: Response | None = None
    failure: Failure | None = None
    unwanted = False  # The caller has stopped waiting, so release the lock if this acquire is granted.
    abandoned = False  # The connection may close without waiting for this response.
    _waiter: asyncio.Future[None] | None = None

    def __init__(self, op: str, number: int, key: bytes, deadline: float) -> None:
        """`number` is the owner ID, token or holder index, depending on `op`."""
        self.op, self.number, self.key, self.deadline = op, number, key, deadline

    def frame(self) -> bytes:
        if self.op in "RW":
            return encode(self.op, self.key, self.number)
        if self.op in "KLX":
            return encode(self.op, self.key, self.lease_ms // 1000 if self.op == "K" else self.lease_ms, self.number)
        # Send only the part of the wait that is left now (the "recompute the wait" rule).
        left_ms = max(1, math.ceil((self.deadline - self.sent_at) * 1000 - 0.001)) if self.waits else 0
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
        """Waits until the request completes or becomes unwanted, or until the time `until`."""
        while self.is_open() and not self.unwanted and (left := until - now()) > 0:
            self._waiter = loop.create_future()
            timer = loop.call_later(timer_delay(left), self.wake)
            try:
                await self._waiter
            finally:
                timer.cancel()
