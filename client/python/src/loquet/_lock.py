"""Code shared by the blocking and asyncio lock classes."""

from __future__ import annotations

import contextlib
import inspect
import logging
from collections.abc import AsyncIterator, Callable, Iterator
from contextvars import ContextVar
from typing import NoReturn

from ._clock import now
from ._errors import Invalid, LoquetError, Lost
from ._holder import quoted
from ._lease import Lease

_current: ContextVar[BaseLock] = ContextVar("loquet.current_lock")


class BaseLock:
    """The members of `Lock` and `AsyncLock` that do not contact a server. They may be used from any thread."""

    def __init__(self, lease: Lease) -> None:
        self._lease = lease

    @property
    def key(self) -> str:
        return self._lease.key.decode()

    @property
    def token(self) -> int:
        """The fencing token, which is greater than every earlier token. Pass it to the resource that the lock protects."""
        return self._lease.token

    @property
    def held(self) -> bool:
        """Whether the lock is guaranteed to be held right now."""
        return self._lease.why_not_held() is None

    @property
    def remaining(self) -> float:
        """The seconds for which the lock is guaranteed to be held without another renewal."""
        return max(self._lease.until - now(), 0.0) if self.held else 0.0

    def check(self) -> None:
        """Raises Lost unless the lock is guaranteed to be held right now."""
        self._lease.check()

    def __repr__(self) -> str:
        state = "held" if self.held else "lost" if self._lease.loss else "released"
        return f"<loquet.{type(self).__name__} {quoted(self._lease.key)} {state}>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("cannot copy or pickle a lock: pass its key and token to adopt() instead")

    def _raise_loss(self) -> None:
        if self._lease.loss:
            raise self._lease.error(self._lease.loss) from None

    def _handle_exit_error(self, error: LoquetError, leaving: BaseException | None) -> None:
        """Handles a failed release at the end of a `with` block.

        Lost means that the block may have run without the lock, so it is raised, unless the block is already ending
        with Lost, a process exit or a cancellation. Other errors are only logged.
        """
        if not isinstance(error, Lost):
            logging.getLogger("loquet").warning("%s may stay locked until its lease expires: %s", quoted(self._lease.key), error)
        elif leaving is None or (isinstance(leaving, Exception) and not isinstance(leaving, Lost)):
            raise error from leaving


def current_lock() -> BaseLock:
    """Returns the lock of the innermost running function that is decorated with `locked`."""
    try:
        return _current.get()
    except LookupError:
        raise Invalid("current_lock() must be called from a function decorated with locked()") from None


@contextlib.contextmanager
def as_current(lock: BaseLock) -> Iterator[None]:
    before = _current.set(lock)
    try:
        yield
    finally:
        _current.reset(before)


def refuse_generator(function: object) -> None:
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError("a generator would run after its lock was released: acquire the lock inside the generator")


def refuse_unstarted(function: Callable[..., object], result: object) -> None:
    """Raises TypeError if `result` is a coroutine or generator whose body has not run yet.

    When another decorator wraps the function, this can be detected only from the result.
    """
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("a coroutine would run after its lock was released: use AsyncClient.locked")
    if isinstance(result, (Iterator, AsyncIterator, contextlib.AbstractContextManager, contextlib.AbstractAsyncContextManager)):
        refuse_generator(inspect.unwrap(function))
