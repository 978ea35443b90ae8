"""While a quorum works, a client that waits is not kept waiting by a grant that nobody received.

The other rules assume that a lost grant may hold its key for a whole lease. This one assumes so only if the grant's client
may have died. If that client is persistent, it must end the grant, whether or not it has the means.
"""

import bisect

from tests.support.judge.case import FOREVER
from tests.support.judge.fault_free_time import uncovered
from tests.support.judge.history import MS, NS
from tests.support.judge.rules_holds import lost_grants, merged
from tests.support.judge.rules_queue import wants_until


def check_key_progress(case):
    limit = case.limits.stall_ms * MS
    outages = list(_outages(case))
    for key in case.keys.values():
        if not any(acquire.is_persistent for acquire in key.acquires):
            continue
        waiters = [acquire for acquire in key.acquires if acquire.wait]
        case.checked["key progress"] += len(waiters)
        for begin, end in _stalls(case, key, limit):
            waited, waiter = max(((_waited(case, each, (begin, end), outages), each) for each in waiters if each.sent < end),
                                 key=lambda pair: pair[0], default=(0, None))
            if waited > limit:
                _report(case, key, waiter, waited, begin)


def _outages(case):
    """Yields the times in which the cluster may not have worked. The nodes that remain must work without one that is down,
    so only its going and its return count. Without a quorum, the history has another fault that says so."""
    grace = case.limits.grace_ms * MS
    for fault in case.history.faults:
        if not fault.is_down:
            yield fault.begin, FOREVER if fault.end is None else fault.end + grace
        else:
            yield from ((moment, moment + grace) for moment in (fault.begin, fault.end) if moment is not None)


def _stalls(case, key, limit):
    """[(from, to)], longer than `limit`: when neither a client that knew it nor one that may have died held the key,
    and it had no reservation."""
    held = [(hold.acquire.answered, max(hold.acquire.answered, hold.latest_end)) for hold in key.holds]
    held += [(begin, end) for acquire, begin, end in lost_grants(case, key) if not acquire.is_persistent]
    held += [each.possible for each in key.reservations]
    edges = merged([(case.history.begin,) * 2, *held, (case.history.end,) * 2])
    return [(before[1], after[0]) for before, after in zip(edges, edges[1:]) if after[0] - before[1] > limit]


def _waited(case, acquire, stall, outages):
    """Returns for how long the acquire waited during the stall, on a working node of a working cluster."""
    begin, end = max(stall[0], acquire.sent), min(stall[1], wants_until(case, acquire))
    if begin >= end:
        return 0
    own = [(fault.begin, FOREVER if fault.end is None else fault.end) for fault in case.history.faults if acquire.conn.node in fault.nodes]
    return uncovered(begin, end, outages + own)


def _report(case, key, waiter, waited, begin):
    """Shows the waiter, and the acquires without a response that were sent last before it began to wait in vain."""
    lost = sorted((each for each in key.unknown if each is not waiter), key=lambda each: each.sent)
    at = bisect.bisect_right([each.sent for each in lost], max(begin, waiter.sent))
    suspects = [event for each in lost[max(0, at - 3) : at] for event in (each.event, each.conn.close_event)]
    text = "owner %d waited for %r for %.3f s, in which a quorum worked and no client knew that it held the key" % (
        waiter.owner, key.name, waited / NS)  # fmt: skip
    case.report("key progress", text, *suspects, waiter.event, waiter.answer)
