"""Leader election for the blocking client."""

from __future__ import annotations

import contextlib
import inspect
from collections.abc import Callable
from typing import TYPE_CHECKING

from ._arguments import Seconds, Value, value_of
from ._blocking_lock import Lock, OnLost
from ._clock import now
from ._core.campaign import Campaign
from ._core.operations import ReadState
from ._election import BaseElection, BaseObserver, end_term, was_lost
from ._errors import Canceled, Invalid, LoquetError, Lost, Unavailable
from ._holder import ElectionState
from ._io.blocking import BlockingDriver
from ._io.native import Registry

if TYPE_CHECKING:
    from ._blocking_client import Client

_CANCELED = "its election was canceled"


class Leadership(Lock):
    """One term as the leader: a lock that is renewed automatically. `with` resigns on exit."""

    _in_run = _canceled = False

    def __init__(self, election: Election, value: Value, on_lost: OnLost) -> None:
        data = value_of(value)
        Lock.__init__(self, election._client, election.key, election._lease, 1, True, on_lost, election._max_hold)
        self._campaign = Campaign(self._lease, data)

    def resign(self) -> None:
        """Ends the term, like `release`."""
        self.release()

    def _cancel(self) -> None:
        """Ends the campaign. A callback of `run` sees a loss, but the lock is renewed until the callback returns."""
        self._driver.post(self._campaign.cancel)
        if self._in_run and not self._canceled and not self._lease.released:
            self._canceled = True
            # Setting the event here would deadlock in a signal handler that has interrupted a wait for it.
            self._driver.post(lambda: self._driver.core.losses.append((self._listener, self._lease)))

    def _why_not_held(self) -> str | None:
        return super()._why_not_held() or (_CANCELED if self._canceled else None)

    def _is_lost(self) -> bool:
        return super()._is_lost() or self._canceled

    def _perform(self) -> None:
        began = now()
        try:
            self._driver.wait(self._campaign)
        except LoquetError as error:
            self._report_acquire(began, error)
            raise
        self._report_acquire(began, None)


class Observer(BaseObserver):
    """An iterator over the states of a key. It starts with the first step, and ends with `close`, its `with` block, or when dropped."""

    _driver: BlockingDriver | None = None

    def __init__(self, client: Client, key: bytes) -> None:
        super().__init__(key)
        self._client = client

    def close(self) -> None:
        """Ends the iteration, even one that is waiting. Any thread or signal handler may call this."""
        self._cancel()

    def __iter__(self) -> Observer:
        return self

    def __next__(self) -> ElectionState:
        try:
            while not self._closed:
                if not self._driver:
                    self._driver, self._pin = self._client._running(self._key.decode())
                driver = self._driver
                if driver.is_interrupted():
                    raise Unavailable("cannot wait for a state in a signal handler that interrupted the client")
                driver.wait(self._new_wait(driver))
                if state := self._take():
                    return state
        except LoquetError as error:
            if not self._closed:
                self._about_key(error)
                raise
        finally:
            del self  # A traceback must not keep the watch of an abandoned loop alive.
        raise StopIteration

    def __enter__(self) -> Observer:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class Election(BaseElection):
    """The election for one key, whose holder is the leader. Any thread may use it."""

    _canceled = False

    def __init__(self, client: Client, key: str, lease: Seconds, max_hold: Seconds | None = None) -> None:
        super().__init__(key, lease, max_hold)
        self._client = client
        self._cancelable = Registry()

    def campaign(self, value: Value = b"", *, on_lost: OnLost = None) -> Leadership:
        """Waits until this candidate is elected, through any outage. Raises Canceled after `cancel`.

        Observers see `value` for as long as the term lasts.
        """
        leadership = Leadership(self, value, on_lost)
        try:
            self._enroll(leadership)
            leadership._perform()
            return leadership
        except BaseException:
            leadership._driver.abandon(leadership._campaign)
            raise

    def run(self, value: Value, callback: Callable[[Leadership], object]) -> None:
        """Campaigns, and calls `callback` in this thread for each term. The callback should return when the term is lost.

        If it returns or raises while it still leads, or after `cancel`, this method resigns and ends likewise. After a
        loss, its exception is only logged, and the campaign starts again.
        """
        if not callable(callback) or inspect.iscoroutinefunction(callback):
            raise Invalid(f"callback must be a synchronous function that takes the leadership, not {callback!r:.80}")
        while not self._canceled:
            leadership = Leadership(self, value, None)
            try:
                if not self._serve_term(leadership, callback):
                    return
            except BaseException:
                if not leadership._lease.settled:
                    leadership._driver.abandon(leadership._campaign)
                raise

    def _serve_term(self, leadership: Leadership, callback: Callable[[Leadership], object]) -> bool:
        """Returns whether the term was lost."""
        leadership._in_run, failure = True, None
        try:
            self._enroll(leadership)
            leadership._perform()
        except Canceled:
            return False
        try:
            if leadership.held:
                callback(leadership)
        except Exception as error:
            failure = error
        finally:
            is_lost = was_lost(leadership)
            with contextlib.suppress(Lost):
                leadership.__exit__(None, None, None)
        if leadership._canceled and isinstance(failure, Lost) and failure.key == self.key:
            failure = None
        end_term(leadership, is_lost, failure)
        return is_lost

    def leader(self) -> ElectionState:
        """Returns the current state of the key. The read is linearizable."""
        return self._client._run_operation(self.key, lambda core: ReadState(core, self._key)).state

    def observe(self) -> Observer:
        """Returns an iterator over the current state and later ones. It skips states if it is read slowly, and outlasts outages."""
        observer = Observer(self._client, self._key)
        self._enroll(observer)
        return observer

    def cancel(self) -> None:
        """Ends the `campaign`, `run` and `observe` calls of this object, including later ones.

        This method does not wait, and any thread or signal handler may call it. A leadership that `campaign` has
        already returned is not affected. A callback of `run` sees its term as lost, but holds the key until it returns.
        """
        self._canceled = True
        for member in self._cancelable.members():
            member._cancel()

    def _enroll(self, member: Leadership | Observer) -> None:
        self._cancelable.add(member)
        if self._canceled:
            member._cancel()
