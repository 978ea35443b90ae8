"""Histories by hand of locks with several holders, good and bad ones. The language is that of story.py."""

from tests.support.judge.story import StoryCase


class SharedTest(StoryCase):
    TWO_READERS = """
        0.0 a  > S k 1 0 10 65535
        0.1 a  < A k 1 5
        0.2 b  > S k 2 0 10 65535
        0.3 b  < A k 2 6
        """

    def test_a_writer_is_alone(self):
        writes = self.TWO_READERS + "1.0 c > A k 3 0 10\n1.1 c < A k 3 7\n2.0 - end"
        self.bad("one holder", writes)
        self.bad("certain leases", writes)
        self.bad("one holder", "0.0 a > A k 1 0 10\n0.1 a < A k 1 5\n1.0 b > S k 2 0 10 9\n1.1 b < A k 2 6\n2.0 - end")

    def test_never_more_than_the_smallest_limit(self):
        held = """
            0.0 a  > S k 1 0 10 4
            0.1 a  < A k 1 5
            0.2 b  > S k 2 0 10 2
            0.3 b  < A k 2 6
            1.0 c  > S k 3 0 10 4
            """
        self.good(held + "1.1 c < T k 3\n2.0 - end")
        self.bad("one holder", held + "1.1 c < A k 3 7\n2.0 - end")
        self.good(held + "1.1 b > R k 6\n1.2 c < A k 3 7\n1.3 b < R k 6\n2.0 - end")

    def test_nobody_overtakes(self):
        """A reader that comes behind a writer who waits."""
        waits = self.TWO_READERS + """
            1.0 c  > A k 3 9 10
            1.0 c  > A x 4 0 10
            1.1 c  < A x 4 7
            1.5 d  > S k 5 9 10 65535
            """
        self.bad("fifo", waits + "1.6 d < A k 5 8\n3.0 a > R k 5\n3.0 b > R k 6\n3.1 a < R k 5\n3.1 b < R k 6\n"
                 "3.2 d > R k 8\n3.3 d < R k 8\n3.4 c < A k 3 9\n4.0 - end")  # fmt: skip
        self.good(waits + "3.0 a > R k 5\n3.0 b > R k 6\n3.1 a < R k 5\n3.1 b < R k 6\n3.2 c < A k 3 8\n"
                  "3.3 c > R k 8\n3.4 c < R k 8\n3.5 d < A k 5 9\n4.0 - end")  # fmt: skip

    def test_no_refusal_while_there_is_room(self):
        self.bad("T", self.TWO_READERS + "1.0 c > S k 3 0 10 65535\n1.1 c < T k 3\n2.0 - end")
        self.good(self.TWO_READERS + "1.0 c > S k 3 0 10 2\n1.1 c < T k 3\n2.0 - end")

    def test_who_waits_is_let_in_when_the_one_in_front_leaves(self):
        waits = self.TWO_READERS + """
            1.0 c  > A k 3 9 10
            1.5 d  > S k 4 9 10 65535
            2.0 c  > C k 3
            2.1 c  < T k 3
            """
        self.good(waits + "2.2 d < A k 4 7\n5.0 - end")
        self.bad("late", waits + "4.0 d < A k 4 7\n5.0 - end")

    def test_an_early_grant_does_not_show_which_holder_ended(self):
        """Token 7 needs the end of 5 or of 6. If it was 6, the limit of 5 keeps d waiting until that lease ends."""
        waits = """
            0.0 a  > S k 1 0 10 2
            0.1 a  < A k 1 5
            0.2 b  > S k 2 0 5 3
            0.3 b  < A k 2 6
            0.4 b  > K k 6 20
            0.5 b  closes own
            1.0 c  > S k 3 30 30 3
            2.0 d  > S k 4 30 30 3
            5.3 c  < A k 3 7
            """
        self.good(waits + "10.2 d < A k 4 8\n12.0 - end")
        self.bad("late", waits + "10.6 d < A k 4 8\n12.0 - end")

    def test_milliseconds(self):
        """A lease of no whole number of seconds may be a little longer, and no shorter."""
        asked = "0.0 a > S k 1 0 10 1\n0.1 a < A k 1 5\n0.2 a > L k 5 0\n0.3 a < K k 5\n"
        self.good(asked + "10.3 b > A k 2 0 5\n10.4 b < A k 2 6\n11.0 - end")
        self.bad("one holder", asked + "9.5 b > A k 2 0 5\n9.6 b < A k 2 6\n11.0 - end")
        self.bad("R and K", asked + "12.0 a > R k 5\n12.1 a < R k 5\n13.0 - end")

    def test_the_store_remembers_writers(self):
        readers = self.TWO_READERS + "0.5 - store k 6 yes shared\n0.6 - store k 5 yes shared\n"
        self.good(readers + "2.0 - end")
        self.bad("store", self.TWO_READERS + "0.5 - store k 6 yes\n0.6 - store k 5 yes\n2.0 - end")


class LookTest(StoryCase):
    HELD = """
        0.0 a  > I bob
        0.0 a  > S k 1 0 10 3
        0.1 a  < A k 1 5
        1.0 b  > W k 0
        """

    def told(self, answer):
        return self.HELD + "1.1 b  < W k " + answer + "\n2.0 - end"

    def test_what_was_so(self):
        self.good(self.told("0 1 3 0 950 9050 here"))

    def test_what_was_not(self):
        for answer in ("0 0 0 0 0 0 x", "0 2 3 0 950 9050 x", "0 1 2 0 950 9050 x", "0 1 3 1 950 9050 x", "0 1 3 0 9000 1000 x"):
            with self.subTest(answer):
                self.bad("W", self.told(answer))

    def test_of_a_key_that_nobody_had(self):
        self.good("0.0 a > W k 0\n0.1 a < W k 0 0 0 0 0 0 x\n1.0 - end")
        self.bad("W", "0.0 a > W k 0\n0.1 a < W k 0 1 1 0 50 950 x\n1.0 - end")
        self.bad("answers", "0.0 a > W k 0\n0.1 a < W k 1 0 0 0 0 0 x\n1.0 - end")

    def test_no_request_is_refused_for_its_level(self):
        for request in ("S k 1 0 10 3", "Q k 1 0 30 1 c 1"):
            story = "0.0 a > " + request + "\n0.05 - fault 1 1\n0.1 a < FS k 1 %d\n0.2 - healed 1\n5.0 - end"
            self.good(story % 4, busy=False)
            self.bad("levels", story % 3, busy=False)
