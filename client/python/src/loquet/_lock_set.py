"""Code shared by the blocking and asyncio locks on several keys."""

from __future__ import annotations

from collections.abc import Sequence

from ._core.lease_set import AcquireAll, LeaseSet, ReleaseAll, RenewAll
from ._errors import Invalid, LoquetError
from ._event import Event
from ._holder import quoted
from ._lock import BaseLock


class NoSingleToken(Invalid, AttributeError):
    """An AttributeError, so that debuggers and mocks can inspect a lock set."""


class BaseLockSet(BaseLock):
    """A lock on several keys. `key` is the first of them, in the order of their UTF-8 bytes."""

    _new_release = ReleaseAll
    _new_renewal = RenewAll

    @property
    def tokens(self) -> dict[str, int]:
        """The fencing token of each key."""
        return {member.key.decode(): member.token for member in self._lease.parts()}

    @property
    def token(self) -> int:
        raise NoSingleToken("each key of a lock set has its own token: use tokens[key]")

    def _prepare(self, keys: Sequence[bytes], wait_ms: int, began: float, value: bytes) -> AcquireAll:
        """Replaces the lease of the first key with the set, and returns the operation that acquires it."""
        template = self._lease
        leases = self._lease = LeaseSet(template, keys)
        template.holder = None
        return AcquireAll(leases, wait_ms, self._limit, began, value)

    def _subject(self) -> str:
        others = len(self._lease.parts()) - 1
        return quoted(self._lease.key) + (f" and {others} more" if others else "")

    def _events_of(self, kind: str, duration: float, error: LoquetError | None) -> list[Event]:
        if kind == "acquire_failed":
            return [Event(kind, error.key if error else None, None, None, duration, error)]
        return [Event(kind, member.key.decode(), member.token, member.server(), duration, None if member.settled else error)
                for member in self._lease.parts()]
