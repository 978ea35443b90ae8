"""Simulated users that share a pool, of which some know only the first items, and check each other's tokens.

See simulated_users.py.
"""

import asyncio
import collections

from tests.clients.conformance.driver_process import need
from tests.clients.conformance.simulated_elections import ElectionUser
from tests.clients.conformance.simulated_users import next_number
from tests.support.judge.history import NO_SLOT

POOL = "gpus"
ITEMS = ["gpu0", "gpü 1", "gpu2", "gpu3"]

recent_tokens = collections.deque(maxlen=2 * len(ITEMS))  # of all drivers, so that some have ended


class PoolUser(ElectionUser):
    async def check_token(self, token):
        call = await self.client.check_token(token, POOL).gives("ok", "unknown", "unavailable")
        if call.word != "ok":  # A check changes nothing, so the history does not need a failed one.
            return
        self.done["checked"] += 1
        request = {"op": "H", "key": POOL, "owner": next_number()}
        left = max(1, call["left"]) if call["held"] else 0  # A client deducts its margins, which may leave nothing.
        self.put(call.began, "send", token=token, **request)
        self.put(call.ended, "recv", held=call["held"], left=left, slot=int(call.fields.get("slot", NO_SLOT)), **request)

    async def share(self):
        items = ITEMS[:self.random.randint(2, len(ITEMS))]
        lock = await self.acquire(POOL, len(items), keep=0, items=items, count=self.random.choice((1, 1, 2)))
        if lock.word == "ok":
            self.done["pooled"] += 1
            granted = zip(map(int, lock.fields["slots"].split(",")), lock.fields["items"].split("\n"), strict=True)
            need(set(granted) <= set(enumerate(items)), f"{self.name} got {lock.fields}")
            recent_tokens.append(lock["token"])
            await self.check_token(lock["token"])
            await asyncio.sleep(self.random.random() * 0.2)
            if self.random.random() < 0.98:
                await self.release(lock)
            await self.check_token(self.random.choice(recent_tokens))
        await asyncio.sleep(self.random.random() * 0.5)


def forgeries(events, is_its):
    """Yields rules of the history checker, each with the pool's history as if the driver that `is_its` selects broke that rule."""
    def forged(op, field, **changes):
        return [{**event, **changes} if is_its(event) and event.get("op") == op and field in event else event
                for event in events if event.get("key", POOL) == POOL]

    yield "slots", forged("A", "slot", slot=0, slots=[0])
    yield "checks", forged("H", "held", held=0, left=0, slot=NO_SLOT)
