"""Locks with leases and fencing tokens, from Loquet servers.

    client = loquet.Client("10.0.0.1,10.0.0.2,10.0.0.3")
    with client.lock("nightly", wait=10, lease=30) as lock:
        work(lock.token)

`Client` is for threads, `AsyncClient` for asyncio.
"""

# From the top: _threads and _tasks are two faces of one _engine, which runs in an event loop. It takes locks, and a _lease keeps each.
# Their requests go through the _pool, which chooses servers, to a _connection, which speaks the _wire format.

from ._arguments import SHARED
from ._errors import Busy, Closed, Denied, Held, Invalid, LoquetError, Lost, Unavailable, Unknown
from ._holder import Holder, Status
from ._lock import BaseLock, current_lock
from ._tasks import AsyncClient, AsyncLock
from ._threads import Client, Lock

__version__ = "0.2.0"
__all__ = [
    "Client", "Lock", "AsyncClient", "AsyncLock", "BaseLock", "Holder", "Status", "SHARED", "current_lock",
    "LoquetError", "Held", "Busy", "Unavailable", "Unknown", "Lost", "Denied", "Invalid", "Closed",
]

for _error in (LoquetError, *LoquetError.__subclasses__()):
    _error.__module__ = __name__  # tracebacks show the name by which it is caught
