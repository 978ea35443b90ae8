"""One identity that leaks locks or connections must not lock out another, in both modes."""
from tests.server.security.securecase import SecureCase
from tests.support import lqadmin, lqwire
from tests.support.lqwait import wait_until

LOCK_QUOTA = 7  # the FAILED reason
OVER_LOCKS = "refused an acquire over the lock quota; see --lock-quota"
OVER_WATCHES = "refused a watch over the share that the lock quota allows; see --lock-quota"
OVER_CONNECTIONS = "closed a connection over the quota; see --connection-quota"


class QuotaCase(SecureCase):
    def setUp(self):
        super().setUp()
        self.leaky = self.ca.client("leaky")
        self.write(rights="admin ops *\nlock worker *\nlock leaky *\n")

    def started_cluster(self, *options):
        cluster = self.cluster(flags=[*self.flags, *options])
        cluster.start()
        cluster.wait_ready()
        return cluster

    def loquet(self, server, files, *arguments):
        return self.run_loquet(files, *arguments, LOQUET_ENDPOINTS="%s:%d" % server.address)

    def assertRefusals(self, server, quota, count):
        self.assertIn(f'loquet_quota_refusals_total{{quota="{quota}"}} {count}\n', self.ask(server, self.ops, "GET", "/metrics")[1])


class Locks(QuotaCase):
    def acquire_many(self, server, files, count):
        """Acquires new keys, and returns how many were granted. The others must be busy. The wait outlasts an election."""
        c = self.to(server, files)
        c.send(b"".join(lqwire.acquire_frame(self.key(), owner, wait=30, lease=255) for owner in range(count)))
        ops = [answer.op for answer in c.receive_many(count)]
        self.assertEqual(set(ops) - {"A", "B"}, set())
        return ops.count("A")

    def fill(self, server):
        self.assertEqual(self.acquire_many(server, self.leaky, 310), 100)
        self.assertRefusals(server, "locks", 210)
        self.assertLogged(server, OVER_LOCKS, "", identity="leaky")
        self.assertEqual(self.acquire_many(server, self.worker, 160), 150)
        self.assertEqual(self.loquet(server, self.ops, "acquire", "--lease=30", "--wait=30", "restart").returncode, 0)
        c = self.to(server, self.leaky)
        c.probe_level_3()
        self.assertEqual(c.share(b"more", 1, wait_ms=30000), lqwire.not_done("S", LOCK_QUOTA, 1, b"more"))
        done = self.loquet(server, self.leaky, "acquire", "--lease=30", "--wait=30", "more")
        self.assertEqual(done.returncode, 75, done.stderr)
        self.assertIn("has reached its lock quota", done.stderr)

    def test_standalone(self):
        self.fill(self.single("--max-keys=300", "--lock-quota=100,worker=150"))

    def test_the_quota_bounds_watches(self):
        server = self.single("--max-watches=1100", "--lock-quota=10")
        for files, count, accepted in ((self.leaky, 600, 600), (self.leaky, 600, 420), (self.worker, 50, 50)):
            c = self.to(server, files)
            c.send(b"".join(lqwire.watch_frame(b"k", number) for number in range(1, count + 1)))
            self.assertEqual([answer.op for answer in c.receive_many(count)].count("O"), accepted)
        self.assertLogged(server, OVER_WATCHES, "", identity="leaky")

    def test_cluster(self):
        """The usage covers all nodes, and survives a restart from a snapshot and a change of leader."""
        cluster = self.started_cluster("--max-keys=300", "--lock-quota=100,worker=150", "--snapshot-entries=2", "--trailing-entries=0")
        self.fill(cluster[1])
        cluster[2].stop()
        cluster[2].start().wait_ready()
        cluster.transfer(cluster[2])
        for node in cluster.nodes.values():
            self.assertEqual(self.acquire_many(node, self.leaky, 2), 0)
            self.assertEqual(self.acquire_many(node, self.ops, 2), 2)
            self.assertIs(node.status()["lock_quota_enforced"], True)

    def test_the_quota_of_the_leader_applies(self):
        """Only node 1 has a quota. Should the leader change during a round, the round is repeated with a new identity."""
        cluster = self.cluster()
        cluster[1].options.append("--lock-quota=3")
        cluster.start()
        cluster.wait_ready()
        self.write(rights="admin ops *\nlock client* *\n")
        self.assertTrue(self.reload(*cluster.nodes.values()))
        for leader, via, expected in ((1, 2, 3), (2, 1, 5)):
            for attempt in range(10):
                cluster.transfer(cluster[leader])
                before = cluster[leader].status()
                granted = self.acquire_many(cluster[via], self.ca.client(f"client{leader}{attempt}"), 5)
                if before["role"] == "leader" and cluster[leader].status()["term"] == before["term"]:
                    break
            self.assertEqual(granted, expected)


class Connections(QuotaCase):
    def leak(self, server):
        """The leaking client neither sends anything nor closes a connection."""
        kept = [self.probed(server, self.leaky) for _ in range(10)]
        leaked = [self.to(server, self.leaky) for _ in range(25)]
        self.assertEqual(self.loquet(server, self.worker, "acquire", "--lease=30", "--wait=30", "job").returncode, 0)
        wait_until("the excess connections are closed", lambda: all(c.try_receive(0) is None and c.ended for c in leaked))
        for c in kept:
            self.assertEqual(c.ping().op, "P")
        self.assertRefusals(server, "connections", 25)
        self.assertLogged(server, OVER_CONNECTIONS, "", identity="leaky")

        def is_told():  # The server waits only a second for the first frame, which a busy machine may miss.
            done = self.loquet(server, self.leaky, "acquire", "--lease=30", "other")
            self.assertEqual(done.returncode, 69, done.stderr)
            return "has reached its connection quota" in done.stderr

        wait_until("the client names the quota", is_told)
        kept[0].close()
        wait_until("the connection is free again",
                   lambda: self.loquet(server, self.leaky, "acquire", "--lease=30", "other").returncode == 0)

    def test_standalone(self):
        self.leak(self.single("--max-connections=30", "--connection-quota=10"))

    def test_cluster(self):
        cluster = self.started_cluster("--max-connections=30", "--connection-quota=leaky=10")
        self.leak(cluster[1])
        self.assertEqual(self.probed(cluster[2], self.leaky).ping().op, "P")

    def test_a_full_server_names_its_largest_user(self):
        server = self.single("--max-connections=5")
        for files in (self.worker, *[self.leaky] * 3):
            self.probed(server, files)
        self.probed(server, self.ops)
        self.enterContext(lqwire.Connection(server.address, tls=None))
        line = server.wait_for_log(lambda pairs: pairs["msg"].startswith("all connections taken"), lqadmin.PATIENCE)
        self.assertEqual((line["largest_identity"], line["largest_connections"]), ("leaky", "3"))
