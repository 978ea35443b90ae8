"""The requests that are waiting for a connection, and therefore certainly unsent."""

from __future__ import annotations

import itertools
from collections import OrderedDict
from heapq import heapify, heappop, heappush
from math import inf

from .._wire import ACQUIRES
from .request import Request


class RequestQueue:
    def __init__(self) -> None:
        self.requests: dict[Request, None] = {}
        # Each kind of request needs a different kind of connection, so each has a lane of its own.
        self.idempotent: OrderedDict[Request, None] = OrderedDict()
        self.attempts: OrderedDict[Request, None] = OrderedDict()  # acquires without a wait, and watches
        self.waits: OrderedDict[Request, None] = OrderedDict()
        self.lanes = (self.idempotent, self.attempts, self.waits)
        self._deadlines: list[tuple[float, int, Request]] = []  # a heap, which may still contain removed requests
        self._order = itertools.count()
        self._wanted_by = inf  # the earliest since the queue was empty

    def lane(self, request: Request) -> OrderedDict[Request, None]:
        return self.waits if request.waits else self.attempts if request.op in ACQUIRES or request.streams else self.idempotent

    def add(self, request: Request) -> None:
        if len(self._deadlines) > 2 * len(self.requests) + 64:
            live = [entry for entry in self._deadlines if entry[2] in self.requests]
            heapify(live)
            self._deadlines = live
        heappush(self._deadlines, (request.deadline, next(self._order), request))
        if not request.streams:  # A watch is repeated without a limit.
            self._wanted_by = min(self._wanted_by, request.wanted_by)
        self.requests[request] = None
        self.lane(request)[request] = None

    def remove(self, request: Request) -> None:
        self.lane(request).pop(request, None)
        self.requests.pop(request, None)
        if not self.requests:
            self._deadlines.clear()
            self._wanted_by = inf

    def wanted_by(self, now: float) -> float:
        """Returns when it is too late for the most urgent request to get a connection. That request may have left."""
        return self._wanted_by if self._wanted_by > now else self.earliest_deadline()

    def earliest_deadline(self) -> float:
        while self._deadlines and self._deadlines[0][2] not in self.requests:
            heappop(self._deadlines)
        return self._deadlines[0][0] if self._deadlines else inf

    def recover(self) -> None:
        for request in list(self.requests):
            if request.is_open and not request.connection:
                self.lane(request)[request] = None
            else:
                self.remove(request)
