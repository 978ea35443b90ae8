"""Validates a pool, and computes the digest by which the server compares pools (docs/internals/protocol.md, "Pools")."""

from __future__ import annotations

import functools
import itertools
import re
from collections.abc import Iterable
from typing import Union

from ._arguments import SHARED, checked_int
from ._core.pool import Pool
from ._errors import Invalid
from ._wire import COUNT_MAX, ITEM_MAX, LIST_ITEMS_MAX, LIST_BYTES_MAX

Items = Union[Iterable[str], int, None]

_SIZE_MAX = 65535
_FORBIDDEN = re.compile(r"[\x00-\x1f\x7f-\x9f\ud800-\udfff]")  # control characters, and what UTF-8 cannot encode


def limit_and_pool(limit: int | None, pool: Items, count: int | None = None) -> tuple[int, Pool | None]:
    """Validates the `limit`, `pool` and `count` of an acquire."""
    if pool is None:
        if count is not None:
            raise Invalid("count needs a pool: pass a list of items or a size as pool")
        return 1 if limit is None else checked_int("limit", limit, 1, SHARED), None
    items = () if isinstance(pool, int) else _items_of(pool)
    size = checked_int("the size of a pool", pool, 1, _SIZE_MAX) if isinstance(pool, int) else len(items)
    try:
        digest, encoded = digest_and_list(size, items)
    except TypeError:  # The cache cannot hash an item, so that is no str. This raises a better error.
        digest, encoded = digest_and_list.__wrapped__(size, items)
    if limit is not None and (checked_int("limit", limit, 1, SHARED) != size or limit == SHARED):
        raise Invalid(f"a pool of {size} sets the limit to {size}: remove limit={limit}")
    wanted = 1 if count is None else checked_int("count", count, 1, min(size, COUNT_MAX))
    return size, Pool(size, items, digest, encoded, wanted)


def frozen(limit: int | None, pool: Items, count: int | None) -> Items:
    """Validates the arguments of a decorator. Returns a pool for all its calls, since an iterator can be read only once."""
    _, checked = limit_and_pool(limit, pool, count)
    return (checked.items or checked.size) if checked else None


def _items_of(pool: Iterable[str]) -> tuple[str, ...]:
    if isinstance(pool, str):
        hint = "pass a size as an int" if pool.strip().isdecimal() else "write ['a', 'b'] instead of 'a,b'"
        raise Invalid(f"pool must be a list of str or an int, not the str {pool!r:.80}: {hint}")
    if isinstance(pool, (set, frozenset)):
        raise Invalid("pool must be a list, not a set, because all clients must have the items in the same order: use sorted()")
    if isinstance(pool, (bytes, bytearray)) or not isinstance(pool, Iterable):
        raise Invalid(f"pool must be a list of str or an int, not {pool!r:.80}")
    items = tuple(pool if isinstance(pool, (list, tuple)) else itertools.islice(pool, _SIZE_MAX + 1))
    if not 0 < len(items) <= _SIZE_MAX:
        raise Invalid(f"a pool must have 1 to {_SIZE_MAX} items")
    return items


@functools.lru_cache(maxsize=64)  # Validating and hashing a long list in Python takes much longer than an acquire.
def digest_and_list(size: int, items: tuple[str, ...]) -> tuple[int, bytes]:
    """Returns the `pool` and `list` of a POOL request. Raises Invalid for an item that is malformed or repeated."""
    seen: set[str] = set()
    for index, item in enumerate(items):
        if not isinstance(item, str):
            hint = "; for numbered slots, pass the size of the pool" if isinstance(item, int) else ""
            raise Invalid(f"a pool item must be a str, not {item!r:.80}{hint}")
        if _FORBIDDEN.search(item) or not 0 < len(item.encode()) <= ITEM_MAX:
            raise Invalid(f"pool[{index}] must be 1 to {ITEM_MAX} bytes of UTF-8 without control characters, not {item!r:.80}")
        if item in seen:
            raise Invalid(f"the pool has the item {item!r:.80} twice")
        seen.add(item)
    encoded = b"".join(item.encode() + b"\n" for item in items)
    digest = 0xCBF29CE484222325  # FNV-1a
    for byte in size.to_bytes(2, "big") + encoded:
        digest = (digest ^ byte) * 0x100000001B3 & 0xFFFFFFFFFFFFFFFF
    return digest or 1, encoded if size <= LIST_ITEMS_MAX and len(encoded) <= LIST_BYTES_MAX else b""
