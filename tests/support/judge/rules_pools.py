"""Pools and token checks: a slot has one holder at a time, the holders of a key agree on its pool, nothing reserved is granted,
and the result of a check was true at some moment between the request and the response."""

import bisect

from tests.support.judge.case import FOREVER
from tests.support.judge.history import MS, NEEDS_LIST, NO_SLOT, OTHER_POOL
from tests.support.judge.reservations import WHOLE_KEY
from tests.support.judge.rules_holds import SPAN, untold_grants
from tests.support.lqwire import pool_digest

LIST_ITEMS_MAX = 256


def check_pools(case):
    replaced = {}  # token -> when the next grant of its slot was received
    for key in case.keys.values():
        if any(acquire.pool or acquire.slot is not None for acquire in key.acquires):
            _check_slots(case, key, replaced)
            _check_other_pool(case, key)
        _check_reservations(case, key)
    results = {}
    for check in case.history.checks:
        if check.outcome == "H":
            results.setdefault((check.key, check.token), []).append(check)
    for (name, token), checks in results.items():
        hold = case.holds.get(token)
        if hold is not None and hold.acquire.key == name:
            _check_results(case, hold, checks, min(hold.latest_end, replaced.get(token, FOREVER)))
        else:
            _check_strange(case, name, checks, may_be_untold=hold is None)


def _is_numbered(event):
    return event["pool"] == pool_digest(event["limit"])


def _differ(a, b):
    """Whether the pools in two events certainly disagree. Holders that agree and have different slots have different items."""
    if a["pool"] == b["pool"]:
        return False
    is_other_list = any(one != other for one, other in zip(a.get("items", ()), b.get("items", ())))
    return is_other_list or a["limit"] == b["limit"] or _is_numbered(a) != _is_numbered(b)


def _may_mismatch(a, b):
    """Whether the server may be unable to prove that two pools agree. It knows those of a J and of a reservation."""
    larger = max(a, b, key=lambda event: event["limit"])
    is_known = ("count" in larger or larger["e"] == "reserve") and len(larger.get("items", ())) <= LIST_ITEMS_MAX
    return _differ(a, b) or (a["pool"] != b["pool"] and not is_known)


def _has_right_slots(acquire):
    slots = acquire.slots
    if not acquire.pool:
        return not slots
    return len(slots) == acquire.count and slots == sorted(set(slots)) and slots[0] == acquire.slot and slots[-1] < acquire.limit


def _check_slots(case, key, replaced):
    """Tokens give the order of the grants. Each comes after the end of those that had one of its slots, or a different pool."""
    by_slot, by_pool = {}, {}  # the hold that ends last
    for hold in key.holds:
        acquire, what = hold.acquire, SPAN % (hold.token, key.name)
        case.checked["slots"] += 1
        if not _has_right_slots(acquire):
            case.report("slots", "%s has the slots %s" % (what, acquire.slots), acquire.event, acquire.answer)
        elif acquire.pool:
            rivals = [each for each in by_pool.values() if _differ(each.acquire.event, acquire.event)]
            for slot in acquire.slots:
                if before := by_slot.get(slot):
                    rivals.append(before)
                    replaced.setdefault(before.token, acquire.answered)
                by_slot[slot] = hold
            for rival in dict.fromkeys(rivals):
                if rival.earliest_end > acquire.answered:
                    text = "%s was granted while token %d had its slot or another pool" % (what, rival.token)
                    case.report("slots", text, rival.acquire.event, rival.acquire.answer, acquire.event, acquire.answer)
            by_pool[acquire.pool] = max(hold, by_pool.get(acquire.pool, hold), key=lambda each: each.earliest_end)


def _check_other_pool(case, key):
    """F 16 needs a holder, waiter or reserved item whose pool may not agree. F 17 needs a J that has not sent its list."""
    spans = [(each, each.sent, case.done_by(each)) for each in key.acquires if each.wait and each.reason not in (OTHER_POOL, NEEDS_LIST)]
    spans += [(hold.acquire, hold.acquire.sent, hold.latest_end) for hold in key.holds]
    spans += untold_grants(case, key)
    spans += [(each.request, *each.possible) for each in key.reservations]
    for acquire in key.acquires:
        event = acquire.event
        if acquire.reason == OTHER_POOL:
            case.checked["other pool"] += 1
            others = (each.event for each, begin, end in spans if begin <= acquire.answered and acquire.sent <= end)
            if not acquire.pool or not any(other.get("pool") and _may_mismatch(other, event) for other in others):
                case.report("other pool", "F 16, though %r had no other pool" % key.name, event, acquire.answer)
        elif acquire.reason == NEEDS_LIST and ("count" not in event or "items" not in event or event.get("with_list")):
            case.report("other pool", "F 17 for owner %d, which had no list to send" % acquire.owner, event, acquire.answer)


def _check_reservations(case, key):
    """While a reservation certainly stands, no grant has its key or slot, nor a pool in which its item could have another slot."""
    lows = [hold.low for hold in key.holds]  # They rise with the tokens.
    for request, slot, _, (begin, end) in (each for each in key.reservations if each.certain):
        for hold in key.holds[bisect.bisect_right(lows, begin) : bisect.bisect_left(lows, end)]:
            acquire = hold.acquire
            case.checked["reservations"] += 1
            is_reserved = slot == WHOLE_KEY or slot in acquire.slots or (acquire.pool and _differ(request.event, acquire.event))
            if is_reserved and begin < hold.low and acquire.answered < end:
                text = "%s was granted while %s was reserved" % (SPAN % (hold.token, key.name), request.item or "the key")
                case.report("reservations", text, request.event, request.answer, acquire.event, acquire.answer)


def _check_results(case, hold, checks, latest_end):
    acquire = hold.acquire
    # An in-memory server may confirm the release of a lease that has expired.
    earliest_end = hold.earliest_end if case.limits.exact else hold.earliest_lease_end
    held = [check for check in checks if check.answer["held"]]
    proofs = [acquire, *held, *(each for each in hold.renewals if each.outcome == "K")]
    held_from, held_until = min(each.answered for each in proofs), max(earliest_end, *(each.sent for each in proofs))
    for check in checks:
        case.checked["checks"] += 1
        if check.answer["held"]:
            wrong = _wrong_with_held(hold, check, latest_end)
        else:
            wrong = held_from < check.sent and check.answered < held_until and "not held, though it certainly was"
        if wrong:
            text = "the check of %s says %s" % (SPAN % (hold.token, acquire.key), wrong)
            case.report("checks", text, acquire.event, acquire.answer, check.event, check.answer)


def _wrong_with_held(hold, check, latest_end):
    if check.answered < hold.low or check.sent > latest_end:
        return "held, though it certainly was not"
    if check.answer["slot"] != (NO_SLOT if hold.acquire.slot is None else hold.acquire.slot):
        return "slot %d" % check.answer["slot"]
    longest = max(each.longest for each in [hold.acquire, *hold.renewals, *hold.withdrawn])
    return check.answer["left"] * MS > longest and "%d ms left" % check.answer["left"]


def _check_strange(case, name, checks, may_be_untold):
    """No client received this token for this key."""
    may_hold = may_be_untold and name in case.keys and any(untold_grants(case, case.keys[name]))
    for check in checks:
        case.checked["checks"] += 1
        if check.answer["held"] and not may_hold:
            case.report("checks", "%s was never granted, but is held" % (SPAN % (check.token, name)), check.event, check.answer)
