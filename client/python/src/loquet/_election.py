"""Code shared by the blocking and asyncio election classes."""

from __future__ import annotations

import copy
import dataclasses
from typing import NoReturn

from ._arguments import Seconds, hold_seconds, key_of, milliseconds
from ._core.observer import AwaitState, Observation
from ._errors import Closed, LoquetError, Lost
from ._holder import ElectionState, quoted
from ._io.driver import Driver
from ._lock import BaseLock


class BaseElection:
    def __init__(self, key: str, lease: Seconds, max_hold: Seconds | None) -> None:
        self._key, self._lease, self._max_hold = key_of(key), lease, max_hold
        milliseconds("lease", lease, 1), hold_seconds(max_hold)

    @property
    def key(self) -> str:
        return self._key.decode()

    def __repr__(self) -> str:
        return f"<loquet.{type(self).__name__} {quoted(self._key)}>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("cannot copy or pickle an election: call election() on the client instead")


def was_lost(leadership: BaseLock) -> bool:
    return not leadership.held and leadership._lease.loss is not None


def end_term(leadership: BaseLock, is_lost: bool, failure: Exception | None) -> None:
    """Raises the exception of a callback of `run`, unless the loss of its term explains it."""
    if failure and not is_lost:
        raise failure
    if leadership._driver.is_disowned():
        leadership._raise_loss()  # A child that the callback has forked must not become a second candidate.
    if failure and not isinstance(failure, Lost):
        leadership._driver.reporter.warn("the leader of %s failed after its term ended", quoted(leadership._lease.key), error=failure)


class BaseObserver:
    """The core never refers to an observer, so dropping one ends its watch."""

    _watch: tuple[Driver, Observation] | None = None  # set by the first step of the iteration
    _seen: tuple[ElectionState, int] | None = None
    _pin: object = None  # keeps the driver open
    _closed = False

    def __init__(self, key: bytes) -> None:
        self._key = key

    def __repr__(self) -> str:
        return f"<loquet.{type(self).__name__} {quoted(self._key)}>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("cannot copy or pickle an observer: call observe() again instead")

    def _cancel(self) -> None:
        """Ends the watch without waiting, so it is safe in any thread, signal handler or finalizer."""
        self._closed, self._pin = True, None
        if self._watch and not self._watch[1].done:
            driver, observation = self._watch
            observation.is_wanted = False
            driver.post(observation.abandon)

    def __del__(self) -> None:
        self._cancel()

    def _new_wait(self, driver: Driver) -> AwaitState:
        self._watch = self._watch or (driver, Observation(driver.core, self._key))
        if self._closed:  # Another thread may have closed the observer before it could see the watch.
            self._cancel()
        if driver.is_disowned():
            raise Closed(f"cannot observe {quoted(self._key)}: {driver.disowned}")
        return AwaitState(self._watch[1], self._seen)

    def _take(self) -> ElectionState | None:
        """Returns the latest state unless it has been returned before. Otherwise raises the error that ended the watch, if any."""
        assert self._watch
        observation = self._watch[1]
        error, latest, seen = observation.error, observation.latest, self._seen
        if self._closed:
            return None
        if latest and latest is not seen:
            state = dataclasses.replace(latest[0], reset=latest[1] != (seen[1] if seen else 0))
            self._seen = latest
            return state
        if error:
            raise self._about_key(copy.copy(error))  # The original would refer to this observer through its traceback.
        return None

    def _about_key(self, error: LoquetError) -> LoquetError:
        error.key = self._key.decode()
        return error
