"""Acquires two keys together."""

import loquet

with loquet.Client().lock_all(["accounts/b", "accounts/a"], wait=60) as locks:
    print("tokens:", locks.tokens)
