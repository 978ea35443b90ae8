"""The rule for progress on slow disks, on scripted histories (see story.py)."""

import unittest

from tests.support.judge import judge
from tests.support.judge.history import NS
from tests.support.judge.story import LIMITS, events_of

# With syncs of 1 s, a pause may last 20 s.
SLOW = """
    1.0 - fault 1 1,2,3 slow
    1.0 a > A k 1 60 60
    %s a < A k 1 5
    30.0 - healed 1
    40.0 - end
"""


class DiskProgressTest(unittest.TestCase):
    def pauses(self, story, sync_ms=1000, other="kill"):
        """Returns the events of each violation. Fault 1 is the slow disk, and `other` says what any other fault is."""
        events = events_of(story)
        for event in events:
            if event["e"] == "fault":
                event.update({"sync_ms": sync_ms} if event["id"] == "1" else {"what": other})
        found = judge.judge(events, LIMITS).violations
        return [[event["t"] / NS for event in each.events] for each in found if each.rule == "disk progress"]

    def test_the_bound_follows_the_sync_time(self):
        self.assertEqual(self.pauses(SLOW % 20.9), [])
        self.assertEqual(self.pauses(SLOW % 21.1), [[1, 21.1]])
        self.assertEqual(self.pauses(SLOW % 21.1, sync_ms=1100), [])

    def test_a_pause_that_lasts_until_the_fault_ends(self):
        self.assertEqual(self.pauses(SLOW % 9), [[1, 9]])
        self.assertEqual(self.pauses(SLOW % 31), [[1]])

    def test_a_hung_minority_allows_only_a_failover(self):
        self.assertEqual(len(self.pauses(SLOW % 15, sync_ms=0)), 2)

    def test_a_fault_without_a_sync_time_is_excused(self):
        self.assertEqual(self.pauses(SLOW % 31, sync_ms=None), [])

    def test_another_fault_excuses_only_its_own_time(self):
        story = SLOW % 25 + "5.0 - fault 2 1\n%s - healed 2"
        self.assertEqual(self.pauses(story % 9), [])
        self.assertEqual(self.pauses(story % 8), [[1, 25]])
        self.assertEqual(self.pauses(story % 9, other="no majority"), [[1, 25]])
