"""The lock table of the fake server: the rules of docs/protocol.md, without any I/O."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

_RECORD_SECONDS, _RECORDS_MAX = 300, 16_384  # the limits of a real server for one identity


@dataclass(eq=False)
class Acquisition:
    """An acquire, first as a waiter and then as a holder. Times are seconds."""

    name: str
    limit: int
    lease: float
    on_grant: Callable[[], object]
    value: bytes = b""
    claim: bytes = field(default=b"", repr=False)  # empty if the acquire was no Q
    attempt: int = 0
    on_superseded: Callable[[], object] = bool  # called when a later attempt or an abandon removes the waiter
    pool: int = 0  # the digest
    slot: int | None = None
    arrival: int = 0  # Waiters are ordered by this number.
    renewed = False
    token: int = 0
    granted_at: float = 0
    expires_at: float = 0


class Record(NamedTuple):
    """The latest attempt of a claim, which outlasts its waiter or grant."""

    attempt: int
    arrival: int  # the position that the next attempt takes, or 0
    expires_at: float


@dataclass
class Entry:
    holders: list[Acquisition] = field(default_factory=list)
    waiters: list[Acquisition] = field(default_factory=list)
    changed = False  # Whether the holders have changed since the last notification.

    def keep(self, holders: list[Acquisition]) -> None:
        self.changed |= len(holders) < len(self.holders)
        self.holders = holders

    def admits(self, acquisition: Acquisition) -> bool:
        return len(self.holders) < min(each.limit for each in [acquisition, *self.holders])

    def accepts(self, pool: int) -> bool:
        """Returns False if a holder or waiter has another pool."""
        return not pool or all(each.pool in (0, pool) for each in self.holders + self.waiters)


class Table:
    def __init__(self, on_change: Callable[[bytes, Entry, bool], None]) -> None:
        """`on_change` is told when the holders of a key change, and whether a forced release is the cause."""
        self._on_change = on_change
        self._entries: dict[bytes, Entry] = {}
        self._records: dict[tuple[bytes, bytes], Record] = {}  # by key and claim, oldest first
        self._tokens, self._arrivals = itertools.count(1), itertools.count(1)

    def entry(self, key: bytes, now: float, *, forced: bool = False) -> Entry:
        """Returns the current state of a key, after expiring its holders and granting it to its waiters."""
        entry = self._entries.get(key) or Entry()
        entry.keep([each for each in entry.holders if each.expires_at > now])
        while entry.waiters and entry.admits(entry.waiters[0]):
            self._grant(entry, entry.waiters.pop(0), now)
        if not entry.holders:
            self._entries.pop(key, None)
        if entry.changed:
            entry.changed = False
            self._on_change(key, entry, forced)
        return entry

    def latest_attempt(self, key: bytes, claim: bytes, now: float) -> int:
        """Returns the highest attempt that a claim is known to have had, or 0."""
        entry = self.entry(key, now)
        live = [each.attempt for each in entry.holders + entry.waiters if each.claim == claim]
        return max([self._record(key, claim, now).attempt, *live])

    def acquire(self, key: bytes, new: Acquisition, waits: bool, now: float) -> bool:
        """Grants or queues an acquire in place of the earlier attempts of its claim. Returns False if it can do neither."""
        entry = self.entry(key, now)
        new.arrival = self._record(key, new.claim, now).arrival or next(self._arrivals)
        if new.attempt > 1:
            self._remember(key, new.claim, new.attempt, 0, now)
        earlier = self._end_attempt(entry, new.claim, new.attempt)
        replaces_grant = earlier and earlier.token and earlier.limit == new.limit
        if earlier and not earlier.token:
            new.arrival = earlier.arrival
        elif earlier and not replaces_grant:
            entry = self.entry(key, now)
        self._entries[key] = entry
        position = sum(each.arrival < new.arrival for each in entry.waiters)
        if replaces_grant or (position == 0 and entry.admits(new)):
            self._grant(entry, new, now)
        elif waits:
            entry.waiters.insert(position, new)
        self.entry(key, now)
        return waits or new.token > 0

    def abandon(self, key: bytes, claim: bytes, attempt: int, now: float) -> None:
        if attempt >= self.latest_attempt(key, claim, now):
            self._remember(key, claim, attempt, 0, now)
            self._end_attempt(self.entry(key, now), claim, attempt)
            self.entry(key, now)

    def keep_position(self, key: bytes, waiter: Acquisition, now: float) -> None:
        """Records the position of a waiter that is about to be removed because its connection ended."""
        if waiter.claim:
            self._remember(key, waiter.claim, waiter.attempt, waiter.arrival, now)

    def holder(self, key: bytes, token: int, now: float) -> Acquisition | None:
        return next((each for each in self.entry(key, now).holders if each.token == token), None)

    def remove(self, key: bytes, acquisitions: list[Acquisition], now: float, *, forced: bool = False) -> None:
        """Releases or withdraws the acquisitions."""
        if entry := self._entries.get(key):
            entry.keep([each for each in entry.holders if each not in acquisitions])
            entry.waiters = [each for each in entry.waiters if each not in acquisitions]
            self.entry(key, now, forced=forced)

    def _end_attempt(self, entry: Entry, claim: bytes, attempt: int) -> Acquisition | None:
        """Removes and returns the claim's waiter, or its grant unless that was renewed."""
        for each in entry.holders + entry.waiters if claim else ():
            if each.claim == claim and each.attempt <= attempt and not each.renewed:
                if each.token:
                    entry.keep([holder for holder in entry.holders if holder is not each])
                else:
                    entry.waiters.remove(each)
                    each.on_superseded()
                return each
        return None

    def _record(self, key: bytes, claim: bytes, now: float) -> Record:
        record = self._records.get((key, claim))
        return record if record and record.expires_at > now else Record(0, 0, now)

    def _remember(self, key: bytes, claim: bytes, attempt: int, arrival: int, now: float) -> None:
        self._records.pop((key, claim), None)
        self._records[key, claim] = Record(attempt, arrival, now + _RECORD_SECONDS)
        if len(self._records) > _RECORDS_MAX:
            del self._records[next(iter(self._records))]

    def _grant(self, entry: Entry, acquisition: Acquisition, now: float) -> None:
        acquisition.token, acquisition.granted_at, acquisition.expires_at = next(self._tokens), now, now + acquisition.lease
        if acquisition.pool:
            taken = {each.slot for each in entry.holders}
            acquisition.slot = next(slot for slot in itertools.count() if slot not in taken)
        entry.holders.append(acquisition)
        entry.changed = True
        acquisition.on_grant()
