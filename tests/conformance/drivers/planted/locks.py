"""The locks and key sets that the mutant client holds (see client.py)."""

import asyncio
import contextlib
import struct
from time import monotonic as now

from acquisition import CallFailed
from links import TICK


class Lock:
    def __init__(self, client, key, token):
        self.client, self.has, self.key, self.token = client, client.has, key, token
        self.ends, self.lease, self.tasks = 0, 0, []
        self.longest = float("inf")  # the shortest lease of an unanswered renewal that may still shorten this one
        self.is_hinted = False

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
        await self.client.retry(lambda link: struct.pack(">cQ", b"R", self.token), self.token, self.key)

    def _end(self):
        self.ends = 0
        for task in self.tasks:
            task.cancel()

    def keep(self, report_loss):
        self.tasks = [self.client.start(self._renew_until_lost(report_loss)), self.client.start(self._watch())]

    async def _renew_until_lost(self, report_loss):
        longest_tick = 0
        with contextlib.suppress(CallFailed):
            while (before := now()) < self.ends and not (self.is_hinted and self.has("event_is_loss")):
                if self.is_hinted or self.ends - now() < 0.6 * self.lease:
                    self.is_hinted = False
                    await self.renew(self.lease)
                await asyncio.sleep(TICK)
                longest_tick = max(longest_tick, now() - before)
        self._end()
        was_blocked = longest_tick > 1 and not self.has("hides_stall")
        report_loss(f"the process was blocked for {longest_tick:.1f} s" if was_blocked else "no renewal was confirmed")

    async def _watch(self):
        def hint(event, is_first):
            self.is_hinted = not self.has("ignores_events")

        await asyncio.sleep(1)
        if any(link.level >= 3 for link in self.client.pool.live()):
            await self.client.watch(self.key, hint)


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
        for lock in self.locks.values():
            await lock.release()
