"""The lock table of the fake server: the rules of docs/internals/protocol.md, without any I/O."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from dataclasses import dataclass, field
from math import inf
from typing import NamedTuple

_RECORD_SECONDS, _RECORDS_MAX = 300, 16_384  # the limits of a real server for one identity


class FakePool(NamedTuple):
    digest: int
    items: tuple[str, ...] | None  # empty for a size; None if the list is too large for the server to know

    def agrees(self, other: FakePool) -> bool:
        if self.digest == other.digest or self.items == other.items == ():
            return True
        return bool(self.items and other.items and all(mine == theirs for mine, theirs in zip(self.items, other.items)))


@dataclass(eq=False)
class Acquisition:
    """An acquire, first as a waiter and then as a holder. Times are seconds."""

    name: str
    limit: int
    lease: float
    on_grant: Callable[[], object]
    value: bytes = b""
    claim: bytes = field(default=b"", repr=False)  # empty for a holder that a test has placed
    attempt: int = 0
    on_superseded: Callable[[], object] = bool  # called when a later attempt or an abandon removes the waiter
    pool: FakePool | None = None
    count: int = 1
    slots: tuple[int, ...] = ()
    arrival: int = 0  # Waiters are ordered by this number.
    renewed = False
    token: int = 0
    granted_at: float = 0
    expires_at: float = 0

    @property
    def reach(self) -> float:
        """The lowest slot onto which a request may pass this waiter."""
        return self.limit if self.pool else inf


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

    def slots_for(self, new: Acquisition, lowest: float) -> tuple[int, ...] | None:
        """Returns the slots of a grant, or None if there can be none yet. `lowest` is the largest reach of the waiters ahead."""
        holders = [*self.holders, new]
        if plain := [each.limit for each in holders if not each.pool]:
            largest = max((each.limit for each in holders if each.pool), default=inf)
            if lowest or sum(each.count for each in holders) > min(largest, *plain):
                return None
        if not new.pool:
            return ()
        taken = {slot for each in self.holders for slot in each.slots}
        free = (slot for slot in range(int(min(lowest, new.limit)), new.limit) if slot not in taken)
        slots = tuple(itertools.islice(free, new.count))
        return slots if len(slots) == new.count else None

    def accepts(self, pool: FakePool | None) -> bool:
        """Returns False if the pool of a holder or waiter does not agree."""
        return not pool or all(pool.agrees(other) for other in {each.pool for each in self.holders + self.waiters} if other)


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
        lowest: float = 0
        for waiter in list(entry.waiters):
            if waiter.limit > lowest and (slots := entry.slots_for(waiter, lowest)) is not None:
                entry.waiters.remove(waiter)
                self._grant(entry, waiter, slots, now)
            elif (lowest := max(lowest, waiter.reach)) == inf:
                break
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
        replaces_grant = earlier and earlier.token and (earlier.limit, earlier.pool, earlier.count) == (new.limit, new.pool, new.count)
        if earlier and not earlier.token:
            new.arrival = earlier.arrival
        elif earlier and not replaces_grant:
            entry = self.entry(key, now)
        self._entries[key] = entry
        position = sum(each.arrival < new.arrival for each in entry.waiters)
        lowest = max((each.reach for each in entry.waiters[:position]), default=0)
        if (slots := earlier.slots if earlier and replaces_grant else entry.slots_for(new, lowest)) is not None:
            self._grant(entry, new, slots, now)
        elif waits:
            entry.waiters.insert(position, new)
        self.entry(key, now)
        return waits or new.token > 0

    def link(self, key: bytes, new: Acquisition, previous: bytes, now: float) -> bool:
        """Grants the key if it is free and the same attempt holds `previous`. Ends the claim's earlier attempts in any case."""
        if any((each.claim, each.attempt) == (new.claim, new.attempt) for each in self.entry(previous, now).holders):
            return self.acquire(key, new, False, now)
        self.abandon(key, new.claim, new.attempt, now)
        return False

    def abandon(self, key: bytes, claim: bytes, attempt: int, now: float) -> None:
        if attempt >= self.latest_attempt(key, claim, now):
            self._remember(key, claim, attempt, 0, now)
            self._end_attempt(self.entry(key, now), claim, attempt)
            self.entry(key, now)

    def keep_position(self, key: bytes, waiter: Acquisition, now: float) -> None:
        """Records the position of a waiter that is about to be removed because its connection ended."""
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

    def _grant(self, entry: Entry, acquisition: Acquisition, slots: tuple[int, ...], now: float) -> None:
        acquisition.token, acquisition.granted_at, acquisition.expires_at = next(self._tokens), now, now + acquisition.lease
        acquisition.slots = slots
        entry.holders.append(acquisition)
        entry.changed = True
        acquisition.on_grant()
