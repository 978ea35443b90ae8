"""A lock server in memory, for the unit tests of applications.

    with FakeServer() as server:
        client = server.client()  # a real loquet.Client
        with server.hold("nightly"):
            assert client.try_lock("nightly") is None
"""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import dataclass
from math import inf
from typing import TypeVar
from unittest import mock

from .. import _wire as wire
from .._arguments import Seconds, Settings, Value, key_of, milliseconds, value_of
from .._asyncio_client import AsyncClient
from .._blocking_client import Client
from .._blocking_lock import LossListener
from .._client import BaseClient
from .._clock import now
from .._core.lease import NOT_HELD, Lease
from .._core.operations import Close
from .._core.pool import Pool
from .._errors import Busy, Held, Invalid, LoquetError, PoolMismatch, Unknown
from .._holder import quoted
from .._io.aio import AsyncDriver
from .._io.driver import Driver, drivers
from .._pool_arguments import Items, limit_and_pool
from .._reporter import OnEvent
from ._network import MemoryNetwork, MemoryNetworkFactory
from ._session import LOST_RESPONSE, State
from ._table import Acquisition, FakePool

__all__ = ["FakeServer", "FakeHolder", "Hold"]

C = TypeVar("C", bound=BaseClient)


@dataclass(frozen=True)
class FakeHolder:
    name: str
    token: int
    limit: int
    value: bytes = b""
    slot: int | None = None
    slots: tuple[int, ...] = ()


class Hold:
    """A lock that a simulated other client holds, with `token`, `slots`, `items`, `slot` and `item`. `with` releases it on exit."""

    def __init__(self, state: State, key: bytes, acquisition: Acquisition, pool: Pool | None) -> None:
        self._state, self._key, self._acquisition = state, key, acquisition
        self.token, self.slots = acquisition.token, acquisition.slots
        self.items = pool.items_of(self.slots) if pool else ()
        self.slot, self.item = next(iter(self.slots), None), next(iter(self.items), None)

    def release(self) -> None:
        with self._state.mutex:
            self._state.table.remove(self._key, [self._acquisition], now())

    def __enter__(self) -> Hold:
        return self

    def __exit__(self, *exception: object) -> None:
        self.release()


class FakeServer:
    """Serves real clients with FIFO queues, limits, pools, tokens, leases, claims, values, watches, token checks and scheduled jobs.

    It is thread-safe and uses no socket. Leases and waits count real time, even while a test freezes the clock.
    `expire` ends a lease early.
    """

    def __init__(self, *, max_lease: Seconds = 3600) -> None:
        self._state = State(milliseconds("max_lease", max_lease, 1) / 1000)
        self._cleanup = ExitStack()

    def client(self, *, name: str | None = None, on_event: OnEvent = None) -> Client:
        """Returns a new client of this server, which `close` closes."""
        client = self._connect(Client("fake", name=name, tls=False, on_event=on_event))
        self._cleanup.callback(client.close)
        return client

    def async_client(self, *, name: str | None = None, on_event: OnEvent = None) -> AsyncClient:
        return self._connect(AsyncClient("fake", name=name, tls=False, on_event=on_event))

    def attach(self, client: Client | AsyncClient) -> None:
        """Makes an existing client, and the functions that it has decorated, use this server until `close`.

        The client keeps its name and its hook. It starts open and without locks, and gets its earlier state back afterward.
        """
        settings = Settings("fake", client._settings._name, False, (None, None, None))
        state = {"_settings": settings, "_network": MemoryNetworkFactory(self._state), "_drivers": {}, "_driver": None, "_closed": False,
                 "_scheduled_calls": {}}
        for name, value in state.items():
            self._cleanup.enter_context(mock.patch.object(client, name, value, create=True))
        self._cleanup.callback(_close_attached, client)

    def hold(self, key: str, *, name: str = "other", limit: int | None = None, pool: Items = None, count: int | None = None,
             lease: Seconds | None = None, value: Value | None = None) -> Hold:
        """Acquires the key as another client, or raises Held or PoolMismatch. Without `lease`, the lock lasts until it is released."""
        data, seconds = key_of(key), inf if lease is None else milliseconds("lease", lease, 0) / 1000
        limit, checked = limit_and_pool(limit, pool, count)
        acquisition = Acquisition(name, limit, seconds, bool, value_of(value))
        if checked:
            acquisition.pool = FakePool(checked.digest, None if checked.items and not checked.encoded else checked.items)
            acquisition.count = checked.wanted
        with self._state.mutex:
            if not self._state.table.entry(data, now()).accepts(acquisition.pool):
                error: LoquetError = PoolMismatch(f"cannot hold {quoted(data)}: other clients use a different pool")
            elif self._state.table.acquire(data, acquisition, False, now()):
                return Hold(self._state, data, acquisition, checked)
            else:
                error = Held(f"cannot hold {quoted(data)}: it is already held")
        error.key = key
        raise error

    def force_release(self, key: str) -> int:
        """Takes the key from all its holders, and returns their number. Their locks are lost when this method returns."""
        data = key_of(key)
        with self._state.mutex:
            acquisitions = list(self._state.table.entry(data, now()).holders)
            tokens = {each.token for each in acquisitions}
            lost = [(driver, lease) for driver in self._drivers() for lease in list(driver.core.leases.get(data, ()))
                    if lease.token in tokens]
            for _, lease in lost:  # The old holders must stop before the next waiter starts.
                lease.loss = lease.loss or NOT_HELD
            self._state.table.remove(data, acquisitions, now(), forced=True)
        for driver, lease in lost:
            _announce_loss(driver, lease)
        return len(acquisitions)

    def expire(self, key: str) -> int:
        """Ends the leases of all holders of the key. Clients cannot tell this from `force_release`."""
        return self.force_release(key)

    def forget(self, key: str) -> bool:
        """Deletes the record of a scheduled job, so that its next call runs it. Returns False if there was none."""
        with self._state.mutex:
            return self._state.runs.forget(key_of(key))

    def set_available(self, available: bool) -> None:
        """Starts or ends an outage. Locks outlast it if their leases do."""
        with self._state.mutex:
            self._state.available = available
            for session in [] if available else list(self._state.sessions):
                session.close(wire.E_STOPPING)
        for driver in self._drivers() if available else []:
            assert isinstance(driver.network, MemoryNetwork)
            driver.post(driver.network.forget_failures)

    def fail_next_acquire(self, error: type[Busy] | type[Unknown]) -> None:
        """Makes the next acquire raise Busy or Unknown, without a grant. Unknown breaks the acquire's connection."""
        if error not in (Busy, Unknown):
            raise Invalid(f"error must be loquet.Busy or loquet.Unknown, not {error!r:.80}")
        self._state.faults.append(error)

    def lose_next_response(self) -> None:
        """Executes the next acquire, and breaks its connection in place of the response.

        As with a real server, a waiting call continues, and one without a wait raises Unknown and abandons its attempt.
        """
        self._state.faults.append(LOST_RESPONSE)

    def holders(self, key: str) -> list[FakeHolder]:
        """Returns the holders of the key, oldest first."""
        with self._state.mutex:
            acquisitions = self._state.table.entry(key_of(key), now()).holders
            return [FakeHolder(each.name, each.token, each.limit, each.value, min(each.slots, default=None), each.slots)
                    for each in acquisitions]

    def waiters(self, key: str) -> int:
        """Returns the number of waiters for the key."""
        with self._state.mutex:
            return len(self._state.table.entry(key_of(key), now()).waiters)

    def watches(self, key: str) -> int:
        """Returns the number of watches on the key: those of observers, and those of holders after their first second."""
        with self._state.mutex:
            return sum(len(session.watches.get(key_of(key), ())) for session in self._state.sessions)

    def close(self) -> None:
        """Closes the blocking clients, which ends their threads, and detaches the attached ones."""
        self._cleanup.close()

    def __enter__(self) -> FakeServer:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _connect(self, client: C) -> C:
        client._network = MemoryNetworkFactory(self._state)
        return client

    def _drivers(self) -> list[Driver]:
        return [each for each in drivers.members() if isinstance(each.network, MemoryNetwork) and each.network.state is self._state]


def _close_attached(client: Client | AsyncClient) -> None:
    if isinstance(client, Client):
        client.close()
    elif driver := client._driver:
        driver.run(Close(driver.core).start)


def _announce_loss(driver: Driver, lease: Lease) -> None:
    listener = (lease.group or lease).holder
    if isinstance(driver, AsyncDriver):
        driver.run(lease.fire)
        if driver.is_current():
            driver.deliver_events()
    else:
        driver.post(lease.fire)
        driver.catch_up()
        driver.deliver_events()
        if isinstance(listener, LossListener):
            listener.event().set()
