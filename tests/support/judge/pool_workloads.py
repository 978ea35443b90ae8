"""Workloads with pools and token checks."""

from tests.support import lqwire
from tests.support.judge.claim_workloads import Fickle
from tests.support.judge.driver import PROBE_3
from tests.support.judge.history import NEEDS_LIST
from tests.support.judge.workloads import Client

SIZES = {"pool-of-1": 1, "pool-of-3": 3}
LISTS, SIZES_ONLY = "gpus", "ids"  # the keys of the growers
ITEMS = ["gpu%d" % n for n in range(6)]


def pool_terms(pool):
    """The fields in a history for a list or a size."""
    if isinstance(pool, int):
        return {"limit": pool, "pool": lqwire.pool_digest(pool)}
    return {"limit": len(pool), "pool": lqwire.pool_digest(len(pool), [item.encode() for item in pool]), "items": pool}


class Pooler(Fickle):
    """Takes slots, gives up many attempts, and sometimes names another pool or none."""

    def key(self):
        return self.driver.prefix + self.random.choices(list(SIZES), weights=list(SIZES.values()))[0]

    def terms(self, key):
        limit = SIZES[key.removeprefix(self.driver.prefix)]
        pool = self.random.choices((lqwire.pool_digest(limit), lqwire.pool_digest(limit, [b"x"]), 0), weights=(90, 5, 5))[0]
        return {"limit": limit, "pool": pool}

    def granted(self, key, token):
        self.driver.tokens_to_check.append((key, token))
        super().granted(key, token)


class Grower(Pooler):
    """Takes up to three slots of pools that grow, shrink and sometimes differ. Some of its calls send Q instead of J."""

    def key(self):
        return self.driver.prefix + self.random.choice((LISTS, LISTS, SIZES_ONLY))

    def terms(self, key):
        size = self.random.randint(2, len(ITEMS))  # The fenced store would take a limit of 1 for an exclusive lock.
        if self.random.random() < 0.03:
            return {"limit": self.random.choice((1, size))}
        usual, other = (ITEMS[:size], size) if key.endswith(LISTS) else (size, ITEMS[:size])
        terms = pool_terms(self.random.choices((usual, ITEMS[:size][::-1], other), weights=(90, 8, 2))[0])
        if self.random.random() < 0.85:
            terms["count"] = min(size, self.random.choice((1, 1, 2, 3)))
        return terms

    def _attempt_answered(self, answer):
        if answer.code == NEEDS_LIST:
            self.call.terms["with_list"] = True
            self.send_attempt()
        else:
            super()._attempt_answered(answer)


class Resource(Client):
    """Checks the latest tokens of the poolers, and stays with its node whether or not that is ready."""

    probes = (PROBE_3,)

    def __init__(self, driver, name):
        super().__init__(driver, name)
        self.node = self.own_node()

    def act(self):
        if not self.is_free():
            return
        tokens = self.driver.tokens_to_check
        if not tokens:
            self.soon(self.act)
            return
        key, token = tokens[-1] if self.random.random() < 0.5 else self.random.choice(tokens)
        if self.random.random() < 0.05:
            key = self.random.choice(tokens)[0]
        self.wire.ask(("H", key, {"owner": self.driver.owner(), "token": token}))

    def answered(self, answer):
        if answer.op in "HB":
            self.soon(self.act)
