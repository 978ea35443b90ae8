"""Links, through any node."""

from tests.support import lqwire
from tests.support.lqcase import LoquetCase


def not_linked(key, owner):
    return lqwire.not_done("n", lqwire.REASON_NOT_LINKED, owner, key)


class Links(LoquetCase):
    any_node = True

    def keys(self, count):
        return sorted(self.key() for _ in range(count))

    def claim(self):
        return self.random.randbytes(16)

    def test_the_free_keys_are_granted_in_order_with_their_value(self):
        (c, other), keys = self.connect_many(2), self.keys(64)
        answers = c.chain(keys, 1, self.claim(), value=b"host-1")
        self.assertEqual({answer.op for answer in answers}, {"A"})
        tokens = [answer.token for answer in answers]
        self.assertEqual(tokens, sorted(set(tokens)))
        self.assertEqual(other.watch(keys[-1], 1, lqwire.WATCH_ONCE).value, b"host-1")
        for key, token in zip(keys, tokens):
            self.assertReleased(other, key, token)

    def test_a_watcher_sees_no_holder_beyond_a_held_key(self):
        (c, watcher), keys = self.connect_many(2), self.keys(4)
        token = self.grant(c, keys[1])
        for key in keys[2:]:
            self.assertEqual(watcher.watch(key, 1).holders, 0)
        first, *links = c.chain(keys, 1, self.claim(), wait_ms=60000)
        self.assertEqual((first.op, links), ("A", [not_linked(key, 1) for key in keys[1:]]))
        self.assertEqual(watcher.look(keys[1]).waiters, 0)
        self.assertReleased(c, keys[1], token)
        self.assertQuiet(c, watcher)  # An event follows every change, even one that was undone.

    def test_the_links_of_a_waiter_get_nothing(self):
        (c, holder), keys = self.connect_many(2), self.keys(3)
        token = self.grant(holder, keys[0])
        c.send(lqwire.chain_frames(keys, 1, self.claim(), wait_ms=60000))
        self.assertEqual(c.chain_answers(keys[1:], 1), [not_linked(key, 1) for key in keys[1:]])
        self.assertReleased(holder, keys[0], token)
        self.assertGrantedTo(c, keys[0], 1)
        self.assertFree(holder, keys[1])

    def test_of_two_racing_chains_without_a_wait_one_wins(self):
        rivals = self.connect_many(2)
        for _ in range(50):
            keys = self.keys(8)
            for c in self.random.sample(rivals, 2):
                c.send(lqwire.chain_frames(keys, 1, self.claim()))
            results = ["".join(answer.op for answer in c.chain_answers(keys, 1)) for c in rivals]
            self.assertEqual(sorted(results), ["AAAAAAAA", "TFFFFFFF"])

    def test_a_retry_that_waits_frees_the_later_keys(self):
        (lost, c, rival), keys, claim = self.connect_many(3), self.keys(3), self.claim()
        self.assertReleased(lost, keys[0], lost.chain(keys, 1, claim)[0].token)  # as a server releases a grant that it could not send
        self.grant(rival, keys[0])
        owner = self.queue(rival, keys[1])
        c.send(lqwire.chain_frames(keys, 2, claim, attempt=2, wait_ms=60000))
        self.assertGrantedTo(rival, keys[1], owner)
        self.assertEqual(c.chain_answers(keys[1:], 2), [not_linked(key, 2) for key in keys[1:]])
        self.assertFree(rival, keys[2])

    def test_an_invalid_previous_key_is_out_of_range(self):
        c, key = self.connect(), self.key()
        for previous in (b"", b"a\nb", b"\xff", b"a" * 1025):
            c.send(lqwire.link_frame(previous, key, 1, self.claim()))
            self.assertEqual(c.receive(), lqwire.not_done("n", lqwire.REASON_OUT_OF_RANGE, 1, key))
