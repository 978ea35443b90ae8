"""Pools and token checks: a slot has one holder at a time, the holders of a key agree on its pool, and the result of a check
was true at some moment between the request and the response."""

from case import FOREVER
from history import MS, NO_SLOT, OTHER_POOL
from rules_holds import SPAN, untold_grants


def check_pools(case):
    replaced = {}  # token -> when the next grant of its slot was received
    for key in case.keys.values():
        if any(acquire.pool or acquire.slot is not None for acquire in key.acquires):
            _check_slots(case, key, replaced)
            _check_other_pool(case, key)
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


def _check_slots(case, key, replaced):
    """Tokens give the order of the grants. Each comes after the end of those that had its slot, or another pool."""
    by_slot, by_pool = {}, {}  # the hold that ends last
    for hold in key.holds:
        acquire, what = hold.acquire, SPAN % (hold.token, key.name)
        case.checked["slots"] += 1
        if acquire.slot not in (range(hold.limit) if acquire.pool else [None]):
            case.report("slots", "%s has the slot %s" % (what, acquire.slot), acquire.event, acquire.answer)
        elif acquire.pool:
            rivals = [each for pool, each in by_pool.items() if pool != acquire.pool]
            if before := by_slot.get(acquire.slot):
                rivals.append(before)
                replaced.setdefault(before.token, acquire.answered)
            for rival in rivals:
                if rival.earliest_end > acquire.answered:
                    text = "%s was granted while token %d had its slot or another pool" % (what, rival.token)
                    case.report("slots", text, rival.acquire.event, rival.acquire.answer, acquire.event, acquire.answer)
            by_slot[acquire.slot] = hold
            by_pool[acquire.pool] = max(hold, by_pool.get(acquire.pool, hold), key=lambda each: each.earliest_end)


def _check_other_pool(case, key):
    """F 16 needs a holder or waiter with another pool."""
    spans = [(each, each.sent, case.done_by(each)) for each in key.acquires if each.wait and each.reason != OTHER_POOL]
    spans += [(hold.acquire, hold.acquire.sent, hold.latest_end) for hold in key.holds]
    spans += untold_grants(case, key)
    for acquire in key.acquires:
        if acquire.reason == OTHER_POOL:
            case.checked["other pool"] += 1
            others = ((begin, end) for each, begin, end in spans if each.pool not in (0, acquire.pool))
            if not acquire.pool or not any(begin <= acquire.answered and acquire.sent <= end for begin, end in others):
                case.report("other pool", "F 16, though %r had no other pool" % key.name, acquire.event, acquire.answer)


def _check_results(case, hold, checks, latest_end):
    acquire = hold.acquire
    # A standalone server may confirm the release of a lease that has expired.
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
