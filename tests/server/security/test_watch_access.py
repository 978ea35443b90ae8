"""Tests that watches follow the ACL and the lifetime of a certificate."""
from tests.server.security.securecase import DENIED, SecureCase
from tests.support import lqwire
from tests.support.lqwatch import WatchSteps


class Watches(WatchSteps, SecureCase):
    def test_a_reload_ends_only_the_watches_that_it_denies(self):
        self.write(rights="admin ops *\nsee worker *\n")
        server = self.single()
        c = self.to(server, self.worker)
        kept, denied = self.start_watch(c, b"public"), self.start_watch(c, b"secret")
        self.write(rights="admin ops *\nlock worker public\n")
        self.assertTrue(self.reload(server))
        self.assertWatchEnds(c, denied, lqwire.REASON_NO_RIGHT)
        server.logged(DENIED, name="worker", right="see", key="secret")
        self.grant(c, b"public")
        self.assertEqual(self.next_event(c, kept).name, b"worker")

    def test_a_watch_does_not_outlast_its_certificate(self):
        server, files = self.single(), self.ca.client(valid=(-60, 4))
        idle, waiter, holder = self.to(server, files), self.to(server, files), self.to(server, self.ops)
        token = self.grant(holder, b"k")
        firsts = [self.start_watch(c, b"j") for c in (idle, waiter)]
        owner = self.queue(waiter, b"k")
        self.assertWatchEnds(idle, firsts[0], lqwire.REASON_STOPPING)
        self.assertErrorEnd(idle, lqwire.ERROR_CERTIFICATE)
        self.assertWatchEnds(waiter, firsts[1], lqwire.REASON_STOPPING)
        self.assertEqual(waiter.watch(b"j", 7), lqwire.not_done("O", lqwire.REASON_STOPPING, 7, b"j"))
        self.assertReleased(holder, b"k", token)
        self.assertGrantedTo(waiter, b"k", owner)
        self.assertErrorEnd(waiter, lqwire.ERROR_CERTIFICATE)
