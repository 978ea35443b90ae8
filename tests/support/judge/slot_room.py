"""Who may pass whom, and who must be granted, on a key with counts, reservations or pools of several sizes.

See docs/internals/protocol.md, "Granting slots".
"""

from __future__ import annotations

from collections.abc import Collection

from tests.support.judge.case import Case, Hold, Key
from tests.support.judge.operations import Acquire
from tests.support.judge.reservations import WHOLE_KEY
from tests.support.judge.room import Presence
from tests.support.judge.rules_holds import untold_grants

NO_POOL = -1  # in place of a holder's slot
Demand = tuple[int, int]  # a pool's size and a count; the count is 0 without a pool


def _demand(acquire: Acquire) -> Demand:
    return acquire.limit, acquire.count if acquire.pool else 0


def _is_blocking(demand: Demand, reserved: Collection[int]) -> bool:
    size, count = demand
    return count <= size - sum(0 <= slot < size for slot in reserved)


def may_pass(key: Key, hold: Hold, waiter: Acquire) -> bool:
    """Whether the grant took nothing from the waiter: its slots are beyond the waiter's pool, or that had too few left."""
    if not waiter.pool:
        return False
    reserved = key.may_be_reserved.classes(hold.acquire.since, hold.acquire.answered)
    return min(hold.acquire.slots, default=0) >= waiter.limit or not _is_blocking(_demand(waiter), reserved)


class SlotRoom:
    def __init__(self, case: Case, key: Key) -> None:
        self.key = key
        self.held = Presence((hold.acquire.sent, max(hold.latest_end, hold.acquire.answered), slot)
                             for hold in key.holds for slot in hold.acquire.slots or [NO_POOL])
        self.untold = Presence((begin, end, _demand(each)) for each, begin, end in untold_grants(case, key))
        self.waiters = Presence((each.sent, case.done_by(each), _demand(each)) for each in key.acquires if each.wait)

    def had_room(self, acquire: Acquire, begin: int, end: int) -> bool:
        """Whether the acquire certainly qualified for a grant during all of this time, in which it had no response."""
        held, waiters = self.held.classes(begin, end), self.waiters.classes(begin, end)
        held.subtract((acquire.slots or [NO_POOL]) if acquire.outcome == "A" else [])
        waiters[_demand(acquire)] -= acquire.wait > 0
        certainly_reserved = self.key.is_reserved.classes_throughout(begin, end)
        rivals = [demand for demand in +waiters if _is_blocking(demand, certainly_reserved)]
        rivals += self.untold.classes(begin, end)  # Like a waiter, such a grant may have any slot of its pool.
        reserved = self.key.may_be_reserved.classes(begin, end)
        is_mixed = not acquire.pool or held[NO_POOL] > 0 or any(count == 0 for _, count in rivals)
        if WHOLE_KEY in reserved or (is_mixed and (rivals or +held)):
            return False
        slots = range(max((size for size, _ in rivals), default=0), acquire.limit)
        return not acquire.pool or len(slots) - sum(slot in slots for slot in +held | reserved) >= acquire.count
