"""When a key or an item may have been reserved, and when it certainly was."""

from __future__ import annotations

import collections
from collections.abc import Callable, Iterable
from typing import NamedTuple

from tests.support.judge.operations import Change

WHOLE_KEY = -1  # in place of a slot
Span = tuple[int, int]


class Reservation(NamedTuple):
    request: Change
    slot: int
    possible: Span
    certain: "Span | None"


def reservations_of(changes: Iterable[Change], done_by: Callable[[Change], int], forever: int) -> list[Reservation]:
    """A request without a response may take effect until `done_by`, and so after later requests."""
    effective = [change for change in changes if change.is_confirmed is not False]
    lifts = collections.defaultdict(list)
    for change in effective:
        if change.is_lift:
            lifts[change.item].append((change, done_by(change)))
    found = []
    for change in (each for each in effective if not each.is_lift):
        done = done_by(change)
        gone = min((end for lift, end in lifts[change.item] if lift.is_confirmed and lift.sent > done), default=forever)
        kept = min((lift.sent for lift, end in lifts[change.item] if end >= change.sent), default=forever)
        certain = (done, kept) if change.is_confirmed and done < kept else None
        found.append(Reservation(change, change.event.get("slot", WHOLE_KEY), (change.sent, gone), certain))
    return found
