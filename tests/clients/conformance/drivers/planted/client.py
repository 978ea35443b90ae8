"""A mutant client with one selectable bug, to show that the suite catches it. `has(NAME)` marks the bugs of mutants.py.

It is not for real use: it follows the client rules only as far as the cases in mutants.py need, and it polls.
"""

import asyncio
import itertools
import struct
from time import monotonic as now

from acquisition import FINAL, Acquisition, CallFailed
from links import Pool, poll
from locks import Lock

FOREVER = float("inf")
MAX_WATCHES = 13


class Client:
    def __init__(self, addresses, mistake):
        self.has = lambda name: name == mistake
        self.pool, self.numbers = Pool(addresses, self.has), itertools.count(1)
        self.locks, self.tasks, self.abandons, self.releases = [], [], [], []
        self.is_closed = False
        self.hints, self.hints_max = [], FOREVER if self.has("watches_every_lock") else 512  # the tasks that watch locks

    def start(self, coroutine):
        self.tasks.append(asyncio.create_task(coroutine))
        return self.tasks[-1]

    async def close(self):
        for task in self.tasks:
            task.cancel()
        if self.abandons and not self.has("close_drops_abandon"):
            await asyncio.wait(self.abandons, timeout=2)
        if self.has("close_releases_all"):
            await asyncio.gather(*(lock.release() for lock in self.locks if lock.ends))
        if self.releases and not self.has("close_drops_release"):
            await asyncio.wait(self.releases, timeout=8 if self.has("close_awaits_outage") else 2)
        for task in self.abandons + self.releases:
            task.cancel()
        self.pool.close()
        self.is_closed = True

    async def warn_without_server(self, log):
        await poll(lambda: self.pool.causes, FOREVER)
        await asyncio.sleep(3)
        causes = ["%s:%d: %s" % (*address, "failed" if self.has("hides_causes") else why) for address, why in self.pool.causes.items()]
        if not self.has("never_warns") and (not self.pool.has_connected or self.has("always_warns")):
            for _ in range(2 if self.has("warns_twice") else 1):
                log("; ".join(causes))

    async def release(self, key, token, lease, instance):
        """Sends a release until it has a definite response. Returns its opcode, or None."""
        began = now()
        deadline = began + (5 if self.has("releases_for_5_s") else lease if self.has("releases_for_one_lease") else lease + 3600)
        while now() < deadline and (link := await self.pool.get(deadline)):
            if link.instance != instance and now() > began + 5 and not self.has("releases_anywhere"):
                break
            response = await self.exchange(link, struct.pack(">cQ", b"R", token), token, key)
            if response and (response.op in "RN" or response.op == "F" and response.code in FINAL and not self.has("nothing_is_final")):
                return response.op
            await asyncio.sleep(0 if self.has("floods_releases") else 0.1)
        return None

    async def exchange(self, link, header, number, key):
        """Returns the response to a request that does not wait, or None."""
        responses = link.request(header, number, key)
        if not await poll(lambda: responses, now() + 5 / 3):
            link.close()
        return responses[0]

    async def retry(self, header_for, number, key):
        """Sends an idempotent request, with retries, and returns the response."""
        deadline = now() + 5
        for _ in range(1 if self.has("asks_once") else 3):
            link = await self.pool.get(deadline)
            response = link and await self.exchange(link, header_for(link), number, key)
            if response and response.op == "N":
                raise CallFailed("lost")
            if response and response.op not in "EF":
                return response
        raise CallFailed("unknown")

    async def who(self, key):
        return await self.retry(lambda link: b"W\0\0", 0, key)

    async def check(self, key, token):
        """Returns the remaining lease and the slot, or None if the token does not hold the key."""
        def header(link):
            sent.append(now())
            return struct.pack(">cQQ", b"H", token, owner)

        if token == 0:
            raise CallFailed("invalid")
        if self.has("checks_own_locks") and any(lock.token == token and lock.ends > now() for lock in self.locks):
            return 1, 65535
        owner, sent = 1 if self.has("one_check_owner") else next(self.numbers), []
        try:
            response = await self.retry(header, owner, key)
        except CallFailed:
            if self.has("failure_is_not_held"):
                return None
            raise
        elapsed = 0 if self.has("check_counts_from_answer") else now() - sent[-1]
        return (max(0, 0.9 * response.left / 1000 - elapsed), response.slot) if response.held else None

    async def acquire(self, key, wait, lease, limit=1, value=b"", slots=None):
        first = 60 if lease > 255 and not self.has("long_at_once") else lease
        acquisition = Acquisition(self, key, wait, first, limit, value, slots)
        try:
            lock = Lock(self, key, await acquisition.run(), acquisition.instance)
        except CallFailed as failure:
            is_own = any(each.key == key and each.ends > now() for each in self.locks) and not self.has("hides_own_lock")
            if failure.args[0] == "held" and is_own:
                raise CallFailed("held", "the key is held by this client; locks are not reentrant") from None
            raise
        lock.count(acquisition.sent, first)
        lock.slots = [0] if self.has("first_slot") else acquisition.granted
        lock.held_from = acquisition.sent if self.has("holds_from_the_send") else now()
        if first != lease:
            await lock.renew(lease)
        if now() >= acquisition.deadline and not self.has("takes_late_grant"):
            if not self.has("forgets_late_grant"):
                await lock.release()
            raise CallFailed("unknown")
        self.locks.append(lock)
        return lock

    async def campaign(self, key, lease, value):
        while True:
            try:
                return await self.acquire(key, 255 if self.has("short_campaign") and not value else 86400, lease, value=value)
            except CallFailed as failure:
                if failure.args[0] in FINAL.values() or self.has("campaigns_once"):
                    raise
                if failure.args[0] == "unknown" and self.has("unknown_is_a_win"):
                    return Lock(self, key, 7, 0)
            await asyncio.sleep(0.1)

    def _make_room(self):
        """Ends half of the watches of locks. Returns whether there were any."""
        hints, self.hints_max = list(self.hints), len(self.hints) // 2
        for task in hints[self.hints_max:]:
            task.cancel()
        return bool(hints)

    async def watch(self, key, on_event, is_hint=False):
        """Calls `on_event` with each event and whether it is the first. Resumes the watch until the task is canceled."""
        while True:
            link, number = await self.pool.get(FOREVER), next(self.numbers)
            events = link.request(struct.pack(">cBQ", b"O", 0, number), number, key)
            is_first = True
            try:
                while (event := (await poll(lambda: events, FOREVER)).popleft()) and event.op == "O":
                    on_event(event, is_first)
                    is_first = False
            finally:
                link.send(struct.pack(">cQ", b"U", number) + key + b"\n")
            if event and event.op == "F" and event.code == MAX_WATCHES:
                if is_hint:
                    return
                if self.has("makes_no_room") or not self._make_room():
                    raise CallFailed("busy")
                await asyncio.sleep(0.1)
            if self.has("watches_once"):
                raise CallFailed("unavailable")

    async def observe(self, key, report):
        def on_event(event, is_first):
            nonlocal last
            is_rollback = last is not None and is_first and event.instance == last.instance and event.revision < last.revision
            is_reset = is_rollback or (last is not None and event.instance != last.instance)
            if not last or is_reset or event.revision > last.revision or self.has("goes_back"):
                last = event
                report(event, is_reset and not self.has("hides_rollback" if is_rollback else "hides_reset"))

        last = None
        await self.watch(key, on_event)
