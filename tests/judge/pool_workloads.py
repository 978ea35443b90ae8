"""Workloads with pools and token checks. Below feature level 4, pools are semaphores and nothing is checked."""

import lqwire
from claim_workloads import Fickle
from workloads import Client

SIZES = {"pool-of-1": 1, "pool-of-3": 3}


class Pooler(Fickle):
    """Takes slots, gives up many attempts, and sometimes names another pool or none."""

    def key(self):
        return self.driver.prefix + self.random.choices(list(SIZES), weights=list(SIZES.values()))[0]

    def terms(self, key):
        limit = SIZES[key.removeprefix(self.driver.prefix)]
        pool = self.random.choices((lqwire.pool_digest(limit), lqwire.pool_digest(limit, [b"x"]), 0), weights=(90, 5, 5))[0]
        return {"limit": limit, "pool": pool} if self.wire.level >= 4 else {"limit": limit}

    def granted(self, key, token):
        self.driver.tokens_to_check.append((key, token))
        super().granted(key, token)


class Resource(Client):
    """Checks the latest tokens of the poolers, and stays with its node whether or not that is ready."""

    wants_more = wants_level_3 = True

    def __init__(self, driver, name):
        super().__init__(driver, name)
        self.node = self.own_node()

    def act(self):
        if not self.is_free():
            return
        tokens = self.driver.tokens_to_check
        if self.wire.level < 4 or not tokens:
            self.soon(self.act)
            return
        key, token = tokens[-1] if self.random.random() < 0.5 else self.random.choice(tokens)
        if self.random.random() < 0.05:
            key = self.random.choice(tokens)[0]
        self.wire.ask(("H", key, {"owner": self.driver.owner(), "token": token}))

    def answered(self, answer):
        if answer.op in "HB":
            self.soon(self.act)
