"""Leader election for the asyncio client."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from ._arguments import Seconds, Value, value_of
from ._asyncio_lock import Acquiring, AsyncLock, check_loop
from ._clock import now
from ._core.campaign import Campaign
from ._core.operations import ReadState
from ._election import BaseElection, BaseObserver, end_term, was_lost
from ._errors import Invalid, LoquetError, Lost
from ._holder import ElectionState
from ._io.aio import AsyncDriver

if TYPE_CHECKING:
    from ._asyncio_client import AsyncClient


class AsyncLeadership(AsyncLock):
    """One term as the leader: a lock that is renewed only while the event loop runs. `async with` resigns on exit."""

    async def resign(self) -> None:
        """Ends the term, like `release`."""
        await self.release()


class AsyncObserver(BaseObserver):
    """An asynchronous iterator over the states of a key. It ends with `aclose`, with its block, or when it is dropped.

    Canceling one step, as `asyncio.wait_for` does, loses no state.
    """

    _driver: AsyncDriver | None = None

    def __init__(self, client: AsyncClient, key: bytes) -> None:
        super().__init__(key)
        self._client = client

    async def aclose(self) -> None:
        """Ends the iteration, even one that another task is awaiting."""
        self._cancel()

    def __aiter__(self) -> AsyncObserver:
        return self

    async def __anext__(self) -> ElectionState:
        try:
            while not self._closed:
                if not self._driver:
                    self._driver, self._pin = self._client._running()
                driver = self._driver
                if not driver.is_disowned():
                    check_loop(driver)
                await driver.call(self._new_wait(driver))
                if state := self._take():
                    return state
        except LoquetError as error:
            if not self._closed:
                self._about_key(error)
                raise
        finally:
            del self  # The traceback of a canceled task must not keep the watch alive.
        raise StopAsyncIteration

    async def __aenter__(self) -> AsyncObserver:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self._cancel()


class AsyncElection(BaseElection):
    """Like `Election`. To end a campaign, a run or an observer, cancel its task."""

    def __init__(self, client: AsyncClient, key: str, lease: Seconds, max_hold: Seconds | None = None) -> None:
        super().__init__(key, lease, max_hold)
        self._client = client

    def campaign(self, value: Value = b"") -> Acquiring[AsyncLeadership]:
        """Like `Election.campaign`, for use with `async with` or `await`."""
        async def campaign() -> AsyncLeadership:
            data = value_of(value)
            leadership = AsyncLeadership(self._client, self.key, self._lease, 1, True, self._max_hold)
            return await leadership._obtain(Campaign(leadership._lease, data), now())

        return Acquiring(campaign())

    async def run(self, value: Value, callback: Callable[[AsyncLeadership], Awaitable[object]]) -> None:
        """Campaigns, and awaits `callback` in a task of its own for each term. Losing the term cancels that task.

        If the callback returns or raises while it still leads, or if the caller is canceled, this method resigns and
        ends likewise.
        """
        if not callable(callback):
            raise Invalid(f"callback must be an 'async def' function that takes the leadership, not {callback!r:.80}")
        while await _supervise(asyncio.ensure_future(self._serve_term(value, callback))):
            pass

    async def _serve_term(self, value: Value, callback: Callable[[AsyncLeadership], Awaitable[object]]) -> bool:
        """Returns whether the term was lost."""
        leadership, is_lost, failure = await self.campaign(value), True, None
        try:
            with contextlib.suppress(Lost):
                async with leadership:
                    try:
                        await callback(leadership)
                    except Exception as error:
                        failure = error
                    is_lost = was_lost(leadership)
        finally:
            if not leadership._lease.settled:  # The block was never entered, or its exit was interrupted.
                leadership._driver.run(leadership._new_release(leadership._lease).start)
        end_term(leadership, is_lost, failure)
        return is_lost

    async def leader(self) -> ElectionState:
        """Returns the current state of the key. The read is linearizable."""
        return (await self._client._run(self.key, lambda core: ReadState(core, self._key))).state

    def observe(self) -> AsyncObserver:
        """Like `Election.observe`, for use with `async for`."""
        return AsyncObserver(self._client, self._key)


async def _supervise(term: asyncio.Future[bool]) -> bool:
    """Awaits a term. If the caller is canceled, cancels the term and waits for its end.

    Unlike a plain `await`, this never mistakes the caller's cancellation for the one that a loss causes.
    """
    canceled = None
    while not term.done():
        try:
            await asyncio.wait([term])
        except asyncio.CancelledError as error:
            canceled = error
            term.cancel()
    if canceled:
        if not term.cancelled():
            term.result()
        raise canceled
    return term.result()
