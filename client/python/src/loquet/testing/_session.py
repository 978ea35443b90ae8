"""The fake server's side of one connection: decodes requests, applies them to the table, and encodes responses."""

from __future__ import annotations

import _thread
import os
from collections import deque
from collections.abc import Callable

from .. import _wire as wire
from .._clock import now
from .._errors import Busy, LoquetError
from ._table import Claim, Entry, Table

_LEVEL = 3
IDENTITY = "127.0.0.1"


class State:
    """What all sessions of a server share. `mutex` guards it and the sessions."""

    def __init__(self, max_lease: float) -> None:
        self.mutex = _thread.RLock()  # type: ignore[attr-defined]  # native even under gevent, since real threads use it
        self.table, self.max_lease = Table(self._notify), max_lease
        self.available = True
        self.faults: deque[type[LoquetError]] = deque()  # the outcomes of the next acquires
        self.sessions: list[Session] = []
        self.instance, self.revision = int.from_bytes(os.urandom(8), "big") | 1, 1

    def _notify(self, key: bytes, entry: Entry, forced: bool) -> None:
        self.revision += 1
        for session in list(self.sessions):
            for number, mode in list(session.watches.get(key, {}).items()):
                if forced or mode == wire.WATCH_CHANGES:
                    session.send_event(number, key, entry)


def _full_name(claim: Claim) -> bytes:
    return f"{IDENTITY} {claim.name}".rstrip().encode()[:wire.NAME_MAX].decode(errors="ignore").encode()


class Session:
    def __init__(self, state: State, on_output: Callable[[], None]) -> None:
        self._state, self._on_output = state, on_output
        self.output: deque[bytes] = deque()  # An empty item means that the server has closed the connection.
        self.waits: dict[tuple[int, bytes], Claim] = {}  # by owner and key
        self.watches: dict[bytes, dict[int, int]] = {}  # the mode, by key and ID
        self._name = ""
        state.sessions.append(self)

    def close(self, code: int | None = None) -> None:
        if self in self._state.sessions:
            self._state.sessions.remove(self)
            waits, self.waits = self.waits, {}
            for _, key in waits:
                self._state.table.remove(key, list(waits.values()), now())
            if code:
                self._respond("E", b"", code)
            self.output.append(b"")
            self._on_output()

    def expire(self) -> None:
        for key in [*(key for _, key in self.waits), *self.watches]:
            self._state.table.entry(key, now())

    def receive(self, data: bytes) -> None:
        """Handles complete frames from this package's own client."""
        at = 0
        while at < len(data) and self in self._state.sessions:
            op = chr(data[at])
            header = wire.REQUESTS[op]
            numbers, value_at = header.unpack_from(data, at + 1), at + 1 + header.size
            key_at = value_at + (numbers[-1] if op == "V" else 0)
            end = data.index(b"\n", key_at)
            self._handle(op, numbers, data[key_at:end], data[value_at:key_at])
            at = end + 1

    def _respond(self, op: str, text: bytes, *numbers: int) -> None:
        self.output.append(op.encode() + wire.RESPONSES[op].pack(*numbers) + text + b"\n")
        self._on_output()

    def _handle(self, op: str, numbers: tuple[int, ...], key: bytes, value: bytes) -> None:
        table = self._state.table
        if op == "P":
            if numbers[0] == wire.PROBE:
                self._respond("I", b"fake", _LEVEL, 1)
            self._respond("P", b"", numbers[0])
        elif op == "I":
            self._name = key.decode(errors="replace")
        elif op == "A":
            self._acquire(op, key, numbers[2], numbers[0] > 0, (numbers[1], 1, value))
        elif op in "SV":
            self._acquire(op, key, numbers[3], numbers[0] > 0, (numbers[1] / 1000, numbers[2], value))
        elif op == "C":
            if claim := self.waits.pop((numbers[0], key), None):
                self._respond("T", key, numbers[0])
                table.remove(key, [claim], now())
        elif op == "R":
            claim = table.holder(key, numbers[0], now())
            self._respond("R" if claim else "N", key, numbers[0])
            table.remove(key, [claim] if claim else [], now())
        elif op == "W":
            self._describe(key, numbers[0])
        elif op == "O":
            self.send_event(numbers[1], key, table.entry(key, now()))
            if numbers[0] != wire.WATCH_ONCE:
                self.watches.setdefault(key, {})[numbers[1]] = numbers[0]
        elif op == "U":
            self.watches.get(key, {}).pop(numbers[0], None)
            if not self.watches.get(key):
                self.watches.pop(key, None)
        else:
            self._renew(op, key, numbers[1], numbers[0] if op == "K" else numbers[0] / 1000)

    def _acquire(self, op: str, key: bytes, owner: int, waits: bool, terms: tuple[float, int, bytes]) -> None:
        def on_grant(token: int) -> None:
            self.waits.pop((owner, key), None)
            self._respond("A", key, token, owner)

        state, (lease, limit, value) = self._state, terms
        if lease > state.max_lease:
            self._respond("F", key, ord(op), wire.F_RANGE, owner)
        elif not state.faults:
            claim = self.waits[owner, key] = Claim(self._name, limit, lease, on_grant, value)
            if not state.table.acquire(key, claim, waits, now()):
                del self.waits[owner, key]
                self._respond("T", key, owner)
        elif state.faults.popleft() is Busy:
            self._respond("B", key, owner)
        else:
            self.close()

    def _renew(self, op: str, key: bytes, token: int, lease: float) -> None:
        claim = self._state.table.holder(key, token, now())
        if lease > self._state.max_lease:
            self._respond("F", key, ord(op), wire.F_RANGE, token)
        elif not claim:
            self._respond("N", key, token)
        elif op == "X" and claim.expires_at > now() + (lease or claim.lease):
            self._respond("X", key, token)
        else:
            claim.lease = lease or claim.lease
            claim.expires_at = now() + claim.lease
            self._respond("K", key, token)

    def send_event(self, number: int, key: bytes, entry: Entry) -> None:
        name, value = (_full_name(entry.holders[0]), entry.holders[0].value) if entry.holders else (b"", b"")
        state = self._state
        self._respond("O", name + value + key, number, state.instance, state.revision, len(entry.holders), len(name), len(value))

    def _describe(self, key: bytes, index: int) -> None:
        time = now()
        entry = self._state.table.entry(key, time)
        name, limit, held_ms, left_ms = b"", 0, 0, 0
        if index < len(entry.holders):
            claim, limit = entry.holders[index], min(each.limit for each in entry.holders)
            name = _full_name(claim)
            held_ms, left_ms = int((time - claim.granted_at) * 1000), int(min(claim.expires_at - time, self._state.max_lease) * 1000)
        self._respond("W", name + key, index, len(entry.holders), limit, len(entry.waiters), held_ms, left_ms, len(name))
