"""An operator who reserves the keys and items of the growers through the admin API, and lifts that again soon."""

from __future__ import annotations

import itertools
import random
import threading
from collections.abc import Callable, Sequence
from typing import Any
from urllib.parse import urlencode

from tests.support.judge.pool_workloads import ITEMS, LISTS, SIZES_ONLY, pool_terms
from tests.support.lqadmin import AdminServer
from tests.support.lqwait import wait_until

PAUSE_S = 0.15
AT_ONCE = 3
# A request without a response leaves its item in doubt until the faults end, so the operator is patient.
PATIENCE_S = 8
REFUSED = (409, 503)

Target = tuple[str, "int | None"]  # a key, and a slot or None


class Reserver(threading.Thread):
    def __init__(self, servers: Callable[[], Sequence[AdminServer]], record: Callable[..., None], seed: int, prefix: str = "") -> None:
        super().__init__(daemon=True)
        self.servers, self.record, self.prefix = servers, record, prefix
        self.random, self.numbers = random.Random(seed), itertools.count()
        self.ending = threading.Event()
        self.targets = [(key, slot) for key in (LISTS, SIZES_ONLY) for slot in (None, *range(len(ITEMS)))]

    def run(self) -> None:
        reserved: list[Target] = []
        while not self.ending.wait(PAUSE_S):
            if len(reserved) < self.random.randint(1, AT_ONCE):
                reserved.append(self.random.choice(self.targets))
                self._change("reserve", reserved[-1])
            elif self._change("unreserve", reserved[0]):
                del reserved[0]

    def finish(self) -> None:
        """Lifts all reservations. The cluster must work."""
        self.ending.set()
        self.join()
        for target in self.targets:
            wait_until(f"{target} is unreserved", lambda target=target: self._change("unreserve", target))

    def _change(self, verb: str, target: Target) -> bool:
        """Returns whether the change was confirmed."""
        server = self.random.choice(self.servers())
        if server.ask("GET", "/readyz", timeout=0.5)[0] != 200:
            return False
        name, slot = target
        number, key = next(self.numbers), self.prefix + name
        body: dict[str, Any] = {} if slot is None else {"item": ITEMS[slot] if name == LISTS else str(slot)}
        fields = dict(body)
        if verb == "reserve":
            body["reason"] = "test"
        if verb == "reserve" and slot is not None:
            size = self.random.randint(slot + 1, len(ITEMS))
            fields.update(pool_terms(ITEMS[:size] if name == LISTS else size), slot=slot)
            body["pool"] = fields.get("items", size)
        self.record(verb, id=number, key=key, **fields)
        status = server.ask("POST", f"/v1/lock/{verb}?{urlencode({'key': key})}", body, timeout=PATIENCE_S)[0]
        self.record("decided", id=number, confirmed=True if status == 200 else False if status in REFUSED else None)
        return status == 200
