"""Generated histories with claims: the server and clients of simhistory.py, extended as docs/internals/protocol.md says."""

import itertools

from tests.support.judge import simhistory
from tests.support.judge.history import MS, NS, SUPERSEDED

UNUSED_TOKEN = 1 << 63
LIES = ("keeps an abandoned grant", "forgets a position", "puts a later attempt first", "grants a late attempt",
        "lets a late attempt end a later one", "refuses a new attempt")


class Server(simhistory.Server):
    """Its records never expire."""

    def __init__(self, world, lie):
        super().__init__(world, lie, 0.5)
        self.arrivals = itertools.count()
        self.latest, self.positions, self.grants = {}, {}, {}  # by claim: attempt, position, token

    def grant(self, request, key):
        super().grant(request, key)
        if request.op == "Q":
            self.positions.pop(request.event["claim"], None)
            self.grants[request.event["claim"]] = self.last_token

    def _A(self, request, key):
        request.position = getattr(request, "position", next(self.arrivals))
        super()._A(request, key)
        key.queue.sort(key=lambda waiter: waiter.position)
        self.admit(key)

    def _end(self, claim, key):
        """Removes the claim's waiter and its grant. No client here gives up a grant that it has renewed."""
        for waiter in [each for each in key.queue if each.event.get("claim") == claim]:
            key.queue.remove(waiter)
            self.answer(waiter, "F", owner=waiter.event["owner"], code=SUPERSEDED, failed="Q")
        return key.holds.pop(self.grants.pop(claim, None), None)

    def _Q(self, request, key):
        claim, attempt = request.event["claim"], request.event["attempt"]
        is_late = attempt <= self.latest.get(claim, 0)
        if is_late and self.lies("grants a late attempt"):
            self._A(request, key)
        elif is_late or self.lies("refuses a new attempt"):
            if self.lies("lets a late attempt end a later one"):
                key.holds.pop(self.grants.get(claim), None)
            self.answer(request, "F", owner=request.event["owner"], code=SUPERSEDED, failed="Q")
        else:
            self.latest[claim] = attempt
            self._supersede(request, key, claim)

    def _supersede(self, request, key, claim):
        if self._end(claim, key):
            self.grant(request, key)
            return
        if claim not in self.positions or self.lies("forgets a position"):
            self.positions[claim] = next(self.arrivals)
        elif self.lies("puts a later attempt first"):
            self.positions[claim] = -next(self.arrivals)
        request.position = self.positions[claim]
        self._A(request, key)

    def _Z(self, request, key):
        claim = request.event["claim"]
        self.latest[claim] = request.event["attempt"]
        if self.lies("keeps an abandoned grant"):
            self.grants.pop(claim, None)
        self._end(claim, key)
        self.admit(key)
        self.answer(request, "Z", owner=request.event["owner"])


class World(simhistory.World):
    """Most acquires have a claim. Their clients give up many attempts, and continue on any connection."""

    def __init__(self, seed, lie=None, **options):
        self.attempts = {}  # owner -> (connection, key, fields), of those that a client listens for
        self.given_up = set()  # owners
        super().__init__(seed, keys=24, **options)
        self.server = Server(self, lie)
        self.closing = 0.02

    def new_owner(self):
        self.counter += 1
        return self.counter

    def send(self, conn, op, key, **fields):
        if op in "AS" and self.random.random() < 0.7:
            self.attempt(conn, key, {**fields, "claim": "c%d" % fields["owner"], "attempt": 1, "persistent": True})
        else:
            super().send(conn, op, key, **fields)

    def attempt(self, conn, key, fields):
        owner = fields["owner"]
        self.attempts[owner] = conn, key, fields
        super().send(conn, "Q", key, **fields)
        super().send(conn, "R", key, token=UNUSED_TOKEN)
        if self.random.random() < 0.4:
            self.after(self.random.randint(1, self.random.choice((3 * MS, NS))), lambda: self.give_up(owner))

    def give_up(self, owner):
        if owner in self.attempts:
            self.given_up.add(owner)
            self.go_on(*self.attempts.pop(owner)[1:], self.random.random() < 0.7)

    def go_on(self, key, fields, supersedes):
        conn, owner = self.random.choice([each for each in self.conns if not each.closed]), self.new_owner()
        if supersedes and fields.get("wait", fields.get("wait_ms")):
            self.attempt(conn, key, {**fields, "owner": owner, "attempt": fields["attempt"] + 1})
        else:
            self.attempts[owner] = conn, key, {**fields, "wait": 0}  # If its connection closes, it is sent again.
            super().send(conn, "Z", key, owner=owner, claim=fields["claim"], attempt=fields["attempt"])

    def close(self, conn, why):
        super().close(conn, why)
        for owner in [owner for owner, (its, _, _) in self.attempts.items() if its is conn]:
            self.after(self.random.randint(1, 100 * MS), lambda owner=owner: self.give_up(owner))

    def receive(self, conn, op, fields):
        if conn.closed:
            return
        self.attempts.pop(fields.get("owner"), None)
        if fields.get("owner") in self.given_up:
            self.event("recv", conn=conn.number, op=op, **fields)
        else:
            super().receive(conn, op, fields)
