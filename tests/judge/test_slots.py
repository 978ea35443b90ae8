"""The rules for pools and token checks, on scripted histories."""

from story import StoryCase


def takes(at, conn, token, slot, pool=7, limit=2):
    """A script in which `conn` gets a slot for 10 s."""
    return f"{at} {conn} > Q k {token} 0 10 {limit} {conn} 1 pool={pool}\n{at + 0.1} {conn} < A k {token} {token} slot={slot}\n"


def checks(at, held, token=5, slot=0, left=5000, key="k"):
    owner = round(1000 * at)
    return f"{at} r > H {key} {owner} {token}\n{at + 0.1} r < H {key} {owner} {held} {held and left} {slot if held else 65535}\n"


HELD = takes(0, "a", 5, 0)
RELEASED = HELD + "2.0 a > R k 5\n3.0 a < R k 5\n"
SUPERSEDED = HELD + "1.0 a > Q k 6 0 10 2 a 2 pool=7\n1.1 a < A k 6 6 slot=0\n"

# Porcupine must agree with the judge on these.
LINEARIZABLE = {
    "two slots": HELD + takes(1, "b", 6, 1),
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
