"""The connection pool, which routes requests to a ready server.

Waiting acquires use dedicated connections, a few per connection. All other requests share one connection. A request is
queued if no connection is available, and servers are dialed as long as anything is queued. After a failure the pool
backs off from that server and tries the next. A slow handshake is not aborted, because it would lose its place in the
server's TLS handshake queue. Instead the next server is dialed in parallel, and whichever is ready first is used.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Coroutine
from typing import Any

from . import _limits as limits
from ._arguments import Settings
from ._clock import timer_delay, now
from ._connection import Connection
from ._errors import Closed, Unavailable
from ._request import Failure, RetryPolicy, Request
from ._server_selection import Server, Servers, rng

_CLOSED = Failure(Closed, str(Closed()))


class Pool:
    def __init__(self, settings: Settings, loop: asyncio.AbstractEventLoop,
                 release_in_background: Callable[[bytes, int, int], None]) -> None:
        """`release_in_background` is called with the key, token and lease of a grant that no caller is waiting for."""
        self.settings, self.loop, self.release_in_background = settings, loop, release_in_background
        self.servers = Servers(settings.endpoints, loop)
        self.connections: list[Connection] = []
        # Whether the connections led to different cluster instances (as after a restore) when they were last compared.
        self.may_conflict = False
        self._shared: Connection | None = None
        # Both queues are dicts, which keep order and allow removal from the middle.
        self._immediate: dict[Request, None] = {}
        self._waiting: dict[Request, None] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._redial: asyncio.TimerHandle | None = None
        self._sweeper: asyncio.TimerHandle | None = None
        self._waits_not_before = -math.inf
        self._closed = False

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Starts a task that is cancelled when the pool closes."""
        task = self.loop.create_task(work, name="loquet")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def load(self) -> int:
        """Returns the number of requests that are queued or awaiting a response."""
        return len(self._immediate) + len(self._waiting) + sum(each.load for each in self.connections)

    async def close(self) -> None:
        self._closed = True
        self._fail_queued(_CLOSED, lambda request: True)
        for connection in list(self.connections):
            connection.close()
        for timer in (self._redial, self._sweeper):
            if timer:
                timer.cancel()
        await asyncio.sleep(0)  # Let callers see their failures, and let transports close their sockets.
        while self._tasks:
            for task in self._tasks:
                task.cancel()
            await asyncio.wait(self._tasks, timeout=limits.SWEEP)

    # Routing requests.

    def submit(self, request: Request) -> None:
        queue = self._waiting if request.waits else self._immediate
        if self._closed:
            request.fail(_CLOSED)
        elif not queue and (connection := self._find(request)):
            connection.send(request)
        else:
            request.queued_at = now()
            queue[request] = None
            if self.servers.all_deny(request.queued_at):
                self._fail_hopeless()
            self.dispatch()

    def withdraw(self, request: Request) -> None:
        """Stops waiting for `request`. If it is still queued, it fails and is never sent."""
        if request.connection:
            request.connection.abandon(request)
        elif request.is_open():
            del (self._waiting if request.waits else self._immediate)[request]
            request.fail(self.servers.explain())

    def _find(self, request: Request) -> Connection | None:
        if request.waits:
            return next((each for each in self.connections
                         if each.load < limits.WAITS_PER_CONNECTION and each.is_usable() and each is not self._shared), None)
        if not (self._shared and self._shared.is_usable()):
            if self._shared and self._shared.load:
                # Retire the old shared connection so that it gets no new requests. Otherwise waiting acquires could be
                # put on it while its earlier requests are still pending.
                self._shared.retire()
            self._shared = next((each for each in self.connections if not each.load and each.is_usable()), None)
        return self._shared

    def dispatch(self) -> None:
        """Sends queued requests on the available connections, and dials new connections for any that are left."""
        for queue in (self._immediate, self._waiting):
            while queue and (connection := self._find(request := next(iter(queue)))):
                del queue[request]
                connection.send(request)
        if self._immediate or self._waiting:
            if self._redial:
                self._redial.cancel()
            self._redial = self.loop.call_later(timer_delay(self._dial_next() - now()), self.dispatch)

    def queued_key(self) -> bytes | None:
        return next((request.key for queue in (self._immediate, self._waiting) for request in queue), None)

    def send_releases(self, connection: Connection) -> None:
        for request in [each for each in self._immediate if each.op == "R"]:
            del self._immediate[request]
            connection.send(request)

    def _fail_queued(self, failure: Failure, is_over: Callable[[Request], bool]) -> None:
        for queue in (self._immediate, self._waiting):
            for request in list(filter(is_over, queue)):
                del queue[request]
                request.fail(failure)

    def _fail_hopeless(self) -> None:
        """Fails the queued requests whose retry policy allows no further attempt."""
        def is_over(request: Request) -> bool:
            if request.policy is RetryPolicy.ONE_ROUND and request.queued_at <= round_began:
                return True
            return request.policy is not RetryPolicy.ENDLESS and self.servers.all_deny(request.queued_at)

        if self.settings.tls and self.settings.tls.refresh():
            for server in filter(Server.is_denied, self.servers.rotation):
                server.clear_failure()
        round_began = min(server.failed_at for server in self.servers.rotation)
        self._fail_queued(self.servers.explain(), is_over)

    # Choosing and dialing servers.

    def _works(self, server: Server) -> bool:
        return not server.failure and any(each.server is server and each.is_usable() for each in self.connections)

    def _dial_next(self) -> float:
        """Starts the dials that are due. Returns the time at which to call this method again."""
        time, again = now(), math.inf
        if not self._immediate and time < self._waits_not_before:
            return self._waits_not_before
        wanted = min(bool(self._immediate) + math.ceil(len(self._waiting) / limits.WAITS_PER_CONNECTION), limits.DIALS)
        for server in self.servers.rotation:
            if time < server.not_before:
                again = min(again, server.not_before)
                continue
            if not server.dials:
                server.dialed_at = time
            for _ in range(server.dials, wanted if self._works(server) else 1):
                self._start_dial(server)
            if time < server.dialed_at + limits.NEXT_SERVER:
                return server.dialed_at + limits.NEXT_SERVER
        return again

    def _start_dial(self, server: Server) -> None:
        def ended(_: object) -> None:
            server.dials -= 1
            self.dispatch()

        server.dials += 1
        self.spawn(self._dial(server)).add_done_callback(ended)

    async def _dial(self, server: Server) -> None:
        if self._closed:
            return
        if server.address:
            connection = Connection(self, server)
            self.connections.append(connection)
            await connection.open(server.address)
            self.sweep_soon()
        elif problem := await asyncio.shield(self.servers.look_up(server.endpoint)):
            self._fail_over(server, Failure(Unavailable, f"cannot resolve host '{server.endpoint.host}': {problem}"))

    def report_ready(self, connection: Connection) -> None:
        """Records that the server of `connection` is ready. Switches to that server if the preferred one is failing or slow."""
        connection.server.clear_failure()
        connection.server.dialed_at = now()
        first = self.servers.rotation[0]
        if not self._works(first) or (first.dials and now() >= first.dialed_at + limits.NEXT_SERVER):
            self.servers.rotate_to(connection.server)

    def report_failure(self, connection: Connection, failure: Failure) -> None:
        """Records that the server of `connection` failed or is not ready, and moves on to the next server.

        If the connection is still open, it is kept so that the server can report when it is ready again.
        """
        server = connection.server
        if connection.established:
            # Retire the other connections to this server. But if the client knows only one address, keep the ready ones.
            # That address may be a load balancer, so they may lead to other servers.
            is_only = len(self.servers.rotation) == 1
            for other in list(self.connections):
                if other is not connection and other.server is server and other.established and not (is_only and other.ready):
                    other.retire()
            if self.settings.tls and connection.load:
                self._waits_not_before = now() + rng.uniform(0, limits.RECONNECT_JITTER)
        if server.endpoint in self.servers.named:
            self.servers.look_up(server.endpoint)
        self._fail_over(server, failure)

    def _fail_over(self, server: Server, failure: Failure) -> None:
        server.fail(failure)
        if server is self.servers.rotation[0]:
            self.servers.rotate_to(server, 1)
        self._fail_hopeless()
        self.dispatch()

    # Periodic checks for unresponsive and spare connections. An idle client runs no timer.

    def sweep_soon(self) -> None:
        if not self._sweeper and not self._closed:
            self._sweeper = self.loop.call_later(limits.SWEEP, self._sweep)

    def _sweep(self) -> None:
        self._sweeper = None
        spares = 0
        for connection in list(self.connections):
            if connection.load:
                connection.watch(limits.PING_AFTER, limits.PING_TIMEOUT)
                self.sweep_soon()
            elif connection.established and connection is not self._shared:
                spares += connection.ready
                if (connection.ready and spares > limits.IDLE_MAX) or now() >= connection.silent_since + limits.IDLE:
                    connection.close()
                self.sweep_soon()
