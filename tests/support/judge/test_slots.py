"""The rules for pools and token checks, on scripted histories."""

from tests.support.judge.story import StoryCase


def takes(at, conn, token, slot, pool=7, limit=2):
    """A script in which `conn` gets a slot for 10 s."""
    return f"{at} {conn} > Q k {token} 0 10 {limit} {conn} 1 pool={pool}\n{at + 0.1} {conn} < A k {token} {token} slot={slot}\n"


def asks(at, conn, items, count=1, wait=0):
    """A J for a list of one-letter items, or for a size. The owner is the time in tenths of a second."""
    size, names = (items, "-") if isinstance(items, int) else (len(items), ",".join(items))
    return f"{at} {conn} > Q k {round(10 * at)} {wait} 10 {size} {conn} 1 items={names} count={count}\n"


def gets(at, conn, items, slots):
    """The token is the owner."""
    return asks(at, conn, items, len(slots)) + f"{at + 0.1} {conn} < A k {round(10 * at)} {round(10 * at)} slots={','.join(slots)}\n"


def refused(at, conn, items, count=1, wait=0, answer="T k %d"):
    return asks(at, conn, items, count, wait) + f"{at + wait + 0.1} {conn} < {answer % round(10 * at)}\n"


def changes(at, request, outcome="yes"):
    verb, _, words = request.partition(" ")
    return f"{at} - {verb} {at} k {words}\n{at + 0.1} - decided {at} {outcome}\n"


def checks(at, held, token=5, slot=0, left=5000, key="k"):
    owner = round(1000 * at)
    return f"{at} r > H {key} {owner} {token}\n{at + 0.1} r < H {key} {owner} {held} {held and left} {slot if held else 65535}\n"


HELD = takes(0, "a", 5, 0)
RELEASED = HELD + "2.0 a > R k 5\n3.0 a < R k 5\n"
SUPERSEDED = HELD + "1.0 a > Q k 6 0 10 2 a 2 pool=7\n1.1 a < A k 6 6 slot=0\n"

# Porcupine must agree with the judge on these.
LINEARIZABLE = {
    "two slots": HELD + takes(1, "b", 6, 1),
    "a longer list": gets(1, "a", "x", "0") + gets(2, "b", "xyz", "12"),
    "a shorter list": gets(1, "a", "xyz", "0") + gets(2, "b", "xyz", "2") + gets(3, "c", "xy", "1"),
    "a larger size": gets(1, "a", 1, "0") + gets(2, "b", 3, "1"),
    "a slot after its release": RELEASED + takes(2.5, "b", 6, 0),
    "a slot after its lease": HELD + takes(10, "b", 6, 0),
    "the slot of a superseded attempt": SUPERSEDED + checks(2, 0) + checks(3, 1, token=6),
    "either result during a release": RELEASED + checks(2.2, 1) + checks(2.5, 0),
    "not held after the lease": HELD + checks(1, 1) + checks(10, 0),
    "tokens of no holder": HELD + checks(1, 0, token=0) + checks(2, 0, key="other"),
    "a token that nobody received": "0.0 a > Q k 5 0 10 2 a 1 pool=7\n0.1 a closes reset\n0.0 - fault 1 1\n" + checks(1, 1),
    "a failed check": HELD + "1.0 r > H k 9 5\n1.1 r < FH k 9 4\n",
}
BAD_SLOTS = {
    "two holders": HELD + takes(1, "b", 6, 0),
    "the second slot of a grant": gets(1, "a", "xyz", "01") + gets(2, "b", "xyz", "1"),
    "a slot as the second of a grant": gets(1, "a", "xyzw", "1") + gets(2, "b", "xyzw", "01"),
    "before the release": RELEASED + takes(1, "b", 6, 0),
    "before the end of the lease": HELD + takes(9, "b", 6, 0),
}
BAD_CHECKS = {
    "not held during the lease": HELD + checks(1, 0),
    "held after the release": RELEASED + checks(3.5, 1),
    "held after not held": RELEASED + checks(2.2, 0) + checks(2.5, 1),
    "held after the slot has passed on": HELD + takes(9.95, "b", 6, 0) + checks(10.1, 1),
    "held after a later attempt": SUPERSEDED + checks(2, 1),
    "renewed after not held": HELD + checks(9.95, 0) + "10.1 a > K k 5 10\n10.2 a < K k 5\n",
    "held without a grant": HELD + checks(1, 1, token=99),
    "held on another key": HELD + checks(1, 1, key="other"),
}


class Pools(StoryCase):
    def test_linearizable_histories_pass(self):
        for name, script in LINEARIZABLE.items():
            with self.subTest(name):
                self.good(script)

    def test_a_slot_has_one_holder(self):
        for name, script in BAD_SLOTS.items():
            with self.subTest(name):
                self.bad("slots", script)

    def test_a_check_is_linearizable(self):
        for name, script in BAD_CHECKS.items():
            with self.subTest(name):
                self.bad("checks", script)

    def test_exactly_the_grants_in_a_pool_have_a_slot_below_the_limit(self):
        self.bad("slots", takes(0, "a", 5, 2))
        self.bad("slots", takes(0, "a", 5, 0, pool=0))
        self.bad("slots", "0.0 a > Q k 5 0 10 2 a 1 pool=7\n0.1 a < A k 5 5\n")

    def test_holders_agree_on_the_pool(self):
        self.bad("slots", HELD + takes(1, "b", 6, 1, pool=8))
        self.good(RELEASED + takes(4, "b", 6, 0, pool=8))

    def test_a_refusal_needs_another_pool(self):
        refused = "4.0 b > Q k 6 0 10 2 b 1 pool=%d\n4.1 b < FS k 6 16\n"
        self.good(HELD + refused % 8, busy=False)
        self.bad("other pool", HELD + refused % 7)
        self.bad("other pool", RELEASED + refused % 8)

    def test_a_check_reports_the_slot_and_a_possible_lease(self):
        self.bad("checks", HELD + checks(1, 1, slot=1))
        self.bad("checks", HELD + checks(1, 1, left=10001))
        self.bad("checks", HELD + checks(20, 1))


class ElasticPools(StoryCase):
    X_IS_HELD = gets(0.1, "a", "xyz", "0")
    Y_IS_RESERVED = changes(0.5, "reserve 1 x,y")

    def test_a_grant_has_its_count_of_slots_within_its_own_pool(self):
        for slots in ("0", "1,0", "1,1", "1,3", "0,1,2"):
            self.bad("slots", gets(0.1, "b", 9, "8") + asks(1, "a", 3, 2) + f"1.1 a < A k 10 10 slots={slots}\n")

    def test_an_item_has_one_holder(self):
        for other in ("yx", "zxy", "xzyw", 4):
            self.bad("slots", self.X_IS_HELD + gets(1, "b", other, "1"))

    def test_slots_count_toward_the_limit_of_a_holder_without_a_pool(self):
        reader = "0.1 a > S k 1 0 10 2\n0.2 a < A k 1 1\n"
        self.good(reader + gets(1, "b", "xyz", "0"))
        self.bad("one holder", reader + gets(1, "b", "xyz", "01"))

    def test_a_mismatch_needs_a_pool_that_may_not_agree(self):
        mismatch = {"answer": "FS k %d 16"}
        for before in (self.X_IS_HELD, self.Y_IS_RESERVED):
            self.good(before + refused(1, "b", "xw", **mismatch), busy=False)
            self.bad("other pool", before + refused(1, "b", "x", **mismatch))
            self.bad("other pool", before + refused(1, "b", "xyzw", **mismatch))
        self.good(self.X_IS_HELD.replace(" count=1", "") + refused(1, "b", "x", **mismatch))

    def test_only_a_missing_list_is_asked_for(self):
        asked = refused(1, "b", "xy", answer="FS k %d 17")
        self.good(asked, busy=False)
        self.bad("other pool", asked.replace("count=1", "count=1 with_list=1"))

    def test_nothing_reserved_is_granted(self):
        for reserve, lift in ((self.Y_IS_RESERVED, "unreserve y"), (changes(0.5, "reserve"), "unreserve")):
            grant = gets(3, "a", "xy", "01")
            self.bad("reservations", reserve + grant + changes(4, lift))
            self.bad("reservations", reserve + changes(1, lift, "no") + changes(2, "unreserve x") + grant)
            self.good(reserve + gets(0.55, "a", "xy", "01"))
            self.good(reserve + changes(3.05, lift) + grant)
            self.good(reserve.replace("yes", "unknown") + grant)
            self.good(changes(0.3, lift, "unknown") + reserve + grant)
        self.good(self.Y_IS_RESERVED + gets(1, "a", "xyz", "02"))
        self.bad("reservations", self.Y_IS_RESERVED + gets(1, "a", "yx", "0"))

    def test_a_waiter_is_passed_only_where_it_loses_nothing(self):
        waiter = self.X_IS_HELD + refused(1, "w", "xy", count=2, wait=5)
        self.good(waiter + gets(2, "b", "xyz", "2"))
        self.bad("fifo", waiter + gets(2, "b", "xyz", "2") + gets(3, "c", "xyz", "1"))
        self.good(waiter + changes(1.5, "reserve 0 x") + gets(2, "b", "xyz", "1"))
        self.bad("fifo", waiter + changes(1.5, "reserve 2 x,y,z") + gets(2, "b", "xyz", "1"))
        self.bad("fifo", self.X_IS_HELD + "1 w > S k 10 5 10 1\n6.1 w < T k 10\n" + gets(2, "b", "xyzw", "12"))

    def test_a_timeout_needs_a_lack_of_slots(self):
        for wait in (0, 3):
            self.good(self.X_IS_HELD + refused(1, "b", "xyz", 3, wait))
            self.bad("T", self.X_IS_HELD + refused(1, "b", "xyz", 2, wait))
            self.good(self.Y_IS_RESERVED + refused(1, "b", "xy", 2, wait))
            self.bad("T", self.Y_IS_RESERVED + refused(1, "b", "xy", 1, wait))
            self.good(changes(0.5, "reserve") + refused(1, "b", "xy", 1, wait))
            self.bad("T", changes(0.2, "reserve") + changes(0.5, "unreserve") + refused(1, "b", "xy", 1, wait))

    def test_a_request_must_pass_where_it_can(self):
        waiter = self.X_IS_HELD + refused(1, "w", "xy", count=2, wait=5)
        self.good(waiter + refused(2, "b", "xy"))
        self.bad("T", waiter + refused(2, "b", "xyz"))
        self.bad("T", waiter + changes(1.5, "reserve 0 x") + refused(2, "b", "xy"))

    def test_a_grant_follows_the_lifting_in_time(self):
        waiter = self.Y_IS_RESERVED + asks(1, "w", "xy", 2, wait=9) + changes(3, "unreserve y") + "%s w < A k 10 10 slots=0,1\n"
        self.good(waiter % 3.3)
        self.bad("late", waiter % 4)
