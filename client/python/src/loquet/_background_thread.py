"""The background thread of a blocking client. All client state changes in this thread, so KeyboardInterrupt cannot corrupt it."""

from __future__ import annotations

import asyncio
import atexit
import queue
import threading
from collections.abc import Awaitable, Callable
from typing import Any, Generic, TypeVar

from ._arguments import Settings
from ._lock_operations import Engine
from ._errors import Closed, Unavailable

T = TypeVar("T")


class _Call(Generic[T]):
    def __init__(self, work: Callable[[], Awaitable[T]]) -> None:
        self._work = work
        self._task: asyncio.Task[None] | None = None
        self.results: list[T] = []
        self.ended: queue.SimpleQueue[Exception | None] = queue.SimpleQueue()

    def start(self, loop: asyncio.AbstractEventLoop) -> None:
        self._task = loop.create_task(self._run())

    async def _run(self) -> None:
        try:
            self.results.append(await self._work())
            self.ended.put(None)
        except Exception as error:
            self.ended.put(error)

    def cancel_or_undo(self, undo: Callable[[T], None]) -> None:
        if self.results:
            undo(self.results[0])
        elif self._task:
            self._task.cancel()


class Runner:
    def __init__(self, settings: Settings) -> None:
        self._calls: set[_Call[Any]] = set()
        self._thread = threading.Thread(target=self._run, name="loquet", daemon=True)
        try:
            self._loop = asyncio.SelectorEventLoop()
            self.engine = Engine(settings, self._loop)
            self._stopped: asyncio.Future[None] = self._loop.create_future()
            self._thread.start()
        except (OSError, RuntimeError) as error:
            raise Unavailable(f"cannot start the client's background thread: {error}") from error

    def _run(self) -> None:
        _running.add(self)
        try:
            self._loop.run_until_complete(self._serve())
        finally:
            _running.discard(self)
            self._loop.close()
            for call in self._calls.copy():
                call.ended.put(Closed())

    async def _serve(self) -> None:
        await self._stopped
        await self.engine.close()
        while len(asyncio.all_tasks()) > 1:  # Let pending calls see that the engine is closed, and finish.
            await asyncio.sleep(0.001)

    def _soon(self, function: Callable[..., object], *arguments: object) -> bool:
        if not self.engine.inherited:
            try:
                self._loop.call_soon_threadsafe(function, *arguments)
                return True
            except RuntimeError:
                pass  # The event loop is closed.
        return False

    def _start(self, call: _Call[Any]) -> None:
        if self.engine.closed:
            call.ended.put(Closed())
        else:
            call.start(self._loop)

    def call(self, work: Callable[[], Awaitable[T]], undo: Callable[[T], None] | None = None) -> T:
        """Runs `work` in the background thread and returns its result.

        A signal handler may interrupt the wait with an exception. Without `undo`, the work then continues. With `undo`,
        unfinished work is cancelled, and the result of finished work is passed to `undo`.
        """
        if threading.current_thread() is self._thread:
            raise Unavailable("cannot make a blocking call from the client's background thread (for example, in a finalizer)")
        call = _Call(work)
        try:
            self._calls.add(call)
            error = call.ended.get() if self._soon(self._start, call) else Closed()
            self._calls.discard(call)
        except BaseException:
            self._calls.discard(call)
            if undo:
                self._soon(call.cancel_or_undo, undo)
            raise
        if error:
            raise error
        return call.results[0]

    def stop(self) -> None:
        self._soon(self._stop)

    def _stop(self) -> None:
        if not self._stopped.done():
            self._stopped.set_result(None)

    def join(self) -> None:
        if not self.engine.inherited and threading.current_thread() is not self._thread:
            self._thread.join()


_running: set[Runner] = set()


@atexit.register
def _drain() -> None:
    """Finishes pending releases at exit. Otherwise a lock that was granted just as Ctrl-C arrived would stay held."""
    for runner in _running.copy():
        try:
            runner.call(runner.engine.drain)
        except Closed:
            runner.join()
