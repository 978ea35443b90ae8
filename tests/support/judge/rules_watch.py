"""Watches: observers see only states that existed, in order, and do not fall behind.

Revisions order the events of all watches on a key, as tokens order its grants. Each event is placed at the earliest
moment at which its state can have existed, no earlier than the events of lower revisions. That moment must precede the
event's arrival.

An event has no token. Its value and name identify the grant, so the rules are strongest if every value is unique.
"""

import bisect
import collections
import itertools
from typing import NamedTuple

from tests.support.judge.case import FOREVER, Key
from tests.support.judge.history import ANY_NODE, EVERY_CHANGE, NS, Acquire
from tests.support.judge.room import Presence
from tests.support.judge.rules_holds import untold_grants


class Term(NamedTuple):
    """The time in which the grant of an acquire may have been the oldest of its key. `token` is None if nobody saw it."""
    begin: int
    end: int
    acquire: Acquire
    token: "int | None"


class Leader:
    """The possible terms of one name and value."""

    def __init__(self, case, terms):
        self.terms = sorted(terms, key=lambda term: term.begin)
        self.begins = [term.begin for term in self.terms]
        self.ends = list(itertools.accumulate((term.end for term in self.terms), max))
        self.only_term = terms[0] if len(terms) == 1 and not case.may_have_retried(terms[0].acquire) else None

    def first_moment(self, floor):
        at = bisect.bisect_left(self.ends, floor)
        return max(floor, self.begins[at]) if at < len(self.ends) else FOREVER

    def valid_until(self, seen):
        return self.ends[bisect.bisect_right(self.begins, seen) - 1]


class Vacancy:
    """The times at which a key may have been free. It has the methods of Leader."""

    only_term = None

    def __init__(self, key):
        self.key = key
        certain = sorted((hold.acquire.answered, hold.earliest_end) for hold in key.holds)
        self.begins = [begin for begin, _ in certain]
        self.ends = list(itertools.accumulate((end for _, end in certain), max))

    def first_moment(self, floor):
        while (at := bisect.bisect_left(self.begins, floor)) and self.ends[at - 1] > floor:
            floor = self.ends[at - 1]
        return floor

    def valid_until(self, seen):
        """A hold that cannot have ended when the key was seen free began after that state."""
        at = bisect.bisect_right(self.key.ends, seen)
        return self.key.holds[at].acquire.answered if at < len(self.key.holds) else FOREVER


class States:
    """Everything that an event of a key can have shown."""

    def __init__(self, case, key):
        untold = [Term(begin, end, acquire, None) for acquire, begin, end in untold_grants(case, key)]
        told = [Term(max(hold.low, older_ended), hold.latest_end, hold.acquire, hold.token)
                for hold, older_ended in zip(key.holds, [0, *key.ends])]
        terms = collections.defaultdict(list)
        for term in told + untold:
            terms[term.acquire.name, term.acquire.value].append(term)
        self.leaders = {shown: Leader(case, each) for shown, each in terms.items()}
        self.vacancy = Vacancy(key)
        self.possible = Presence([(hold.low, hold.latest_end, 1) for hold in key.holds] + [(term.begin, term.end, 1) for term in untold])
        self.certain = Presence((hold.acquire.answered, hold.earliest_end, 1)
                                for hold in key.holds if hold.acquire.answered < hold.earliest_end)
        self.limit = max((acquire.limit for acquire in key.acquires), default=0)

    def of(self, event):
        """Returns the Leader or Vacancy that an event shows, or None if that cannot have existed when the event arrived."""
        if not event["holders"]:
            return self.vacancy
        # A name is an identity, a space, the client's own text, and sometimes two spaces and an address.
        state = self.leaders.get((event["name"].partition("  ")[0].partition(" ")[2], event["value"]))
        return state if state and state.begins[0] <= event["t"] else None

    def allow_count(self, event, floor):
        most = min(self.limit, self.possible.within(floor, event["t"])[0])
        return self.certain.throughout(floor, event["t"]) <= event["holders"] <= most


def check_watches(case):
    by_key = collections.defaultdict(list)
    for watch in case.history.watches:
        by_key[watch.key].append(watch)
        _check_revisions(case, watch)
        _check_served(case, watch)
    _check_instance(case)
    for name, watches in by_key.items():
        states = States(case, case.keys.get(name) or Key(name))
        seen = sorted(((event, watch) for watch in watches for event in watch.events), key=lambda pair: pair[0]["revision"])
        _check_equal_revisions(case, [event for event, _ in seen])
        _check_first_revisions(case, watches)
        _check_states(case, states, seen)
        _check_grant_order(case, states, [event for event, _ in seen])
        for watch in watches:
            _check_converges(case, states, watch)


def _describe(event):
    state = f"{event['name']!r} with the value {event['value']!a:.60}" if event["holders"] else "no holder"
    return f"{state} for {event['key']!r} at revision {event['revision']}"


def _check_instance(case):
    """A history belongs to one instance, so nothing in it justifies a reset."""
    events = [event for watch in case.history.watches for event in watch.events]
    other = next((event for event in events if event["instance"] != events[0]["instance"] or event.get("reset")), None)
    if other:
        case.report("revisions", "an observer saw another instance or a reset", events[0], other)


def _check_revisions(case, watch):
    for before, event in zip(watch.events, watch.events[1:]):
        case.checked["revisions"] += 1
        if event["revision"] <= before["revision"]:
            case.report("revisions", f"a watch went from revision {before['revision']} to {event['revision']}", before, event)


def _check_equal_revisions(case, events):
    for before, event in zip(events, events[1:]):
        if before["revision"] == event["revision"]:
            case.checked["equal revisions"] += 1
            if any(before[field] != event[field] for field in ("holders", "value")) or _names_differ(before, event):
                case.report("equal revisions", f"one observer saw {_describe(before)}, and another {_describe(event)}", before, event)


def _names_differ(a, b):
    """Only some clients are told the address that follows two spaces."""
    return a["name"].partition("  ")[0] != b["name"].partition("  ")[0]


def _check_first_revisions(case, watches):
    """A watch does not start below a revision that any observer of the key had seen before. So an observer that resumes
    on another node does not go backwards."""
    arrived = sorted((event for watch in watches for event in watch.events), key=lambda event: event["t"])
    times = [event["t"] for event in arrived]
    newest = list(itertools.accumulate(arrived, lambda a, b: max(a, b, key=lambda event: event["revision"])))
    for watch in watches:
        at = bisect.bisect_left(times, watch.sent)
        if at and watch.events and watch.events[0]["revision"] < newest[at - 1]["revision"]:
            text = f"a watch started at revision {watch.events[0]['revision']}, after {newest[at - 1]['revision']} had been seen"
            case.report("first event", text, newest[at - 1], watch.event, watch.events[0])


def _check_states(case, states, seen):
    floor, floor_event = 0, None  # the earliest moment of the lower revisions, and the event that set it
    for _, group in itertools.groupby(seen, key=lambda pair: pair[0]["revision"]):
        moments = [(_place(case, states, event, watch, (floor, floor_event)), event) for event, watch in group]
        floor, floor_event = max([(floor, floor_event), *moments], key=lambda pair: pair[0])


def _place(case, states, event, watch, lower):
    """Returns the earliest moment of an event's state. If there is none, reports that and returns 0."""
    is_first, (floor, floor_event) = event is watch.events[0], lower
    case.checked["observed leader"] += bool(event["holders"])
    case.checked["first event"] += is_first
    state = states.of(event)
    if state is None or not states.allow_count(event, watch.sent):
        what = "which did not hold it" if state is None else f"but there were not {event['holders']} holders"
        rule = "observed leader" if state is None or not is_first else "first event"
        case.report(rule, f"an observer saw {_describe(event)}, {what}", watch.event, event)
    elif state.first_moment(watch.sent) > event["t"]:
        text = f"an observer saw {_describe(event)}, which was not so at any time since its watch began"
        case.report("first event" if is_first else "grant order", text, watch.event, event)
    elif (moment := state.first_moment(max(floor, watch.sent))) > event["t"]:
        case.report("grant order", f"{_describe(event)} cannot have followed {_describe(floor_event)}", floor_event, event)
    else:
        return moment
    return 0


def _check_grant_order(case, states, events):
    """As revisions rise, the oldest holder's token never falls, and a holder that has gone never returns."""
    highest = current = None  # (token, event) with the highest token so far, and the Term of the previous event
    gone = {}  # Term -> the event that showed its end
    for event in events:
        state = states.of(event)
        term = state and state.only_term
        if state and current and term is not current:
            gone[current] = event
        current = term if state else current
        if not term:
            continue
        case.checked["grant order"] += 1
        if term in gone:
            case.report("grant order", f"{_describe(event)} had already gone", gone.pop(term), event)
        elif term.token and highest and term.token < highest[0]:
            text = f"token {term.token} of {event['key']!r} was seen at a higher revision than token {highest[0]}"
            case.report("grant order", text, highest[1], event)
        elif term.token:
            highest = term.token, event


def _due(case, watch, moment):
    """Returns when a watch must have heard of what happened at `moment`.

    A node that is cut off from the others must end its watches, so a partition is no excuse. Only slowness is, or a
    fault that keeps the node's output from its clients. A library may use any node, and needs time to resume.
    """
    due, grace = moment + case.late, case.limits.grace_ms * 1_000_000
    for fault in case.history.faults:
        is_muted = fault.is_quiet and watch.conn.node in fault.nodes
        if fault.begin <= due and (is_muted or fault.is_slow or watch.conn.node == ANY_NODE):
            if fault.end is None:
                return FOREVER
            retransmission = fault.end - fault.begin if fault.is_quiet else 0
            due = max(due, fault.end + retransmission + grace + case.late)
    return due


def _check_converges(case, states, watch):
    """Once the state that an observer last saw is over, another event arrives in time, or the watch ends."""
    if watch.mode != EVERY_CHANGE or watch.conn.reads_late:
        return
    for event, following in zip(watch.events, [*watch.events[1:], None]):
        state = states.of(event)
        over = max(event["t"], state.valid_until(event["t"])) if state else FOREVER
        believed = following["t"] if following else watch.end(case.history)
        case.checked["convergence"] += over < FOREVER
        if believed > over + case.late and believed > _due(case, watch, over):
            text = f"an observer still saw {_describe(event)} {(believed - over) / NS:.3f} s after that had ended"
            case.report("convergence", text, watch.event, event, following)


def _check_served(case, watch):
    """A watch gets its first event in time, and fails only because of a fault."""
    case.checked["in time"] += 1
    first = watch.events[0]["t"] if watch.events else watch.end(case.history)
    if first > case.stretch(watch.sent, watch.sent):
        case.report("in time", f"a watch had no event for {(first - watch.sent) / NS:.3f} s", watch.event, *watch.events[:1])
    failure = watch.failure
    if failure:
        since = watch.events[-1]["t"] if watch.events else watch.sent
        if not case.in_fault(max(since, failure["t"] - case.late), failure["t"]) and not case.excused(watch.conn.node, since, failure["t"]):
            case.report("convergence", "a watch failed without a fault", watch.event, failure)
