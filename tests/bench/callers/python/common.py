"""What the two Python programs share."""

import gc
import os

AT = os.environ["CALLERS_AT"] or None
DAY = 86400

kept: list[dict] = []


def require_hiredis() -> None:
    """Without it, redis-py would silently use its slower parser."""
    import redis.utils

    if not redis.utils.HIREDIS_AVAILABLE:
        raise RuntimeError("redis-py cannot load hiredis: delete build/callers/python, and measure again")


def age(objects: int) -> None:
    gc.collect()
    for n in range(objects):
        record = {"id": n, "tags": [str(n)]}
        if n % 10 == 0:
            kept.append(record)
    gc.collect()
