"""The locks and key sets that the mutant client holds (see client.py)."""

import asyncio
import contextlib
import struct
from time import monotonic as now

from acquisition import CallFailed
from links import TICK, poll


class Lock:
    def __init__(self, client, key, token, instance):
        self.client, self.has, self.key, self.token = client, client.has, key, token
        self.ends, self.lease, self.tasks = 0, 0, []
        self.longest = float("inf")  # the shortest lease of an unanswered renewal that may still shorten this one
        self.is_hinted, self.instance, self.held_from, self.slots = False, instance, 0, []

    def count(self, sent, lease):
        self.lease = lease
        start = now() if self.has("counts_from_answer") else sent
        self.ends = start + min(lease, self.longest) * (1 if self.has("perfect_clock") else 0.9)

    async def renew(self, lease):
        def header(link):
            ops.append(b"X" if link.level >= 3 and not self.has("plain_renewal") else b"L")
            return struct.pack(">cIQ", ops[-1], round(lease * 1000), self.token)

        sent, ops = now(), []
        await self.client.retry(header, self.token, self.key)
        if b"L" in ops[:-1] and not self.has("forgets_stray_renewal"):
            self.longest = min(self.longest, lease)
        self.count(sent, lease)
        if lease > self.longest:
            raise CallFailed("unknown")

    async def release(self):
        self._end()
        if self.client.is_closed and self.has("closed_is_final"):
            raise CallFailed("closed")
        task = asyncio.create_task(self.client.release(self.key, self.token, self.lease, self.instance))
        self.client.releases.append(task)
        await asyncio.wait([task], timeout=5)
        if self.client.is_closed:
            self.client.pool.close()
        op = task.result() if task.done() and not task.cancelled() else None
        if op != "R":
            raise CallFailed("lost") if op == "N" else CallFailed("unknown", "the release continues in the background")

    def _end(self):
        self.ends = 0
        for task in self.tasks[:2] if self.has("keeps_hold_timer") else self.tasks:
            task.cancel()

    def keep(self, report_loss, max_hold):
        self.tasks = [self.client.start(self._renew_until_lost(report_loss)), self.client.start(self._watch())]
        if max_hold and not self.has("holds_forever"):
            self.tasks.append(self.client.start(self._limit_hold(report_loss, max_hold)))

    async def _limit_hold(self, report_loss, max_hold):
        await asyncio.sleep(self.held_from + max_hold - now())
        report_loss("the maximum hold time was reached")
        self._end()
        if self.has("releases_at_max_hold"):
            self.client.start(self.release())
        if self.has("renews_after_max_hold"):
            self.client.start(self._renew_unseen())

    async def _renew_unseen(self):
        await asyncio.sleep(1)
        await self.renew(self.lease)

    async def _renew_until_lost(self, report_loss):
        longest_tick = 0
        with contextlib.suppress(CallFailed):
            while (before := now()) < self.ends and not (self.is_hinted and self.has("event_is_loss")):
                if self.is_hinted or self.ends - now() < 0.6 * self.lease:
                    self.is_hinted = False
                    await self.renew(self.lease)
                await asyncio.sleep(max(TICK, self.lease / 200))
                longest_tick = max(longest_tick, now() - before)
        self._end()
        was_blocked = longest_tick > 1 and not self.has("hides_stall")
        report_loss(f"the process was blocked for {longest_tick:.1f} s" if was_blocked else "no renewal was confirmed")

    async def _watch(self):
        def hint(event, is_first):
            self.is_hinted = not self.has("ignores_events")

        client = self.client
        await asyncio.sleep(1)
        if any(link.level >= 3 for link in client.pool.live()):
            if not await poll(lambda: len(client.hints) < client.hints_max, 0 if self.has("watches_first_locks") else float("inf")):
                return
            client.hints.append(task := asyncio.current_task())
            try:
                await client.watch(self.key, hint, is_hint=True)
            finally:
                client.hints.remove(task)


class KeySet:
    def __init__(self, client):
        self.client, self.locks = client, {}

    @property
    def ends(self):
        return min(lock.ends for lock in self.locks.values())

    async def acquire(self, keys, wait, lease):
        has, deadline = self.client.has, now() + wait
        for key in dict.fromkeys(keys) if has("callers_order") else sorted(set(keys)):
            try:
                self.locks[key] = await self.client.acquire(key, max(0, deadline - now()), lease)
            except CallFailed as failure:
                if not has("no_rollback"):
                    await self.release()
                raise CallFailed(failure.args[0], key.decode()) from None

    async def release(self):
        if self.client.has("releases_in_turn"):
            for lock in self.locks.values():
                await lock.release()
        await asyncio.gather(*(lock.release() for lock in self.locks.values()))

    def keep(self, report_loss, max_hold):
        for lock in self.locks.values():
            lock.keep(report_loss, max_hold)
