"""Simulated users that campaign, observe, and acquire several keys in one call. See simulated_users.py."""

import asyncio
from time import monotonic as now

from tests.clients.conformance.driver_process import need
from tests.clients.conformance.simulated_users import ANSWERS, LEASE, User, nanoseconds, next_number
from tests.support.judge.history import EVERY_CHANGE, ONCE

ELECTION = "leader"
SET_KEYS = ("set0", "set1", "set2", "set3", "set4")
SET_WAIT = 3
FOREVER_MS = 86_400_000


class Member:
    """One key of a set, in the form in which User.touch() takes a lock."""

    def __init__(self, key, token):
        self.asked, self.token = {"key": key}, int(token)

    def __getitem__(self, name):
        return getattr(self, name)


class ElectionUser(User):
    """Its client must have been opened with `client.label` as its name, by which observers know it."""

    def open(self):
        super().open()
        self.put(now(), "send", op="I", name=self.client.label)

    def watch(self, call, mode):
        self.put(call.began, "send", op="O", key=ELECTION, watch=call.number, mode=mode)

    def saw(self, call, moment, fields):
        is_held = fields["holders"] != "0"
        # Drivers differ in whether the name includes the identity, so only the client's own text is recorded.
        name = "- " + fields["name"].rpartition(" ")[2] if is_held else ""
        numbers = {name: int(fields.get(name, 0)) for name in ("instance", "revision", "holders", "reset")}
        value = bytes.fromhex(fields["value"]).decode("latin-1") if is_held else ""
        self.put(moment, "recv", op="O", key=ELECTION, watch=call.number, name=name, value=value, **numbers)

    async def campaign(self):
        """Leads briefly, or sometimes for longer than the lease."""
        owner = next_number()
        value = f"{owner}\n\0\xff"
        call = self.client.campaign(ELECTION, value.encode("latin-1"), LEASE)
        call.patience = 120  # It outlasts every fault.
        await call.gives("ok")
        self.done["elected"] += 1
        request = {"key": ELECTION, "owner": owner}
        self.put(call.began, "send", op="V", wait_ms=FOREVER_MS, lease_ms=LEASE * 1000, limit=1, value=value, campaign=True, **request)
        self.put(call.ended, "recv", op="A", token=call["token"], until=nanoseconds(await self.client.claimed_until(call)), **request)
        await (self.stay(call) if self.random.random() < 0.005 else asyncio.sleep(self.random.random() * 0.05))
        await self.release(call)

    async def read(self):
        call = await self.client.leader(ELECTION).gives("ok", "unknown", "unavailable")
        self.watch(call, ONCE)
        if call.word == "ok":
            self.done["read"] += 1
            self.saw(call, call.ended, call.fields)
        else:
            self.undecided(call.word)

    async def take_set(self):
        """Acquires overlapping keys in random order. Each key is recorded as an acquire that lasts for the whole call."""
        keys = self.random.sample(SET_KEYS, self.random.randint(2, 3))
        call = await self.client.acquire_all(keys, wait=SET_WAIT, lease=LEASE).gives("ok", "unknown", "lost", *ANSWERS)
        self.check_patience(call)
        requests = [{"key": key, "owner": next_number()} for key in keys]
        for request in requests:
            self.put(call.began, "send", op="S", wait_ms=SET_WAIT * 1000, lease_ms=LEASE * 1000, limit=1, **request)
        if call.word != "ok":  # The client may have held and released any of the keys.
            for request in requests:
                self.put(call.began, "send", op="C", **request)
            self.undecided("own" if call.ended - call.began >= 0.99 * SET_WAIT else call.word)
            return
        self.done["sets"] += 1
        members = [Member(*pair) for pair in zip(keys, call.fields["tokens"].split(","), strict=True)]
        until = nanoseconds(await self.client.claimed_until(call))
        for request, member in zip(requests, members):
            self.put(call.ended, "recv", op="A", token=member.token, until=until, **request)
        await asyncio.sleep(self.random.random() * 0.03)
        await self.release(call, members)

    # Workloads

    async def elect(self):
        await self.campaign()
        await self.read()
        await asyncio.sleep(self.random.random() * 1.5)

    async def gather(self):
        await self.take_set()
        await asyncio.sleep(self.random.random())


class Observer(ElectionUser):
    """Observes the election for the whole run, with a single call."""

    def start(self):
        self.call = self.client.observe(ELECTION)
        self.watch(self.call, EVERY_CHANGE)

    def revision(self):
        need(self.call.word is None, f"the observer {self.name} ended with {self.call.word}: {self.call.text!r}")
        return int(self.call.notices[-1].fields["revision"]) if self.call.notices else 0

    def record(self):
        for notice in self.call.notices:
            self.done["observed"] += 1
            self.saw(self.call, notice.at, notice.fields)
