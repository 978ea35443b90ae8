"""Finds and classifies the calls in a client library's recorded history that had an unknown outcome or lost a lock."""

from typing import NamedTuple

NS = 1_000_000_000

LATE_GRANT, UNKNOWN, LOST = "late grant", "unknown", "lost"

# A client library waits until 1.25 s past an acquire's deadline before it gives up on a silent server. An unknown
# outcome within LATE_GRANT_NS of the deadline therefore means that the server responded, with a late grant.
LATE_GRANT_NS = NS


class Outcome(NamedTuple):
    kind: str
    event: dict
    request: dict


def is_late_grant(request, ended):
    """Returns whether an unknown outcome came from an acquire whose grant arrived after its deadline. See test_late_grant.py."""
    wait = getattr(request, "wait", 0)
    return wait > 0 and 0.99 * wait <= ended - request.sent < wait + LATE_GRANT_NS


def failures(history):
    """Finds the Outcome of every unknown result and lost lock in `history`."""
    for conn in history.connections.values():
        if conn.close_event is None or conn.close_event["why"] == "own":
            continue
        request = conn.operations[-1]
        if conn.close_event["why"] == "lost":
            kind = LOST
        else:
            kind = LATE_GRANT if is_late_grant(request, conn.closed) else UNKNOWN
        yield Outcome(kind, conn.close_event, request.event)
    for touch in history.touches:
        if touch.outcome == "N":
            yield Outcome(LOST, touch.answer, touch.event)
