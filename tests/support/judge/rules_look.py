"""What a W tells was so at some moment between question and answer."""

import bisect

from tests.support.judge.case import FOREVER
from tests.support.judge.history import NS
from tests.support.judge.room import Presence
from tests.support.judge.rules_holds import untold_spans

UNKNOWN_AGE = (1 << 64) - 1
SWEEP = 6 * NS  # simple mode: a lock may lie there for so long after its lease
TRIES = 1000  # holds that are compared with one answer
ROUNDING = 50_000_000


def check_looks(case):
    looks = {}
    for look in case.history.looks:
        if look.outcome == "W":
            looks.setdefault(look.key, []).append(look)
    for name, asked in looks.items():
        key = case.keys.get(name)
        view = key and View(case, key)
        for look in asked:
            case.checked["W"] += 1
            wrong = view.wrong(look) if view else look.answer["holders"] and "nobody asked for it"
            if wrong:
                case.report("W", "W told of %r what was never so: %s" % (name, wrong), look.event, look.answer)


class View:
    """What can have been seen of a key, at any time."""

    def __init__(self, case, key):
        self.case, self.key = case, key
        self.lost = untold_spans(case, key)
        rest = 0 if case.limits.exact else SWEEP
        spans = [(hold.acquire.sent, min(FOREVER, hold.latest_end + rest), hold.acquire.limit) for hold in key.holds]
        self.possible = Presence(spans + [(begin, end, 1) for begin, end in self.lost])
        self.certain = Presence(
            (hold.acquire.answered, hold.earliest_end, hold.limit) for hold in key.holds if hold.acquire.answered < hold.earliest_end)
        self.waiters = Presence((each.sent, case.done_by(each), 1) for each in key.acquires if each.wait)
        self.limits = {each.limit for each in key.acquires}
        self.lows = [hold.low for hold in key.holds]  # they rise with the tokens

    def wrong(self, look):
        """What can't have been so, or None."""
        told, window = look.answer, (look.sent, look.answered)
        if told["holders"] == 1 and self.key.may_be_reserved.classes(*window):
            return None  # It may describe a reservation.
        most, least_limit = self.possible.within(*window)
        if not self.certain.throughout(*window) <= told["holders"] <= most:
            return "%d holders" % told["holders"]
        if told["waiters"] > self.waiters.within(*window)[0]:
            return "%d waiters" % told["waiters"]
        if told["holders"] <= look.index:
            return None
        if told["limit"] not in self.limits or told["limit"] < least_limit:
            return "the limit %d" % told["limit"]
        if told["held"] != UNKNOWN_AGE and not self.lost and not self._has_holder(look):
            return "a holder for %d ms, %r, with %d ms left" % (told["held"], told["name"], told["left"])
        return None

    def _has_holder(self, look):
        """Whether one of the holds began so long ago, and has that name."""
        held = look.answer["held"] * 1_000_000
        slack = int(held * (self.case.limits.slow - 1)) + ROUNDING
        begin, end = look.sent - held - slack, look.answered - held + slack
        if self.case.in_fault(begin, look.answered):
            return True  # the time of the cluster may have stood still
        claim = look.answer["name"].partition(" ")[2]
        at = bisect.bisect_right(self.lows, end)
        for hold in self.key.holds[max(0, at - TRIES) : at]:
            if hold.acquire.answered >= begin and claim in ("", hold.acquire.name):
                return True
        return at > TRIES
