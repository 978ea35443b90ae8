"""Workloads for elections: candidates that acquire with a unique value, and observers that watch their keys."""

from tests.support.judge.driver import PROBE_3
from tests.support.judge.history import EVERY_CHANGE, ONCE
from tests.support.judge.workloads import Client

RESUME_S = 0.1


class Candidate(Client):
    """Campaigns for short terms. Sometimes it shares the key, renews once, or lets its lease expire."""

    probes = (PROBE_3,)
    pause_s, hold_s = 0.3, 0.05
    lease_ms, waits_ms = 2000, (0, 300, 5000)

    def key(self):
        return self.random.choice(self.driver.election_keys)

    def acquire(self, key):
        owner = self.driver.owner()
        limit = self.random.choice((1, 2, 2)) if key == self.driver.election_keys[-1] else 1
        self.asking[owner], self.limits[owner] = key, limit
        times = {"wait_ms": self.random.choice(self.waits_ms), "lease_ms": self.lease_ms}
        return "V", key, {"owner": owner, **times, "limit": limit, "value": self.value(owner)}

    def value(self, owner):
        return f"{owner}\n\0\"\\" + self.random.choice(("", "", "\xff", "." * 900))

    def granted(self, key, token):
        draw = self.random.random()
        if draw < 0.02:
            self.abandon(token)
        elif draw < 0.3:
            self.renew(key, token)
        else:
            super().granted(key, token)

    def abandon(self, token):
        self.holds.pop(token, None)
        self.soon(self.act)

    def renew(self, key, token):
        if self.is_up and token in self.holds:
            self.wire.ask(("L", key, {"token": token, "lease_ms": self.lease_ms}))

    def answered(self, answer):
        super().answered(answer)
        if answer.op == "K":
            super().granted(answer.key.decode("latin-1"), answer.token)


class Incumbent(Candidate):
    """Leads for so long that an observer that missed the change is not saved by the next one. Half of its terms expire."""

    lease_ms, waits_ms = 9000, (20000,)

    def key(self):
        return self.driver.incumbents_key

    def granted(self, key, token):
        if self.driver.ending:
            self.release(key, token)
        elif self.random.random() < 0.5:
            self.abandon(token)
        else:
            self.driver.after(self.random.uniform(7, 8.5), lambda: self.release(key, token))

    def give_up(self):
        super().give_up()
        for token, key in self.holds.items():
            self.release(key, token)


class Observer(Client):
    """Watches keys, and resumes each watch that fails. It changes nodes when a connection ends, and now and then by choice."""

    probes = (PROBE_3,)

    def keys(self):
        return [*self.driver.election_keys, self.driver.incumbents_key, self.driver.quiet_key]

    def connected(self):
        self.driver.after(RESUME_S, self._resume(self.wire))

    def _resume(self, wire):
        def resume():
            if self.wire is wire and not self.driver.ending:
                self.act()
                self.driver.after(RESUME_S, resume)
        return resume

    def act(self):
        watched = {key for key, mode in self.wire.watches.values() if mode == EVERY_CHANGE}
        for key in self.keys():
            if key not in watched:
                self.watch(key, EVERY_CHANGE)
        self.roam()

    def roam(self):
        draw = self.random.random()
        if draw < 0.01:
            self.wire.drop("own")
        elif draw < 0.03:
            number, (key, _) = self.random.choice(sorted(self.wire.watches.items()))
            self.wire.ask(("U", key, {"watch": number}))
        elif draw < 0.5:
            self.watch(self.random.choice([*self.keys(), *self.driver.hot_keys, *self.driver.slots_keys]), ONCE)

    def watch(self, key, mode):
        self.wire.ask(("O", key, {"watch": self.driver.owner(), "mode": mode}))

    def answered(self, answer):
        pass


class Resident(Observer):
    """An observer that stays with one node. Each node gets one in turn."""

    def __init__(self, driver, name):
        super().__init__(driver, name)
        self.node = self.own_node()

    def next_node(self):
        return self.node

    def roam(self):
        pass
