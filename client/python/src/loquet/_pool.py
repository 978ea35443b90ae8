"""Gets requests to a server that can decide.

Acquires that wait have connections of their own, a few on each; all else shares one. A request that finds no connection is queued, and
servers are dialled while anything is queued. One that fails gets a pause, and the next is tried. One that is slow to greet is not dropped,
since a TLS handshake would lose its place: the next is dialled beside it, and the first to be ready is used.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Coroutine
from typing import Any

from . import _limits as limits
from ._arguments import Settings
from ._clock import nap, now
from ._connection import Connection
from ._errors import Closed, Unavailable
from ._request import Fault, Patience, Request
from ._servers import Server, Servers, chance

_CLOSED = Fault(Closed, str(Closed()))


class Pool:
    def __init__(self, settings: Settings, loop: asyncio.AbstractEventLoop, give_back: Callable[[bytes, int, int], None]) -> None:
        """`give_back` gets key, token and lease of a grant that nobody wants."""
        self.settings, self.loop, self.give_back = settings, loop, give_back
        self.servers = Servers(settings.endpoints, loop)
        self.connections: list[Connection] = []
        self.may_conflict = False  # the connections had different instance ids when the last id arrived
        self._common: Connection | None = None
        self._quick: dict[Request, None] = {}  # two queues that can be left from the middle
        self._waiting: dict[Request, None] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._redial: asyncio.TimerHandle | None = None
        self._sweeper: asyncio.TimerHandle | None = None
        self._waits_not_before = -math.inf
        self._closed = False

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """A task that ends with the pool, at the latest."""
        task = self.loop.create_task(work, name="loquet")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def load(self) -> int:
        """How many requests are queued, or sent and waited for."""
        return len(self._quick) + len(self._waiting) + sum(each.load for each in self.connections)

    async def close(self) -> None:
        self._closed = True
        self._fail_queued(_CLOSED, lambda request: True)
        for connection in list(self.connections):
            connection.close()
        for timer in (self._redial, self._sweeper):
            if timer:
                timer.cancel()
        await asyncio.sleep(0)  # callers take their faults, and transports close their sockets
        while self._tasks:
            for task in self._tasks:
                task.cancel()
            await asyncio.wait(self._tasks, timeout=limits.SWEEP)

    # Requests.

    def submit(self, request: Request) -> None:
        queue = self._waiting if request.waits else self._quick
        if self._closed:
            request.fail(_CLOSED)
        elif not queue and (connection := self._find(request)):
            connection.send(request)
        else:
            request.queued_at = now()
            queue[request] = None
            if self.servers.all_deny(request.queued_at):
                self._give_up()
            self.pump()

    def withdraw(self, request: Request) -> None:
        """Nobody waits for it any more. If it was not sent, it never will be."""
        if request.connection:
            request.connection.abandon(request)
        elif request.is_open():
            del (self._waiting if request.waits else self._quick)[request]
            request.fail(self.servers.explain())

    def _find(self, request: Request) -> Connection | None:
        if request.waits:
            return next((each for each in self.connections if each.load < limits.WAITS and each.is_usable() and each is not self._common),
                        None)
        if not (self._common and self._common.is_usable()):
            if self._common and self._common.load:
                self._common.retire()  # or waits might join what is open there
            self._common = next((each for each in self.connections if not each.load and each.is_usable()), None)
        return self._common

    def pump(self) -> None:
        """Sends what can be sent, and dials for the rest."""
        for queue in (self._quick, self._waiting):
            while queue and (connection := self._find(request := next(iter(queue)))):
                del queue[request]
                connection.send(request)
        if self._quick or self._waiting:
            if self._redial:
                self._redial.cancel()
            self._redial = self.loop.call_later(nap(self._dial_next() - now()), self.pump)

    def queued_key(self) -> bytes | None:
        return next((request.key for queue in (self._quick, self._waiting) for request in queue), None)

    def send_releases(self, connection: Connection) -> None:
        for request in [each for each in self._quick if each.op == "R"]:
            del self._quick[request]
            connection.send(request)

    def _fail_queued(self, fault: Fault, is_over: Callable[[Request], bool]) -> None:
        for queue in (self._quick, self._waiting):
            for request in list(filter(is_over, queue)):
                del queue[request]
                request.fail(fault)

    def _give_up(self) -> None:
        """Ends the queued requests whose patience is used up."""
        def is_over(request: Request) -> bool:
            if request.patience is Patience.ONE_ROUND and request.queued_at <= round_began:
                return True
            return request.patience is not Patience.ENDLESS and self.servers.all_deny(request.queued_at)

        if self.settings.tls and self.settings.tls.refresh():
            for server in filter(Server.is_denied, self.servers.ring):
                server.forgive()
        round_began = min(server.failed_at for server in self.servers.ring)
        self._fail_queued(self.servers.explain(), is_over)

    # Servers.

    def _works(self, server: Server) -> bool:
        return not server.fault and any(each.server is server and each.is_usable() for each in self.connections)

    def _dial_next(self) -> float:
        """Returns when to look again."""
        time, again = now(), math.inf
        if not self._quick and time < self._waits_not_before:
            return self._waits_not_before
        wanted = min(bool(self._quick) + math.ceil(len(self._waiting) / limits.WAITS), limits.DIALS)
        for server in self.servers.ring:
            if time < server.not_before:
                again = min(again, server.not_before)
                continue
            if not server.dials:
                server.dialled_at = time
            for _ in range(server.dials, wanted if self._works(server) else 1):
                self._start_dial(server)
            if time < server.dialled_at + limits.NEXT_SERVER:
                return server.dialled_at + limits.NEXT_SERVER
        return again

    def _start_dial(self, server: Server) -> None:
        def ended(_: object) -> None:
            server.dials -= 1
            self.pump()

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
        elif trouble := await asyncio.shield(self.servers.look_up(server.endpoint)):
            self._leave(server, Fault(Unavailable, f"no address for host '{server.endpoint.host}': {trouble}"))

    def welcome(self, connection: Connection) -> None:
        """Its server says that it can decide."""
        connection.server.forgive()
        connection.server.dialled_at = now()
        first = self.servers.ring[0]
        if not self._works(first) or (first.dials and now() >= first.dialled_at + limits.NEXT_SERVER):
            self.servers.turn(connection.server)

    def blame(self, connection: Connection, fault: Fault) -> None:
        """Its server failed, or can't decide. A connection that is still open stays, to hear when it can again."""
        server = connection.server
        if connection.greeted:
            is_only = len(self.servers.ring) == 1  # then there may be several servers behind the address
            for other in list(self.connections):
                if other is not connection and other.server is server and other.greeted and not (is_only and other.ready):
                    other.retire()
            if self.settings.tls and connection.load:
                self._waits_not_before = now() + chance.uniform(0, limits.STAMPEDE)
        if server.endpoint in self.servers.named:
            self.servers.look_up(server.endpoint)
        self._leave(server, fault)

    def _leave(self, server: Server, fault: Fault) -> None:
        server.fail(fault)
        if server is self.servers.ring[0]:
            self.servers.turn(server, 1)
        self._give_up()
        self.pump()

    # Silent and spare connections. A client that is not used has no timer.

    def sweep_soon(self) -> None:
        if not self._sweeper and not self._closed:
            self._sweeper = self.loop.call_later(limits.SWEEP, self._sweep)

    def _sweep(self) -> None:
        self._sweeper = None
        spares = 0
        for connection in list(self.connections):
            if connection.load:
                connection.watch(limits.PING_AFTER, limits.PING_PATIENCE)
                self.sweep_soon()
            elif connection.greeted and connection is not self._common:
                spares += connection.ready
                if (connection.ready and spares > limits.IDLE_MAX) or now() >= connection.heard_at + limits.IDLE:
                    connection.close()
                self.sweep_soon()
