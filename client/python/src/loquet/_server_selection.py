"""Resolves endpoints to server addresses, and tracks the failures and backoff of each address."""

from __future__ import annotations

import asyncio
import contextlib
import math
import random
import socket
import threading
from typing import Any

from . import _limits as limits
from ._arguments import Endpoint
from ._clock import now
from ._errors import Denied, Unavailable
from ._request import Failure

Address = tuple[int, tuple[Any, ...]]  # the address family, and the argument for connect()
# SystemRandom leaves the application's seeded generator alone, and does not repeat the parent's numbers after a fork.
rng = random.SystemRandom()


class Server:
    def __init__(self, endpoint: Endpoint, address: Address | None) -> None:
        self.endpoint = endpoint
        self.address = address  # None until the host name is resolved
        self.failure: Failure | None = None
        self.failed_at = self.dialed_at = self.not_before = -math.inf
        self.backoff = limits.BACKOFF_MIN
        self.dials = 0  # the number of dials in progress

    def is_denied(self) -> bool:
        return self.failure is not None and self.failure.error is Denied

    def fail(self, failure: Failure) -> None:
        self.failure, self.failed_at = failure, now()
        if self.is_denied():
            self.not_before = self.failed_at + limits.BACKOFF_MAX * rng.uniform(0.9, 1.2)
        elif self.failed_at >= self.not_before:  # Connections that fail together increase the backoff only once.
            self.not_before = self.failed_at + self.backoff * rng.uniform(0.5, 1)
            self.backoff = min(2 * self.backoff, limits.BACKOFF_MAX)

    def clear_failure(self) -> None:
        self.failure = None
        self.failed_at = self.not_before = -math.inf


def _addresses(endpoint: Endpoint, flags: int = 0) -> list[Address]:
    found = socket.getaddrinfo(endpoint.host, endpoint.port, type=socket.SOCK_STREAM, flags=flags)
    return list(dict.fromkeys((each[0], each[4]) for each in found[:limits.ADDRESSES_MAX]))


class Servers:
    """The known servers. `rotation` lists them in the order in which they are tried, starting at a random server."""

    def __init__(self, endpoints: list[Endpoint], loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._lookups: dict[Endpoint, asyncio.Future[str | None]] = {}
        self.rotation = [Server(each, None) for each in endpoints]
        for server in self.rotation:
            with contextlib.suppress(OSError, UnicodeError):
                server.address = _addresses(server.endpoint, socket.AI_NUMERICHOST)[0]
        self.named = {server.endpoint for server in self.rotation if server.address is None}
        self.rotate_to(rng.choice(self.rotation))

    def rotate_to(self, server: Server, offset: int = 0) -> None:
        """Rotates the list so that it starts `offset` positions after `server`."""
        if server in self.rotation:
            at = self.rotation.index(server) + offset
            self.rotation = self.rotation[at:] + self.rotation[:at]

    def all_deny(self, since: float) -> bool:
        """Returns whether TLS has failed with every endpoint since the time `since`, or shortly before it.

        An endpoint counts if TLS failed on one of its addresses and the others are unreachable, as is common for
        localhost. The result is false if some server merely has no leader, because that server is worth waiting for.
        """
        denying = {server.endpoint for server in self.rotation if server.is_denied() and since < server.not_before}
        return all(each.failure and each.endpoint in denying and (each.is_denied() or not each.failure.reached) for each in self.rotation)

    def explain(self) -> Failure:
        """Returns a failure that explains why no request could be sent."""
        failures = [server.failure or Failure(Unavailable, f"{server.endpoint} did not respond in time")
                    for server in self.rotation if server.failure or server.dials]
        failures.sort(key=lambda failure: not failure.reached)
        text = "; ".join(dict.fromkeys(failure.text for failure in failures)) or "timed out before any server was contacted"
        return Failure(Denied if self.all_deny(-math.inf) else Unavailable, text)

    def look_up(self, endpoint: Endpoint) -> asyncio.Future[str | None]:
        """Resolves the endpoint's host name again. The future yields an error message, or None on success.

        If the lookup fails, the endpoint keeps its previous addresses.
        """
        if endpoint not in self._lookups:
            self._lookups[endpoint] = self._loop.create_future()
            try:  # Avoid the loop's executor: it may be saturated, and the interpreter waits for its threads at exit.
                threading.Thread(target=self._resolve, args=(endpoint,), name="loquet-lookup", daemon=True).start()
            except RuntimeError as error:
                self._loop.call_soon(self._found, endpoint, [], str(error))
        return self._lookups[endpoint]

    def _resolve(self, endpoint: Endpoint) -> None:
        try:
            addresses, problem = _addresses(endpoint), None
        except (OSError, UnicodeError) as error:
            addresses, problem = [], getattr(error, "strerror", None) or str(error)
        with contextlib.suppress(RuntimeError):  # The event loop was closed during the lookup.
            self._loop.call_soon_threadsafe(self._found, endpoint, addresses, problem)

    def _found(self, endpoint: Endpoint, addresses: list[Address], problem: str | None) -> None:
        if addresses:
            old = [server for server in self.rotation if server.endpoint == endpoint]
            new = [Server(endpoint, each) for each in addresses if all(each != server.address for server in old)]
            rng.shuffle(new)
            at = self.rotation.index(old[0])
            self.rotation = [each for each in self.rotation[:at] + new + self.rotation[at:] if each not in old or each.address in addresses]
        self._lookups.pop(endpoint).set_result(problem)
