"""The releases that no caller waits for (the "finish a release" rule).

    call --no answer in time--+
    late grant, lost lock ----+--> waiting --> in flight --answer, another instance, or long after the lease--> ended

Only a few background releases are in flight, so that a server that returns is not flooded and renewals are not delayed.
The router paces their attempts with the backoff of each server.

Closing the client ends the releases that were in the background before. All others continue, and later ones connect again.
"""

from __future__ import annotations

from collections import OrderedDict
from typing import TYPE_CHECKING, NamedTuple

from .. import _limits as limits
from .._errors import Closed, LoquetError
from .._event import NOT_RELEASED, Event
from .._wire import OP_ABANDON, OP_RELEASE
from .claim import Claim
from .connection import Connection
from .idempotent_request import IdempotentRequest
from .min_hold import MinHold
from .request import RetryPolicy
from .scheduler import Alarm, Operation, Steps

if TYPE_CHECKING:
    from .core import Core

Grant = tuple[bytes, int]  # a key, and a token or the owner ID of an abandon


class _Terms(NamedTuple):
    deadline: float
    granted_by: Connection | None
    claim: Claim | None
    min_hold: MinHold | None
    outlasts_close: bool


class BackgroundReleases:
    """The releases that nobody waits for. Each stands for a grant, so their number cannot grow during an outage.

    A second instance holds the abandons, which release a grant by its claim instead of its token.
    """

    def __init__(self, core: Core) -> None:
        self._core = core
        self._waiting: OrderedDict[Grant, _Terms] = OrderedDict()
        self._running: dict[Grant, _BackgroundRelease] = {}
        self._filler = Alarm(self._fill)

    def __len__(self) -> int:
        return len(self._waiting) + len(self._running)

    def add(self, key: bytes, number: int, lease_ms: int, granted_by: Connection | None, claim: Claim | None = None,
            min_hold: MinHold | None = None) -> None:
        if (key, number) not in self._running:
            deadline = self._core.scheduler.now + lease_ms / 1000 + limits.RELEASE_GRACE
            self._waiting[key, number] = _Terms(deadline, granted_by, claim, min_hold, self._core.closed and not claim)
            self._fill()

    def drop_oldest(self) -> None:
        if self._running:
            next(iter(self._running.values())).stop(Closed())
        else:
            self._waiting.popitem(last=False)

    def end(self, grant: Grant) -> None:
        self._running.pop(grant, None)
        if self._waiting:
            self._core.scheduler.ready.append(self._filler)

    def _fill(self) -> None:
        while self._waiting and len(self._running) < limits.RELEASES_MAX:
            grant, terms = next(iter(self._waiting.items()))
            self._running.setdefault(grant, _BackgroundRelease(self._core, self, grant, terms)).start()
            self._waiting.pop(grant, None)

    def recover(self) -> None:
        self._running = {grant: each for grant, each in self._running.items() if not each.done and grant not in self._waiting}
        self._core.scheduler.ready.append(self._filler)


class _BackgroundRelease(Operation):
    restarts = True

    def __init__(self, core: Core, backlog: BackgroundReleases, grant: Grant, terms: _Terms) -> None:
        self.scheduler, self._core, self._backlog, self._grant, self._terms = core.scheduler, core, backlog, grant, terms
        self.outlasts_close = terms.outlasts_close

    def steps(self) -> Steps:
        key, number = self._grant
        call = IdempotentRequest(self._core.router, OP_ABANDON if self._terms.claim else OP_RELEASE, number, key)
        call.policy, (call.deadline, call.granted_by, call.claim, call.min_hold, _) = RetryPolicy.ENDLESS, self._terms
        yield from call.run(self, call.deadline - self.scheduler.now)
        if call.min_hold and call.answered.op != OP_RELEASE and not call.min_hold.rest_ms(self.scheduler.now):
            yield from self.steps()  # The hold has ended meanwhile, and `add` has ignored the release that was due then.

    def finish(self, error: LoquetError | None) -> None:
        has_just_failed = error and not self.done and not isinstance(error, Closed)
        if has_just_failed and not self._terms.claim:
            self._core.router.events.append(Event(NOT_RELEASED, self._grant[0].decode(), error=error))
        super().finish(error)
        self._backlog.end(self._grant)
