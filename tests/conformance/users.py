"""Users of a client in front of a cluster, who write what they were told as a history for the judge (tests/judge/history.py).

A call is a request that was sent when the call began, and answered when it ended. A result that decides nothing is a connection
that closed. How long a lock is certain is the client's own claim.
"""

import asyncio
import itertools
from time import monotonic as now

import scene
from history import ANY_NODE, NS

LEASE = 2
KEYS = (("hot0", 1), ("hot1", 1), ("hot2", 1), ("hot3", 1), ("two", 2), ("book", 1), ("book", 65535), ("book", 65535))  # with limits
ANSWERS = {"held": "T", "busy": "B", "unavailable": "B"}

_numbers = itertools.count(1)


def nanoseconds(seconds):
    return round(seconds * NS)


class User:
    """One call at a time. `done` counts what came of them."""

    def __init__(self, client, events, done, random):
        self.client, self.events, self.done, self.random = client, events, done, random
        self.name = f"{client.program.driver.name}/{next(_numbers)}"
        self.open()

    # The history

    def put(self, moment, kind, **fields):
        self.events.append({"t": nanoseconds(moment), "e": kind, "conn": self.conn, "client": self.name, **fields})

    def open(self):
        self.conn = next(_numbers)
        self.put(now(), "open", node=ANY_NODE)

    def undecided(self, why):
        """Unless it is "own", the judge wants a fault that explains it."""
        self.put(now(), "close", why=why)
        self.open()

    def touch(self, moment, kind, op, lock, **fields):
        self.put(moment, kind, op=op, key=lock.asked["key"], token=lock["token"], lease=LEASE, **fields)

    # Calls

    async def acquire(self, key, limit, keep):
        wait = self.random.choice((0, 0.3, 3))
        call = self.client.acquire(key, wait=wait, lease=LEASE, limit=limit, keep=keep)
        gives_up = self.client.program.can_cancel and self.random.random() < 0.1
        if gives_up:
            await asyncio.sleep(self.random.random() * 0.005)
            await self.client.cancel(call)
        await call.gives("ok", "unknown", *ANSWERS, *["cancelled"] * gives_up)
        self.done["acquired" if call.word == "ok" else call.word] += 1
        request = {"key": key, "owner": next(_numbers)}
        self.put(call.began, "send", op="S", wait_ms=round(wait * 1000), lease_ms=LEASE * 1000, limit=limit, **request)
        if call.word == "ok":
            until = await self.client.certain_until(call)
            self.put(call.ended, "recv", op="A", token=call["token"], until=nanoseconds(until), **request)
        elif call.word in ANSWERS and not gives_up:
            self.put(call.ended, "recv", op=ANSWERS[call.word], **request)
        else:  # a grant may have crossed the deadline or the giving up, and been given back
            self.put(call.began, "send", op="C", **request)
            self.undecided("own" if gives_up or 0 < 0.99 * wait <= call.ended - call.began else "unknown")
        return call

    async def release(self, lock):
        was_certain = await self.client.certain_until(lock) > now() + LEASE / 4
        call = await self.client.release(lock).gives("ok", "lost", "unknown", "unavailable")
        if call.word != "unavailable":
            self.touch(call.began, "send", "R", lock)
        if call.word == "ok":
            self.done["released"] += 1
            self.touch(call.ended, "recv", "R", lock)
            return
        if lock.asked["keep"]:
            self.touch(call.ended, "send", "K", lock)  # one may be under way
        self.undecided(call.word if was_certain else "own")  # a repeated release may find itself done

    async def renew(self, lock):
        call = await self.client.renew(lock, LEASE).gives("ok", "lost", "unknown", "unavailable")
        self.touch(call.began, "send", "K", lock)
        if call.word == "ok":
            self.done["renewed"] += 1
            self.touch(call.ended, "recv", "K", lock, until=nanoseconds(await self.client.certain_until(lock)))
        else:
            self.undecided(call.word)

    async def stay(self, lock):
        """Works for longer than the lease. Each claim stands for a renewal, sent as early as the claim allows."""
        claimed = lock.ended
        while now() < lock.ended + 1.1 * LEASE:
            await asyncio.sleep(0.2)
            asked, until = now(), await self.client.certain_until(lock)
            if not until:
                self.done["lost"] += 1
                self.touch(claimed, "send", "R", lock)  # a client may give back what it no longer trusts
                self.undecided("lost")
                await scene.until(f"{self.name} tells the work of its loss", lambda: self.client.losses(lock))
                return
            claimed = asked
            self.touch(max(lock.began, until - scene.CERTAIN * LEASE), "send", "K", lock)
            self.touch(now(), "recv", "K", lock, until=nanoseconds(until))
        self.done["kept"] += 1

    # Ways of life

    async def hurry(self):
        """Holds for a moment, and now and then leaves a lock to run out."""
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
