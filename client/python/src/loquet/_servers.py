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
from ._request import Fault

Address = tuple[int, tuple[Any, ...]]  # the family, and what connect() takes
chance = random.SystemRandom()  # leaves the program's seeded numbers alone, and differs after a fork


class Server:
    def __init__(self, endpoint: Endpoint, address: Address | None) -> None:
        self.endpoint = endpoint
        self.address = address  # None: the name has not been found yet
        self.fault: Fault | None = None
        self.failed_at = self.dialled_at = self.not_before = -math.inf
        self.pause = limits.PAUSE_MIN
        self.dials = 0  # under way

    def is_denied(self) -> bool:
        return self.fault is not None and self.fault.error is Denied

    def fail(self, fault: Fault) -> None:
        self.fault, self.failed_at = fault, now()
        if self.is_denied():
            self.not_before = self.failed_at + limits.PAUSE_MAX * chance.uniform(0.9, 1.2)
        elif self.failed_at >= self.not_before:  # connections that fail together count once
            self.not_before = self.failed_at + self.pause * chance.uniform(0.5, 1)
            self.pause = min(2 * self.pause, limits.PAUSE_MAX)

    def forgive(self) -> None:
        self.fault = None
        self.failed_at = self.not_before = -math.inf


def _addresses(endpoint: Endpoint, flags: int = 0) -> list[Address]:
    found = socket.getaddrinfo(endpoint.host, endpoint.port, type=socket.SOCK_STREAM, flags=flags)
    return list(dict.fromkeys((each[0], each[4]) for each in found[:limits.ADDRESSES_MAX]))


class Servers:
    """`ring` has them in the order in which they are tried; it begins at a random one."""

    def __init__(self, endpoints: list[Endpoint], loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._lookups: dict[Endpoint, asyncio.Future[str | None]] = {}
        self.ring = [Server(each, None) for each in endpoints]
        for server in self.ring:
            with contextlib.suppress(OSError, UnicodeError):
                server.address = _addresses(server.endpoint, socket.AI_NUMERICHOST)[0]
        self.named = {server.endpoint for server in self.ring if server.address is None}
        self.turn(chance.choice(self.ring))

    def turn(self, server: Server, beyond: int = 0) -> None:
        """Lets the ring begin at that server, or so many behind it."""
        if server in self.ring:
            at = self.ring.index(server) + beyond
            self.ring = self.ring[at:] + self.ring[:at]

    def all_deny(self, since: float) -> bool:
        """Whether each endpoint has refused TLS since then, or just before.

        Its other addresses may be dead, like one of localhost. But one that only lacks a leader is worth waiting for.
        """
        denying = {server.endpoint for server in self.ring if server.is_denied() and since < server.not_before}
        return all(each.fault and each.endpoint in denying and (each.is_denied() or not each.fault.reached) for each in self.ring)

    def explain(self) -> Fault:
        """Why nothing could be sent."""
        faults = [server.fault or Fault(Unavailable, f"{server.endpoint} did not answer in time")
                  for server in self.ring if server.fault or server.dials]
        faults.sort(key=lambda fault: not fault.reached)
        text = "; ".join(dict.fromkeys(fault.text for fault in faults)) or "the time was over before a server could be asked"
        return Fault(Denied if self.all_deny(-math.inf) else Unavailable, text)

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
            addresses, trouble = _addresses(endpoint), None
        except (OSError, UnicodeError) as error:
            addresses, trouble = [], getattr(error, "strerror", None) or str(error)
        with contextlib.suppress(RuntimeError):  # the loop was closed meanwhile
            self._loop.call_soon_threadsafe(self._found, endpoint, addresses, trouble)

    def _found(self, endpoint: Endpoint, addresses: list[Address], trouble: str | None) -> None:
        if addresses:
            old = [server for server in self.ring if server.endpoint == endpoint]
            new = [Server(endpoint, each) for each in addresses if all(each != server.address for server in old)]
            chance.shuffle(new)
            at = self.ring.index(old[0])
            self.ring = [each for each in self.ring[:at] + new + self.ring[at:] if each not in old or each.address in addresses]
        self._lookups.pop(endpoint).set_result(trouble)
