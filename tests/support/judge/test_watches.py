"""The rules for watches, on scripted and generated histories."""

import collections
import unittest

from tests.support.judge import judge, simwatch
from tests.support.judge.story import StoryCase
from tests.support.judge.test_generated import SEEDS
from tests.support.lqseed import SEED

# Ann leads from 1 s to 2 s, the key is free until Bob leads from 3 s to 8 s, and Cy's attempt in between times out.
ELECTION = """
    0.0 a > I ann
    0.0 b > I bob
    0.0 c > I cy
    1.0 a > V k 1 0 20 1 one
    1.1 a < A k 1 5
    1.5 c > V k 3 0 20 1 three
    1.6 c < T k 3
    2.0 a > R k 5
    2.1 a < R k 5
    3.0 b > V k 2 0 20 1 two
    3.1 b < A k 2 6
    8.0 b > R k 6
    8.1 b < R k 6
"""
# Ann hands over to Bob so quickly that timing alone allows either order.
HANDOVER = """
    0.0 a > I ann
    0.0 b > I bob
    1.0 a > V k 1 0 20 1 one
    1.0 b > V k 2 5 20 1 two
    1.1 a < A k 1 5
    1.2 a > R k 5
    1.3 b < A k 2 6
    1.3 a < R k 5
    0.5 o > O k 1 0
    0.6 o < O k 1 10 0 - -
"""


class WatchCase(StoryCase):
    def only(self, rule, text, **limits):
        self.assertEqual({violation.rule for violation in self.found(text, **limits)}, {rule})

    def read(self, begin, state):
        return f"{ELECTION}\n{begin} o > O k 1 2\n{begin + 0.1} o < O k 1 10 {state}"


class ObservedLeader(WatchCase):
    def test_the_true_sequence(self):
        self.good(ELECTION + """
            0.5 o > O k 1 0
            0.6 o < O k 1 10 0 - -
            1.05 o < O k 1 11 1 ann one
            2.2 o < O k 1 12 0 - -
            3.2 o < O k 1 13 1 bob two
            8.2 o < O k 1 19 0 - -""")

    def test_leaders_that_never_held_the_key(self):
        for state in ("cy three", "ann two", "bob one", "ann -", "ann other"):
            with self.subTest(state):
                self.only("observed leader", self.read(1.55, "1 " + state))

    def test_a_leader_before_its_acquire(self):
        self.only("observed leader", self.read(2.5, "1 bob two"))

    def test_a_leader_of_another_key(self):
        self.only("observed leader", ELECTION + "1.5 o > O other 1 2\n1.6 o < O other 1 10 1 ann one")

    def test_a_waiter_is_not_the_leader(self):
        self.only("observed leader", HANDOVER + "1.15 o < O k 1 11 1 bob two")

    def test_a_grant_whose_response_was_lost(self):
        lost = "0 a > I ann\n1 a > V k 1 0 2 1 one\n1.1 a closes own\n%s o > O k 1 2\n%s o < O k 1 10 1 ann one"
        self.good(lost % (2.0, 2.1))
        self.only("first event", lost % (5.0, 5.1))

    def test_a_grant_that_crossed_a_half_close(self):
        self.good("""
            0.0 a > I ann
            0.0 b > A k 2 0 10
            0.1 b < A k 2 4
            0.2 a > V k 1 5 20 1 one
            1.0 b > R k 4
            1.0 a shut
            1.0 o > O k 1 2
            1.1 o < O k 1 10 1 ann one
            1.1 b < R k 4
            1.2 a < T k 1""")

    def test_only_the_oldest_of_several_holders_is_shown(self):
        shared = """
            0.0 a > I ann
            0.0 b > I bob
            1.0 a > V k 1 0 20 3 one
            1.1 a < A k 1 5
            1.2 b > V k 2 0 20 3 two
            1.3 b < A k 2 6
            2.0 o > O k 1 2
            2.1 o < O k 1 10 """
        self.good(shared + "2 ann one")
        self.only("observed leader", shared + "2 bob two")
        self.only("first event", shared + "1 ann one")
        self.only("first event", shared + "3 ann one")


class FirstEvent(WatchCase):
    def test_either_state_during_a_change(self):
        self.good(self.read(1.95, "1 ann one"))
        self.good(self.read(1.95, "0 - -"))

    def test_a_former_leader(self):
        self.only("first event", self.read(2.5, "1 ann one"))

    def test_a_held_key_is_not_free(self):
        self.only("first event", self.read(4, "0 - -"))

    def test_resuming_below_a_revision_that_was_seen(self):
        resumed = self.read(4, "1 bob two") + "\n5.0 p opens 2\n5.0 p > O k 1 2\n5.1 p < O k 1 %d 1 bob two"
        self.good(resumed % 10)
        self.bad("first event", resumed % 9)

    def test_it_must_arrive(self):
        self.only("in time", "1 o > O k 1 0\n9 - end")
        self.good("1 o > O k 1 0\n1.1 o > U k 1\n9 - end")


class Order(WatchCase):
    def test_states_may_be_skipped(self):
        self.good(HANDOVER + "1.4 o < O k 1 13 1 bob two")

    def test_a_revision_that_does_not_rise(self):
        self.only("revisions", HANDOVER + "1.3 o < O k 1 12 1 bob two\n1.31 o < O k 1 11 1 ann one")
        self.only("revisions", HANDOVER + "1.3 o < O k 1 12 1 bob two\n1.31 o < O k 1 12 1 bob two")

    def test_another_instance(self):
        self.only("revisions", HANDOVER + "1.3 o < O k 1 12 1 bob two instance=8")

    def test_grants_out_of_order(self):
        self.only("grant order", HANDOVER + "1.3 o < O k 1 11 1 bob two\n1.31 o < O k 1 12 1 ann one")

    def test_grants_out_of_order_between_observers(self):
        self.only("grant order", HANDOVER + "1.3 o < O k 1 11 1 bob two\n1.25 p > O k 1 2\n1.31 p < O k 1 12 1 ann one")

    def test_a_leader_does_not_return(self):
        self.only("grant order", HANDOVER + "1.2 o < O k 1 11 1 ann one\n1.21 o < O k 1 12 0 - -\n1.22 o < O k 1 13 1 ann one")

    def test_a_key_is_not_free_during_a_term(self):
        self.only("grant order", HANDOVER + """
            1.15 o < O k 1 11 1 ann one
            1.4 p > O k 1 2
            1.45 p < O k 1 12 1 bob two
            1.5 o < O k 1 13 0 - -""")

    def test_equal_revisions_agree(self):
        both = HANDOVER + "1.3 o < O k 1 12 1 bob two\n1.25 p > O k 1 2\n1.31 p < O k 1 12 "
        self.good(both + "1 bob two")
        self.bad("equal revisions", both + "1 ann one")
        self.bad("equal revisions", both + "0 - -")

    def test_events_that_nobody_asked_for(self):
        self.only("answers", "1 o < O k 1 10 0 - -")
        self.only("answers", "1 o > O k 1 2\n1.1 o < O k 1 10 0 - -\n1.2 o < O k 1 11 0 - -")
        self.good("1 o > O k 1 0\n1.1 o > U k 1\n1.2 o < O k 1 11 0 - -")


class Convergence(WatchCase):
    STUCK = ELECTION + "1.5 o opens 2\n1.5 o > O k 1 0\n1.6 o < O k 1 10 1 ann one\n"

    def test_a_missed_release(self):
        self.only("convergence", self.STUCK)
        self.only("convergence", self.STUCK + "3.2 o < O k 1 13 1 bob two")

    def test_a_missed_grant(self):
        self.only("convergence", ELECTION + "2.5 o > O k 1 0\n2.6 o < O k 1 10 0 - -\n7 o > U k 1")

    def test_a_watch_that_ended_owes_nothing(self):
        self.good(self.STUCK + "2.2 o > U k 1")
        self.good(self.STUCK + "2.2 o closes own")

    def test_a_fault_excuses_only_until_it_has_healed(self):
        late = self.STUCK + "1.9 - fault 1 %s\n4 - healed 1\n%s o < O k 1 13 1 bob two"
        self.good(late % ("3 slow", 4.7))
        self.only("convergence", late % ("3 slow", 5.0))
        self.good(late % ("2 quiet", 6.8))
        self.only("convergence", late % ("2 quiet", 7.0))
        self.only("convergence", late % ("3 quiet", 4.7))

    def test_a_node_that_is_cut_off_must_end_its_watches(self):
        self.only("convergence", self.STUCK + "1.9 - fault 1 2\n4 - healed 1\n4.1 o < O k 1 13 1 bob two")

    def test_a_library_needs_time_to_resume(self):
        late = self.STUCK.replace("opens 2", "opens 0") + "1.9 - fault 1 2\n4 - healed 1\n%s o < O k 1 13 1 bob two"
        self.good(late % 4.7)
        self.only("convergence", late % 5.0)

    def test_a_watch_fails_only_in_a_fault(self):
        self.only("convergence", self.STUCK + "1.9 o < FO k 1 4")
        self.good(self.STUCK + "1.7 - fault 1 2\n1.9 o < FO k 1 4\n2 - healed 1")


class Campaigns(WatchCase):
    def test_only_a_fault_explains_an_earlier_term(self):
        """The grant of a campaign's first attempt is lost, Bob leads, and the second attempt wins."""
        twice = """
            0.0 a > I ann
            0.0 b > I bob
            0.5 o > O k 1 0
            0.6 o < O k 1 10 0 - -
            1.0 a > V k 1 100 1 1 one campaign=1
            1.1 o < O k 1 11 1 ann one
            2.5 b > V k 2 0 20 1 two
            2.6 b < A k 2 6
            2.6 o < O k 1 12 1 bob two
            2.7 b > R k 6
            2.8 b < R k 6
            2.8 a < A k 1 7
            2.8 o < O k 1 13 1 ann one
        """
        self.good(twice + "1.0 - fault 1 1\n2.0 - healed 1")
        self.bad("observed leader", twice)


class Generated(unittest.TestCase):
    def test_a_correct_server_passes(self):
        for seed in range(SEED, SEED + SEEDS):
            case = judge.judge(simwatch.World(seed).run())
            self.assertEqual(case.violations, [], f"seed {seed}")
            for rule, _ in simwatch.BUGS.values():
                self.assertGreater(case.checked[rule], 0, f"{rule}, seed {seed}")

    def test_every_bug_is_caught(self):
        for bug, (rule, _) in simwatch.BUGS.items():
            with self.subTest(bug):
                found = collections.Counter(violation.rule for violation in judge.judge(simwatch.World(1, bug).run()).violations)
                self.assertGreaterEqual(found[rule], 3, found)
