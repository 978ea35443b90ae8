"""What the rules of the judge share: the limits of the service, holds of a key, and when a fault excuses lateness.

All intervals lean to the side of the service: what may have been is wide, what must have been is narrow. A grant took
effect somewhere between the send of its acquire and the arrival of A, a release between its send and its R. So whatever
a rule still finds is wrong in every possible reading of the history, as far as that rule looks.
"""

import bisect
import collections
from typing import NamedTuple

from tests.support.judge.history import ANY_NODE, NS, Acquire
from tests.support.judge.reservations import reservations_of
from tests.support.judge.room import Presence

FOREVER = 1 << 62
STALE_NS = NS // 4  # of the shortest lease, 1 s
HOLDER_QUERY_NS = NS  # how long the HTTP API waits for the holder of a key that it could not acquire
NOBODY = Presence(())


class Limits(NamedTuple):
    early: float = 0.99  # a lease never ends before this share of it
    certain: float = 0.98  # a client is certain of its lease up to this share of it, counted from its send
    slow: float = 1.01  # clocks of the service may be slower than ours
    late_ms: int = 1500  # a lease ends, a wait is over and a grant is told at the latest so long after it should
    answer_s: float = 10.0  # whatever need not wait is answered within, or its connection ends
    stall_ms: int = 5000  # outside of faults, the lost grants of persistent clients keep nobody waiting for longer
    fresh_ms: int = 2000  # a grant that is told is not older
    grace_ms: int = 1500  # a fault excuses for so long after it is healed
    exact: bool = True  # a release after the lease gets N (cluster mode); else R is right, too, until a sweep
    busy: bool = True  # B is possible: there are caps, or times without a leader


class Violation(NamedTuple):
    rule: str
    text: str
    events: list


def was_ended(acquire):
    """Whether something else than the end of its wait may have ended it. E comes behind the T of those that wait."""
    return acquire.conn.error is not None or any(
        end is not None and end <= acquire.answered for end in (acquire.cancelled, acquire.conn.shut))  # fmt: skip


def settling(acquire):
    """The successors of an attempt whose responses show that they reached the lock table."""
    return [each for each in acquire.successors if each.outcome in ("A", "Z") or (each.outcome == "T" and not was_ended(each))]


def settled(acquire):
    """The time from which an attempt certainly neither waits nor holds its key, unless it was renewed."""
    return min((each.answered for each in settling(acquire)), default=FOREVER)


class Hold:
    """A grant that was told, and what was done with its token."""

    def __init__(self, acquire):
        self.acquire = acquire
        self.token, self.count = acquire.token, acquire.count
        self.limit = acquire.limit  # with a pool, the size of the key's largest: its own bounds only its slots
        self.renewals, self.releases, self.refused = [], [], []  # outcome K or None, R or None, N
        self.low = acquire.sent  # the grant was not before, as far as is derived
        self.earliest_end = self.earliest_lease_end = FOREVER  # the latter if no release that was confirmed ended it
        self.due_end = self.latest_end = FOREVER  # without, and with what may make it late

    def add(self, touch):
        if touch.outcome == "N":
            self.refused.append(touch)
        elif touch.op == "K":
            self.renewals.append(touch)
        else:
            self.releases.append(touch)

    @property
    def released(self):
        """The release that was confirmed, if any."""
        return next((r for r in self.releases if r.outcome == "R"), None)

    @property
    def withdrawn(self):
        """Renewals that may have had an effect, though the answer is N: one whose answer was late inside of the service is made
        once more before it is told, and refused if the lock is gone by then."""
        return [k for k in self.refused if k.op == "K"]

    @property
    def given_up_at(self):
        """When its client sent the requests by which the claim may have ended it. A renewal makes it immune to them."""
        return [] if any(k.outcome == "K" for k in self.renewals) else [each.sent for each in self.acquire.successors]

    def find_leases(self):
        """A renewal for as long as the lease it has: that of the grant, or of any renewal."""
        known = [self.acquire] + [k for k in self.renewals + self.withdrawn if k.lease]
        for renewal in self.renewals + self.withdrawn:
            if not renewal.lease:
                renewal.lease, renewal.longest = min(k.lease for k in known), max(k.longest for k in known)

    def derive_earliest_end(self, case):
        """When the hold ended at the earliest. A lease is counted from the last renewal that is certain, or from
        renewals that may have been last, whichever is least; and the last one was not before any that is certain."""
        early = case.limits.early
        confirmed = [k for k in self.renewals if k.outcome == "K"]
        newest = max((k.sent for k in confirmed), default=0)
        alive = max(self.low, newest)
        ends = [max(k.sent, alive) + int(early * k.lease) for k in self.renewals if case.done_by(k) >= newest]
        if not confirmed:
            ends.append(self.low + int(early * self.acquire.lease))
        ends += self.given_up_at
        ends += [r.sent for r in self.releases if case.done_by(r) >= newest]
        ends += [max(k.sent, alive) + int(early * k.lease) for k in self.withdrawn if k.answered >= newest]
        released = self.released
        self.earliest_lease_end = max(alive, min(ends))
        self.earliest_end = max(alive, released.sent) if released else self.earliest_lease_end

    def derive_latest_end(self, case):
        told = self.acquire.answered
        over = min((touch.answered for touch in self.refused if touch.sent > told), default=FOREVER)  # N is true
        if not self.renewals and not self.withdrawn:
            over = min(over, settled(self.acquire))
        if self.released:
            self.due_end = self.latest_end = min(over, self.released.answered)
            return
        self.due_end = min(over, self.due_lease_end(case))
        self.latest_end = min(over, case.stretch(told, self.due_end))

    def due_lease_end(self, case, touch=None):
        """When its lease was over at the latest, without faults; or would have been for a touch, if that one had no
        effect. Whatever was done before a renewal that was confirmed counts no more."""
        renewals = [k for k in self.renewals if touch is None or (k is not touch and k.sent <= touch.answered)]
        newest = max((k.sent for k in renewals if k.outcome == "K"), default=0)
        done = [(self.acquire.answered, self.acquire.longest)] + [(case.done_by(k), k.longest) for k in renewals]
        done += [(k.answered, 0) for k in self.withdrawn if touch is None or k.sent <= touch.answered]
        return max(at + int(case.limits.slow * lease) for at, lease in done if at >= newest)

    def certain(self, case, share):
        """[(from, to)]: when its client was certain of it: as it says, or if leases hold for this share of them."""
        bases = [self.acquire] + [k for k in self.renewals if k.outcome == "K"]
        intervals = []
        for base in bases:
            begin, sent = base.answered, base.sent
            end = base.answer.get("until", sent + int(share * base.lease))
            end = min([end] + [r.sent for r in self.releases if case.done_by(r) >= sent] + self.given_up_at)
            for k in self.renewals + self.withdrawn:  # one that may come after this one may make the lease shorter
                if k is not base and case.done_by(k) >= sent:
                    end = min(end, max(k.sent, sent) + int(share * k.lease))
            if begin < end:
                intervals.append((begin, end))
        return intervals


class Key:
    def __init__(self, name):
        self.name = name
        self.acquires = []
        self.holds = []  # by token
        self.ends = []  # of them: when each, and all before it, had ended at the earliest
        self.unknown = []  # acquires that may have been granted
        self.strange = []  # touches with tokens that nobody was told for this key
        self.is_shared = False  # somebody asked for it with a limit above 1, or it is elastic
        self.is_elastic = False  # it has counts, reservations or pools of several sizes, so waiters may be passed
        self.reservations = []
        self.may_be_reserved = self.is_reserved = NOBODY  # by slot


class Case:
    """A history, sorted by keys."""

    def __init__(self, history, limits):
        self.history, self.limits = history, limits
        self.late = limits.late_ms * 1_000_000
        self._windows = self._merge_faults()
        self.keys = {}
        self.holds = {}  # token -> Hold
        self.violations = []
        self.checked = collections.Counter()  # rule -> how many things it looked at
        for acquire in history.acquires:
            key = self.keys.setdefault(acquire.key, Key(acquire.key))
            key.acquires.append(acquire)
            key.is_shared |= acquire.limit > 1
            if acquire.outcome == "A":
                self._add_hold(key, Hold(acquire))
            if acquire.outcome is None or self.may_have_retried(acquire):
                key.unknown.append(acquire)
        for touch in history.touches:
            self._add_touch(touch)
        for name in {change.key for change in history.changes.values()} & self.keys.keys():
            self._add_reservations(self.keys[name])
        for key in self.keys.values():
            sizes = {acquire.limit for acquire in key.acquires if acquire.pool}
            key.is_elastic = len(sizes) > 1 or bool(key.reservations) or any(acquire.count > 1 for acquire in key.acquires)
            key.is_shared |= key.is_elastic
            key.holds.sort(key=lambda hold: hold.token)
            for hold in key.holds:
                hold.limit = max(sizes) if hold.acquire.pool else hold.limit
                hold.find_leases()

    def _add_reservations(self, key):
        def done_by(change):
            return change.answered if change.is_confirmed else self.stretch(change.sent, change.answered or FOREVER)

        key.reservations = reservations_of((each for each in self.history.changes.values() if each.key == key.name), done_by, FOREVER)
        key.may_be_reserved = Presence((*each.possible, each.slot) for each in key.reservations)
        key.is_reserved = Presence((*each.certain, each.slot) for each in key.reservations if each.certain)

    def _add_hold(self, key, hold):
        other = self.holds.setdefault(hold.token, hold)
        if other is hold:
            key.holds.append(hold)
        else:
            a, b = other.acquire, hold.acquire
            self.report("tokens", "token %d was granted twice" % hold.token, a.event, a.answer, b.event, b.answer)

    def _add_touch(self, touch):
        hold = self.holds.get(touch.token)
        if hold is not None and hold.acquire.key == touch.key:
            hold.add(touch)
        else:
            self.keys.setdefault(touch.key, Key(touch.key)).strange.append(touch)

    def report(self, rule, text, *events):
        self.violations.append(Violation(rule, text, [event for event in events if event]))

    # Faults

    def _merge_faults(self):
        grace = self.limits.grace_ms * 1_000_000
        windows = []
        for fault in self.history.faults:  # in the order of their begin
            end = FOREVER if fault.end is None else fault.end + grace
            if windows and fault.begin <= windows[-1][1]:
                windows[-1][1] = max(windows[-1][1], end)
            else:
                windows.append([fault.begin, end])
        return windows

    def in_fault(self, begin, end):
        """Whether any fault may have had to do with what happened from begin to end."""
        at = bisect.bisect_right(self._windows, [end, FOREVER])
        return at > 0 and self._windows[at - 1][1] >= begin

    def may_have_retried(self, acquire):
        """Whether the acquire is a call whose earlier attempts may have been granted without anybody's knowledge."""
        if acquire.is_campaign:
            return self.in_fault(acquire.sent, acquire.answered or acquire.conn.closed or FOREVER)
        return self.may_have_abandoned(acquire)

    def may_have_abandoned(self, acquire):
        """Whether the acquire is a library's canceled call. That reports no unknown attempt, and abandons it afterwards."""
        is_canceled_call = acquire.conn.node == ANY_NODE and acquire.cancelled is not None and acquire.outcome in ("T", "B")
        return is_canceled_call and self.in_fault(acquire.sent, acquire.answered)

    def may_have_superseded(self, acquire):
        """Whether the acquire is a library's call whose grant may have replaced one that was lost."""
        is_granted_call = acquire.conn.node == ANY_NODE and acquire.outcome == "A" and acquire.wait > 0
        return is_granted_call and self.in_fault(acquire.sent, acquire.answered)

    def stretch(self, begin, end):
        """`end`, made later by what faults from `begin` on may cost, and by the bound of lateness."""
        end += self.late
        at = max(0, bisect.bisect_right(self._windows, [begin, FOREVER]) - 1)
        for window in self._windows[at:]:
            if window[0] > end:
                break
            if window[1] > begin:
                if window[1] == FOREVER:
                    return FOREVER
                end += window[1] - max(begin, window[0])
        return end

    def excused(self, node, begin, end):
        """Whether a fault of this node may be why its connection ended between begin and end. Who sent something into a
        silence repeats it in ever longer pauses, and so may hear of the end as long after the silence as that was."""
        return self.first_excuse(node, begin, end, echo=1) is not None

    def first_excuse(self, node, begin, end, echo=0, or_slow=False):
        """When the first fault of this node began that may have had to do with what happened from begin to end; or None.
        `or_slow`: or another node was slow."""
        for fault in self.history.faults:
            is_its = node in fault.nodes or (or_slow and fault.is_slow)
            if is_its and self._may_matter(fault, begin, end, echo):
                return fault.begin
        return None

    def _may_matter(self, fault, begin, end, echo):
        grace = self.limits.grace_ms * 1_000_000
        return fault.begin <= end and (
            fault.end is None or fault.end + grace + echo * (fault.end - fault.begin) >= begin)  # fmt: skip

    def slowed(self, conn):
        """Whether a slow node elsewhere may be why a connection ended: it leads, say, and a grant that came by it too late
        to be told had run out before it could be confirmed. A grant is too late after a quarter of its lease."""
        open_since = min((each.sent for each in conn.operations if each.answered is None), default=conn.closed)
        return conn.closed - open_since > STALE_NS and any(
            fault.is_slow and fault.begin < conn.closed and (fault.end is None or fault.end > open_since)
            for fault in self.history.faults
        )

    def delayed_holder_query(self, conn):
        """Whether a fault of any node may explain why an HTTP connection ended with a "held" response that lacks the
        holder. The server closes the connection after that response, because its query is still pending."""
        return conn.close_event["why"] == "query_timeout" and any(
            self._may_matter(fault, conn.closed - HOLDER_QUERY_NS, conn.closed, echo=0) for fault in self.history.faults
        )

    def superseded_late(self, conn):
        """Whether a fault of any node may explain why a connection ended: it delayed a grant, which its node then could not
        confirm, because the client had superseded it."""
        open_ones = (each for each in conn.operations if isinstance(each, Acquire) and each.outcome is None)
        return any(each.successors and each.successors[0].sent < conn.closed and self.in_fault(each.sent, conn.closed)
                   for each in open_ones)

    def quieted(self, conn, begin, end):
        """Whether what a node said may have reached its client late: by a fault, or because that did not read."""
        return conn.reads_late or conn.node == ANY_NODE or any(
            fault.is_quiet and conn.node in fault.nodes and self._may_matter(fault, begin, end, echo=1)
            for fault in self.history.faults
        )

    def done_by(self, request):
        """When a request has had its effect at the latest, or never will have one."""
        is_acquire = isinstance(request, Acquire)
        if request.answered is not None and not (is_acquire and self.may_have_abandoned(request)):
            return request.answered
        closed = request.answered or request.conn.closed
        done = FOREVER if closed is None else self.stretch(request.sent, closed)
        return min(done, settled(request)) if is_acquire else done
