"""Porcupine with the lock model, on scripted histories (see tests/support/judge/story.py) and on generated ones."""

import itertools
import os
import unittest
from unittest import mock

from tests.support.judge import porcupine, simclaims, simhistory, test_slots
from tests.support.judge.porcupine import LINEARIZABLE, NO_VERDICT, VIOLATED
from tests.support.judge.story import events_of
from tests.support.lqseed import SEED

SEEDS = int(os.environ.get("LQ_JUDGE_SEEDS") or 4)
HELD = "0.0 a > A k 1 0 10\n0.1 a < A k 1 5\n"
# The server bugs of simhistory.py that break linearizability, each with a seed that shows it.
BUGS = {"grants what is held": 1, "ends leases early": 3, "forgets a hold": 1, "forgets a release": 1, "says K and does not renew": 1,
        "says N for a holder": 1, "says R to everybody": 1, "gives tokens that fall": 1, "lets in one too many": 2,
        "forgets the limits of the others": 1, "says L and does not renew": 1}


def tries(at, response, limit=1):
    """A script in which b tries to acquire the key without a wait."""
    return f"{at} b > S k 20 0 10 {limit}\n{at + 0.1} b < {'T k 20' if response == 'T' else 'A k 20 50'}\n"


class Case(unittest.TestCase):
    def expect(self, status, events, **options):
        verdict = porcupine.check(events, **options)
        self.assertEqual(verdict.status, status, verdict.text)
        return verdict.text

    def good(self, script):
        self.expect(LINEARIZABLE, events_of(script))

    def bad(self, script):
        return self.expect(VIOLATED, events_of(script))


class Pools(Case):
    def test_slots_and_checks(self):
        for expect, scripts in (self.good, test_slots.LINEARIZABLE), (self.bad, test_slots.BAD_SLOTS | test_slots.BAD_CHECKS):
            for name, script in scripts.items():
                with self.subTest(name):
                    expect(script)


class Locks(Case):
    def test_a_second_holder_is_named(self):
        text = self.bad(HELD + tries(1, "A"))
        self.assertRegex(text, r'(?s)key "k".*ends with.*token 5\n.*cannot continue.*token 50')

    def test_a_release_frees_the_key_within_its_interval(self):
        release = "1.0 a > R k 5\n2.0 a < R k 5\n"
        self.good(HELD + release + tries(1.5, "A"))
        self.good(HELD + release + tries(1.5, "T"))
        self.bad(HELD + release + tries(0.5, "A"))
        self.bad(HELD + release + tries(2.5, "T"))

    def test_the_key_is_not_held_again_after_it_was_free(self):
        self.bad(HELD + "1.0 a > R k 5\n5.0 a < R k 5\n2.0 c > K k 5 10\n2.1 c < N k 5\n" + tries(3, "T"))

    def test_keys_are_independent(self):
        self.good(HELD + tries(1, "A").replace(" k ", " other "))

    def test_tokens_increase(self):
        released = HELD + "1.0 a > R k 5\n1.1 a < R k 5\n2.0 b > A k 2 0 10\n2.1 b < A k 2 %d"
        self.good(released % 6)
        self.bad(released % 5)
        self.bad(released % 4)

    def test_only_the_holder_releases_or_renews(self):
        self.bad(HELD + "1.0 a > R k 5\n1.1 a < R k 5\n1.2 a > R k 5\n1.3 a < R k 5")
        self.bad(HELD + "1.0 a > R k 5\n1.1 a < R k 5\n1.2 a > K k 5 10\n1.3 a < K k 5")
        self.bad(HELD + "1.0 a > R k 4\n1.1 a < R k 4")
        self.bad(HELD + "1.0 a > R k 5\n1.1 a < N k 5")

    def test_limits(self):
        two = "0.0 a > S k 1 0 10 3\n0.1 a < A k 1 5\n0.2 a > S k 2 0 10 %d\n0.3 a < A k 2 6\n"
        self.good(two % 3 + tries(1, "A", 3))
        self.bad(two % 3 + tries(1, "A", 2))
        self.bad(two % 2 + tries(1, "A", 3))
        self.bad(two % 1)


class Leases(Case):
    def test_a_lease_lasts_from_the_grant(self):
        self.good(HELD + tries(9.85, "A"))
        self.bad(HELD + tries(9.7, "A"))
        waited = HELD + "0.2 c > A k 2 60 10\n5.0 a > R k 5\n5.1 a < R k 5\n5.1 c < A k 2 6\n"
        self.good(waited + tries(15, "A"))
        self.bad(waited + tries(14, "A"))

    def test_a_renewal_sets_the_lease(self):
        self.bad(HELD + "5.0 a > K k 5 10\n5.1 a < K k 5\n" + tries(14, "A"))
        self.bad(HELD + "5.0 a > L k 5 0\n5.1 a < K k 5\n" + tries(14, "A"))
        self.good(HELD + "5.0 a > K k 5 1\n5.1 a < K k 5\n" + tries(6, "A"))

    def test_an_expired_lease_is_not_renewed(self):
        self.bad(HELD + tries(11, "A") + "12.0 a > K k 5 10\n12.1 a < K k 5")


class UnknownOutcomes(Case):
    def test_an_acquire_may_or_may_not_hold_the_key(self):
        lost = "1.0 a > A k 1 0 10\n1.1 a closes reset\n"
        self.good(lost + tries(2, "T"))
        self.good(lost + tries(2, "A"))
        self.bad(lost + tries(0, "T"))

    def test_a_release_may_take_effect_at_any_later_time(self):
        lost = HELD + "1.0 a > R k 5\n1.1 a closes reset\n"
        self.good(lost + "2.0 c > A k 3 0 10\n2.1 c < T k 3\n" + tries(3, "A"))
        self.bad(lost + tries(0.5, "A"))

    def test_a_renewal_may_shorten_a_later_one(self):
        lost = HELD + "1.0 a > K k 5 2\n1.1 a closes reset\n3.0 c > K k 5 10\n3.1 c < K k 5\n"
        self.good(lost + tries(5, "A"))
        self.bad(lost + tries(4, "A"))

    def test_a_failed_request_has_no_effect(self):
        self.bad("0.0 a > S k 1 0 10 1\n0.1 a < F k 1\n" + tries(1, "T"))
        self.bad(HELD + "1.0 a > R k 5\n1.1 a < FR k 5\n" + tries(2, "A"))

    def test_a_grant_may_race_with_a_half_close(self):
        raced = "0.0 a > A k 1 9 10\n0.1 a shut\n1.0 a < T k 1\n"
        self.good(raced + tries(0.5, "T"))
        self.bad(raced + tries(2, "T"))


class Claims(Case):
    LOST = "0.0 a > Q k 1 9 10 1 c 1\n0.1 a closes reset\n"

    def test_an_abandon_ends_a_lost_grant(self):
        self.good(self.LOST + "1.0 c > Z k 2 c 1\n" + tries(2, "T"))
        self.good(self.LOST + "1.0 c > Z k 2 other 1\n1.1 c < Z k 2\n" + tries(2, "T"))
        self.bad(self.LOST + "1.0 c > Z k 2 c 1\n1.1 c < Z k 2\n" + tries(2, "T"))

    def test_a_later_attempt_ends_a_lost_grant(self):
        self.bad(self.LOST + "1.0 c > Q k 2 9 10 1 c 2\n1.1 c < A k 2 5\n1.2 c > R k 5\n1.3 c < R k 5\n" + tries(2, "T"))

    def test_a_later_attempt_replaces_the_grant(self):
        script = "0.0 a > Q k 1 9 10 1 c 1\n0.1 a > Q k 2 9 10 1 %s\n0.2 a < A k 1 %d\n0.3 a < A k 2 6\n"
        self.good(script % ("c 2", 5))
        self.bad(script % ("other 1", 5))
        self.bad(script % ("c 2", 7) + "0.15 a > R k 6\n0.4 a < R k 6")

    def test_an_abandon_does_not_affect_a_later_attempt(self):
        self.bad(self.LOST + "0.2 c > Z k 2 c 1\n0.3 d > Q k 3 9 10 1 c 2\n0.4 d < A k 3 5\n0.5 c < Z k 2\n" + tries(1, "A"))

    def test_a_renewal_makes_a_grant_immune(self):
        script = "0.0 a > Q k 1 9 10 1 c 1\n0.1 a < A k 1 5\n%s\n1.0 a > Z k 2 c 1\n1.1 a < Z k 2\n"
        renewal = "0.2 a > K k 5 10\n0.3 a < K k 5"
        self.good(script % renewal + tries(2, "T"))
        self.bad(script % renewal + tries(2, "A"))
        self.good(script % "" + tries(2, "A"))
        self.bad(script % "" + tries(2, "T"))

    def test_a_library_call_may_hold_the_key_before_its_grant(self):
        script = "0.0 a opens %d\n0.0 a > A k 1 9 10\n0.5 c > A k 3 0 10\n0.6 c < T k 3\n"
        script += tries(2, "A") + "2.2 b > R k 50\n2.3 b < R k 50\n3.0 a < A k 1 51"
        self.good(script % 0)
        self.bad(script % 1)

    def test_a_canceled_library_call_may_leave_a_grant_to_abandon(self):
        script = "0.0 a opens %d\n0.0 a > A k 1 9 10\n0.1 a > C k 1\n0.2 a < T k 1\n" + tries(1, "T")
        self.good(script % 0)
        self.bad(script % 1)


class Generated(Case):
    def test_a_correct_server_passes(self):
        for seed, module, shares in itertools.product(range(SEED, SEED + SEEDS), (simhistory, simclaims), (False, True)):
            with self.subTest(module.__name__, seed=seed, shares=shares):
                self.expect(LINEARIZABLE, module.World(seed, shares=shares).run())

    def test_server_bugs_are_found(self):
        for bug, seed in BUGS.items():
            with self.subTest(bug):
                self.expect(VIOLATED, simhistory.World(seed, bug, shares=bug in simhistory.SHARED_LIES).run())
        for bug in ("keeps an abandoned grant", "grants a late attempt", "lets a late attempt end a later one"):
            with self.subTest(bug):
                self.expect(VIOLATED, simclaims.World(1, bug).run())


class NoVerdict(Case):
    def test_a_timeout_is_not_a_pass(self):
        """The search tries every subset of the readers' concurrent releases before it can reject the last release."""
        readers = "".join(f"0.{n:02} r{n} > S k {n} 0 10 99\n0.9 r{n} < A k {n} {n}\n1.0 r{n} > R k {n}\n2.0 r{n} < R k {n}\n"
                          for n in range(1, 41))
        events = events_of(readers + "3.0 a > R k 1\n3.1 a < R k 1")
        for timeout_s in (0, 0.1):
            self.assertIn("timed out", self.expect(NO_VERDICT, events, timeout_s=timeout_s))

    def test_an_empty_or_malformed_history_is_not_a_pass(self):
        self.expect(NO_VERDICT, [])
        self.expect(NO_VERDICT, events_of("0.0 a < A k 1 5"))
        self.expect(NO_VERDICT, events_of(HELD)[1:])
        self.expect(NO_VERDICT, [{"t": "soon", "e": "open"}])

    def test_a_missing_program_is_not_a_pass(self):
        with mock.patch.object(porcupine, "PROGRAM", porcupine.PROGRAM.with_name("missing")):
            self.assertIn("check.sh build", self.expect(NO_VERDICT, events_of(HELD)))
