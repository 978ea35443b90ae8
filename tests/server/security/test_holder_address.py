"""Tests that operators see both the identity and the address of a client with a certificate."""
from tests.server.security.securecase import SecureCase
from tests.support import lqwire
from tests.support.lqwait import wait_until

ADDRESS = "127.0.0.77"


class HolderAddress(SecureCase):
    def client(self, server, name=None, source=ADDRESS):
        c = self.to(server, self.worker, source=source)
        if name is not None:
            c.send(lqwire.name_frame(name))
        return c

    def loquet(self, server, *words):
        return self.run_loquet(self.ops, *words, LOQUET_ADMIN="%s:%d" % server.admin, LOQUET_ENDPOINTS="%s:%d" % server.address).stdout

    def holder(self, server, key):
        holding = wait_until("the grant is applied", lambda: server.see("lock", key=key)["holding"])
        return holding[0]["name"], holding[0].get("remote_address")

    def test_every_node_shows_the_address_and_names_stay_as_they_were(self):
        cluster = self.cluster().start()
        self.client(cluster[1]).acquire(b"unnamed", 1, lease=255)
        named = self.client(cluster[1], b"web-3  10.6.6.6")
        token = named.acquire(b"named", 1, lease=255).token
        for node in cluster.running():
            self.assertEqual(self.holder(node, "unnamed"), ("worker", ADDRESS))
            self.assertEqual(self.holder(node, "named"), ("worker web-3 10.6.6.6", ADDRESS))
        self.assertEqual(named.look(b"named").name, b"worker web-3 10.6.6.6")
        for holder, keys in (("worker", ["unnamed", "named"]), ("worker web-3 10.6.6.6", ["named"]), (ADDRESS, ["unnamed", "named"]),
                             ("10.6.6.6", [])):
            self.assertEqual([lock["key"] for lock in cluster[2].see("locks", holder=holder)["locks"]], keys)
        self.assertIn(f"worker at {ADDRESS}", self.loquet(cluster[2], "locks"))
        self.assertIn(f"worker at {ADDRESS}", self.loquet(cluster[2], "who", "unnamed"))
        self.assertIn(f'"remote_address":"{ADDRESS}"', self.loquet(cluster[2], "who", "--json", "named").replace(": ", ":"))
        cluster[1].force("named", token)
        self.assertLogged(cluster[1], "a lock was released by force", "", name="worker web-3 10.6.6.6", remote_address=ADDRESS)
        self.assertIn(f"(worker at {ADDRESS})", self.loquet(cluster[1], "why", "named", str(token)))

    def test_a_long_name_cannot_hide_the_address(self):
        server = self.single()
        self.client(server, b"x" * 500).acquire(b"k", 1, lease=255)
        self.assertEqual(self.holder(server, "k"), ("worker " + "x" * 181, ADDRESS))

    def test_show_breaks_a_word_that_is_longer_than_a_line(self):
        server = self.single()
        self.client(server, ("鍵" * 50).encode()).acquire(b"k", 1, lease=255)
        printed = self.loquet(server, "show", "k")
        self.assertLessEqual(max(len(line) + line.count("鍵") for line in printed.splitlines()), 80, printed)
        self.assertIn("holder:" + "鍵" * 50 + "(worker", "".join(printed.split()))

    def test_show_fits_80_columns(self):
        node = self.cluster(1).start()[1]
        key = "reports/" + "monthly invoices/" * 5
        name = b"ip-10-20-30-40.eu-west-1.compute.internal/123456 celery worker --queue invoices"
        token = self.client(node, name).acquire(key.encode(), 1, lease=255).token
        for owner, source in enumerate(("127.0.0.78", "127.0.0.79"), 1):
            self.client(node, name, source).send(lqwire.acquire_frame(key.encode(), 1, wait=255, lease=255))
            wait_until("it waits", lambda: node.see("lock", key=key)["waiters"] == owner)
        node.force(key, token, reason="the host hangs and " * 8, by="on call")
        printed = self.loquet(node, "show", key)
        self.assertLessEqual(max(map(len, printed.splitlines())), 80, printed)
        text = " ".join(printed.split())
        for label, source in (("holder", "127.0.0.78"), ("waiter", "127.0.0.79"), ("client", ADDRESS)):
            self.assertIn(f"{label}: {name.decode()} (worker at {source})", text)
        self.assertIn("reason: " + ("the host hangs and " * 8).strip(), text)
