"""One acquire call of the mutant client (see client.py): its attempts, its pings and its abandon."""

import asyncio
import math
import os
import struct
import uuid
from time import monotonic as now

from links import TICK, poll

FINAL = {1: "denied", 2: "invalid", 3: "invalid"}
SUPERSEDED, SILENT, OTHER_POOL, NEEDS_LIST = 14, 15, 16, 17


class CallFailed(Exception):
    """Its arguments are the result to report to the suite, such as "unknown", and optionally a message."""


def slots_of(grant):
    return [grant.slot] if grant.op == "G" else [slot for slot, in struct.iter_unpack(">H", grant.value)]


def asks_for_list(response):
    return response.op == "F" and response.code == NEEDS_LIST


class Acquisition:
    def __init__(self, client, key, wait, lease, limit, value, slots):
        self.client, self.has, self.pool = client, client.has, client.pool
        self.key, self.wait, self.lease, self.limit, self.value = key, wait, lease, limit, value
        self.deadline = now() + (wait or (2 if self.has("impatient") else 8 if self.has("too_patient") else 5))
        self.claim = b"the same 16 byte" if self.has("one_claim") else uuid.uuid4().bytes if self.has("uuid_claim") else os.urandom(16)
        self.attempt, self.sent, self.instance = 0, None, 0
        self.slots, self.digest, self.granted = slots, slots.digest if slots else 0, []
        self.list = slots.list if slots and self.has("eager_list") else b""
        self.unknown_on = None  # the link of an unknown attempt

    async def run(self):
        """Returns the token."""
        try:
            token = await self._attempts()
        except CallFailed as failure:
            if not self.unknown_on:
                raise
            self._start_abandon()
            if self.has("forgets_unknown"):
                raise
            raise CallFailed("unknown", self.claim.hex() if self.has("shows_claim") else "no response") from failure
        if self.unknown_on and self.has("abandons_grant"):
            self._start_abandon()
        return token

    async def _attempts(self):
        while True:
            link = await self._link()
            response = await self._attempt(link)
            if response and not self._fits(response):
                link.close()
                response = None
            if response and response.op in "AGJ":
                self.instance, self.granted = link.instance, slots_of(response)
                return response.token
            if response and asks_for_list(response) and (self.wait or not self.has("list_needs_wait")):
                self.list = self.slots.list
                self.unknown_on = None if self.has("list_forgets_unknown") else self.unknown_on
                continue
            self.list = b"" if self.has("list_once") else self.list
            self._judge(link, response)
            await asyncio.sleep(0.1)
            if self.has("new_deadline"):
                self.deadline = now() + self.wait
            if self.has("new_claim"):
                self.claim = os.urandom(16)

    def _fits(self, response):
        if asks_for_list(response):
            return self.slots.list and not self.list or self.has("endless_list")
        if response.op == "A":
            return not self.digest or self.has("takes_no_slot")
        if response.op not in "GJ" or self.has("takes_any_slot"):
            return True
        slots = slots_of(response)
        return self.digest and len(slots) == self.slots.count and slots == sorted(set(slots)) and slots[-1] < self.limit

    async def _link(self):
        link = now() < self.deadline and await self.pool.get_probed(self.deadline, self.wait > 0)
        if not link:
            raise CallFailed("unavailable")
        instances = {each.instance: each.address for each in self.pool.live() if each.instance}
        if len(instances) > 1 and not self.has("mixes_instances"):
            raise CallFailed("unavailable", ", ".join("%016x at %s:%d" % (number, *address) for number, address in instances.items()))
        if self.unknown_on and not self._is_same_cluster(link):
            raise CallFailed("unknown")
        if self.digest and link.level < 4 and not self.has("pool_is_semaphore"):
            raise CallFailed("invalid", "pools need feature level 4")
        if self.digest and self.slots.count > 1 and link.level < 5 and not self.has("ignores_count"):
            raise CallFailed("invalid", "a count needs feature level 5")
        return link

    def _is_same_cluster(self, link):
        return link.level >= 4 and (link.instance == self.unknown_on.instance or self.has("any_instance"))

    def _header(self, link, owner):
        left = self.wait if not self.wait or self.has("whole_wait") else self.deadline - now()
        numbers = struct.pack(">IIHQ", math.ceil(left * 1000), round(self.lease * 1000), self.limit, owner)
        value = struct.pack(">H", len(self.value)) + self.value
        if link.level >= 4 and not self.has("no_claim"):
            self.attempt = 1 if self.has("same_attempt") else self.attempt + 1
            digest = 0 if self.attempt > 1 and self.has("forgets_pool") else self.digest
            numbers += struct.pack(">16sIQ", self.claim, self.attempt, digest)
            if digest and link.level >= 5 and not self.has("never_J"):
                numbers += struct.pack(">BBHH", self.slots.count, bool(self.slots.list), len(self.list), len(self.value))
                return b"J" + numbers + self.list + self.value
            return b"Q" + numbers + value
        if self.value:
            return b"V" + numbers + value
        if max(left, self.lease) > 255 or self.limit > 1:
            return b"S" + numbers
        return struct.pack(">cBBQ", b"A", math.floor(left) if self.has("rounds_down") else math.ceil(left), int(self.lease), owner)

    async def _attempt(self, link):
        """Returns the response, or None if the attempt was given up."""
        owner = 1 if self.has("same_owner") else next(self.client.numbers)
        self.sent = now()
        responses = link.request(self._header(link, owner), owner, self.key)
        await self._await_response(link, responses)
        if not responses and self.wait:
            link.send(b"" if self.has("no_cancel") else struct.pack(">cQ", b"C", owner) + self.key + b"\n")
            await poll(lambda: responses, self.deadline + 1.25)
        del link.expected["A", owner]
        if not responses and not self.has("no_close"):
            link.close()
        return responses[0] if responses else None

    async def _await_response(self, link, responses):
        has_claim = link.level >= 4 and self.wait
        silent = not_ready = 0  # seconds in which this process was running
        while not responses and now() < self.deadline:
            before = now()
            await asyncio.sleep(TICK)
            step = now() - before if self.has("stall_is_silence") else min(now() - before, 5 * TICK)
            silent = silent + step if link.unanswered_pings else 0
            not_ready = not_ready + step if link.ready == 0 and not self.has("stays_when_not_ready") else 0
            is_early = has_claim and link.received < self.sent and not self.has("no_early_ping")
            interval = 0.25 if is_early and not link.unanswered_pings else 1 if has_claim and not self.has("slow_pings") else 2
            if now() - link.sent >= interval:
                link.ping()
            patience = max(0.5 if is_early else 1, 0 if self.has("ignores_round_trip") else 4 * link.round_trip)
            is_in_doubt = has_claim and (silent > patience and not self.has("never_doubts") or not_ready > 1)
            if silent > 5 or is_in_doubt and (self.has("leaves_for_nowhere") or self.pool.pick(True, besides=link)):
                link.close()

    def _judge(self, link, response):
        """Returns if another attempt is to follow. Raises CallFailed otherwise."""
        reason = response.code if response and response.op == "F" else None
        is_lost = not response or reason == SUPERSEDED and not self.has("superseded_is_definite")
        if is_lost and self.has("unknown_is_unsent"):
            raise CallFailed("unavailable")
        if (is_lost or reason == SILENT and self.has("silent_is_unknown")) and link.level >= 4:
            self.unknown_on = link
            if self.has("never_supersedes") or not self.wait and not self.has("supersedes_without_wait"):
                raise CallFailed("unknown")
        elif is_lost:
            if not self.has("resends"):
                raise CallFailed("held" if self.has("sure_timeout") else "unknown")
        elif response.op in "TB":
            if now() > self.deadline and self.has("doubts_late_refusal"):
                raise CallFailed("unknown")
            raise CallFailed("held" if response.op == "T" or self.has("busy_is_held") else "busy")
        elif reason == SILENT and now() >= self.deadline and not self.has("late_silent_is_outage"):
            raise CallFailed("held")
        elif (reason == OTHER_POOL or response.op == "M") and not self.has("retries_mismatch"):
            text = "" if self.has("hides_difference") else response.value.decode()
            raise CallFailed("mismatch", f"other clients use a different pool, and the order counts: {text}")
        elif reason in FINAL and not self.has("nothing_is_final"):
            raise CallFailed(FINAL[reason])
        elif now() >= self.deadline and self.has("unavailable_is_held"):
            raise CallFailed("held")
        elif not self.wait and not self.has("second_attempt"):
            raise CallFailed("unavailable")

    def _start_abandon(self):
        if not self.has("never_abandons"):
            self.client.abandons.append(asyncio.create_task(self._abandon()))

    async def _abandon(self):
        deadline = now() + self.lease + (0 if self.has("abandons_for_one_lease") else 3600)
        while now() < deadline and (link := await self.pool.get(deadline)):
            if self._is_same_cluster(link):
                owner = next(self.client.numbers)
                header = struct.pack(">cQ16sI", b"Z", owner, self.claim, 1 if self.has("abandons_first") else self.attempt)
                response = await self.client.exchange(link, header, owner, self.key)
                if self.has("abandons_once") or response and (response.op == "Z" or response.op == "F" and response.code in FINAL):
                    return
            await asyncio.sleep(0.1)
