"""Carries out the router's outputs: opens, flushes and closes transports, and resolves names."""

from __future__ import annotations

import _socket
import errno
import socket
import sys
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from .. import _limits as limits
from .._clock import now
from .._core.connection import Connection
from .._core.router import Router
from .._core.server_selection import Address, Endpoint
from .._credentials import Credentials
from . import forks, green, native
from .transport import Transport, error_text, host_argument

Post = Callable[[Callable[[], object]], None]  # Has a function called in the driver's next iteration; works from any thread.


class Wakeup(Protocol):
    def wake(self) -> None:
        ...

    def close(self) -> None:
        ...


class Network:
    """The real network. `loquet.testing` substitutes one in memory. Only `wait` may be called outside an iteration."""

    def __init__(self, router: Router, tls: Credentials | None, post: Post) -> None:
        self._router, self._tls, self._post = router, tls, post
        self._transports: dict[Connection, Transport] = {}
        self._by_descriptor: dict[int, Transport] = {}
        self.watched: tuple[tuple[int, int], ...] = ()  # (descriptor, events) pairs; replaced whenever they change
        self.before_close: Callable[[int], object] = bool  # called with each descriptor before it is closed
        self.start_thread: Callable[[Callable[[], object]], bool] = start_thread  # runs name lookups
        self.on_resolved: Callable[[Endpoint, list[Address], float], object] = lambda endpoint, addresses, seconds: None

    @staticmethod
    def numeric_address(endpoint: Endpoint) -> Address | None:
        try:
            return _addresses(_socket.getaddrinfo, host_argument(endpoint.host), endpoint.port, socket.AI_NUMERICHOST)[0]
        except (OSError, UnicodeError):
            return None

    def new_wakeup(self) -> Wakeup:
        return native.Wakeup()

    def wait(self, wakeup: Any, seconds: float, watch: bool) -> Sequence[tuple[int, int]]:
        """Waits for `wakeup`, and also for the connections if `watch` is set. The result is for `service`."""
        own = wakeup.descriptor
        ready = native.wait_for_descriptors(((own, native.READ), *self.watched) if watch else ((own, native.READ),), seconds)
        for descriptor, _ in ready:
            if descriptor == own:
                wakeup.clear()
        return ready

    def service(self, ready: Sequence[tuple[int, int]], interruptible: bool) -> None:
        for descriptor, _ in ready:
            if transport := self._by_descriptor.get(descriptor):
                transport.service(interruptible)

    def service_all(self, interruptible: bool) -> None:
        for transport in list(self._transports.values()):
            for _ in range(64):  # The bound keeps a flooding peer from blocking the iteration.
                if not transport.service(interruptible):
                    break

    def sync(self, interruptible: bool) -> None:
        """Carries out `Router.changed` and `Router.lookups`. A failure may make operations ready."""
        changed = self._router.changed
        while changed:
            for connection in list(changed):
                transport = self._transports.get(connection)
                if not transport and not connection.closed:
                    transport = self._open(connection, interruptible)
                if transport:
                    events = transport.events
                    if not connection.closed:
                        transport.flush(interruptible)
                    if connection.closed:
                        self._close(transport)
                    elif transport.events != events:
                        self.update_watched()
                can_flush_more = transport and connection.output and transport.events == native.READ
                if connection.closed or not can_flush_more:
                    del changed[connection]
        while self._router.lookups:
            self._look_up(self._router.lookups.popleft())

    def _open(self, connection: Connection, interruptible: bool) -> Transport | None:
        try:
            transport = self._transports[connection] = Transport(connection, self._tls)
        except OSError as error:
            native.reraise_if_injected(error)
            if error.errno in (errno.EMFILE, errno.ENFILE):
                connection.out_of_descriptors(error_text(error))
            else:
                connection.lost(error_text(error))
            return None
        self.update_watched()
        transport.connect()
        transport.service(interruptible)  # A connection to this machine is usually open already.
        return transport

    def _close(self, transport: Transport) -> None:
        self.before_close(transport.descriptor)
        transport.close()
        del self._transports[transport.connection]
        self.update_watched()

    def update_watched(self) -> None:
        self._by_descriptor = {each.descriptor: each for each in self._transports.values()}
        self.watched = tuple((each.descriptor, each.events) for each in self._transports.values())

    def disown(self) -> None:
        """Closes this process's descriptors without affecting the connections, which a parent process may still use."""
        for transport in list(self._transports.values()):
            transport.disown()

    def _look_up(self, endpoint: Endpoint) -> None:
        def resolve() -> None:
            began = now()
            try:
                addresses, problem = forks.guarded(forks.LOOKUP, _addresses, getaddrinfo, host, endpoint.port, 0), None
            except (OSError, UnicodeError) as error:
                addresses, problem = [], getattr(error, "strerror", None) or str(error)
                if isinstance(error, socket.gaierror) and error.errno == socket.EAI_AGAIN:
                    problem = "the DNS lookup timed out, or the name server failed"
            except BaseException as error:  # A test tool may have replaced the resolver. Without a result, no other lookup would start.
                addresses, problem = [], f"getaddrinfo raised {error!r:.200}"
                if native.thread_id() == caller and not isinstance(error, Exception):
                    raise
            self._post(lambda: self._router.resolved(endpoint, addresses, problem))
            if addresses:
                self.on_resolved(endpoint, addresses, now() - began)

        # Prefer the socket module's function, which applications may wrap. A green one cannot run in a native thread.
        getaddrinfo: Callable[..., Any] = _socket.getaddrinfo if green.library() or sys.is_finalizing() else socket.getaddrinfo
        host = host_argument(endpoint.host) if sys.is_finalizing() else endpoint.host
        caller = native.thread_id()
        if not self.start_thread(resolve):
            resolve()


def start_thread(function: Callable[[], object]) -> bool:
    """Starts a native daemon thread. Returns False if the process is out of threads or the interpreter is exiting."""
    if sys.is_finalizing():
        return False
    try:
        native.start_thread(function)
    except RuntimeError:
        return False
    return True


def _addresses(getaddrinfo: Callable[..., Any], host: str | bytes, port: int, flags: int) -> list[Address]:
    found = getaddrinfo(host, port, type=_socket.SOCK_STREAM, flags=flags)
    return list(dict.fromkeys((each[0], each[4]) for each in found[:limits.ADDRESSES_MAX]))
