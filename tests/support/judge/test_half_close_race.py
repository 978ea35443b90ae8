"""Tests how the history checker treats a grant that races with the waiter half-closing its connection.

The server releases such a grant and then responds with a timeout (T). See story.py for the notation.
"""

from tests.support.judge.story import StoryCase

WAITING = """
    0.0 a  > A k 1 0 10
    0.1 a  < A k 1 5
    1.0 b  opens 2
    1.0 b  > A k 2 9 1
    """


def released(at):
    return "%f a > R k 5\n%f a < R k 5\n" % (at, at + 0.01)


def refused(at):
    return "%f c > A k 3 0 5\n%f c < T k 3\n" % (at, at + 0.01)


def answered(at):
    return "%f b < T k 2\n%f b closes eof\n9 - end\n" % (at, at + 0.01)


class CrossedGrantTest(StoryCase):
    PARTITION = WAITING + "1.05 - fault 1 2\n1.1 b shut\n2.6 - healed 1\n" + released(2.0)

    def test_the_key_is_held_until_the_waiter_is_answered(self):
        self.good(self.PARTITION + refused(2.1) + answered(2.5))
        self.good(WAITING + "2.0 b shut\n" + released(2.0) + refused(2.05) + answered(2.1))

    def test_the_key_is_free_once_the_waiter_is_answered(self):
        """The server must commit its release of the waiter's grant before it sends the waiter a timeout (T)."""
        self.bad("T", self.PARTITION + answered(2.05) + refused(2.1))

    def test_only_a_half_close_takes_a_grant_back(self):
        """A grant that races with a cancel (C) must be delivered, not released by the server."""
        self.bad("T", self.PARTITION.replace("b shut", "b > C k 2") + refused(2.1) + "2.5 b < T k 2\n9 - end")

    def test_a_grant_long_before_the_half_close_is_delivered(self):
        self.good(WAITING + released(2.0) + "2.1 b shut\n" + answered(2.2))
        self.bad("T", WAITING + released(2.0) + "3.0 b shut\n" + answered(3.1))

    def test_an_acquire_that_never_queued_keeps_its_grant(self):
        self.bad("T", "1.0 b > A k 2 9 1\n1.4 b shut\n" + answered(1.5))
        self.bad("T", WAITING.replace("2 9 1", "2 0 1") + "1.0 b shut\n" + released(1.0) + refused(1.1) + answered(1.2))

    def test_a_reader_behind_it_may_be_granted(self):
        readers = WAITING.replace("A k 2 9 1", "S k 2 9 1 5") + "1.5 c > S k 3 9 9 5\n" + released(2.0) + "2.05 c < A k 3 7\n"
        self.good(readers + "2.1 b shut\n" + answered(2.2))
        self.bad("fifo", readers + "3.0 b shut\n" + answered(3.1))
