"""A token is sufficient, but its use by another identity is logged, and the holder gets early notice."""
from tests.server.security.securecase import SecureCase
from tests.support import lqwire

RELEASED, SHORTENED = "a lock was released by another identity", "a lease was shortened by another identity"
KEY = b"slots"


class ForeignChanges(SecureCase):
    def begin(self, servers, mode=lqwire.WATCH_FORCED):
        """The worker holds a slot through the first server and watches it. The others use the last server."""
        self.servers = servers
        self.holder, self.colleague = self.probed(servers[0], self.worker), self.probed(servers[-1], self.worker)
        self.other = self.probed(servers[-1], self.ops)
        self.colleague.send(lqwire.name_frame(b"another process"))
        self.token = self.hold()
        self.holder.watch(KEY, 1, mode)

    def hold(self):
        return self.holder.share(KEY, self.owner(), 0, 60000, 3).token

    def assertQuiet(self):
        self.holder.look(KEY)
        self.assertIsNone(self.holder.try_receive(0.3))
        self.assertFalse([line for server in self.servers for line in server.lines if "another identity" in line])

    def assertNoticed(self, msg, **fields):
        self.holder.event(KEY, 1)
        for server in self.servers:
            server.logged(msg, key="slots", token=str(self.token), name="worker", by="ops  127.0.0.1", **fields)

    def check_release(self, servers):
        self.begin(servers)
        own = self.hold()
        self.assertEqual(self.colleague.release(KEY, own), lqwire.released(KEY, own))
        self.assertQuiet()
        self.assertEqual(self.other.release(KEY, self.token), lqwire.released(KEY, self.token))
        self.assertNoticed(RELEASED, remote_address="127.0.0.1")
        losses = servers[0].see("history", key="slots", lost="true")["events"]
        self.assertEqual([(event["event"], event["token"], event["by"]) for event in losses], [("released", str(self.token), "ops")])
        self.assertEqual(servers[0].samples()["loquet_forced_releases_total"], 0)

    def test_a_release_on_a_standalone_server(self):
        self.check_release([self.single()])

    def test_a_release_through_another_node(self):
        self.check_release(list(self.cluster().start().nodes.values()))

    def test_a_renewal_only_if_it_shortens_the_lease(self):
        for mode in (lqwire.WATCH_FORCED, lqwire.WATCH_CHANGES):
            self.begin([self.single()], mode)
            self.colleague.renew(KEY, self.token, 50)
            self.other.renew(KEY, self.token, 100)
            self.assertQuiet()
            self.other.renew(KEY, self.token, 20)
            self.assertNoticed(SHORTENED, lease_ms="20000")
