"""The judge beside a second opinion: on small random histories, right ones and such with something changed, its verdict is
compared with that of a search through everything that the service may have done (search.py)."""

import collections
import random
import unittest

from tests.support.judge import judge
from tests.support.judge.case import Limits
from tests.support.judge.history import NS
from tests.support.judge.search import Bounds, Operation, Search
from tests.support.judge.smallhistories import TICK, Service, change, events_of, makes_sense
from tests.support.judge.test_generated import SEEDS
from tests.support.lqseed import SEED

ROUNDS = 100 * SEEDS

BOUNDS = (Bounds(2, 2, 1), Bounds(2, 2, 2), Bounds(1, 3, 1), Bounds(2, 3, 1), Bounds(2, 2, 1, True), Bounds(1, 2, 1, True))
# The rules that the search knows, too. It leaves it to the others how late a grant may be told.
RULES = {"answers", "tokens", "one holder", "certain leases", "N", "R and K", "fifo", "T", "in time"}
# Seeds of rare correct histories, and what is special about each.
PINNED = (
    (1002831, "an early grant among holders with different limits"),
    (1045306, "a connection closes between two answers of the same tick"),
    (1074679, "a release whose answer is lost ends an overdue lease"),
    (2230119, "a later token is told before an earlier one"),
)


def limits_of(bounds):
    share = TICK / NS
    return Limits(early=bounds.early * share, certain=bounds.early * share, slow=bounds.slow * share, answer_s=1000,
                  late_ms=bounds.late * TICK // 1_000_000, fresh_ms=1_000_000, exact=not bounds.lazy)  # fmt: skip


def generated(seed):
    """The random generator, the bounds and the correct history of a seed."""
    rng = random.Random(seed)
    bounds = rng.choice(BOUNDS)
    return rng, bounds, Service(rng, bounds, rng.randint(4, 7)).run()


def mutations(rng, operations):
    """Up to four histories that differ from this one in a single change."""
    attempts = (change(rng, operations) for _ in range(4))
    return [changed for changed in attempts if changed != operations and makes_sense(changed)]


def broken_rules(operations, bounds):
    return {violation.rule for violation in judge.judge(events_of(operations), limits_of(bounds)).violations}


class SearchTest(unittest.TestCase):
    def compared(self, operations, bounds):
        """Whether the search finds it right, and the rules that the judge finds broken."""
        return Search(operations, bounds).is_right(), broken_rules(operations, bounds)

    def test_the_judge_raises_no_false_alarm(self):
        """It must never find a fault where the search finds none."""
        for seed in range(SEED, SEED + ROUNDS):
            rng, bounds, operations = generated(seed)
            case = "\nseed %d, %r:\n%s" % (seed, bounds, "\n".join(map(repr, operations)))
            self.assertEqual(self.compared(operations, bounds), (True, set()), "a right history" + case)
            for changed in mutations(rng, operations):
                broken = broken_rules(changed, bounds) & RULES
                if broken and Search(changed, bounds).is_right():
                    self.fail("a false alarm of %r%s\nchanged:\n%s" % (broken, case, "\n".join(map(repr, changed))))

    def test_the_judge_misses_few_faults(self):
        """Where the search finds a fault, the judge may miss it only rarely: if it shows only in the order of things within a
        round trip, or behind answers that got lost. The seeds are fixed, since a rate on fresh ones exceeds any bound by chance."""
        counts = collections.Counter()
        for seed in range(ROUNDS):
            rng, bounds, operations = generated(seed)
            for changed in mutations(rng, operations):
                is_reported = bool(broken_rules(changed, bounds) & RULES)
                is_right = not is_reported and Search(changed, bounds).is_right()
                is_lost = any(each.outcome is None for each in changed)
                counts[is_right, is_lost, is_reported] += 1
        found, missed = counts[False, False, True], counts[False, False, False]
        self.assertLessEqual(missed, 2 + found // 15, counts)
        found, missed = counts[False, True, True], counts[False, True, False]
        self.assertLessEqual(missed, 5 + found // 4, counts)
        self.assertGreater(counts[False, False, True], ROUNDS // 4)
        self.assertGreater(counts[True, False, False], ROUNDS // 4)

    def test_a_grant_behind_an_overdue_lease_is_generated_in_time(self):
        """One lease of a shared lock is overdue when another holder makes room. The grant was due when the overdue lease was,
        so the generator must not delay it by the whole bound again; the judge reports it if it does."""
        for seed, token in ((650906677, 40), (3865383333, 30)):
            with self.subTest(seed=seed):
                _, bounds, operations = generated(seed)
                self.assertEqual(self.compared(operations, bounds), (True, set()))
                delayed = [each._replace(told=each.told + 1) if each.token == token else each for each in operations]
                self.assertEqual(self.compared(delayed, bounds), (True, {"late"}))

    def test_pinned_correct_histories_pass(self):
        for seed, what in PINNED:
            with self.subTest(what, seed=seed):
                _, bounds, operations = generated(seed)
                self.assertEqual(self.compared(operations, bounds), (True, set()))


class OpinionTest(unittest.TestCase):
    """The search itself, where it is easy to say what is right."""

    def is_right(self, *operations, bounds=Bounds(2, 2, 1)):
        return Search([Operation(*fields[:3], *fields[3:5], **fields[5]) for fields in operations], bounds).is_right()

    FIRST = ("A", 0, 1, 2, "A", {"token": 5, "lease": 2})  # until 5 or 6, or a tick later

    def test_one_holder(self):
        self.assertTrue(self.is_right(self.FIRST))
        self.assertTrue(self.is_right(self.FIRST, ("A", 1, 4, 5, "A", {"token": 6, "lease": 1})))
        self.assertFalse(self.is_right(self.FIRST, ("A", 1, 3, 4, "A", {"token": 6, "lease": 1})))
        self.assertFalse(self.is_right(self.FIRST, ("A", 1, 7, 7, "A", {"token": 4, "lease": 1})))

    def test_releases_and_renewals(self):
        release, renewal = ("R", 0, 3, 3, "R", {"token": 5}), ("K", 0, 3, 3, "K", {"token": 5, "lease": 3})
        taken = ("A", 1, 6, 6, "A", {"token": 6, "lease": 1})
        self.assertTrue(self.is_right(self.FIRST, release, taken))
        self.assertFalse(self.is_right(self.FIRST, release, ("R", 0, 4, 4, "R", {"token": 5})))
        self.assertFalse(self.is_right(self.FIRST, renewal, taken))
        self.assertFalse(self.is_right(self.FIRST, ("R", 0, 3, 3, "N", {"token": 5})))
        late = ("R", 0, 9, 9, "R", {"token": 5})
        self.assertFalse(self.is_right(self.FIRST, late))
        self.assertTrue(self.is_right(self.FIRST, late, bounds=Bounds(2, 2, 1, lazy=True)))

    def test_waiting(self):
        waits = ("A", 1, 2, 4, "T", {"wait": 1, "lease": 1})
        self.assertTrue(self.is_right(self.FIRST, waits))
        self.assertFalse(self.is_right(waits))
        self.assertFalse(self.is_right(self.FIRST, ("A", 1, 2, 3, "T", {"wait": 1, "lease": 1})))
        queue = [("A", 1, 2, 7, "A", {"wait": 4, "lease": 1, "token": 6}),
                 ("A", 2, 4, 9, "A", {"wait": 4, "lease": 1, "token": 8})]  # fmt: skip
        self.assertTrue(self.is_right(self.FIRST, *queue))
        queue[0][5]["token"] = 9
        self.assertFalse(self.is_right(self.FIRST, *queue))

    def test_lost_answers(self):
        lost, held = ("A", 0, 1, None, None, {"lease": 2, "gone": 2}), ("A", 1, 4, 4, "T", {"lease": 1})
        self.assertTrue(self.is_right(lost, held))
        self.assertFalse(self.is_right(held))
        self.assertFalse(self.is_right(lost, ("A", 1, 9, 9, "T", {"lease": 1})))
