"""A second opinion on histories of one key: a search through everything that the service may have done. It walks through
time in steps and keeps all states in which the service can be, as far as the answers allow; a history is right when a state
is left at its end. This is the search of Wing and Gong, with a set of states instead of a way back. It is much too slow for
long histories, and shares neither code nor ideas with the rules of the judge.

Times are whole ticks. All bounds are whole ticks too, so if there are times that fit, there are such among the ticks.
"""

from typing import NamedTuple, Optional

UNTOLD = -1  # a token that nobody has seen


class Bounds(NamedTuple):
    """In ticks. A lease or wait of `s` seconds lasts at least s * early, at most s * slow + late. `lazy`: simple mode, in which
    a lease that ended may still be released as long as nobody else wants the key."""

    early: int
    slow: int
    late: int
    lazy: bool = False


class Operation(NamedTuple):
    """What a client asked and was told. `told` and `outcome` are None where the answer got lost or did not come."""

    op: str  # A, R or K
    conn: int
    sent: int
    told: Optional[int] = None
    outcome: Optional[str] = None
    token: int = 0
    wait: int = 0  # seconds, like the lease
    lease: int = 0
    limit: int = 1
    cancelled: Optional[int] = None  # when C was sent
    gone: Optional[int] = None  # when its connection was closed


class Hold(NamedTuple):
    token: int
    limit: int
    soonest: int  # the lease ends then at the earliest,
    latest: int  # and then at the latest


class State(NamedTuple):
    begun: int = 0  # operations that had an effect, a bit for each
    owed: int = 0  # renewals that had an effect and yet are answered N, which has to become true
    queue: tuple = ()  # (operation, when it may leave; 0: never)
    holds: tuple = ()
    last: int = 0  # greatest token so far
    expired: tuple = ()  # tokens that may still be released, though their leases ended

    def of(self, token):
        """The hold with that token, or None."""
        return next((hold for hold in self.holds if hold.token == token), None)

    def without(self, hold):
        return self._replace(holds=tuple(other for other in self.holds if other is not hold))

    def fits(self, each):
        return not self.queue and self.has_room(each)

    def has_room(self, each):
        return len(self.holds) + 1 <= min([each.limit] + [hold.limit for hold in self.holds])


class Search:
    def __init__(self, operations, bounds):
        self.operations, self.bounds = operations, bounds
        self.end = max(max(each.sent, each.told or 0, each.gone or 0) for each in operations)
        given = {each.token for each in operations if each.op == "A"}
        self.strange = sorted({each.token for each in operations} - given - {0})
        self.before = []  # for each release and renewal, those with the same token that were sent before it on its connection
        self.comes_by = []  # for each acquire, when it was there at the latest
        for at, each in enumerate(operations):
            behind = [other for other in operations[at + 1 :] if other.conn == each.conn]
            told = [other.told for other in behind if other.outcome in ("A", "R", "K", "N")]
            self.comes_by.append(min([each.sent + bounds.late] + told))
            self.before.append(sum(1 << i for i in range(at) if each.op != "A" and self.is_before(operations[i], each)))

    def is_before(self, a, b):
        return a.op != "A" and a.conn == b.conn and a.token == b.token

    def is_right(self):
        if not all(self.is_in_time(each) for each in self.operations):
            return False
        states = {State()}
        for now in range(self.end + 1):
            fresh = [self.settle(state, now) for state in states]
            found = set(fresh)
            while fresh:
                new = {self.settle(state, now) for state in self.moves(fresh.pop(), now)} - found
                found |= new
                fresh += new
            states = {self.later(state, now + 1) for state in found if self.may_go_on(state, now)}
        return bool(states)

    def settle(self, state, now):
        """Answers that change nothing are given as soon as they are right."""
        begun = state.begun
        for at, each in enumerate(self.operations):
            if not begun >> at & 1 and each.sent <= now and self.before[at] & (~begun | state.owed) == 0:
                is_busy = each.outcome == "B"
                is_held = each.outcome == "T" and not each.wait and not state.fits(each)
                is_refused = each.outcome == "N" and each.op == "R" and not state.of(each.token) and each.token not in state.expired
                begun |= (is_busy or is_held or is_refused) << at
        return state if begun == state.begun else state._replace(begun=begun)

    def later(self, state, now):
        """What was possible for a while is possible now: fewer states differ."""
        queue = tuple((at, leaves and max(leaves, now)) for at, leaves in state.queue)
        holds = tuple(hold._replace(soonest=max(hold.soonest, now)) for hold in state.holds)
        return state._replace(queue=queue, holds=holds)

    def is_in_time(self, each):
        wait_ends = each.sent + each.wait * self.bounds.slow
        if each.cancelled is not None:
            wait_ends = min(wait_ends, each.cancelled)
        return each.op != "A" or each.told is None or each.told <= wait_ends + self.bounds.late

    def may_go_on(self, state, now):
        """Whether nothing is missing that had to be done by now."""
        if any(hold.latest <= now for hold in state.holds):
            return False
        open_ones = {at for at, _ in state.queue}
        for at, each in enumerate(self.operations):
            is_open = at in open_ones or not state.begun >> at & 1 or state.owed >> at & 1
            if is_open and each.told is not None and each.told <= now:
                return False
            if each.op == "A" and not state.begun >> at & 1 and self.has_come(at, each, now):
                return False
        return True

    def has_come(self, at, each, now):
        """No request is on its way for longer than the bound of lateness, but one may get lost with its connection."""
        return self.comes_by[at] <= now and (each.gone is None or each.gone > self.comes_by[at])

    def moves(self, state, now):
        """All states to which a single step leads at this moment."""
        for at, each in enumerate(self.operations):
            if state.begun >> at & 1:
                yield from self.repeat(state, at, each, now)
            elif each.sent <= now <= self.end_of(each) and self.before[at] & (~state.begun | state.owed) == 0:
                begun = state._replace(begun=state.begun | 1 << at)
                yield from (self.acquire if each.op == "A" else self.touch)(begun, at, each, now)
        for hold in state.holds:
            if hold.soonest <= now:
                is_left = self.bounds.lazy and not state.queue
                expired = state.expired + (hold.token,) if is_left else state.expired
                yield from self.admit(state.without(hold)._replace(expired=expired), now)
        for token in state.expired:
            yield self.swept(state, token)
        for place, (_, leaves) in enumerate(state.queue):
            if 0 < leaves <= now:
                yield from self.admit(state._replace(queue=state.queue[:place] + state.queue[place + 1 :]), now)

    def swept(self, state, token):
        return state._replace(expired=tuple(other for other in state.expired if other != token))

    def end_of(self, each):
        """Up to when an operation may have an effect."""
        if each.told is not None:
            return each.told
        return 1 << 30 if each.gone is None else each.gone + self.bounds.late

    def acquire(self, state, at, each, now):
        if state.fits(each):
            yield from self.grant(state, at, now)
        elif each.wait:
            yield state._replace(queue=state.queue + ((at, self.leaves(each, now)),))
        elif each.outcome is None:
            yield state

    def leaves(self, each, now):
        """When an acquire that comes now may leave its queue without a grant."""
        ends = [now + each.wait * self.bounds.early, each.cancelled, each.gone if each.outcome is None else None]
        return 0 if each.outcome == "A" else max(now, min(end for end in ends if end is not None))

    def grant(self, state, at, now):
        each = self.operations[at]
        if each.outcome == "A" and each.token > state.last:
            yield self.held(state, each.token, each, now)
        elif each.outcome is None and now <= self.end_of(each) and now + self.bounds.late >= (each.gone or self.end):
            for token in [UNTOLD] + [token for token in self.strange if token > state.last]:
                after = self.held(state, token, each, now)
                if each.gone is not None:  # what can't be told is released
                    *others, hold = after.holds
                    hold = hold._replace(soonest=min(hold.soonest, max(now, each.gone)))
                    after = after._replace(holds=(*others, hold))
                yield after

    def held(self, state, token, each, now):
        hold = Hold(token, each.limit, *self.lease(each, now))
        return state._replace(holds=state.holds + (hold,), last=max(token, state.last), expired=())

    def lease(self, each, now):
        return now + each.lease * self.bounds.early, now + each.lease * self.bounds.slow + self.bounds.late

    def renewed(self, state, hold, each, now):
        soonest, latest = self.lease(each, now)
        fresh = hold._replace(soonest=soonest, latest=latest)
        return state._replace(holds=tuple(fresh if other is hold else other for other in state.holds))

    def admit(self, state, now):
        """Whoever waits first is granted as long as there is room."""
        if state.queue and state.has_room(self.operations[state.queue[0][0]]):
            for after in self.grant(state._replace(queue=state.queue[1:]), state.queue[0][0], now):
                yield from self.admit(after, now)
        else:
            yield state

    def touch(self, state, at, each, now):
        hold = state.of(each.token)
        if each.op == "R" and each.token in state.expired:
            if each.outcome != "N":
                yield self.swept(state, each.token)
        elif hold is None:
            if each.outcome in ("N", None):
                yield state
        elif each.op == "K":
            owed = state.owed | (each.outcome == "N") << at
            yield self.renewed(state._replace(owed=owed), hold, each, now)
        elif each.outcome != "N":
            yield from self.admit(state.without(hold), now)

    def repeat(self, state, at, each, now):
        """An answer that is late inside of the service is confirmed by a renewal before it is told; if it can't be, a K
        becomes N."""
        hold = state.of(each.token) if each.token else None
        if state.owed >> at & 1 and hold is None:
            yield state._replace(owed=state.owed & ~(1 << at))
        elif hold is not None and now <= self.end_of(each):
            if each.op == "K" or (each.op == "A" and not self.was_touched(state, each.token)):
                yield self.renewed(state, hold, each, now)

    def was_touched(self, state, token):
        """Whether somebody knew a token already."""
        begun = (each for at, each in enumerate(self.operations) if state.begun >> at & 1)
        return any(each.op != "A" and each.token == token for each in begun)
