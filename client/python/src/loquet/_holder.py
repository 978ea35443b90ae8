"""Who holds a key, as data and in words."""

from __future__ import annotations

from dataclasses import dataclass

from ._wire import Response


def printable(text: str) -> str:
    """Text from outside, without what a terminal or a log would obey."""
    return "".join(each if each.isprintable() else "?" for each in text)


def quoted(key: bytes) -> str:
    """Enough of a key to know it by."""
    text = key.decode()
    return f"'{printable(text[:60])}{'...' if len(text) > 60 else ''}'"


def _format_duration(seconds: float) -> str:
    for size, unit in ((86400, "d"), (3600, "h"), (60, "min")):
        if seconds >= 2 * size:
            return f"{seconds // size:.0f} {unit}"
    return f"{seconds:.0f} s" if seconds >= 1 else f"{seconds * 1000:.0f} ms"


@dataclass(frozen=True)
class Holder:
    """One holder of a key. Times are seconds."""

    name: str  #: what it calls itself, which proves nothing
    identity: str  #: what the server knows: the name in its certificate, or else its address
    held_for: float | None  #: None if the server does not know
    remaining: float  #: of its lease
    holders: int  #: of the key, this one included
    limit: int  #: the smallest of theirs
    waiters: int

    def __str__(self) -> str:
        text = printable(self.name or self.identity or "another")
        if self.held_for is not None:
            text += f" for {_format_duration(self.held_for)}"
        if self.holders > 1:
            text += f" and by {self.holders - 1} {'other' if self.holders == 2 else 'others'}"
        if self.waiters:
            text += f", {self.waiters} {'waits' if self.waiters == 1 else 'wait'}"
        return text


@dataclass(frozen=True)
class Status:
    """Of a key. Some may wait although nobody holds it, between the end of a lease and the next grant."""

    holders: int
    waiters: int
    holder: Holder | None  #: the one that was asked for


def parse_status(response: Response) -> Status:
    """What a W says."""
    index, holders, limit, waiters, held_ms, left_ms, _ = response.numbers
    identity, _, name = response.name.partition(" ")
    holder = Holder(name, identity, None if held_ms == 2**64 - 1 else held_ms / 1000, left_ms / 1000, holders, limit, waiters)
    return Status(holders, waiters, holder if index < holders else None)
