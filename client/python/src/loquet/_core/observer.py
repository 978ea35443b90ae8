"""The observers of applications, which turn the events of a watch into states that never go backward."""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

from .. import _limits as limits
from .. import _wire as wire
from .._errors import Busy, Closed, LoquetError, Unavailable, Unknown
from .._holder import ElectionState, parse_state
from .instance_conflict import check_instances, conflict
from .request import RetryPolicy, WatchRequest
from .scheduler import Operation, Steps
from .watch import Watch

if TYPE_CHECKING:
    from .core import Core


class Observation(Watch):
    """Follows the state of a key through outages (the "resume watches" rule).

    Readers take nothing out of it, so an interrupted reader loses no state. Any thread may read `latest`.
    """

    # The last state to report, and the number of resets by then.
    latest: tuple[ElectionState, int] | None = None
    _revision = 0  # may be above that of `latest`
    _withheld: tuple[wire.Response, bool] | None = None  # the last event that arrived while two instances were connected

    def __init__(self, core: Core, key: bytes) -> None:
        super().__init__(core, key, wire.WATCH_CHANGES)
        self.readers: dict[Operation, None] = {}

    def steps(self) -> Steps:
        while self.is_wanted:
            self._withheld = None
            failure = yield from self._attempt(RetryPolicy.UNLESS_DENIED)
            is_crowded_out = failure.error is Busy and self._core.notices.make_room()
            if failure.error not in (Unavailable, Unknown) and not is_crowded_out:
                raise failure.error(failure.text)
            yield from self._backoff.sleep()

    def _wait(self, request: WatchRequest) -> Steps:
        if not self._withheld:
            yield inf
            return
        try:
            yield from check_instances(self.scheduler, self._core.router.connections, inf)
        except Unavailable:
            if request.is_open:
                yield self.scheduler.now + limits.CONFLICT_POLL
        else:
            if request.is_open and self._withheld:
                self._on_event(*self._withheld)

    def _on_event(self, event: wire.Response, is_first: bool) -> None:
        router = self._core.router
        is_first = is_first or bool(self._withheld and self._withheld[1])
        if router.may_conflict and conflict(router.connections):
            if not self._withheld:
                self.scheduler.ready.append(self)
            self._withheld = event, is_first
            return
        self._withheld = None
        state = parse_state(event)
        last, resets = self.latest or (None, 0)
        if last and last.instance == state.instance:
            if is_first and state.revision >= self._revision and (state.holders, state.leader) == (last.holders, last.leader):
                self._revision = state.revision
                return
            if state.revision <= self._revision:
                if not is_first:
                    return
                resets += 1  # a first event is linearizable, so the cluster was rolled back
        elif last:
            resets += 1
        self.latest, self._revision = (state, resets), state.revision
        self.scheduler.ready.extend(self.readers)

    def finish(self, error: LoquetError | None) -> None:
        super().finish(error)
        self.scheduler.ready.extend(self.readers)


class AwaitState(Operation):
    """Starts an observation if necessary, and waits until its `latest` is no longer `seen`, or until it has ended."""

    delays_close = False
    restarts = True

    def __init__(self, observation: Observation, seen: object) -> None:
        self.scheduler, self._observation, self._seen = observation.scheduler, observation, seen

    def steps(self) -> Steps:
        observation = self._observation
        observation.readers[self] = None
        observation.start()
        while observation.latest is self._seen and not observation.done:
            yield inf

    def finish(self, error: LoquetError | None) -> None:
        self._observation.readers.pop(self, None)
        super().finish(error)

    def abandon(self) -> None:
        self.stop(Closed())
