"""A run in which the election and HTTP workloads did nothing must not pass."""

import unittest

from tests.cluster.jepsen import jepsen  # noqa: F401 (it sets up the import path)

from tests.cluster.jepsen import elections
from tests.support.judge.history import History
from tests.support.judge.story import events_of


def history_of(text):
    return History(events_of(text))


class Minimums(unittest.TestCase):
    def test_an_idle_run_misses_every_minimum(self):
        self.assertEqual(len(elections.shortfalls(history_of("0 - end"))), sum(map(len, elections.MINIMUMS.values())))

    def test_the_default_mix_has_every_workload(self):
        names = {part.partition("=")[0] for part in jepsen.parse_options([]).mix.split(",")}
        self.assertLessEqual({*elections.MINIMUMS, *elections.RESIDENTS}, names)

    def test_a_handover_needs_both_protocols_and_a_waiter(self):
        def handovers(first, asked):
            return elections.achievements(history_of(f"""
                1.0 {first} > A k 1 0 10
                1.1 {first} < A k 1 5
                2.0 {first} > R k 5
                2.1 {first} < R k 5
                {asked} httphot-2 > A k 2 5 10
                3.0 httphot-2 < A k 2 6"""))["httphot", "handovers across protocols"]

        self.assertEqual([handovers("hot-1", 1.5), handovers("hot-1", 2.5), handovers("httphot-1", 1.5)], [1, 0, 0])
