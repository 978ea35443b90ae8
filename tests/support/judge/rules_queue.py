"""Waiting: first come first served, T only while somebody holds the key, and grants that come in time."""

import bisect
import itertools

from tests.support.judge.case import FOREVER, was_ended
from tests.support.judge.history import ANY_NODE, NEEDS_LIST, NS, OTHER_POOL, SILENT, SUPERSEDED, Acquire
from tests.support.judge.rules_holds import crossed_from, possible_holders, untold_spans
from tests.support.judge.slot_room import may_pass

SHORTEST_SILENCE = 3 * NS
LONGEST_MARGIN = 2 * NS


def mark_positions(case):
    """{acquire: time from which it certainly stood in its queue (or had left it again)}: after the bound of lateness. And
    a connection's requests take effect in the order in which they were sent, so an acquire was there when anything sent
    behind it was answered out of the table of locks (A, R, K, N; a T, B or pong may come from elsewhere)."""
    positions = {}
    for conn in case.history.connections.values():
        soonest = FOREVER
        for operation in reversed(conn.operations):
            if isinstance(operation, Acquire):
                positions[operation] = min(soonest, _came_by(case, operation))
            if operation.outcome in ("A", "R", "K", "N"):
                soonest = min(soonest, operation.answered)
    return positions


def _came_by(case, acquire):
    """When an acquire was there at the latest, by itself: it is not on its way for long, and a T at the end of its wait comes
    that much later than it. (Without a leader it may have waited elsewhere.)"""
    if acquire.outcome != "T" or was_ended(acquire) or case.in_fault(acquire.sent, acquire.answered):
        return case.stretch(acquire.sent, acquire.sent)
    return max(acquire.sent, min(acquire.sent + case.late, acquire.answered - int(case.limits.early * acquire.wait)))


def silent_from(case, acquire):
    """When an attempt of a claim may first have counted as silent, because its connection sent nothing for so long."""
    limit = int(case.limits.early * max(acquire.lease // 2, SHORTEST_SILENCE))
    sends = acquire.conn.sends
    at = bisect.bisect_left(sends, acquire.sent)
    while at + 1 < len(sends) and sends[at + 1] < sends[at] + limit:
        at += 1
    return sends[at] + limit


def least_wait(case, acquire):
    """For how long an acquire stays in its queue at least. Except for an A, it may leave a margin before its wait ends."""
    margin = 0 if acquire.event["op"] == "A" else min(acquire.wait // 10, LONGEST_MARGIN)
    return int(case.limits.early * (acquire.wait - margin))


def wants_until(case, acquire, came=None):
    """Up to when the client of an acquire certainly goes on waiting, if the acquire came to its queue then."""
    ends = [acquire.answered, acquire.cancelled, acquire.conn.closed, acquire.conn.shut]
    if acquire.claim:
        ends += [silent_from(case, acquire), *(each.sent for each in acquire.successors)]
    return min([(came or acquire.sent) + least_wait(case, acquire)] + [end for end in ends if end is not None])


def waits_until(case, acquire, came=None):
    """Up to when an acquire that got no grant certainly waits, if it came to its queue then. A node that is cut off loses
    its waiters, long before it hears of that itself; and by a slow one a grant may come too late to be told."""
    until = wants_until(case, acquire, came)
    fault = case.first_excuse(acquire.conn.node, acquire.sent, until, or_slow=True)
    return until if fault is None else min(until, fault)


def check_fifo(case, positions):
    """Whoever certainly stood in the queue before another first asked is granted before it, unless its margin had begun, or
    the other took nothing from it."""
    for key in case.keys.values():
        later = sorted((hold for hold in key.holds), key=lambda hold: hold.acquire.since)
        sent = [hold.acquire.since for hold in later]
        least_token, least_answer = _suffix_least(later)
        for acquire in key.acquires:
            position = positions[acquire]
            if acquire.wait == 0 or acquire.outcome == "B" or case.may_have_retried(acquire):
                continue
            at = bisect.bisect_right(sent, position)
            if at == len(later):
                continue
            case.checked["fifo"] += 1
            others = [least_token[at], least_answer[at]]
            if key.is_elastic:
                meanwhile = later[at : bisect.bisect_right(sent, case.done_by(acquire))]
                others = [hold for hold in meanwhile if not may_pass(key, hold, acquire)]
            if acquire.outcome == "A":
                wrong = [hold for hold in others if hold.token < acquire.token and position < acquire.answered]
            else:
                until = waits_until(case, acquire)
                wrong = [hold for hold in others if hold.acquire.answered < until]
                wrong = [hold for hold in wrong if not _fits_before(case, key, acquire, hold)]
            if wrong:
                other = wrong[0]
                text = "owner %d waited for %r before owner %d asked, which was granted first" % (
                    acquire.owner, key.name, other.acquire.owner)  # fmt: skip
                case.report("fifo", text, acquire.event, other.acquire.event, other.acquire.answer, acquire.answer)


def _fits_before(case, key, acquire, other):
    """Whether an acquire without an answer may have been granted in its turn, before another, and have ended by then. The
    answer must have got lost: it was still on its way when the connection ended. A grant that crossed a half-close may have
    shared the key with the other."""
    if acquire.outcome is not None:
        crossed = crossed_from(case, acquire)
        return crossed is not None and crossed <= other.acquire.answered and min(acquire.limit, other.limit) > 1
    lost_by = acquire.conn.closed or case.history.end
    if key.is_shared:  # and may hold it still
        granted = other.acquire.answered
        return granted + case.late >= lost_by or case.quieted(acquire.conn, acquire.sent, lost_by)
    was_touched = any(touch.outcome in ("R", "K") for touch in key.strange)
    least = 0 if was_touched else int(case.limits.early * acquire.lease)
    free = acquire.sent
    for hold in key.holds:
        granted = hold.acquire.answered - least  # at the latest
        if free <= granted and (granted + case.late >= lost_by or case.quieted(acquire.conn, granted, lost_by)):
            return True
        if hold is other:
            return False
        free = max(free, hold.earliest_end)
    return False


def _suffix_least(holds):
    """For each place in the list, the hold from there on with the least token, and the one that was told first."""
    tokens, answers = [None] * len(holds), [None] * len(holds)
    token = answer = None
    for at in range(len(holds) - 1, -1, -1):
        hold = holds[at]
        if token is None or hold.token < token.token:
            token = hold
        if answer is None or hold.acquire.answered < answer.acquire.answered:
            answer = hold
        tokens[at], answers[at] = token, answer
    return tokens, answers


def check_timeouts(case, positions):
    """T is true: somebody held the key; and it is not said before the wait is over, unless it was cancelled."""
    for key in case.keys.values():
        spans = possible_holders(case, key)
        starts = [span[0] for span in spans]
        for acquire in key.acquires:
            if acquire.outcome != "T":
                continue
            case.checked["T"] += 1
            if acquire.wait == 0 and key.is_shared:
                continue  # see rules_shared
            if acquire.wait == 0:
                held = _touches(spans, starts, acquire.sent, min(acquire.answered, positions[acquire]))
            else:
                _check_early(case, acquire)
                held = not _was_passed_over(case, acquire, positions[acquire], spans, starts)
            if not held:
                text = "T for owner %d, though nobody can have held %r" % (acquire.owner, key.name)
                case.report("T", text, *_last_release(key, acquire), acquire.event, acquire.answer)


def _touches(spans, starts, begin, end):
    at = bisect.bisect_right(starts, end) - 1
    return at >= 0 and spans[at][1] >= begin


def _was_passed_over(case, acquire, position, spans, starts):
    """Whether the key was free for a moment while the acquire stood in the queue, whenever it came there: from then on it
    waited for as long as it asked for, unless it left early. Without a leader it may have stood nowhere, and libloquet may
    have given it up before it was sent."""
    if case.in_fault(acquire.sent, acquire.answered) or (acquire.cancelled and acquire.conn.node == ANY_NODE):
        return False
    for at in range(max(0, bisect.bisect_right(starts, acquire.sent) - 1), len(spans)):
        begin, end = spans[at]
        came = max(acquire.sent, begin)
        if came > min(position, acquire.answered):
            break
        if max(came, waits_until(case, acquire, came)) <= end:
            return False
    return True


def _check_early(case, acquire):
    if was_ended(acquire) or acquire.answered >= acquire.sent + int(case.limits.early * acquire.wait):
        return
    if not case.excused(acquire.conn.node, acquire.sent, acquire.answered):  # a node that stops says T first
        text = "T for owner %d came %.3f s before its wait was over" % (
            acquire.owner, (acquire.sent + acquire.wait - acquire.answered) / 1e9)  # fmt: skip
        case.report("T", text, acquire.event, acquire.answer)


def _last_release(key, acquire):
    """The release that made the key free, to show it."""
    done = [hold.released for hold in key.holds if hold.released and hold.released.answered <= acquire.answered]
    last = max(done, key=lambda release: release.answered, default=None)
    return (last.event, last.answer) if last else ()


def check_busy(case):
    """B only where the history has reasons for it."""
    for acquire in case.history.acquires:
        if acquire.outcome == "B":
            case.checked["B"] += 1
            has_own_rule = acquire.claim and acquire.reason in (SUPERSEDED, SILENT, OTHER_POOL, NEEDS_LIST)
            if not case.limits.busy and not has_own_rule and not case.in_fault(acquire.sent, acquire.answered):
                case.report("B", "B, though no cap was near and no fault", acquire.event, acquire.answer)


def check_late_grants(case):
    """A comes in time once the key is free: the end of a lease, or a release, is seen by those who wait. As long as
    somebody whose answer got lost may hold it, nobody knows. (Keys with several holders: see rules_shared.)"""
    for key in case.keys.values():
        if key.is_shared:
            continue
        lost = untold_spans(case, key)
        begins = [begin for begin, _ in lost]
        ends = list(itertools.accumulate((end for _, end in lost), max))
        before = None
        for hold in key.holds:
            at = bisect.bisect_right(begins, hold.acquire.answered)
            _check_late(case, hold, before, ends[at - 1] if at else 0)
            before = hold


def _check_late(case, hold, before, lost_end):
    """`lost_end`: up to when others may have held the key without anybody's knowledge."""
    if lost_end == FOREVER:
        return
    acquire = hold.acquire
    due = case.stretch(acquire.sent, acquire.sent)
    if before is not None and before.due_end > acquire.sent:
        due = case.stretch(before.acquire.answered, before.due_end)
    if lost_end > acquire.sent:
        due = max(due, case.stretch(lost_end, lost_end))
    case.checked["late"] += 1
    if acquire.answered > due:
        text = "token %d of %r was told %.3f s after it was due" % (
            hold.token, acquire.key, (acquire.answered - due + case.late) / 1e9)  # fmt: skip
        case.report("late", text, before and before.acquire.answer, acquire.event, acquire.answer)


def check_fresh(case):
    """A grant that is told is news: it is not over since long, as it is when the key was granted after it to another with
    whom it can't be shared. (One that came late, but is confirmed, holds the key.) What a node said in time may still reach
    its client late."""
    limit = case.limits.fresh_ms * 1_000_000
    for key in case.keys.values():
        soonest = soonest_alone = None  # of the later holds, the one that was told first; of those that share with nobody
        for hold in reversed(key.holds):
            acquire, over = hold.acquire, soonest if hold.limit == 1 else soonest_alone
            case.checked["fresh"] += 1
            if over is not None and acquire.answered > over.acquire.answered + limit and not case.quieted(
                    acquire.conn, over.acquire.answered, acquire.answered):  # fmt: skip
                text = "token %d of %r was told %.3f s after the later token %d" % (
                    hold.token, key.name, (acquire.answered - over.acquire.answered) / 1e9, over.token)  # fmt: skip
                case.report("fresh", text, over.acquire.answer, acquire.event, acquire.answer)
            soonest = _sooner(soonest, hold)
            soonest_alone = _sooner(soonest_alone, hold) if hold.limit == 1 else soonest_alone


def _sooner(a, b):
    return b if a is None or b.acquire.answered < a.acquire.answered else a
