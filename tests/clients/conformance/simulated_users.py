"""Simulated users of a client. They record their results as a history for the checker (tests/support/judge/history.py).

Each call is recorded as a request that was sent when the call started and answered when it returned. An indefinite
result is recorded as a closed connection. The time until which a lock is valid is whatever the client claims.
"""

import asyncio
import itertools
from time import monotonic as now

from tests.clients.conformance import case_fixture
from tests.clients.conformance.driver_process import need
from tests.support.judge.history import ANY_NODE, NS
from tests.support.lqwire import pool_digest

LEASE = 2
# Pairs of key and limit.
KEYS = (("hot0", 1), ("hot1", 1), ("hot2", 1), ("hot3", 1), ("two", 2), ("book", 1), ("book", 65535), ("book", 65535))
ANSWERS = {"held": "T", "busy": "B", "unavailable": "B"}

next_number = itertools.count(1).__next__


def nanoseconds(seconds):
    return round(seconds * NS)


class User:
    """A simulated user that makes one client call at a time. `self.done` counts the calls by outcome."""

    def __init__(self, client, events, done, random):
        self.client, self.events, self.done, self.random = client, events, done, random
        self.name = f"{client.program.driver.name}/{next_number()}"
        self.open()

    # Recording the history

    def put(self, moment, kind, **fields):
        self.events.append({"t": nanoseconds(moment), "e": kind, "conn": self.conn, "client": self.name, **fields})

    def open(self):
        self.conn = next_number()
        self.put(now(), "open", node=ANY_NODE)

    def undecided(self, why):
        """Records a call whose outcome is unknown. The history checker requires an injected fault to explain such a
        call. If this user caused the unknown outcome itself, pass "own" as `why` to waive that requirement.
        """
        self.put(now(), "close", why=why)
        self.open()

    def touch(self, moment, kind, op, lock, **fields):
        self.put(moment, kind, op=op, key=lock.asked["key"], token=lock["token"], lease=LEASE, **fields)

    def check_patience(self, call):
        """With claims, a waiting call rides out every fault until its time is up."""
        is_early = call.word == "unknown" and call.asked["wait"] and call.ended < call.due
        need(not is_early, f"{self.name}: {call.verb} gave unknown after {call.ended - call.began:.2f} s of its wait: {call.text!r}")

    # Client calls

    async def acquire(self, key, limit, keep, items=None, count=1):
        wait = self.random.choice((0, 0.3, 3))
        pool = {"items": items, "count": count} if items else {}
        call = self.client.acquire(key, wait=wait, lease=LEASE, keep=keep, **(pool or {"limit": limit}))
        gives_up = self.client.program.can_cancel and self.random.random() < 0.1
        if gives_up:
            await asyncio.sleep(self.random.random() * 0.005)
            await self.client.cancel(call)
        await call.gives("ok", "unknown", *ANSWERS, *["cancelled"] * gives_up)
        self.done["acquired" if call.word == "ok" else call.word] += 1
        if not gives_up:
            self.check_patience(call)
        request = {"key": key, "owner": next_number()}
        digest = {"pool": pool_digest(limit, map(str.encode, items)), **pool} if items else {}
        self.put(call.began, "send", op="S", wait_ms=round(wait * 1000), lease_ms=LEASE * 1000, limit=limit, **digest, **request)
        if call.word == "ok":
            until = await self.client.claimed_until(call)
            slot = {"slot": call["slot"], "slots": list(map(int, call.fields["slots"].split(",")))} if pool else {}
            self.put(call.ended, "recv", op="A", token=call["token"], until=nanoseconds(until), **slot, **request)
        elif call.word in ANSWERS and not gives_up:
            self.put(call.ended, "recv", op=ANSWERS[call.word], **request)
        # Record a cancel in the history. The server may have granted the lock just as the acquire timed out or was
        # canceled, in which case the client released it.
        else:
            self.put(call.began, "send", op="C", **request)
            self.undecided("own" if gives_up or 0 < 0.99 * wait <= call.ended - call.began else "unknown")
        return call

    async def release(self, lock, members=None):
        """`members` are the keys of a set. If its release fails, some of them may have been released all the same."""
        was_claimed = await self.client.claimed_until(lock) > now() + LEASE / 4
        call = await self.client.release(lock).gives("ok", "lost", "unknown", "unavailable")
        for each in members or [lock] * (call.word != "unavailable"):
            self.touch(call.began, "send", "R", each)
            if call.word == "ok":
                self.touch(call.ended, "recv", "R", each)
        if call.word == "ok":
            self.done["released"] += 1
            return
        if lock.verb == "campaign" or lock.asked["keep"]:
            # Add an unanswered renewal to the history, because an automatic renewal may be in flight.
            self.touch(call.ended, "send", "K", lock)
        self.undecided(call.word if was_claimed else "own")  # A retried release may find the lock already released.

    async def renew(self, lock):
        call = await self.client.renew(lock, LEASE).gives("ok", "lost", "unknown", "unavailable")
        self.touch(call.began, "send", "K", lock)
        if call.word == "ok":
            self.done["renewed"] += 1
            self.touch(call.ended, "recv", "K", lock, until=nanoseconds(await self.client.claimed_until(lock)))
        else:
            self.undecided(call.word)

    async def stay(self, lock):
        """Holds the lock for longer than its lease.

        This code cannot observe the client's automatic renewals, so it infers them. It polls the time until which the
        client claims to hold the lock. It then records a renewal, sent at the earliest time that would justify that claim.
        """
        claimed = lock.ended
        while now() < lock.ended + 1.1 * LEASE:
            await asyncio.sleep(0.2)
            asked, until = now(), await self.client.claimed_until(lock)
            if not until:
                self.done["lost"] += 1
                # Add an unanswered release to the history, because a client may release a lock that it considers lost.
                self.touch(claimed, "send", "R", lock)
                self.undecided("lost")
                await case_fixture.until(f"{self.name} reports the loss", lambda: self.client.losses(lock))
                return
            claimed = asked
            self.touch(max(lock.began, until - case_fixture.MAX_CLAIMED_FRACTION * LEASE), "send", "K", lock)
            self.touch(now(), "recv", "K", lock, until=nanoseconds(until))
        self.done["kept"] += 1

    # Workloads

    async def hurry(self):
        """Holds a lock briefly, and occasionally lets it expire instead of releasing it."""
        lock = await self.acquire(*self.random.choice(KEYS), keep=0)
        if lock.word == "ok":
            await asyncio.sleep(self.random.random() * 0.03)
            if self.random.random() < 0.3:
                await self.renew(lock)
            if self.random.random() < 0.99:
                await self.release(lock)

    async def linger(self):
        lock = await self.acquire(f"long{self.random.randrange(12)}", 1, keep=1)
        if lock.word == "ok":
            await self.stay(lock)
            await self.release(lock)

    async def live(self, way, is_over):
        while not is_over():
            await way(self)
            await asyncio.sleep(self.random.random() * 0.1)
