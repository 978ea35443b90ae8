"""Connects the real client to a fake server, without sockets."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from .._core.connection import Connection
from .._core.router import Router
from .._core.scheduler import Alarm
from .._core.server_selection import Address, Endpoint
from .._credentials import Credentials
from .._io import native
from .._io.network import Network, Post, Wakeup
from ._session import Session, State

_EXPIRY_INTERVAL = 0.02  # The server has no thread, so a client with waits or watches checks for expired holders.


class _Wakeup:
    def __init__(self) -> None:
        self.gate = native.closed_gate()

    def wake(self) -> None:
        native.open_gate(self.gate)

    def close(self) -> None:
        pass


class MemoryNetwork(Network):
    def __init__(self, router: Router, post: Post, state: State) -> None:
        super().__init__(router, None, post)
        self.state = state
        self._sessions: dict[Connection, Session] = {}
        self._expiry = Alarm(self._expire)

    def new_wakeup(self) -> Wakeup:
        return _Wakeup()

    def wait(self, wakeup: Any, seconds: float, watch: bool) -> Sequence[tuple[int, int]]:
        native.wait_at(wakeup.gate, seconds)
        return ()

    def service_all(self, interruptible: bool = False) -> None:
        for connection, session in list(self._sessions.items()):
            while session.output and not connection.closed:
                if data := session.output.popleft():
                    connection.input += data
                    connection.receive()
                else:
                    connection.lost(None)

    def sync(self, interruptible: bool) -> None:
        changed = self._router.changed
        while changed:
            connection, _ = changed.popitem()
            with self.state.mutex:
                if connection.closed:
                    if session := self._sessions.pop(connection, None):
                        session.close()
                elif connection in self._sessions:
                    self._sessions[connection].receive(bytes(connection.output))
                    connection.output.clear()
                elif self.state.available:
                    self._sessions[connection] = Session(self.state, lambda: self._post(self.service_all))
                    connection.connected()
                    connection.opened()
                else:
                    connection.lost("the test has made it unavailable")
        self._schedule_expiry()

    def forget_failures(self) -> None:
        """Ends the backoff, so that the server is usable as soon as it is available again."""
        for server in self._router.servers.rotation:
            server.clear_failure()
        self._router.dispatch()

    def _schedule_expiry(self) -> None:
        if self._expiry.when == float("inf") and any(session.waits or session.watches for session in self._sessions.values()):
            self._router.scheduler.set(self._expiry, self._router.scheduler.now + _EXPIRY_INTERVAL)

    def _expire(self) -> None:
        with self.state.mutex:
            for session in self._sessions.values():
                session.expire()
        self._schedule_expiry()


class MemoryNetworkFactory:
    def __init__(self, state: State) -> None:
        self._state = state

    def __call__(self, router: Router, tls: Credentials | None, post: Post) -> Network:
        return MemoryNetwork(router, post, self._state)

    def numeric_address(self, endpoint: Endpoint) -> Address:
        return 0, ()
