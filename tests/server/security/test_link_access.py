"""A chain of links ends at a key that the ACL denies or that exceeds the quota, and its refusals are not counted."""

from tests.server.security.securecase import SecureCase
from tests.support import lqwire

CLAIM = b"c" * 16
NOT_LINKED = lqwire.REASON_NOT_LINKED


class LinkAccess(SecureCase):
    def test_a_denied_key_in_the_middle(self):
        self.write(rights="admin ops *\nlock worker a\nlock worker c\n")
        server = self.single()
        c = self.to(server, self.worker)
        self.assertEqual([answer.code for answer in c.chain([b"a", b"b", b"c"], 1, CLAIM)], [None, lqwire.REASON_NO_RIGHT, NOT_LINKED])
        self.grant(self.to(server, self.ops), b"b")
        c.send(lqwire.link_frame(b"b", b"c", 2, CLAIM))  # The response is the same now that `b` is held.
        self.assertEqual(c.receive(), lqwire.not_done("n", NOT_LINKED, 2, b"c"))

    def test_the_quota_is_reached_in_the_middle(self):
        server = self.single("--lock-quota=2")
        c = self.to(server, self.worker)
        c.probe_level_3()
        self.assertEqual([answer.code for answer in c.chain([b"a", b"b", b"c", b"d"], 1, CLAIM)], [None, None, NOT_LINKED, NOT_LINKED])
        samples = server.samples()
        names = ("loquet_acquires_total", "loquet_busy_total", "loquet_timeouts_total", 'loquet_quota_refusals_total{quota="locks"}')
        self.assertEqual([samples[name] for name in names], [2, 0, 0, 0])
        self.assertEqual(sorted(each["key"] for each in server.see("activity")["hot"]["keys"]), ["a", "b"])
