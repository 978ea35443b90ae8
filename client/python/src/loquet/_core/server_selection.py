"""The known server addresses, with the failures and backoff of each."""

from __future__ import annotations

import random
from math import inf
from typing import Any, NamedTuple

from .. import _limits as limits
from .._errors import Invalid, TlsError, Unavailable
from .request import Failure

Address = tuple[int, tuple[Any, ...]]  # the address family, and the argument for connect()


class Endpoint(NamedTuple):
    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def unresolved(self, problem: str | None) -> Failure:
        return Failure(Unavailable, f"cannot resolve host '{self.host}': {problem}")


class Server:
    def __init__(self, endpoint: Endpoint, address: Address | None) -> None:
        self.endpoint = endpoint
        self.address = address  # None until the host name is resolved
        self.failure: Failure | None = None
        self.failed_at = self.not_before = -inf
        self.dialed_at = -inf  # by the running clock
        self.redial_from = -inf  # when a dial to it last began or made progress, by the running clock
        self.backoff = limits.BACKOFF_MIN
        self.response_time = 0.0  # how long its latest response took; a waiting acquire only lowers this
        self.dials = 0  # the number of dials in progress; for an unresolved name, 1 during its lookup
        self.announced = False  # Whether the last event about this server was "connected".

    def explain(self) -> Failure:
        if self.failure or self.address:
            return self.failure or Failure(Unavailable, f"{self.endpoint} did not respond in time")
        return self.endpoint.unresolved("the DNS lookup timed out")

    def is_denied(self) -> bool:
        """Returns whether TLS has failed, or the server sends no INFO, or is a single server among several endpoints."""
        return self.failure is not None and self.failure.error in (TlsError, Invalid)

    def fail(self, failure: Failure, now: float, rng: random.Random) -> None:
        self.failure = failure
        if self.is_denied():
            self.not_before = now + limits.BACKOFF_MAX * rng.uniform(0.9, 1.2)
        elif now >= self.not_before:  # Connections that fail together increase the backoff only once.
            self.not_before = now + self.backoff * rng.uniform(0.5, 1)
            self.backoff = min(2 * self.backoff, limits.BACKOFF_MAX)

    def clear_failure(self) -> None:
        self.failure = None
        self.failed_at = self.not_before = -inf


class ServerSelection:
    """`rotation` lists the servers in the order in which they are tried, starting at a random server."""

    def __init__(self, endpoints: dict[Endpoint, Address | None], rng: random.Random) -> None:
        self._rng = rng
        self.rotation = [Server(*each) for each in endpoints.items()]
        # When the last lookup of each host name ended. Numeric endpoints have no entry.
        self.resolved_at = {endpoint: -inf for endpoint, address in endpoints.items() if address is None}
        self.failed_dials = 0  # since a server was last ready, except extra ones
        self.rotate_to(rng.choice(self.rotation))

    def rotate_to(self, server: Server, offset: int = 0) -> None:
        """Rotates the list so that it starts `offset` positions after `server`."""
        if server in self.rotation:
            at = self.rotation.index(server) + offset
            self.rotation = self.rotation[at:] + self.rotation[:at]

    def round_began(self) -> float:
        """Returns the latest time since which every address has failed and every name has been resolved again."""
        return min([server.failed_at for server in self.rotation] + list(self.resolved_at.values()))

    def extend_round(self) -> bool:
        """Returns whether a request for which every address has failed gets further dials, and if so keeps the backoff short.

        An address may stand for several nodes, so one failure does not show that all are down.
        """
        if self.failed_dials > limits.REDIALS_MAX or not any(server.address for server in self.rotation):
            return False
        for server in self.rotation:
            server.backoff = limits.BACKOFF_MIN
        return True

    def all_deny(self, since: float) -> bool:
        """Returns whether every endpoint has denied this client since the time `since`, or shortly before it.

        An endpoint counts if one of its addresses has done so and the others are unreachable, as is common for
        localhost. The result is false if some server merely has no leader, because that server is worth waiting for.
        """
        denying = {server.endpoint for server in self.rotation if server.is_denied() and since < server.not_before}
        all_denied_or_unreachable = all(each.failure and (each.is_denied() or not each.failure.reached) for each in self.rotation)
        return all_denied_or_unreachable and all(each.endpoint in denying for each in self.rotation)

    def explain(self) -> Failure:
        """Returns a failure that explains why no request could be sent."""
        failures = [server.explain() for server in self.rotation if server.failure or server.dials]
        failures.sort(key=lambda failure: not failure.reached)
        text = "; ".join(dict.fromkeys(failure.text for failure in failures)) or "timed out before any server responded"
        return Failure(failures[0].error if self.all_deny(-inf) else Unavailable, text)

    def replace(self, endpoint: Endpoint, addresses: list[Address]) -> Server | None:
        """Replaces the addresses of a host name, and keeps the state of those that have not changed.

        If the name was resolved before and has gained addresses, returns the first of those.
        """
        old = [server for server in self.rotation if server.endpoint == endpoint]
        new = [Server(endpoint, each) for each in addresses if all(each != server.address for server in old)]
        self._rng.shuffle(new)
        at = self.rotation.index(old[0])
        self.rotation = [each for each in self.rotation[:at] + new + self.rotation[at:] if each not in old or each.address in addresses]
        return new[0] if new and old[0].address else None
