"""Small histories of one key, for the search of search.py and for the judge: of a service that is right, in which everything
takes a random time and connections are closed over open requests; and the same with one thing changed."""

import heapq
from typing import NamedTuple

from tests.support.judge.history import NS
from tests.support.judge.search import Operation

TICK = NS // 2


class Lease(NamedTuple):
    limit: int
    number: int  # distinguishes a renewed lease from the one before
    due: int  # it should have expired by then; the service may take the bound of lateness longer


class Service:
    """Runs a few clients and the service in ticks. What happens in the same tick happens in a random order."""

    def __init__(self, rng, bounds, count):
        self.rng, self.bounds, self.count = rng, bounds, count
        self.operations, self.told = [], []
        self.limits = rng.choice(((1,), (1,), (2,), (1, 3), (2, 3)))  # that are asked for
        self.queue, self.holds, self.token, self.leases = [], {}, 0, 0  # holds: token -> Lease
        self.expired = set()  # tokens whose lease ended, though they were not swept yet
        self.now, self.heap = 1, []
        self.conns = {}  # number -> requests on their way; a connection that was closed is not in it
        self.back = {}  # number -> when its last answer came
        self.replies = {}  # number -> answers to releases and renewals that are on their way
        for _ in range(rng.randint(2, 4)):
            self.connect()

    def run(self):
        while self.heap:
            self.now, _, act, *arguments = heapq.heappop(self.heap)
            act(*arguments)
        return self.operations

    def after(self, delay, act, *arguments):
        heapq.heappush(self.heap, (self.now + delay, self.rng.random(), act, *arguments))

    def connect(self):
        conn = len(self.back)
        self.conns[conn], self.back[conn] = [], 0
        self.after(self.rng.randint(0, 3), self.act, conn)

    def act(self, conn):
        if conn not in self.conns or len(self.operations) >= self.count:
            return
        draw = self.rng.random()
        if draw < 0.06:
            self.close(conn)
            return
        if draw < 0.6 or not self.told:
            wait, lease = self.rng.choice((0, 0, 1, 2, 4)), self.rng.choice((1, 2, 3))
            at = self.send(conn, "A", wait=wait, lease=lease, limit=self.rng.choice(self.limits))
            if wait and self.rng.random() < 0.2:
                self.after(self.rng.randint(1, 3), self.cancel, at)
        else:
            token = self.rng.choice(self.told[-2:])  # often the one before the last
            self.send(conn, self.rng.choice("RRK"), token=token, lease=self.rng.choice((1, 2, 3)))
        self.after(self.rng.choice((0, 1, 1, 2, 3, 5)), self.act, conn)

    def send(self, conn, op, **fields):
        at = len(self.operations)
        self.operations.append(Operation(op, conn, self.now, **fields))
        self.conns[conn].append(at)
        self.after(self.rng.randint(0, self.bounds.late), self.arrive, self.conns[conn])
        return at

    def cancel(self, at):
        each = self.operations[at]
        if each.told is None and each.gone is None:
            self.operations[at] = each._replace(cancelled=self.now)
            self.conns[each.conn].append(~at)
            self.after(self.rng.randint(0, self.bounds.late), self.arrive, self.conns[each.conn])

    def close(self, conn):
        del self.conns[conn]
        for at, each in enumerate(self.operations):
            if each.conn == conn:
                self.operations[at] = each._replace(gone=self.now)
                self.after(self.rng.randint(0, self.bounds.late), self.leave, at)
        self.connect()

    # The service

    def arrive(self, requests):
        """The first request that is on its way on a connection: they keep their order."""
        at = requests.pop(0)
        each = self.operations[at]
        if at < 0:
            self.leave(~at)
        elif each.op != "A":
            self.touch(at, each)
        elif not self.queue and self.has_room(each):
            self.grant(at, 0)
        elif each.wait and each.gone is None:
            self.queue.append(at)
            self.after(self.rng.randint(each.wait * self.bounds.early, each.wait * self.bounds.slow), self.leave, at)
        else:
            self.answer(at, "T")

    def has_room(self, each):
        return len(self.holds) + 1 <= min([each.limit] + [lease.limit for lease in self.holds.values()])

    def touch(self, at, each):
        is_expired = each.op == "R" and each.token in self.expired
        if is_expired:
            self.expired.remove(each.token)
        if is_expired and self.rng.randint(0, 1):  # else it was swept just before
            self.answer(at, "R")
        elif each.token not in self.holds:
            self.answer(at, "N")
        elif each.op == "K":
            self.lease(each, each.token, self.holds[each.token].limit)
            self.answer(at, "K")
        else:
            self.answer(at, "R")
            self.admit(min(self.now, self.holds.pop(each.token).due))

    def grant(self, at, due):
        self.token += 10
        self.expired.clear()
        self.lease(self.operations[at], self.token, self.operations[at].limit)
        self.answer(at, "A", max(due, self.operations[at].sent), token=self.token)

    def lease(self, each, token, limit):
        self.leases += 1
        self.holds[token] = Lease(limit, self.leases, self.now + each.lease * self.bounds.slow)
        span = self.rng.randint(each.lease * self.bounds.early, each.lease * self.bounds.slow + self.bounds.late)
        self.after(span, self.expire, token, self.holds[token])

    def expire(self, token, lease):
        if self.holds.get(token) == lease:
            if self.bounds.lazy and not self.queue:
                self.expired.add(token)
            del self.holds[token]
            self.admit(min(self.now, lease.due))

    def admit(self, due):
        """There may be room since `due`, or since the end of a lease that is overdue but has not expired yet."""
        due = min([due] + [lease.due for lease in self.holds.values()])
        while self.queue and self.has_room(self.operations[self.queue[0]]):
            self.grant(self.queue.pop(0), due)

    def leave(self, at):
        if at in self.queue:
            self.queue.remove(at)
            self.answer(at, "T")
            self.admit(self.now)

    def answer(self, at, outcome, due=None, **fields):
        """Whatever should have been done at `due` is told with the bound of lateness."""
        each = self.operations[at]
        told = self.now + self.rng.randint(0, self.bounds.late)
        if each.op == "A":
            wait_ends = each.sent + each.wait * self.bounds.slow
            ends = [end for end in (due, wait_ends, each.cancelled) if end is not None]
            told = max(self.now, min(told, min(ends) + self.bounds.late))
            self.after(told - self.now, self.tell, at, outcome, fields)
        else:
            told = self.back[each.conn] = max(self.back[each.conn], told)
            self.replies.setdefault(each.conn, []).append((at, outcome, fields))
            self.after(told - self.now, self.tell_next, each.conn)

    def tell_next(self, conn):
        """Answers to releases and renewals keep their order, even within a tick."""
        self.tell(*self.replies[conn].pop(0))

    def tell(self, at, outcome, fields):
        each = self.operations[at]
        if each.gone is None:
            self.operations[at] = each._replace(told=self.now, outcome=outcome, **fields)
            if fields:  # whoever is told of a token uses it a little later
                self.after(1, self.told.append, fields["token"])


# Changes


def change(rng, operations):
    """The same history with something changed at random."""
    changed = list(operations)
    at = rng.randrange(len(changed))
    each = changed[at]
    rng.choice(CHANGES)(rng, changed, at, each)
    return sorted(changed, key=lambda each: each.sent)


def change_outcome(rng, changed, at, each):
    if each.outcome is not None:
        outcome = rng.choice("ATB" if each.op == "A" else each.op + "N")
        token = each.token
        if each.op == "A":
            token = 10 * rng.randint(1, 5) + rng.choice((0, 5)) if outcome == "A" else 0
        changed[at] = each._replace(outcome=outcome, token=token)


def change_token(rng, changed, at, each):
    if each.token:
        changed[at] = each._replace(token=max(5, each.token + rng.choice((-15, -10, -5, 5, 10, 15))))


def change_times(rng, changed, at, each):
    by = rng.choice((-4, -3, -2, -1, 1, 2, 3, 4))
    sent = max(1, each.sent + by * rng.randint(0, 1))
    told = each.told if each.told is None else max(sent, each.told + by * rng.randint(0, 1))
    changed[at] = each._replace(sent=sent, told=told)


def change_seconds(rng, changed, at, each):
    wait = rng.choice((0, 1, 2, 4)) if each.op == "A" else 0
    changed[at] = each._replace(lease=rng.randint(1, 4), wait=wait)


def change_limit(rng, changed, at, each):
    if each.op == "A":
        changed[at] = each._replace(limit=rng.choice((1, 2, 3)))


def swap_answers(rng, changed, at, each):
    other = rng.randrange(len(changed))
    a, b = each, changed[other]
    if a.op == b.op and at != other and a.gone is None and b.gone is None:
        changed[at] = a._replace(outcome=b.outcome, token=b.token, told=b.told)
        changed[other] = b._replace(outcome=a.outcome, token=a.token, told=a.told)


def close(rng, changed, at, each):
    """Its connection ends before or after its answer; what was sent later is sent on another one."""
    if each.gone is None and each.told:
        gone, other = max(each.sent, each.told - rng.randint(0, 2)), 1 + max(other.conn for other in changed)
        for i, one in enumerate(changed):
            if one.conn == each.conn and one.sent > gone:
                changed[i] = one._replace(conn=other)
            elif one.conn == each.conn:
                cancelled = one.cancelled if (one.cancelled or gone) <= gone else None
                changed[i] = one = one._replace(gone=gone, cancelled=cancelled)
                if one.told is not None and one.told >= gone:
                    changed[i] = one._replace(told=None, outcome=None, token=0 if one.op == "A" else one.token)


def drop(rng, changed, at, each):
    if len(changed) > 1:
        del changed[at]


CHANGES = (change_outcome, change_outcome, change_token, change_times, change_seconds, change_limit, swap_answers, close,
           drop)  # fmt: skip


def makes_sense(operations):
    """Whether it is a history at all: answers after questions, on open connections, and R and K in their order."""
    touches, told_of = {}, {each.token: each.told for each in operations if each.op == "A" and each.token}
    for each in operations:
        told = each.told
        if told is not None and (told < each.sent or (each.gone is not None and told > each.gone)):
            return False
        if each.gone is not None and each.sent > each.gone or (each.cancelled or each.sent) < each.sent:
            return False
        if each.op != "A":
            if each.sent <= told_of.get(each.token, -1):
                return False  # nobody knows that token yet
            told = 1 << 30 if told is None else told
            if touches.setdefault((each.conn, each.token), 0) > told:
                return False
            touches[each.conn, each.token] = told
    return True


def events_of(operations):
    """The history as the judge reads it."""
    events = []

    def add(tick, rank, kind, **fields):
        events.append((tick, rank, len(events), {"t": tick * TICK, "e": kind, **fields}))

    for conn in {each.conn for each in operations}:
        add(1, 0, "open", conn=conn, client=conn, node=1)
        gone = next(each.gone for each in operations if each.conn == conn)
        if gone is not None:
            add(gone, 4, "close", conn=conn, why="own")
    for owner, each in enumerate(operations, 1):
        who = {"conn": each.conn, "key": "k"}
        asked = {"lease": each.lease} if each.op != "R" else {}
        asked |= {"owner": owner, "wait": each.wait, "limit": each.limit} if each.op == "A" else {"token": each.token}
        add(each.sent, 1, "send", op=each.op, **who, **asked)
        if each.cancelled is not None:
            add(each.cancelled, 2, "send", op="C", owner=owner, **who)
        if each.told is not None:
            told = {"token": each.token} if each.outcome not in "TB" else {}
            add(each.told, 3, "recv", op=each.outcome, **who, **told, **({"owner": owner} if each.op == "A" else {}))
    add(max(event[0] for event in events), 5, "end")
    return [event for *_, event in sorted(events, key=lambda event: event[:3])]
