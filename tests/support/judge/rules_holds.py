"""Who holds a key, and when: tokens, mutual exclusion, leases, R, K and N."""

import bisect
import itertools

from tests.support.judge.case import FOREVER, settled
from tests.support.judge.history import ANY_NODE
from tests.support.judge.room import Presence, Room

SPAN = "token %d of %r"


def check_token_order(case):
    """One counter for the whole service: when a grant was told before an acquire was even sent, its token is smaller."""
    holds = sorted(case.holds.values(), key=lambda hold: hold.acquire.sent)
    told = sorted(case.holds.values(), key=lambda hold: hold.acquire.answered)
    at, greatest = 0, None
    for hold in holds:
        while at < len(told) and told[at].acquire.answered < hold.acquire.sent:
            if greatest is None or told[at].token > greatest.token:
                greatest = told[at]
            at += 1
        case.checked["tokens"] += 1
        if greatest is not None and greatest.token >= hold.token:
            text = "token %d was told before token %d was asked for, and is not smaller" % (greatest.token, hold.token)
            case.report("tokens", text, greatest.acquire.answer, hold.acquire.event, hold.acquire.answer)


def check_linear(case):
    """Each key's grants in the order of their tokens, each as early as it can have been: there must have been room for it,
    since those before had ended, by a release or by their lease. No grant may have been told before that. This is a search
    for a linear order of acquires, releases, renewals and expiries; as tokens give the order, there is only one to try."""
    for key in case.keys.values():
        room, before = Room(), None
        for hold in key.holds:
            if before is not None:
                case.checked["one holder"] += 1
            hold.low, in_the_way = room.take(max(hold.acquire.sent, before.low if before else 0), hold.limit, hold.count)
            if hold.low > hold.acquire.answered:
                _report_overlap(case, in_the_way or before, hold)
                hold.low = hold.acquire.sent
            hold.derive_earliest_end(case)
            room.add(hold.earliest_end, hold)
            before = hold
        _derive_latest_ends(case, key)
        key.ends = list(itertools.accumulate((hold.earliest_end for hold in key.holds), max))


def _derive_latest_ends(case, key):
    """A hold is over when one was told that shares with nobody, or, if it shares with nobody itself, any."""
    next_told = next_alone_told = FOREVER
    for hold in reversed(key.holds):
        hold.derive_latest_end(case)
        hold.latest_end = min(hold.latest_end, next_told if hold.limit == 1 else next_alone_told)
        next_told = hold.acquire.answered
        next_alone_told = next_told if hold.limit == 1 else next_alone_told


def _report_overlap(case, before, hold):
    a, b = before.acquire, hold.acquire
    if before.low > b.answered:
        text = "%s was granted before token %d, which is smaller" % (SPAN % (hold.token, b.key), before.token)
        case.report("tokens", text, a.event, a.answer, b.event, b.answer)
        return
    released = before.released
    touches = [k for k in before.renewals if k.outcome == "K"] + ([released] if released else [])
    last = max(touches, key=lambda touch: touch.sent, default=None)
    text = "%s was granted while token %d was held: %s" % (
        SPAN % (hold.token, b.key),
        before.token,
        "it was released later" if released else "not released, and its lease not at its end",
    )
    case.report("one holder", text, a.event, a.answer, last and last.event, last and last.answer, b.event, b.answer)


def check_certain(case):
    """No more clients are certain of a key at once than may be. Tokens play no part in it."""
    for key in case.keys.values():
        intervals = [(*span, hold) for hold in key.holds for span in merged(hold.certain(case, case.limits.certain))]
        intervals.sort(key=lambda interval: interval[:2])
        room = Room()
        for begin, end, hold in intervals:
            case.checked["certain leases"] += 1
            fits_at, last = room.take(begin, hold.limit, hold.count)
            if fits_at > begin:
                a, b = last.acquire, hold.acquire
                text = "%s and token %d were both certain" % (SPAN % (hold.token, b.key), last.token)
                case.report("certain leases", text, a.event, a.answer, b.event, b.answer)
            room.add(end, hold)


def merged(spans):
    """[(from, to)] that overlap or touch, as one."""
    joined = []
    for begin, end in sorted(spans):
        if joined and begin <= joined[-1][1]:
            joined[-1] = joined[-1][0], max(joined[-1][1], end)
        else:
            joined.append((begin, end))
    return joined


def check_store(case):
    """The fenced store takes no token smaller than one of a writer that it took before, and refuses no holder that is certain.
    (Who shares the key with others is no writer.)"""
    greatest = {}
    for event in case.history.stores:
        case.checked["store"] += 1
        key, token = event["key"], event["token"]
        before = greatest.get(key)
        if event["ok"]:
            if before is not None and token < before["token"]:
                case.report("store", "the store itself is wrong: it took an older token of %r" % key, before, event)
            elif not event.get("shared"):
                greatest[key] = event
            continue
        hold = case.holds.get(token)
        sent = event.get("sent", event["t"])
        if hold is not None and any(a <= sent and event["t"] <= b for a, b in hold.certain(case, case.limits.certain)):
            text = "the store refused %s, whose holder was certain" % (SPAN % (token, key))
            case.report("store", text, hold.acquire.event, hold.acquire.answer, before, event)


def check_touches(case):
    """R and K only for a token that holds the key, R once; N never for one that certainly does."""
    for key in case.keys.values():
        for hold in key.holds:
            _check_refused(case, hold)
            _check_confirmed(case, hold)
        for touch in key.strange:
            _check_strange(case, key, touch)


def _check_refused(case, hold):
    for touch in hold.refused:
        case.checked["N"] += 1
        if hold.acquire.answered < touch.sent and touch.answered < hold.earliest_lease_end:
            a = hold.acquire
            text = "N for %s, which certainly held it" % (SPAN % (hold.token, a.key))
            case.report("N", text, a.event, a.answer, touch.event, touch.answer)


def _check_confirmed(case, hold):
    confirmed = [t for t in hold.renewals + hold.releases if t.outcome is not None]
    released = hold.released
    a = hold.acquire
    for touch in confirmed:
        case.checked["R and K"] += 1
        what = "%s for %s " % (touch.outcome, SPAN % (hold.token, a.key))
        if touch.answered < hold.low:
            case.report("R and K", what + "before it was granted", touch.event, touch.answer, a.event)
        elif released is not None and touch is not released and _is_after(touch, released):
            case.report("R and K", what + "after it was released", released.event, released.answer, touch.event, touch.answer)
        elif (refused := _refused_before(case, hold, touch)) is not None:
            case.report("R and K", what + "after N", a.event, refused.event, refused.answer, touch.event, touch.answer)
        elif (touch.op == "K" or case.limits.exact) and touch.sent > case.stretch(a.answered, hold.due_lease_end(case, touch)):
            case.report("R and K", what + "after its lease", a.event, a.answer, touch.event, touch.answer)


def _is_after(touch, released):
    return touch.outcome == "R" or _is_behind(touch, released)


def _is_behind(touch, first):
    """Those with one token on one connection are executed in the order in which they were sent. (libloquet has several.)"""
    is_next = touch.conn is first.conn and touch.conn.node != ANY_NODE and touch.place > first.place
    return is_next or touch.sent > first.answered


def _refused_before(case, hold, touch):
    """A touch with the same token that got N before this one had its effect, if any. In simple mode a lock that can't be
    renewed any more can still be released."""
    for refused in hold.refused:
        is_final = case.limits.exact or refused.op == "R" or touch.op == "K"
        if is_final and _is_behind(touch, refused) and refused.sent > hold.acquire.answered:
            return refused
    return None


def _check_strange(case, key, touch):
    """A token that nobody was told: it may be of a grant that got lost on its way, else it is none."""
    case.checked["R and K"] += 1
    if touch.outcome not in ("R", "K"):
        return
    if not any(_had_a_turn(case, key, acquire, touch) for acquire in key.unknown):
        text = "%s for %s, which was never granted" % (touch.outcome, SPAN % (touch.token, key.name))
        case.report("R and K", text, touch.event, touch.answer)


def _had_a_turn(case, key, acquire, touch):
    """Whether an acquire without an answer may have had the token of a touch: its grant was between those of the next smaller
    and the next greater one, and before the answer to the touch."""
    begin = max([acquire.sent] + [hold.earliest_end for hold in key.holds if hold.token < touch.token][-1:])
    next_one = min([hold.acquire.answered for hold in key.holds if hold.token > touch.token][:1], default=FOREVER)
    if key.is_shared:
        return acquire.sent <= min(touch.answered, case.done_by(acquire), next_one)
    return begin <= min(touch.answered, case.done_by(acquire), next_one) and touch.sent <= next_one


def lost_grants(case, key):
    """Yields (acquire, from, to) for each acquire whose answer nobody saw, and that may have held the key."""
    for acquire in key.unknown:
        if (begin := first_turn(case, key, acquire)) is not None:
            yield acquire, begin, _unknown_end(case, key, acquire)


def unknown_spans(case, key):
    """[(from, to)], sorted: when lost grants may have held the key."""
    return sorted((begin, end) for _, begin, end in lost_grants(case, key))


def first_turn(case, key, acquire):
    """When an acquire whose answer nobody saw can have been granted first, between those of which we know; or None."""
    free, last = acquire.sent, case.done_by(acquire)
    if key.is_shared:
        return free  # it need not have been alone
    for at in range(bisect.bisect_left(key.ends, free), len(key.holds)):
        hold = key.holds[at]
        if free > last or free <= hold.acquire.answered:
            break
        free = max(free, hold.earliest_end)
    return free if free <= last else None


def _unknown_end(case, key, acquire):
    closed = acquire.answered or acquire.conn.closed  # only a library's call can have an answer
    if any(touch.op == "K" and touch.outcome != "N" for touch in key.strange):
        return FOREVER
    if closed is None:
        return settled(acquire)
    end = case.stretch(acquire.sent, closed + case.late + int(case.limits.slow * acquire.longest))
    for touch in key.strange:
        if touch.outcome == "R" and len(key.unknown) == 1:
            end = min(end, touch.answered)
    return min(end, settled(acquire))


def crossed_from(case, acquire):
    """A queued acquire whose grant reaches its node after a half-close is answered T, once the node has released that grant.
    Returns the earliest time of such a grant, or None if the acquire cannot have had one."""
    shut = acquire.conn.shut
    if acquire.outcome != "T" or not acquire.wait or shut is None or shut > acquire.answered:
        return None
    return acquire.sent if case.in_fault(acquire.sent, shut) else max(acquire.sent, shut - case.late)


def untold_spans(case, key):
    """[(from, to)], sorted: when grants that no client saw may have held the key: lost ones, and those that crossed a half-close.
    The latter need somebody to have queued behind."""
    lost = unknown_spans(case, key)
    crossed = [each for each in key.acquires if crossed_from(case, each) is not None]
    if not crossed:
        return lost
    spans = lost + [(hold.acquire.sent, hold.latest_end) for hold in key.holds] + [(each.sent, each.answered) for each in crossed]
    present = Presence((begin, end, 1) for begin, end in spans)
    queued = (each for each in crossed if present.within(each.sent, each.answered)[0] > 1)
    return sorted(lost + [(crossed_from(case, each), each.answered) for each in queued])


def untold_grants(case, key):
    """Yields (acquire, from, to) for each acquire that may have held the key without its client's knowledge."""
    yield from lost_grants(case, key)
    for acquire in key.acquires:
        if (begin := crossed_from(case, acquire)) is not None:
            yield acquire, begin, acquire.answered
        elif case.may_have_superseded(acquire):
            yield acquire, acquire.sent, acquire.answered


def possible_holders(case, key):
    """[(from, to)], merged: when the key may have been held by anybody, or had a reservation."""
    reserved = [each.possible for each in key.reservations]
    return merged([(hold.acquire.sent, hold.latest_end) for hold in key.holds] + untold_spans(case, key) + reserved)
