"""Warns once if a client has never reached a ready server. A call that waits would otherwise hide a wrong endpoint."""

from __future__ import annotations

from collections import deque
from math import inf

from .. import _limits as limits
from .._errors import Unavailable
from .._event import NEVER_CONNECTED, Event
from .scheduler import Scheduler, Timer
from .server_selection import ServerSelection


class FirstContact(Timer):
    _is_over = False

    def __init__(self, scheduler: Scheduler, servers: ServerSelection, events: deque[Event]) -> None:
        self.scheduler, self._servers, self._events = scheduler, servers, events

    def expect(self) -> None:
        if not self._is_over and self.when == inf:
            self._ends = self.scheduler.running + limits.FIRST_CONTACT_TIMEOUT
            self.fire()

    def cancel(self) -> None:
        self._is_over, self.when = True, inf

    def fire(self) -> None:
        if (left := self._ends - self.scheduler.running) > limits.EPSILON:
            self.scheduler.set(self, self.scheduler.now + left)
            return
        self.cancel()
        untried = (f"{each.endpoint} has not been tried yet" for each in self._servers.rotation if not each.failure and not each.dials)
        causes = [self._servers.explain().text, *dict.fromkeys(untried)]
        self._events.append(Event(NEVER_CONNECTED, error=Unavailable("; ".join(causes))))
