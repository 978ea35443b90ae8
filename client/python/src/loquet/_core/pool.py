"""The validated pool of an acquire (docs/internals/protocol.md, "Pools")."""

from __future__ import annotations

from typing import NamedTuple


class Pool(NamedTuple):
    size: int
    items: tuple[str, ...]  # empty if the pool is only a size
    digest: int
    encoded: bytes  # the `list` of a POOL request; empty if there are no items, or more than a server keeps
    wanted: int  # the count

    def items_of(self, slots: tuple[int, ...]) -> tuple[str, ...]:
        return tuple(self.items[slot] for slot in slots) if self.items else ()
