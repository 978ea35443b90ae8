"""Workloads that use claims, by "Rules for claims" in docs/internals/protocol.md.

They have one connection at a time, so they close a connection that is in doubt without racing it against another.
"""

import os
import time

from tests.support.judge.driver import PROBE_3
from tests.support.judge.history import SILENT, SUPERSEDED
from tests.support.judge.workloads import Client

PING_S = DOUBT_S = 1
TICK_S = 0.1
AVOID_S = 10  # how long all clients prefer other nodes to one that was in doubt
UNAVAILABLE = (4, 5, 6)  # reasons of F
UNUSED_TOKEN = 1 << 63


class Call:
    """One acquisition. `owner` is that of the attempt that the client is listening for, if any."""

    def __init__(self, key, wait_ms, terms):
        self.key, self.terms, self.waits = key, terms, wait_ms > 0
        self.deadline = time.monotonic() + wait_ms / 1000
        self.claim, self.attempt, self.owner = None, 0, None
        self.has_unknown_attempt = False

    def wait_ms(self):
        return max(0, round((self.deadline - time.monotonic()) * 1000))

    def may_continue(self):
        return self.waits and self.wait_ms() > 0 and (self.claim is not None or not self.has_unknown_attempt)


class Worker(Client):
    """Takes turns on one key, with a lease so long that waiting for its end breaks the progress rule.

    It completes its last acquisition when the run ends, so a key that was blocked shortly before is noticed too.
    """

    probes = (PROBE_3,)
    uses_claims = is_persistent = True
    pause_s = hold_s = 0.002
    lease_ms, waits_ms = 30_000, (60_000,)

    def __init__(self, driver, name):
        super().__init__(driver, name)
        self.node = self.own_node()
        self.call = None
        self.abandons = {}  # owner of the latest Z -> Call
        self.is_served = False  # The server of this connection has been ready.

    def key(self):
        return self.driver.prefix + "work"

    def terms(self, key):
        return {"limit": 1}

    # Connection

    @property
    def is_up(self):
        return super().is_up and self.is_served

    def connected(self):
        self._tick(self.wire)

    def server_ready(self):
        if not self.is_served:
            self.is_served = True
            super().connected()
            for owner in list(self.abandons):
                self._send_abandon(self.abandons.pop(owner))
            if self.call:
                self._continue()

    def _tick(self, wire):
        if self.wire is not wire:
            return
        now = time.monotonic()
        # Without a claim, closing the connection could lose a grant for good.
        may_leave = not (self.call and self.call.owner and self.call.claim is None)
        is_mute = wire.pinged_at is not None and now > wire.pinged_at + DOUBT_S
        if may_leave and (is_mute or (not wire.is_ready and now > wire.ready_changed_at + DOUBT_S)):
            self._leave(wire)
            return
        if may_leave and wire.asked and now >= wire.sent_at + PING_S:
            wire.ping()
        self.driver.after(TICK_S, lambda: self._tick(wire))

    def _leave(self, wire):
        self.driver.doubted_at[wire.node] = time.monotonic()
        self.driver.after(0, lambda: wire.drop("own"))

    def disconnected(self):
        if not self.is_served:
            self.driver.doubted_at[self.node] = time.monotonic()
        self.is_served = False
        self.give_up_attempt()
        super().disconnected()

    def next_node(self):
        long_ago = time.monotonic() - AVOID_S
        others = [node for node in sorted(self.driver.nodes) if node != self.node] or [self.node]
        self.random.shuffle(others)
        return min(others, key=lambda node: max(long_ago, self.driver.doubted_at.get(node, long_ago)))

    # Acquisition

    def is_free(self):
        return super().is_free() and self.call is None

    def act(self):
        if self.is_free():
            key = self.key()
            self.call = Call(key, self.random.choice(self.waits_ms), self.terms(key))
            self.send_attempt()

    def send_attempt(self):
        call = self.call
        call.owner = self.driver.owner()
        fields = {"owner": call.owner, "wait_ms": call.wait_ms(), "lease_ms": self.lease_ms, **call.terms}
        if self.is_persistent:
            fields["persistent"] = True
        if self.uses_claims:
            call.claim, call.attempt = call.claim or os.urandom(16).hex(), call.attempt + 1
            request = "Q", call.key, {**fields, "claim": call.claim, "attempt": call.attempt}
        else:
            request = "S", call.key, fields
        # The N for this release shows the checker that the attempt is in the queue.
        self.wire.ask(request, *[("R", call.key, {"token": UNUSED_TOKEN})] * call.waits)

    def give_up_attempt(self):
        if self.call and self.call.owner:
            self.call.owner, self.call.has_unknown_attempt = None, True

    def _continue(self):
        if not self.call.may_continue():
            self.end_call()
        elif self.is_up:
            self.send_attempt()

    def end_call(self):
        call, self.call = self.call, None
        if call.has_unknown_attempt and call.claim:
            self._send_abandon(call)
        self.soon(self.act)

    def _send_abandon(self, call):
        owner = self.driver.owner()
        self.abandons[owner] = call
        if self.is_up:
            self.wire.ask(("Z", call.key, {"owner": owner, "claim": call.claim, "attempt": call.attempt}))

    def answered(self, answer):
        if answer.code in UNAVAILABLE and answer.op != "E":  # The next connection repeats whatever failed.
            self.is_served = False
            self._leave(self.wire)
        if self.call and answer.owner is not None and answer.owner == self.call.owner:
            self._attempt_answered(answer)
        elif answer.code not in UNAVAILABLE:
            self.abandons.pop(answer.owner, None)
            if answer.op in "RN" and answer.token in self.holds:
                super().answered(answer)

    def _attempt_answered(self, answer):
        call = self.call
        call.owner = None
        call.has_unknown_attempt |= answer.code == SUPERSEDED
        if answer.op == "A":
            self.call, self.limits[answer.owner] = None, call.terms["limit"]
            super().answered(answer)
        elif answer.code in (*UNAVAILABLE, SUPERSEDED, SILENT):
            self._continue()
        else:
            self.end_call()

    def is_busy(self):
        return super().is_busy() or bool(self.call or self.abandons)


class Claimless(Worker):
    """A simple client, which sends S. It cannot end a grant that it did not receive."""

    uses_claims = False


class Loner(Worker):
    """Takes a new key each time, so only the cluster can keep it waiting."""

    pause_s = 0.05

    def key(self):
        return "%sfree-%d" % (self.driver.prefix, self.driver.owner())


class SharedWorker(Worker):
    """Reads beside others, and often writes."""

    def key(self):
        return self.driver.prefix + "shared-work"

    def terms(self, key):
        return {"limit": self.random.choice((1, 65535, 65535))}


class Fickle(Worker):
    """Gives up many attempts without any fault: it resets its connection, supersedes them on it, or abandons them."""

    pause_s, hold_s = 0.05, 0.05
    waits_ms = (0, 300, 60_000, 60_000)

    def key(self):
        return self.driver.prefix + self.random.choice(("fickle", "fickle", "fickle-slots"))

    def terms(self, key):
        return {"limit": self.random.choice((1, 2, 2)) if key.endswith("slots") else 1}

    def send_attempt(self):
        super().send_attempt()
        owner = self.call.owner
        if self.random.random() < 0.5 and not self.driver.ending:
            self.driver.after(self.random.choice((0, self.random.expovariate(1 / 0.02))), lambda: self._give_up(owner))

    def _give_up(self, owner):
        if not self.is_up or not self.call or self.call.owner != owner:
            return
        way = self.random.choice(("reset", "supersede", "abandon"))
        if way == "reset":
            self.wire.reset()
            return
        self.give_up_attempt()
        if way == "supersede":
            self._continue()
        else:
            self.end_call()


class HotClaimant(Fickle):
    """Contends with clients that have no claims, for keys that observers watch."""

    is_persistent = False
    pause_s, hold_s = 0.1, 0.02
    lease_ms, waits_ms = 2000, (0, 300, 5000)

    def key(self):
        return self.random.choice(self.driver.hot_keys + self.driver.election_keys)

    def terms(self, key):
        return {"limit": 1, "value": str(self.driver.owner())}
