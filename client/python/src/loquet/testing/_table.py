"""The lock table of the fake server: the rules of docs/protocol.md, without any I/O."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from dataclasses import dataclass, field


@dataclass(eq=False)
class Claim:
    """An acquire, first as a waiter and then as a holder. Times are seconds."""

    name: str
    limit: int
    lease: float
    on_grant: Callable[[int], object]
    value: bytes = b""
    token: int = 0
    granted_at: float = 0
    expires_at: float = 0


@dataclass
class Entry:
    holders: list[Claim] = field(default_factory=list)
    waiters: list[Claim] = field(default_factory=list)
    changed = False  # Whether the holders have changed since the last notification.

    def keep(self, holders: list[Claim]) -> None:
        self.changed |= len(holders) < len(self.holders)
        self.holders = holders

    def admits(self, claim: Claim) -> bool:
        return len(self.holders) < min(each.limit for each in [claim, *self.holders])


class Table:
    def __init__(self, on_change: Callable[[bytes, Entry, bool], None]) -> None:
        """`on_change` is told when the holders of a key change, and whether a forced release is the cause."""
        self._on_change = on_change
        self._entries: dict[bytes, Entry] = {}
        self._tokens = itertools.count(1)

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

    def acquire(self, key: bytes, claim: Claim, waits: bool, now: float) -> bool:
        """Grants or queues the claim. Returns False if it can do neither."""
        entry = self._entries[key] = self.entry(key, now)
        if not entry.waiters and entry.admits(claim):
            self._grant(entry, claim, now)
            self.entry(key, now)
        elif waits:
            entry.waiters.append(claim)
        else:
            return False
        return True

    def holder(self, key: bytes, token: int, now: float) -> Claim | None:
        return next((each for each in self.entry(key, now).holders if each.token == token), None)

    def remove(self, key: bytes, claims: list[Claim], now: float, *, forced: bool = False) -> None:
        """Releases or withdraws the claims."""
        if entry := self._entries.get(key):
            entry.keep([each for each in entry.holders if each not in claims])
            entry.waiters = [each for each in entry.waiters if each not in claims]
            self.entry(key, now, forced=forced)

    def _grant(self, entry: Entry, claim: Claim, now: float) -> None:
        claim.token, claim.granted_at, claim.expires_at = next(self._tokens), now, now + claim.lease
        entry.holders.append(claim)
        entry.changed = True
        claim.on_grant(claim.token)
