"""The rules for claims and for progress, on scripted histories (see story.py)."""

from tests.support.judge.history import BadHistory
from tests.support.judge.story import StoryCase

LOST = """
    0.0 a > Q k 1 60 30 1 c 1
    0.1 a closes own
"""
# h holds the key. a and then b are queued, as the N for a token that nobody has shows.
QUEUED = """
    0.0 h > A k 9 0 30
    0.01 h < A k 9 5
    0.1 a > Q k 1 60 30 1 c 1
    0.1 a > R k 99
    0.11 a < N k 99
    0.2 b > A k 2 60 30
    0.2 b > R k 99
    0.21 b < N k 99
"""
RETURNED = """
    0.5 a2 > Q k 3 60 30 1 c 2
    0.5 a2 > R k 99
    0.51 a2 < N k 99
"""
HANDED_OVER = """
    {0}.0 h > R k 5
    {0}.01 h < R k 5
    {0}.01 {1} < A k {2} 6
    {0}.1 {1} > R k 6
    {0}.11 {1} < R k 6
    {0}.11 {3} < A k {4} 7
"""
A_FIRST, B_FIRST = HANDED_OVER.format(1, "a2", 3, "b", 2), HANDED_OVER.format(1, "b", 2, "a2", 3)


class GrantTest(StoryCase):
    def test_a_later_attempt_replaces_a_lost_grant_ahead_of_the_queue(self):
        story = LOST + """
            0.2 b > A k 2 60 30
            1.0 a2 > Q k 3 60 30 1 %s
            1.01 a2 < A k 3 6
            1.1 a2 > R k 6
            1.11 a2 < R k 6
            1.11 b < A k 2 7
        """
        self.good(story % "c 2")
        self.bad("fifo", story % "other 1")

    def test_a_grant_that_was_given_up_may_be_replaced(self):
        story = """
            0.0 a > Q k 1 60 30 1 c 1
            0.1 a > Q k 2 60 30 1 %s
            0.11 a < A k 1 5
            0.12 a < A k 2 6
        """
        self.good(story % "c 2")
        self.bad("one holder", story % "other 1")

    def test_an_accepted_grant_survives_its_earlier_attempts(self):
        self.bad("one holder", """
            0.0 a > Q k 1 60 30 1 c 1
            0.1 a > Z k 2 c 1
            0.2 a2 > Q k 3 60 30 1 c 2
            0.21 a2 < A k 3 6
            0.25 a < Z k 2
            0.25 a < FS k 1 14
            0.3 b > A k 4 0 30
            0.31 b < A k 4 7
        """)

    def test_a_renewal_makes_a_grant_immune(self):
        story = """
            0.0 a > Q k 1 0 30 1 c 1
            0.01 a < A k 1 5
            %s
            0.2 a > Z k 2 c 1
            0.21 a < Z k 2
            0.3 b > A k 3 0 30
            0.31 b < %s
        """
        renewal = "0.1 a > K k 5 30\n0.11 a < K k 5"
        self.good(story % (renewal, "T k 3"))
        self.bad("one holder", story % (renewal, "A k 3 6"))
        self.good(story % ("", "A k 3 6"))
        self.bad("T", story % ("", "T k 3"))

    def test_an_abandon_ends_a_lost_grant(self):
        story = LOST + """
            0.2 a2 > Z k 2 c 1
            %s
            1.0 b > A k 3 0 30
            1.01 b < T k 3
        """
        self.good(story % "0.3 a2 closes own")
        self.bad("T", story % "0.21 a2 < Z k 2")

    def test_a_late_attempt_has_no_effect(self):
        self.bad("superseded", """
            0.0 a > Q k 1 60 30 1 c 1
            0.1 a2 > Q k 2 60 30 1 c 2
            0.11 a2 < A k 2 5
            0.12 a2 > R k 5
            0.13 a2 < R k 5
            0.2 a < A k 1 6
        """)

    def test_a_library_call_may_have_held_the_key_before_its_grant(self):
        story = """
            0.0 a opens 0
            0.0 w opens 2
            0.0 a > I n
            0.0 a > V k 1 9 1 1 x
            0.0 w > O k 1 0
            0.1 w < O k 1 3 1 n x
            0.2 w < O k 1 4 0 - -
            0.4 w < O k 1 5 1 n x
            0.4 a < A k 1 6
        """
        self.good(story + "0.05 - fault 1 0,1\n0.3 - healed 1")
        self.bad("grant order", story)

    def test_a_canceled_library_call_may_leave_a_grant_to_abandon(self):
        story = """
            0.0 a opens 0
            0.0 a > A k 1 9 30
            %s
            0.3 a < T k 1
            0.4 b > A k 2 0 30
            0.41 b < T k 2
        """
        cancel, fault = "0.0 a > C k 1\n", "0.1 - fault 1 0,2\n0.2 - healed 1\n"
        self.good(story % (cancel + fault))
        self.bad("T", story % cancel)
        self.bad("T", story % fault)


class ResponseTest(StoryCase):
    def test_f_14_needs_a_successor(self):
        self.good(QUEUED + "0.3 a > Z k 3 c 1\n0.31 a < FS k 1 14\n0.31 a < Z k 3", busy=False)
        self.bad("superseded", QUEUED + "0.31 a < FS k 1 14")

    def test_f_15_needs_silence_for_half_a_lease(self):
        self.good(QUEUED + "15.2 a < FS k 1 15", busy=False)
        self.bad("silent", QUEUED + "14.0 a < FS k 1 15")
        pinged = QUEUED + "10.0 a > P 1\n10.01 a < P 1\n15.2 a < FS k 1 15"
        self.bad("silent", pinged)
        self.good(pinged + "\n1.0 - fault 1 1\n15.0 - healed 1")

    def test_an_abandon_has_one_response_in_time(self):
        self.bad("answers", "0.0 a > Z k 1 c 1\n0.1 a < Z k 1\n0.2 a < Z k 1")
        self.bad("answers", "0.0 a > Z k 1 c 1\n0.1 a < T k 1")
        self.bad("answers", "0.0 a > Q k 1 0 30 1 c 1\n0.1 a < Z k 1")
        self.bad("in time", "0.0 a > Z k 1 c 1\n9.0 - end")

    def test_an_attempt_number_is_used_once(self):
        with self.assertRaises(BadHistory):
            self.found(LOST + "0.2 b > Q k 2 60 30 1 c 1")


class PositionTest(StoryCase):
    def test_the_position_is_kept(self):
        for leaving in ("0.3 a closes own", "0.3 - fault 1 1\n0.3 a < FS k 1 5\n0.31 - healed 1", "0.51 a < FS k 1 14"):
            with self.subTest(leaving):
                self.good(QUEUED + leaving + RETURNED + A_FIRST)
                self.bad("kept position", QUEUED + leaving + RETURNED + B_FIRST)

    def test_a_waiter_that_times_out_was_not_overtaken(self):
        story = QUEUED + "0.3 a closes own" + RETURNED.replace("3 60", "3 2")
        self.bad("kept position", story + "1.0 h > R k 5\n1.01 h < R k 5\n1.01 b < A k 2 6\n2.5 a2 < T k 3")

    def test_others_may_be_granted_in_the_meantime(self):
        self.good(QUEUED + RETURNED + """
            0.3 a closes own
            0.4 h > R k 5
            0.41 h < R k 5
            0.55 b < A k 2 6
            1.0 b > R k 6
            1.01 b < R k 6
            1.01 a2 < A k 3 7
        """)

    def test_an_attempt_that_may_never_have_arrived_keeps_nothing(self):
        unconfirmed = QUEUED.replace("0.11 a < N k 99", "")
        self.good(unconfirmed + "0.3 a closes own" + RETURNED + B_FIRST)

    def test_a_later_attempt_does_not_pass_those_ahead_of_its_first(self):
        story = QUEUED.replace("0.2 b", "0.05 b").replace("0.21 b", "0.06 b") + "0.3 a closes own" + RETURNED
        self.good(story + B_FIRST)
        self.bad("fifo", story + A_FIRST)


class ProgressTest(StoryCase):
    """The node of a dies with a's grant. b waits on another node."""

    CRASH = """
        0.0 a > %s
        0.0 b opens 2
        0.0 a2 opens 2
        0.1 - fault 1 1 %s
        0.1 a closes reset
        0.2 b > A k 2 60 30 persistent=1
    """
    PERSISTENT = "Q k 1 60 30 1 c 1 persistent=1"
    FOR_A_LEASE = "30.1 b < A k 2 6\n"

    def test_a_lost_grant_that_is_superseded_passes(self):
        self.good(self.CRASH % (self.PERSISTENT, "down") + """
            2.0 a2 > Q k 3 58 30 1 c 2 persistent=1
            2.01 a2 < A k 3 6
            20.0 a2 > R k 6
            20.01 a2 < R k 6
            20.01 b < A k 2 7
        """)

    def test_a_lost_grant_that_lasts_a_lease_fails(self):
        for request in (self.PERSISTENT, "S k 1 60 30 1 persistent=1", "S k 1 60 30 65535 persistent=1"):
            for fault in ("\n0.2 - healed 1", "down", "down\n15.0 - healed 1"):
                with self.subTest(request=request, fault=fault):
                    found = self.found(self.CRASH % (request, fault) + self.FOR_A_LEASE)
                    self.assertEqual([violation.rule for violation in found], ["key progress"])

    def test_a_key_that_is_still_blocked_at_the_end_fails(self):
        story = self.CRASH % (self.PERSISTENT, "down")
        self.good(story + "3.5 - end", stall_ms=3000)
        self.bad("key progress", story + "3.7 - end", stall_ms=3000)

    def test_the_lost_grant_of_a_client_that_may_have_died_is_excused(self):
        self.good(self.CRASH % ("Q k 1 60 30 1 c 1", "down") + self.FOR_A_LEASE)

    def test_time_without_a_working_quorum_does_not_count(self):
        story = self.CRASH % (self.PERSISTENT, "down") + self.FOR_A_LEASE + "1.0 - fault 2 3\n%s - healed 2"
        self.good(story % 26)
        self.bad("key progress", story % 20)

    def test_time_on_a_node_that_is_down_does_not_count(self):
        self.good(self.CRASH % (self.PERSISTENT, "down\n0.5 - healed 1") + self.FOR_A_LEASE + "1.0 - fault 2 2 down\n30.0 - healed 2")

    def test_a_key_for_which_nobody_waits_is_not_blocked(self):
        self.good(self.CRASH % (self.PERSISTENT, "down") + "1.0 b > C k 2\n1.01 b < T k 2\n20.0 - end")
