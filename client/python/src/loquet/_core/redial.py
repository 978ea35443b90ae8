"""Dials a silent address again, because it may stand for several nodes (the "race connections" rule).

Once every address is being dialed or has failed, the race continues with *redials*: further dials to the silent addresses, in turn.
An overloaded server is silent too, so redials are few and spaced, and are closed as soon as any dial succeeds.
"""

from __future__ import annotations

from math import inf
from operator import attrgetter
from typing import TYPE_CHECKING

from .. import _limits as limits

if TYPE_CHECKING:
    from .connection import Connection
    from .router import Router
    from .server_selection import Server


def start_redial(router: Router) -> float:
    """Starts a redial if one is due. Returns the time at which to call this function again."""
    now, servers = router.scheduler.now, router.servers.rotation
    silent = [each for each in servers if each.dials and each.address and now >= each.not_before]
    has_untried = any(not each.dials and not each.failure for each in servers)
    if not silent or has_untried or sum(each.is_redial for each in _dials(router)) >= limits.REDIALS_MAX:
        return inf
    elapsed = router.scheduler.running - max(each.redial_from for each in silent)
    left = max(_stagger(router, silent, now - elapsed), limits.REDIAL_STAGGER_MIN) - elapsed
    if left > limits.EPSILON:
        return now + left
    router.dial(min(silent, key=attrgetter("redial_from")), is_redial=True)
    return now + limits.REDIAL_STAGGER_MIN


def _stagger(router: Router, silent: list[Server], step_at: float) -> float:
    """Returns how long the latest dial runs alone after its last step."""
    left = router.queue.wanted_by(router.scheduler.now) - step_at
    # A node's clients all lose it at once, and then queue for TLS handshakes, where redials only add load.
    if router.config.tls and step_at < router.lost_at + limits.HANDSHAKE_TIMEOUT:
        return min(left / 2, limits.RECONNECT_STAGGER_MAX)
    is_outage = router.servers.failed_dials > limits.REDIALS_MAX and all(each.failure for each in silent)
    return min(left / limits.REDIALS_MAX, limits.REDIAL_STAGGER_MAX if router.config.tls or is_outage else limits.STAGGER_MAX)


def end_redials(router: Router, winner: Connection) -> None:
    """Closes the redials, and the dials that a redial has overtaken, because `winner` has found a ready server."""
    winner.server.redial_from = router.scheduler.running
    for other in _dials(router):
        if other.is_redial or (winner.is_redial and other.server is winner.server):
            other.close()


def is_extra(router: Router, connection: Connection) -> bool:
    """Returns whether `connection` is a redial, and the first dial to its address may yet succeed."""
    return connection.is_redial and any(each.server is connection.server and not each.is_redial for each in _dials(router))


def _dials(router: Router) -> list[Connection]:
    return [each for each in router.connections if not each.established]
