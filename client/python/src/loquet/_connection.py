"""One connection to a server: performs the handshake, matches responses to requests, and fails pending requests on close."""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import socket
import ssl
from typing import TYPE_CHECKING, cast

from . import _limits as limits
from . import _wire as wire
from ._clock import now
from ._errors import Denied, Invalid, Unavailable, Unknown
from ._holder import printable, quoted
from ._instance_conflict import INSTANCE_CONFLICT, conflict
from ._request import Failure, RetryPolicy, Request
from ._server_selection import Address, Server
from ._tls import refusal

if TYPE_CHECKING:
    from ._pool import Pool

_REQUEST_OPS_BY_RESPONSE = {"A": "AS", "T": "AS", "B": "AS", "R": "R", "K": "KLX", "X": "X", "N": "RKLX", "W": "W"}
_REASONS = {wire.F_NO_LEADER: "has no leader", wire.F_STOPPING: "is stopping",
            wire.F_QUARANTINE: "reports that the cluster is in quarantine: "
                               "locks granted before its restore or restart may still be held"}
_CLOSE_REASONS = {wire.E_STOPPING: "is stopping", wire.E_NO_LEADER: "has no leader",
                  wire.E_CERTIFICATE: "no longer accepts the certificate of this connection",
                  wire.E_CONNECTION_QUOTA: "closed the connection: "
                                           "this client's identity has reached its connection quota (connection_quota)"}
# These keepalive settings detect an unreachable host within 15 s.
_TCP_OPTIONS = {"TCP_NODELAY": 1, "TCP_KEEPIDLE": 5, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 2, "TCP_USER_TIMEOUT": 15000}


def _error_text(error: BaseException) -> str:
    if isinstance(error, OSError) and error.errno and not isinstance(error, ssl.SSLError):
        return os.strerror(error.errno)
    return str(error) or "connection closed"


class Connection(asyncio.Protocol):
    def __init__(self, pool: Pool, server: Server) -> None:
        self._pool, self.server = pool, server
        self.socket: socket.socket | None = None
        self._transport: asyncio.Transport | None = None
        self._settled = asyncio.Event()  # set when the handshake completes or the connection closes
        self._input = b""
        self._output: list[bytes] = []
        # Pending requests, oldest first, indexed by the number (such as an owner or token) and key that a response echoes.
        self._sent: dict[tuple[int, bytes], list[Request]] = {}
        self._identity: str | None = None
        self._pinged_at = math.inf
        self.silent_since = now()  # when data last arrived, or when the connection last went from idle to busy
        self.received_at = -math.inf
        self.instance = 0  # the cluster's instance ID; 0 if absent or not yet known
        self._level = 0
        self._querying_reason = False  # True while the handshake waits for the server to say why it is not ready.
        self.load = 0  # the number of sent requests that a caller is still waiting for
        self.established = False
        # Whether the server replied to the probe with INFO. If so, it is 0.2.0 or later and supports FAILED (F), shared
        # acquires (S), long renewals (L) and holder queries (W).
        self.has_info = False
        self.ready = True  # Whether the server reports that it can commit requests.
        self.retired = False  # A retired connection accepts no new requests, and closes after the last response.
        self.closed = False

    def is_usable(self) -> bool:
        return self.established and self.ready and not self.retired

    def describe(self, text: str) -> str:
        return f"{self.server.endpoint} {text}"

    # Opening and closing.

    async def open(self, address: Address) -> None:
        """Connects and performs the handshake. Returns when the server has replied to the probe or the connection is closed."""
        loop, tls = self._pool.loop, self._pool.settings.tls
        try:
            self.socket = socket.socket(address[0])
            self.socket.setblocking(False)
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            for option, value in _TCP_OPTIONS.items():
                with contextlib.suppress(AttributeError, OSError):  # Some platforms lack some of these options.
                    self.socket.setsockopt(socket.IPPROTO_TCP, getattr(socket, option), value)
            await asyncio.wait_for(loop.sock_connect(self.socket, address[1]), limits.DIAL)
            if tls:
                tls.refresh()
                self._identity = tls.name
                await loop.create_connection(lambda: self, sock=self.socket, ssl=tls.context, ssl_handshake_timeout=limits.HANDSHAKE,
                                             server_hostname=self.server.endpoint.host.partition("%")[0].rstrip("."))
            else:
                await loop.create_connection(lambda: self, sock=self.socket)
            await asyncio.wait_for(self._settled.wait(), limits.HANDSHAKE if tls else limits.PING_TIMEOUT)
        except asyncio.TimeoutError:
            if not self.established:
                self.fail("did not respond in time")
        except OSError as error:
            self.connection_lost(error)
        finally:
            if not self.established:
                self.close()
            if self.socket and not self._transport:
                self.socket.close()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        if self.closed:
            self._transport.abort()
        else:
            self.write(wire.encode("P", b"", wire.PROBE_3) + wire.encode("P", b"", wire.PROBE))

    def eof_received(self) -> None:
        self.connection_lost(None)

    def connection_lost(self, exc: Exception | None) -> None:
        if self.established and self.ready and not self._pool.load():
            self.close()  # Losing an idle connection does not mean that the server has failed.
        elif not self.established and (text := refusal(exc)):
            self._end(Failure(Denied, self.describe(text), reached=True))
        elif exc is None:
            self.fail("closed the connection")
        else:
            self.fail(f"{'dropped the connection' if self.established else 'is unreachable'}: {_error_text(exc)}")

    def fail(self, text: str) -> None:
        """Closes the connection and marks its server as failed. Pending requests fail with Unknown, as they may have been executed."""
        self._end(Failure(Unknown, self.describe(text)))

    def _end(self, failure: Failure) -> None:
        if not self.closed:
            was_retired = self.retired
            self.close(failure)
            if not was_retired:
                self._pool.report_failure(self, failure)

    def close(self, failure: Failure = Failure(Unknown, "the client was closed before a response arrived")) -> None:
        if self.closed:
            return
        self.closed = self.retired = True
        self._pool.connections.remove(self)
        self._settled.set()
        if self._transport:
            self._transport.abort()
        for requests in self._sent.values():
            for request in requests:
                request.fail(failure)
        self._sent.clear()

    def retire(self) -> None:
        self.retired = True
        if not self.load:
            self.close()

    def watch(self, silence: float, timeout: float) -> None:
        """Pings the server after `silence` seconds without data, and fails the connection if no reply arrives within `timeout`."""
        if now() >= self._pinged_at + timeout:
            self.fail("did not respond to a ping")
        elif self._pinged_at == math.inf and now() >= self.silent_since + silence:
            self._pinged_at = now()
            self.write(wire.encode("P", b"", 1))

    # Sending requests.

    def send(self, request: Request) -> None:
        time = now()
        if time >= request.deadline:
            request.fail(self._pool.servers.explain())
        elif request.op in "SLW" and not self.has_info:
            request.fail(Failure(Invalid, self.describe("is too old: shared locks, holder queries, fractional leases "
                                                        "and times above 255 s require Loquet 0.2.0")))
        elif request.op in "AS" and self._pool.may_conflict and conflict(self._pool.connections):
            request.fail(INSTANCE_CONFLICT)
        else:
            if request.extend_ms is not None and self._level >= 3:
                request.op, request.lease_ms = "X", request.extend_ms
            if not self.load:
                self.silent_since = time
            self.load += 1
            request.connection, request.sent_at = self, time
            self._sent.setdefault((request.number, request.key), []).append(request)
            self.write(request.frame())
            self._pool.sweep_soon()

    def write(self, frame: bytes) -> None:
        """Writes a frame immediately if at most one request is pending; otherwise batches frames until the next event
        loop iteration.
        """
        self._output.append(frame)
        if self.load <= 1:
            self._flush()
        elif len(self._output) == 1:
            self._pool.loop.call_soon(self._flush)

    def _flush(self) -> None:
        if self._transport and not self.closed:
            self._transport.write(b"".join(self._output))
        self._output.clear()

    def abandon(self, request: Request) -> None:
        """Stops waiting for the response to `request`. A late response is still matched to the request."""
        if request.is_open() and not request.abandoned:
            request.abandoned = True
            self.load -= 1
            if self.retired:
                self.retire()

    # Handling responses.

    def data_received(self, data: bytes) -> None:
        self.silent_since, self._pinged_at = now(), math.inf
        self.received_at = self.silent_since
        data, at = self._input + data, 0
        try:
            while not self.closed and (found := wire.decode(data, at)):
                response, at = found
                if response.op in "PIE":
                    self._handle_notification(response)
                elif response.op == "D":
                    self.instance = response.numbers[0]
                    self._pool.may_conflict = conflict(self._pool.connections) is not None
                elif self._querying_reason and response.op in "FN":
                    self._handle_not_ready_reason(response.numbers[1] if response.op == "F" else 0)
                else:
                    self._handle_response(response)
        except wire.ProtocolError as error:
            self.fail(f"sent {error}: is this the client port of a Loquet server?")
        self._input = data[at:]
        if self.retired:
            self.retire()
        self._pool.dispatch()

    def _handle_notification(self, response: wire.Response) -> None:
        if response.op == "E":
            self._handle_error(response.numbers[0], printable(response.key.decode()))
            return
        if response.op == "I":
            self.has_info, self._level, self.ready = True, response.numbers[0], response.numbers[1] != 0
        elif self.established or response.numbers[0] == wire.PROBE_3:
            return
        elif response.numbers[0] != wire.PROBE:
            raise wire.ProtocolError("an unexpected pong")
        elif not self.ready and self._level >= 3 and (key := self._pool.queued_key()):
            self._querying_reason = True
            # Ask why the server is not ready. Renewing token 0 changes nothing, and the FAILED response has the reason.
            self.write(wire.encode("X", key, 0, 0))
        else:
            self._finish_handshake()
        self._report_state()

    def _finish_handshake(self) -> None:
        self.established, self._querying_reason = True, False
        self._settled.set()
        if self.has_info and (name := self._pool.settings.name()):
            self.write(wire.encode("I", name))

    def _report_state(self, why_not_ready: str = "has no leader, or is stopping") -> None:
        if self.is_usable():
            self._pool.report_ready(self)
        elif self.established and not self.retired:
            self._pool.report_failure(self, Failure(Unavailable, self.describe(why_not_ready), reached=True))

    def _handle_not_ready_reason(self, reason: int) -> None:
        """Completes the handshake with a server that was not ready. If the cluster may be in quarantine, sends queued
        releases.

        A cluster in quarantine reports that it is not ready, but still accepts releases.
        """
        self._finish_handshake()
        if not self.ready and reason not in (wire.F_NO_LEADER, wire.F_STOPPING):
            self._pool.send_releases(self)
        if reason == wire.F_QUARANTINE:
            self._report_state(_REASONS[reason])
        else:
            self._report_state()

    def _handle_error(self, code: int, text: str) -> None:
        if code == wire.E_NEEDS_TLS and not self.established:
            self._end(Failure(Denied, self.describe("requires TLS: set ca, and for mTLS also cert and key"), reached=True))
        # A server that supports INFO frames sends ERROR only after responding to every request that it executed.
        # On such a server, the requests that are still pending were not executed.
        elif code in _CLOSE_REASONS:
            self._end(Failure(Unavailable if self.has_info else Unknown, self.describe(_CLOSE_REASONS[code]), reached=True))
        else:
            self.fail(f"closed the connection with error {code}: {text}")

    def _match(self, response: wire.Response) -> Request:
        ops = chr(response.numbers[0]) if response.op == "F" else _REQUEST_OPS_BY_RESPONSE[response.op]
        place = response.numbers[0 if response.op == "W" else -1], response.key
        requests = self._sent.get(place, [])
        for request in requests:
            if request.op in ops:
                requests.remove(request)
                if not requests:
                    del self._sent[place]
                self.load -= not request.abandoned
                return request
        raise wire.ProtocolError("a response that matches no request")

    def _handle_response(self, response: wire.Response) -> None:
        request = self._match(response)
        if response.op == "F" and not (request.op in "AS" and response.numbers[1] in wire.LIMITS):
            self._handle_failed(request, response.numbers[1])
            return
        self.server.backoff = limits.BACKOFF_MIN
        request.response = response
        request.wake()
        if request.unwanted and response.op == "A":
            self._pool.release_in_background(request.key, response.numbers[0], request.lease_ms)

    def _handle_failed(self, request: Request, reason: int) -> None:
        if reason == wire.F_NO_RIGHT:
            right = "see" if request.op == "W" else "lock"
            request.fail(Failure(Denied, f"{self._identity or 'this client'} lacks the right '{right}' on {quoted(request.key)}"))
        elif reason == wire.F_RANGE:
            request.fail(Failure(Invalid, self.describe(f"does not allow a lease of {request.lease_ms / 1000:g} s (see max_lease)")))
        elif reason == wire.F_LEVEL:
            request.fail(Failure(Invalid, "the cluster's feature level is too low: upgrade all servers, then raise the level"))
        else:
            failure = Failure(Unavailable, self.describe(_REASONS.get(reason, f"refused the request (reason {reason})")), reached=True)
            request.fail(failure)
            if request.policy is not RetryPolicy.ONE_ROUND and self.is_usable():
                # Stop using this connection until the server reports that it is ready. The caller retries the request.
                self.ready = False
                self._pool.report_failure(self, failure)
