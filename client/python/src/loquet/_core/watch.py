"""Keeps a watch running across outages and failovers.

    backoff --> queued --> live --connection lost or replaced, or server not ready--> backoff
                             +--any other failure, or stop()--> ended

A watch has no deadline. Each attempt is a new request with a fresh ID.
"""

from __future__ import annotations

from collections.abc import Generator
from math import inf
from typing import TYPE_CHECKING

from .. import _wire as wire
from .._errors import Closed, LoquetError
from .request import Failure, RetryPolicy, WatchRequest
from .scheduler import Backoff, Operation, Steps

if TYPE_CHECKING:
    from .core import Core


class Watch(Operation):
    delays_close = False
    aborts_on_close = restarts = True
    is_wanted = True  # Any thread may clear this before it has `abandon` called.
    _request: WatchRequest | None = None

    def __init__(self, core: Core, key: bytes, mode: int) -> None:
        self.scheduler, self._core, self._key, self._mode = core.scheduler, core, key, mode
        self._backoff = Backoff(core.scheduler, core.router.config.rng)

    def _attempt(self, policy: RetryPolicy) -> Generator[float, None, Failure]:
        """Runs one watch on one connection, and returns why it ended."""
        self._withdraw()
        if self._core.closed:
            raise Closed()
        self._core.watches[self] = None
        request = self._request = WatchRequest(self, next(self._core.owners), self._key, self._mode, self._on_event)
        request.policy = policy
        self._core.router.submit(request)
        while request.is_open:
            yield from self._wait(request)
        assert request.failure
        return request.failure

    def _wait(self, request: WatchRequest) -> Steps:
        yield inf

    def _on_event(self, event: wire.Response, is_first: bool) -> None:
        raise NotImplementedError

    def _withdraw(self) -> None:
        if request := self._request:
            if request.connection:
                request.connection.unwatch(request)
            else:
                self._core.router.withdraw(request)
            self._request = None

    def finish(self, error: LoquetError | None) -> None:
        self.is_wanted = False
        self._withdraw()
        self._core.watches.pop(self, None)
        super().finish(error)

    def abandon(self) -> None:
        self.is_wanted = False
        self.stop(Closed())
