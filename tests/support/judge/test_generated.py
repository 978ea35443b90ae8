"""The judge on generated histories: those of a right server pass, each lie is caught, and big ones take seconds."""

import collections
import os
import random
import time
import unittest

from tests.support.judge import judge, simclaims, simhistory
from tests.support.judge.case import Limits
from tests.support.lqseed import SEED

SEEDS = int(os.environ.get("LQ_JUDGE_SEEDS") or 4)

# (server bug, seed, {rule: the fewest violations it must report}). A seed determines the history, so a lower count means a weaker
# checker. After a change to the random draws in simhistory.py, pin new seeds and counts with the checker unchanged.
PINNED = (
    ("grants what is held", 1, {"certain leases": 59, "one holder": 81}),
    ("ends leases early", 3, {"N": 2, "certain leases": 6, "one holder": 14}),
    ("ends leases late", 1, {"late": 10}),
    ("forgets a hold", 1, {"N": 18, "certain leases": 14, "one holder": 22}),
    ("forgets a release", 1, {"R and K": 1, "T": 27, "late": 1}),
    ("says K and does not renew", 1, {"N": 4, "certain leases": 3, "one holder": 9}),
    ("says N for a holder", 1, {"N": 12}),
    ("says R to everybody", 1, {"R and K": 10}),
    ("gives tokens that fall", 1, {"tokens": 6}),
    ("gives a token twice", 1, {"tokens": 19}),
    ("serves the last first", 1, {"fifo": 211}),
    ("lets in who does not wait", 1, {"fifo": 520}),
    ("tells of old grants", 1, {"fresh": 3, "late": 8}),
    ("says T and grants", 1, {"T": 387, "answers": 40, "late": 5}),
    ("says T too early", 1, {"T": 55}),
    ("grants the cancelled", 1, {"answers": 8}),
    ("ignores cancels", 1, {"in time": 32}),
    ("ignores the end of waits", 1, {"in time": 242}),
    ("answers twice", 1, {"answers": 138}),
    ("answers somebody else", 1, {"answers": 134}),
    ("closes connections", 1, {"connections": 97}),
    ("forgets a request", 1, {"in time": 76}),
    ("falls silent at the end", 1, {"progress": 11}),
    ("lets in one too many", 2, {"certain leases": 2, "one holder": 2}),
    ("forgets the limits of the others", 1, {"certain leases": 5, "one holder": 6}),
    ("lets readers pass a writer", 1, {"fifo": 732}),
    ("refuses a reader among readers", 1, {"T": 6}),
    ("forgets who waits behind one that left", 4, {"T": 1}),
    ("forgets who waits behind one that left", 7, {"late": 2}),
    ("says L and does not renew", 1, {"N": 7, "certain leases": 11, "one holder": 13}),
    ("tells of holders that are gone", 1, {"W": 142}),
    ("tells of another holder", 1, {"W": 152}),
    ("forgets what it knew", 1, {"levels": 41}),
)
# The same for the bugs of simclaims.py.
PINNED_CLAIMS = (
    ("keeps an abandoned grant", 2, {"T": 22, "key progress": 2}),
    ("forgets a position", 2, {"kept position": 9}),
    ("puts a later attempt first", 1, {"fifo": 57}),
    ("grants a late attempt", 1, {"superseded": 8}),
    ("lets a late attempt end a later one", 1, {"N": 1, "certain leases": 1, "one holder": 1}),
    ("refuses a new attempt", 1, {"superseded": 657}),
)


class GeneratedTest(unittest.TestCase):
    def judged(self, *arguments, **more):
        world = simhistory.World(*arguments, **more)
        return world, judge.judge(world.run())

    def test_the_truth_passes(self):
        for seed in range(SEED, SEED + 2 * SEEDS):
            for shares in (False, True):
                _, case = self.judged(seed, shares=shares)
                self.assertEqual(case.violations, [], "seed %d" % seed)
                self.assertGreater(len(case.holds), 50, "seed %d" % seed)

    def test_every_rule_had_something_to_look_at(self):
        looked = set()
        for seed in range(SEED, SEED + 3):
            looked.update(self.judged(seed, shares=True)[1].checked)
        expected = {"tokens", "one holder", "certain leases", "N", "R and K", "fifo", "T", "late", "in time", "answers", "W",
                    "levels"}  # fmt: skip
        self.assertLessEqual(expected | {"connections", "progress"}, looked)

    def test_every_server_bug_has_a_pinned_seed(self):
        bugs = simhistory.LIES | simhistory.SHARED_LIES
        self.assertEqual({bug for bug, _, _ in PINNED}, set(bugs))
        for bug, _, expected in PINNED:
            self.assertTrue(any(expected.get(rule) for rule in bugs[bug]), bug)

    def test_pinned_violations_are_reported(self):
        for bug, seed, expected in PINNED:
            with self.subTest(bug, seed=seed):
                _, case = self.judged(seed, bug, shares=bug in simhistory.SHARED_LIES)
                reported = collections.Counter(violation.rule for violation in case.violations)
                self.assertGreaterEqual(reported, collections.Counter(expected))

    def test_a_hundred_thousand_operations(self):
        events = big_history(random.Random(SEED), 100_000)
        began = time.process_time()
        case = judge.judge(events)
        self.assertEqual(case.violations, [])
        self.assertEqual(case.history.operations(), 100_000)
        self.assertLess(time.process_time() - began, 20)


class ClaimsTest(unittest.TestCase):
    def judged(self, *arguments, **more):
        return judge.judge(simclaims.World(*arguments, **more).run(), Limits(stall_ms=2000))  # Leases last up to 5 s.

    def test_the_truth_passes(self):
        for seed in range(SEED, SEED + SEEDS):
            for shares in (False, True):
                case = self.judged(seed, shares=shares)
                self.assertEqual(case.violations, [], "seed %d" % seed)
                self.assertLessEqual({"superseded", "kept position", "key progress"}, set(+case.checked), "seed %d" % seed)

    def test_pinned_violations_are_reported(self):
        self.assertEqual([bug for bug, _, _ in PINNED_CLAIMS], list(simclaims.LIES))
        for bug, seed, expected in PINNED_CLAIMS:
            with self.subTest(bug, seed=seed):
                reported = collections.Counter(violation.rule for violation in self.judged(seed, bug).violations)
                self.assertGreaterEqual(reported, collections.Counter(expected))


def big_history(rng, operations):
    """Pairs of acquire and release on a few keys, from many connections, each key handed from one to the next."""
    conns, keys, events, now, token = 64, 16, [], 0, 0
    for conn in range(conns):
        events.append({"t": 0, "e": "open", "conn": conn, "client": conn, "node": conn % 3 + 1})
    for pair in range(operations // 2):
        conn, key = rng.randrange(conns), "key-%d" % rng.randrange(keys)
        token += rng.randint(1, 3)
        who = {"conn": conn, "key": key}
        lock = {"owner": pair, "token": token}
        events.append({"t": now + 1, "e": "send", "op": "A", "owner": pair, "wait": 5, "lease": 5, **who})
        events.append({"t": now + 2000, "e": "recv", "op": "A", **lock, **who})
        events.append({"t": now + 3000, "e": "send", "op": "R", "token": token, **who})
        events.append({"t": now + 4000, "e": "recv", "op": "R", "token": token, **who})
        now += rng.randint(4001, 200_000)
    events.append({"t": now, "e": "end"})
    return events
