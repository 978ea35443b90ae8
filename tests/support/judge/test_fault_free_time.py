"""Tests the accounting of fault-free time (time outside all faults and their grace periods). Times are in seconds."""

import types
import unittest

from tests.support.judge.case import Case, Limits
from tests.support.judge.fault_free_time import MIN_CALLS, Schedule, Unexcused, uncovered
from tests.support.judge.history import ANY_NODE, NS, History


def event(seconds, kind, **fields):
    return {"t": round(seconds * NS), "e": kind, **fields}


def problems(calls_at=9, closed_at=None, min_seconds=2):
    """Returns the problems found in a 10 s history in which a fault and its grace period last from 1 s to 8 s."""
    events = [event(0, "open", conn=conn, client="c", node=ANY_NODE) for conn in (1, 2)]
    events += [event(1, "fault", id=1, what="freeze", nodes=[ANY_NODE]), event(5, "healed", id=1), event(10, "end")]
    for number in range(1, MIN_CALLS + 1):
        request = {"conn": 1, "op": "A", "key": str(number), "owner": number}
        events += [event(calls_at, "send", wait=0, lease=1, **request), event(calls_at + 0.1, "recv", token=number, **request)]
    if closed_at:
        events.append(event(closed_at, "close", conn=2, why="unknown"))
    case = Case(History(sorted(events, key=lambda each: each["t"])), Limits(grace_ms=3000))
    return "\n".join(Unexcused(case, str).problems(min_seconds))


class UnexcusedTest(unittest.TestCase):
    def test_overlapping_intervals_count_once(self):
        self.assertEqual(uncovered(0, 10, [(3, 6), (-2, 1), (4, 5), (9, 12), (15, 16)]), 5)

    def test_unknown_outcome_is_excused_only_within_the_grace_period(self):
        self.assertEqual(problems(closed_at=7.9), "")
        self.assertIn("1 unknown outcomes", problems(closed_at=8.1))

    def test_time_before_the_first_fault_does_not_count(self):
        self.assertIn("only 2.0 s", problems(min_seconds=2.5))

    def test_calls_before_or_during_a_fault_do_not_count(self):
        for calls_at in (0.5, 7):
            self.assertIn("only 0 calls", problems(calls_at))

    def test_stalls_beyond_the_budget_excuse_nothing(self):
        monitor = types.SimpleNamespace(stalls=[(begin, begin + 1) for begin in (0, 10, 20, 30)])
        events = Schedule(12, 3000, monitor).stall_events()
        self.assertEqual([each["t"] / NS for each in events], [0, 1, 10, 11])
