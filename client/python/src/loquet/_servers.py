"""The addresses behind the endpoints, and how each has fared."""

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

Address = tuple[int, tuple[Any, ...]]  # the family, and what connect() takes
rng = random.SystemRandom()  # leaves the program's seeded numbers alone, and differs after a fork


class Server:
    def __init__(self, endpoint: Endpoint, address: Address | None) -> None:
        self.endpoint = endpoint
        self.address = address  # None: the name has not been found yet
        self.failure: Failure | None = None
        self.failed_at = self.dialed_at = self.not_before = -math.inf
        self.backoff = limits.BACKOFF_MIN
        self.dials = 0  # under way

    def is_denied(self) -> bool:
        return self.failure is not None and self.failure.error is Denied

    def fail(self, failure: Failure) -> None:
        self.failure, self.failed_at = failure, now()
        if self.is_denied():
            self.not_before = self.failed_at + limits.BACKOFF_MAX * rng.uniform(0.9, 1.2)
        elif self.failed_at >= self.not_before:  # connections that fail together count once
            self.not_before = self.failed_at + self.backoff * rng.uniform(0.5, 1)
            self.backoff = min(2 * self.backoff, limits.BACKOFF_MAX)

    def clear_failure(self) -> None:
        self.failure = None
        self.failed_at = self.not_before = -math.inf


def _addresses(endpoint: Endpoint, flags: int = 0) -> list[Address]:
    found = socket.getaddrinfo(endpoint.host, endpoint.port, type=socket.SOCK_STREAM, flags=flags)
    return list(dict.fromkeys((each[0], each[4]) for each in found[:limits.ADDRESSES_MAX]))


class Servers:
    """`ring` has them in the order in which they are tried; it begins at a random one."""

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
        """Lets the ring begin at that server, or so many behind it."""
        if server in self.rotation:
            at = self.rotation.index(server) + offset
            self.rotation = self.rotation[at:] + self.rotation[:at]

    def all_deny(self, since: float) -> bool:
        """Whether each endpoint has refused TLS since then, or just before.

        Its other addresses may be dead, like one of localhost. But one that only lacks a leader is worth waiting for.
        """
        denying = {server.endpoint for server in self.rotation if server.is_denied() and since < server.not_before}
        return all(each.failure and each.endpoint in denying and (each.is_denied() or not each.failure.reached) for each in self.rotation)

    def explain(self) -> Failure:
        """Why nothing could be sent."""
        failures = [server.failure or Failure(Unavailable, f"{server.endpoint} did not answer in time")
                    for server in self.rotation if server.failure or server.dials]
        failures.sort(key=lambda failure: not failure.reached)
        text = "; ".join(dict.fromkeys(failure.text for failure in failures)) or "the time was over before a server could be asked"
        return Failure(Denied if self.all_deny(-math.inf) else Unavailable, text)

    def look_up(self, endpoint: Endpoint) -> asyncio.Future[str | None]:
        """Finds the addresses of a name anew; the result is what went wrong. A name that is not found keeps those it had."""
        if endpoint not in self._lookups:
            self._lookups[endpoint] = self._loop.create_future()
            try:  # not in the loop's executor, which may be full, and for which the program's exit would wait
                threading.Thread(target=self._resolve, args=(endpoint,), name="loquet-lookup", daemon=True).start()
            except RuntimeError as error:
                self._loop.call_soon(self._found, endpoint, [], str(error))
        return self._lookups[endpoint]

    def _resolve(self, endpoint: Endpoint) -> None:
        try:
            addresses, problem = _addresses(endpoint), None
        except (OSError, UnicodeError) as error:
            addresses, problem = [], getattr(error, "strerror", None) or str(error)
        with contextlib.suppress(RuntimeError):  # the loop was closed meanwhile
            self._loop.call_soon_threadsafe(self._found, endpoint, addresses, problem)

    def _found(self, endpoint: Endpoint, addresses: list[Address], problem: str | None) -> None:
        if addresses:
            old = [server for server in self.rotation if server.endpoint == endpoint]
            new = [Server(endpoint, each) for each in addresses if all(each != server.address for server in old)]
            rng.shuffle(new)
            at = self.rotation.index(old[0])
            self.rotation = [each for each in self.rotation[:at] + new + self.rotation[at:] if each not in old or each.address in addresses]
        self._lookups.pop(endpoint).set_result(problem)
