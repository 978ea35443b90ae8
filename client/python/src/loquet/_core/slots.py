"""The pool of an acquire. (The module `pool` has the connections.)"""

from __future__ import annotations

from typing import NamedTuple


class Slots(NamedTuple):
    size: int
    items: tuple[str, ...]  # empty if the pool is only a size
    digest: int

    def item(self, slot: int | None) -> str | None:
        return self.items[slot] if self.items and slot is not None else None
