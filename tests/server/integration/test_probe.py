"""The probe, which asks for the frames I and F, and the name that a client gives."""

from tests.support import frames, lqwire
from tests.support.lqcase import LoquetCase


class Probe(LoquetCase):
    any_node = True

    def test_i_comes_before_the_pong(self):
        c = self.connect()
        c.send(lqwire.ping_frame(7) + lqwire.ping_frame(lqwire.PROBE) + lqwire.ping_frame(8))
        answers = c.receive_many(4)
        self.assertEqual([a.op for a in answers], ["P", "I", "P", "P"])
        self.assertEqual(answers[1].ready, 1)
        self.assertIn(answers[1].level, (1, 2))
        self.assertEqual([a.nonce for a in answers], [7, None, lqwire.PROBE, 8])
        self.assertQuiet(c)

    def test_once_for_each_probe(self):
        c = self.connect()
        first = c.probe()
        self.assertEqual(c.probe(), first)
        self.assertQuiet(c)

    def test_changes_nothing_else(self):
        """Who has probed gets the same answers as others from a server that is well."""
        holder, c, key = self.connect(), self.connect(), self.key()
        c.probe()
        token = self.grant(holder, key)
        self.assertHeld(c, key)
        self.assertNotHeld(c, key, token + 1)
        owner = self.queue(c, key, wait=1)
        self.assertEqual(c.receive(), lqwire.timed_out(key, owner))
        self.assertReleased(c, key, token)
        self.assertFree(c, key)

    def test_nothing_for_those_who_do_not_ask(self):
        c = self.connect()
        for nonce in (lqwire.PROBE - 1, lqwire.PROBE + 2, int.from_bytes(b"loquet?1", "big")):
            self.assertEqual(c.ping(nonce), lqwire.pong(nonce))
        self.assertQuiet(c)


class SeveralEndpoints(LoquetCase):
    def test_a_single_server_executes_nothing_more(self):
        c, key = self.connect(), self.key()
        c.send(lqwire.ping_frame(frames.PROBE_LIST) + lqwire.acquire_frame(key, self.owner()))
        self.assertErrorEnd(c, lqwire.ERROR_SINGLE_SERVER)
        self.assertFree(self.connect(), key)


class Name(LoquetCase):
    any_node = True

    def test_has_no_answer(self):
        c, key, owner = self.connect(), self.key(), self.owner()
        c.send(lqwire.name_frame(b"host/1 program") + lqwire.acquire_frame(key, owner))
        token = self.assertGrantedTo(c, key, owner)
        self.assertReleased(c, key, token)
        self.assertQuiet(c)

    def test_any_bytes(self):
        c = self.connect()
        for name in (b"", b"\0", b"\xff\xfe\xed", b"\x1b[31m", "n\u00e4me".encode(), b"x" * 1024):
            with self.subTest(name=name[:10]):
                c.send(lqwire.name_frame(name))
                self.assertEqual(c.ping(1), lqwire.pong(1))
        self.assertQuiet(c)

    def test_in_pieces(self):
        c = self.connect()
        for byte in lqwire.name_frame(b"a name") + lqwire.ping_frame(3):
            c.send(bytes((byte,)))
        self.assertEqual(c.receive(), lqwire.pong(3))

    def test_too_long(self):
        c = self.connect()
        c.send(lqwire.name_frame(b"x" * 1025))
        self.assertErrorEnd(c, lqwire.ERROR_KEY_TOO_LONG)

    def test_after_other_requests(self):
        c, key = self.connect(), self.key()
        token = self.grant(c, key)
        c.send(lqwire.name_frame(b"one") + lqwire.name_frame(b"another"))
        self.assertReleased(c, key, token)
        self.assertQuiet(c)
