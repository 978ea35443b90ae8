"""Moves waiting claims and releases away from a server that is frozen or cut off (the "ping while you wait" rule).

    pinged each second --no pong, or not ready--> in doubt --another connection is ready--> closed
             ^                                       |
             +---------------recovers----------------+

The router dials while any connection is in doubt. Closing one makes its attempts unknown, and their calls supersede them.
With several addresses, a new claim or a release also causes one early ping, with a shorter timeout, unless some input
arrives first. A release moves only to another server, and its connection stays open for other pending requests.
One timer serves all connections, so that a short wait costs no timer.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

from .. import _limits as limits
from .._errors import Unknown
from .refusals import NOT_READY
from .request import Failure
from .scheduler import Timer
from .server_selection import Server

if TYPE_CHECKING:
    from .connection import Connection
    from .router import Router


class WaitMonitor(Timer):
    def __init__(self, router: Router) -> None:
        self._router, self._scheduler = router, router.scheduler
        self.doubted: dict[Connection, float] = {}  # since when each connection has been in doubt

    def check_in(self, seconds: float) -> None:
        if (when := self._scheduler.now + seconds) < self.when:
            self._scheduler.set(self, when)

    def review_doubts(self) -> None:
        """Reports an event that may end a doubt: input, a closed connection, or a request that is no longer awaited."""
        if self.doubted:
            self.check_in(0)

    def suspect(self, server: Server) -> None:
        """Sends nothing more on the connections to `server` until they respond to a ping, and dials the others first."""
        for connection in self._router.connections:
            if connection.server is server and connection.usable:
                connection.distrust()
        if server is self._router.servers.rotation[0]:
            self._router.servers.rotate_to(server, 1)

    def suspect_silent(self) -> None:
        """Keeps a hedge off the silent connections until they respond to a ping. They may have died with the one that it leaves."""
        for connection in self._router.connections:
            if connection.usable and self._scheduler.now - connection.received_at >= limits.RESPONSE_TIMEOUT_MIN - limits.EPSILON:
                connection.distrust()

    def fire(self) -> None:
        now, running = self._scheduler.now, self._scheduler.running
        before, self.doubted, soonest = self.doubted, {}, inf
        for connection in list(self._router.connections):
            soonest = min(soonest, self._ping_early(connection))
            if connection.has_waiting_claim():
                # The server counts a client's silence in real time, but only running time counts against the server.
                if now >= connection.written_at + limits.WAIT_PING_AFTER - limits.EPSILON:
                    connection.ping(again=True)
                soonest = min(soonest, connection.written_at + limits.WAIT_PING_AFTER - now)
                left = connection.doubtful_at() - running
            else:
                left = connection.unresponsive_at() - running if connection.pending_releases() else inf
            if left > limits.EPSILON:
                soonest = min(soonest, left)
            else:
                self.doubted[connection] = before.get(connection, now)
                if connection not in before:
                    self._start_race(connection)
        self.check_in(max(soonest, limits.WAIT_CHECK_MIN))
        if before or self.doubted:
            self._replace_doubted()
            self._router.dispatch()

    def _ping_early(self, connection: Connection) -> float:
        """Sends the early ping if it is due. Returns how long it is until then, or infinity if there is none to send."""
        if (left := connection.early_ping_at - self._scheduler.running) > limits.EPSILON:
            return left
        connection.ping()
        return inf

    def _start_race(self, doubted: Connection) -> None:
        self.suspect(doubted.server)
        self._router.look_up(doubted.server.endpoint)
        for connection in self._router.connections:
            if connection.usable:
                connection.ping()

    def _replace_doubted(self) -> None:
        for connection, since in list(self.doubted.items()):
            winner = next((each for each in self._router.connections
                           if each.usable and each.received_at >= since and each not in self.doubted), None)
            if not winner:
                continue
            del self.doubted[connection]
            text = "did not respond to a ping" if connection.ready else NOT_READY
            failure = Failure(Unknown, connection.describe(text))
            if connection.has_waiting_claim():
                if winner.server is connection.server:  # Only the connection has failed, not its address.
                    connection.close(failure)
                else:
                    connection.fail(text)
            elif winner.server is connection.server:
                connection.early_ping_at = inf  # The server works, so the race ends and the releases keep their usual timeout.
            else:
                self._move_releases(connection, failure)

    def _move_releases(self, connection: Connection, failure: Failure) -> None:
        for request in connection.pending_releases():
            connection.abandon(request)
            request.fail(failure)
        if not connection.retired:
            connection.retire()
            self._router.report_failure(connection, failure)
