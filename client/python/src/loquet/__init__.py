"""Client for Loquet, a distributed lock service with leases and fencing tokens.

    client = loquet.Client("10.0.0.1,10.0.0.2,10.0.0.3")
    with client.lock("nightly", wait=10, lease=30) as lock:
        work(lock.token)

Use `Client` with threads and `AsyncClient` with asyncio.
"""

# Module layout: _blocking_client and _asyncio_client are the public interfaces. Both call _lock_operations, which runs in an
# event loop and acquires locks. _lease tracks and renews each lock. Requests go through _pool, which chooses a server,
# to a _connection, which encodes them with _wire.

from ._arguments import SHARED
from ._errors import Busy, Closed, Denied, Held, Invalid, LoquetError, Lost, Unavailable, Unknown
from ._holder import Holder, Status
from ._lock import BaseLock, current_lock
from ._asyncio_client import AsyncClient, AsyncLock
from ._blocking_client import Client, Lock

__version__ = "0.2.0"
__all__ = [
    "Client", "Lock", "AsyncClient", "AsyncLock", "BaseLock", "Holder", "Status", "SHARED", "current_lock",
    "LoquetError", "Held", "Busy", "Unavailable", "Unknown", "Lost", "Denied", "Invalid", "Closed",
]

for _error in (LoquetError, *LoquetError.__subclasses__()):
    _error.__module__ = __name__  # so that tracebacks show the public name, such as loquet.Held
