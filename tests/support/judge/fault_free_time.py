"""Ensures that fault injection tests of client libraries include time in which clients must work without errors.

During a fault, and for a grace period after it, the tests tolerate ("excuse") unknown outcomes, lost locks and late
responses. This applies to all callers, because a library may use any node. If faults followed each other closely, errors
would be tolerated for the whole run. `Schedule` therefore alternates bursts of faults with quiet periods. `Unexcused`
checks the part of the history that lies outside all faults and their grace periods.

In these tests (the parts `library` and `clients-hurt`), no caller may believe that it holds a lock outside its lease. An
acquire that reported a timeout or busy must not have been granted, unless it was canceled during a fault. There are two gaps:
a grant that races with its cancel or deadline is unknown without any fault, and a repeated release does not show when the
lock became free.
"""

import collections
import time

from tests.support.judge.history import ANY_NODE, NS

ROUND_S = 14  # approximate length of one round: a burst of faults, its grace period and a quiet period
# Fault-free time that follows each burst of faults and its grace period. It is longer than the leases that the
# workloads renew.
QUIET_S = 2.5
STALL_S = 0.25  # a stall of the machine this long can cause an election, or outlast a caller's shortest wait
# A stall of the test machine counts as a fault, so client errors are tolerated until its grace period ends. The time
# tolerated because of stalls is limited: the whole run has one budget, of this many seconds times the number of rounds.
STALL_BUDGET_S = 8
MONITOR_TIMEOUT_S = 30
MIN_CALLS = 5  # each client must complete this many calls outside all faults and their grace periods


def uncovered(begin, end, intervals):
    """Returns how much of [begin, end] lies outside all of the intervals."""
    total = 0
    for low, high in sorted(intervals):
        total += max(0, min(low, end) - begin)
        begin = max(begin, high)
    return total + max(0, end - begin)


class Schedule:
    """Divides `seconds` plus one grace period into rounds, each a burst of faults followed by a quiet period.

    `monitor` is a StallMonitor (tests/support/stall_monitor.py).
    """

    def __init__(self, seconds, grace_ms, monitor):
        self.grace_s, self.monitor = grace_ms / 1000, monitor
        self.rounds = max(1, round((seconds + self.grace_s) / ROUND_S))
        self.round_s = (seconds + self.grace_s) / self.rounds
        self.min_unexcused_s = self.rounds * QUIET_S

    def burst_deadlines(self):
        """Returns the time.monotonic() at which to stop injecting faults in each round. The first round starts now."""
        first = time.monotonic() + self.round_s - self.grace_s - QUIET_S
        return [first + number * self.round_s for number in range(self.rounds)]

    def wait_quiet(self):
        """Waits for the grace period plus QUIET_S without faults. Call it after healing a burst of faults.

        Stalls of the test machine prolong the wait, until the run's budget for stalls is used up (see STALL_BUDGET_S).
        """
        begin = time.monotonic() + self.grace_s
        deadline = begin + QUIET_S + self.rounds * STALL_BUDGET_S + MONITOR_TIMEOUT_S
        while uncovered(begin, self.monitor.complete_until(), self._windows(self._excused_stalls())) < QUIET_S:
            if time.monotonic() > deadline:
                raise TimeoutError("the stall monitor stopped reporting")
            time.sleep(0.05)

    def stall_events(self):
        """Yields history events that record machine stalls as faults.

        Stalls that exceed the run's budget (see STALL_BUDGET_S) are left out.
        """
        for number, (begin, end) in enumerate(self._excused_stalls()):
            yield {"t": round(begin * NS), "e": "fault", "id": f"stall{number}", "what": "machine stall", "nodes": [ANY_NODE]}
            yield {"t": round(end * NS), "e": "healed", "id": f"stall{number}"}

    def _windows(self, stalls):
        return [(begin, end + self.grace_s) for begin, end in stalls]

    def _excused_stalls(self):
        excused, budget = [], self.rounds * STALL_BUDGET_S
        for begin, end in self.monitor.stalls:
            cost = uncovered(begin, end + self.grace_s, self._windows(excused))
            if cost <= budget:
                excused.append((begin, end))
                budget -= cost
        return excused


class Unexcused:
    """Summarizes the part of a history that follows the first fault and lies outside all faults and their grace
    periods.

    `client_of` maps a caller in the history to the name of its client library.
    """

    def __init__(self, case, client_of):
        history, grace = case.history, case.limits.grace_ms * 1_000_000
        begin = history.faults[0].begin
        self.seconds = uncovered(begin, history.end, [(fault.begin, fault.end + grace) for fault in history.faults]) / NS
        self.calls = collections.Counter({client_of(conn.client): 0 for conn in history.connections.values()})
        self.calls.update(client_of(call.conn.client) for call in history.acquires + history.touches
                          if call.outcome in ("A", "R", "K") and call.sent > begin and not case.in_fault(call.sent, call.answered))
        # The history checker's "connections" rule extends the grace period by the fault's duration, to allow for TCP
        # retransmission. Here the grace period is not extended, because the tests run on loopback, which drops no packets.
        self.failures = [conn.close_event for conn in history.connections.values()
                         if conn.close_event and conn.close_event["why"] != "own" and not case.in_fault(conn.closed, conn.closed)]

    def __str__(self):
        return f"{self.seconds:.1f} s unexcused; successful calls: " + ", ".join(f"{name} {n}" for name, n in self.calls.items())

    def problems(self, min_seconds):
        """Returns a list of messages, one for each reason to fail the test."""
        found = [f"{name} completed only {n} calls in unexcused time" for name, n in self.calls.items() if n < MIN_CALLS]
        if self.seconds < min_seconds:
            found.append(f"only {self.seconds:.1f} s were unexcused, expected at least {min_seconds:g} s")
        if self.failures:
            found.append(f"{len(self.failures)} unknown outcomes or lost locks in unexcused time, such as {self.failures[0]}")
        return found
