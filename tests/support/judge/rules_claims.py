"""Claims: an attempt ends when it is superseded or abandoned and only then, and the next one inherits its position.

The other rules cover the rest. A grant that was not given up must last like any other, and one that was must be gone.
"""

import bisect

from tests.support.judge.case import settling
from tests.support.judge.history import SILENT, SUPERSEDED
from tests.support.judge.rules_holds import first_turn
from tests.support.judge.rules_queue import least_wait, silent_from, waits_until
from tests.support.judge.slot_room import may_pass

STOPPING = 5  # reason of F


def check_claims(case, positions):
    for key in case.keys.values():
        newcomers = [hold for hold in key.holds if hold.acquire.since == hold.acquire.sent]
        lows = [hold.low for hold in newcomers]  # They rise with the tokens.
        for acquire in key.acquires:
            if acquire.claim:
                _check_superseded(case, acquire)
                _check_silent(case, acquire)
                if (queued := _kept_position(case, key, acquire, positions)) is not None:
                    later = (newcomers[at] for at in range(bisect.bisect_right(lows, positions[acquire]), len(lows)))
                    rivals = (hold for hold in later if hold.acquire.sent > queued and not may_pass(key, hold, acquire))
                    _check_position(case, acquire, next(rivals, None))


def _check_superseded(case, acquire):
    """F 14 needs a successor, and an attempt is not granted once a successor has taken effect."""
    case.checked["superseded"] += bool(acquire.successors)
    if acquire.reason == SUPERSEDED and not any(each.sent <= acquire.answered for each in acquire.successors):
        case.report("superseded", "F 14 for owner %d, though nothing superseded it" % acquire.owner, acquire.event, acquire.answer)
    hold = case.holds.get(acquire.token)
    for successor in settling(acquire) if hold else ():
        if successor.answered < hold.low or (successor.outcome == "A" and successor.token < hold.token):
            text = "attempt %d was granted token %d after its claim had ended it" % (acquire.attempt, hold.token)
            case.report("superseded", text, acquire.event, successor.event, successor.answer, acquire.answer)


def _check_silent(case, acquire):
    """F 15 needs silence, or a fault that may have held up the pings."""
    if acquire.reason != SILENT:
        return
    case.checked["silent"] += 1
    is_excused = case.first_excuse(acquire.conn.node, acquire.sent, acquire.answered, echo=1, or_slow=True) is not None
    if acquire.answered < silent_from(case, acquire) and not is_excused:
        case.report("silent", "F 15 for owner %d, whose connection was not silent" % acquire.owner, acquire.event, acquire.answer)


def _kept_position(case, key, acquire, positions):
    """Returns when the previous attempt was certainly in the queue, if this one must inherit its position, or else None.

    An attempt that was granted leaves no position, so it must be certain that the previous one was not.
    """
    before = acquire.claim.predecessor(acquire)
    if before is None or not before.wait or not acquire.wait or before.cancelled or acquire.outcome == "B":
        return None
    left = min(end for end in (before.answered, before.conn.closed, acquire.sent) if end is not None)
    if positions[before] > left or positions[acquire] >= before.sent + least_wait(case, before):
        return None
    was_withdrawn = before.reason in (STOPPING, SUPERSEDED, SILENT)
    had_no_turn = before.outcome is None and _had_no_turn(case, key, before, positions[acquire])
    return positions[before] if was_withdrawn or had_no_turn else None


def _had_no_turn(case, key, acquire, superseded):
    turn = first_turn(case, key, acquire)
    return turn is None or turn > superseded


def _check_position(case, acquire, other):
    """`other` is the first hold that was requested after the kept position and granted after this attempt was queued."""
    case.checked["kept position"] += 1
    if other is None:
        return
    if acquire.outcome == "A":
        is_overtaken = other.token < acquire.token
    else:  # Without a response, it may have been granted first.
        is_overtaken = acquire.outcome == "T" and not acquire.conn.shut and other.acquire.answered < waits_until(case, acquire)
    if is_overtaken:
        text = "attempt %d for %r lost its position to owner %d" % (acquire.attempt, acquire.key, other.acquire.owner)
        events = acquire.claim.predecessor(acquire).event, other.acquire.event, acquire.event, other.acquire.answer, acquire.answer
        case.report("kept position", text, *events)
