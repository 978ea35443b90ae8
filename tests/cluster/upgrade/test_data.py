"""Data directories and backups of the releases, opened by today's version."""

import os

from tests.cluster.upgrade.upgradecase import RELEASES, SINCE_0_2_0, TODAY, V0_5_0, V0_6_0, Held, for_releases
from tests.support import lqserver, lqwire
from tests.support.lqwait import wait_until

LEASE_MS = 1 << 22  # 70 minutes; the server does not round powers of two


@for_releases(RELEASES)
class DataOfTheRelease:
    options = ("--snapshot-entries=500", "--trailing-entries=100", "--segment-bytes=1M")

    def test_it_opens_whole(self):
        """All nodes stopped, or killed, and started as today's: each lock is there, and tokens go on."""
        for end in ("stop", "kill"):
            with self.subTest(end):
                held = Held(self.nodes()[0], 3000)
                load = self.load(self.with_shared_locks("hot=8,churn=8,long=4"))
                self.judged(load)
                for node in self.nodes():
                    getattr(node, end)()
                for node in self.nodes():
                    node.program = TODAY.loquetd
                    node.start()
                self.cluster.wait_ready()
                with lqwire.Connection(self.nodes()[1].client) as c:
                    self.assertGreater(self.assertFree(c, self.key()), max(held.tokens.values()))
                self.assertEqual(held.release(self.nodes()[2]), [])
                for node in self.nodes():
                    self.become(node, self.release)


@for_releases(RELEASES[RELEASES.index(V0_5_0) :])
class DurableData:
    n_nodes = 1

    def start_cluster(self):
        """Leaves the directory of a standalone server of the release."""
        standalone = lqserver.Server("--admin=", "--data-dir", self.cluster[1].data_dir)
        standalone.program = self.release.loquetd
        standalone.start().kill()

    def test_a_new_durable_server_has_todays_level(self):
        node = self.cluster[1]
        node.program = TODAY.loquetd
        node.configure_durable().start().wait_ready()
        self.assertEqual(self.command(self.release, "status").returncode, 0)
        self.runs_once("nightly", node, node)

    def test_the_release_opens_it_until_the_raise(self):
        node = self.cluster[1]
        node.program = (V0_6_0 if self.release is V0_5_0 else self.release).loquetd
        held = [Held(node.configure_durable().start().wait_ready(), 100)]
        self.become(node, TODAY)
        if self.release.level < TODAY.level:
            self.refuses_runs(node)
        as_released = node.configure if self.release is V0_5_0 else node.configure_durable  # 0.5.0 can only run it as a node
        for version, configure in ((self.release, as_released), (TODAY, node.configure_durable)):
            self.become(configure(), version)
            for each in held:
                self.assertEqual(each.renew(node), [])
            held.append(Held(node, 100))
            self.assertGreater(min(held[-1].tokens.values()), max(held[-2].tokens.values()))
        self.raise_level()
        self.runs_once("nightly", node, node)
        if self.release.level == TODAY.level:
            return
        node.stop()
        status, _, err = self.run_released(as_released())
        self.assertNotIn(status, (0, None), err)
        self.assertIn("later release of loquetd", err)


@for_releases(SINCE_0_2_0)
class Level2Data:
    """Shared locks, client names, long leases, values (level 3) and reserved pools (level 5), in the log, in snapshots and in backups."""

    options = ("--snapshot-entries=100", "--trailing-entries=10", "--segment-bytes=1M", "--max-lease=24h")

    def take_locks(self):
        """A plain lock, a full semaphore and a read lock: {key: [(token, name, limit, lease_ms)]}."""
        locks = {}
        for limit, holders, lease_ms in ((1, 1, 16 * LEASE_MS), (3, 3, LEASE_MS), (65535, 5, 2 * LEASE_MS)):
            key = self.key()
            for number in range(holders):
                name = "wörker-%d" % number
                with lqwire.Connection(self.random.choice(self.cluster.running()).client) as c:
                    c.probe()
                    c.send(lqwire.name_frame(name.encode()))
                    if self.release.level >= 3:
                        answer = c.acquire_with(key, self.owner(), key, lease_ms=lease_ms, limit=limit)
                    else:
                        answer = c.share(key, self.owner(), lease_ms=lease_ms, limit=limit)
                self.assertEqual(answer.op, "A")
                locks.setdefault(key, []).append((answer.token, "127.0.0.1 " + name, limit, lease_ms))
            if self.release.level >= 5:
                self.use_pool(key + b"/pool")
        return locks

    def use_pool(self, key):
        """Reserves the second of four items, and takes two."""
        node = self.random.choice(self.cluster.running())
        self.assertEqual(node.reserve(key.decode(), item="b", pool=list("abcd"), reason="fan")[0], 200)
        with lqwire.Connection(node.client) as c:
            c.send(lqwire.pool_frame(key, self.owner(), self.random.randbytes(16), [b"a", b"b", b"c", b"d"], count=2, lease_ms=LEASE_MS))
            self.assertEqual(c.receive().op, "J")

    def check_pool(self, node, key):
        lock = node.see("lock", key=key)
        self.assertEqual([holder["items"] for holder in lock["holding"]], [["a", "c"]])
        self.assertEqual([(each["item"], each["reason"]) for each in lock["reservations"]], [("b", "fan")])

    def compact_logs(self):
        """Writes until all earlier entries exist only in snapshots."""
        last = max(node.status()["log"]["last_index"] for node in self.cluster.running())
        with lqwire.Connection(self.cluster.running()[0].client) as c:

            def is_compacted():
                for _ in range(10):
                    self.assertFree(c, self.key())
                return all(node.status()["log"]["first_index"] > last for node in self.cluster.running())

            wait_until("the logs are compacted", is_compacted)

    def check_locks(self, node, locks):
        with lqwire.Connection(node.client) as c:
            token = self.assertFree(c, self.key())  # the node has now applied all earlier entries
            for key, expected in locks.items():
                holders = node.see("lock", key=key)["holding"]
                self.assertEqual([(int(h["token"]), h["name"], h["limit"], h["lease_ms"]) for h in holders], expected)
                for holder in holders:
                    self.assertGreater(token, int(holder["token"]))
                    self.assertAlmostEqual(holder["left_ms"], holder["lease_ms"], delta=self.seconds * 1000)
                self.assertHeld(c, key)
                if self.release.level >= 3:
                    self.assertEqual(c.watch(key, self.owner(), lqwire.WATCH_ONCE).value, key)
                if self.release.level >= 5:
                    self.check_pool(node, key + b"/pool")

    def test_log_and_snapshot_in_both_directions(self):
        locks = {}
        for end in ("stop", "kill"):
            for version in (TODAY, self.release):
                locks |= self.take_locks()
                self.compact_logs()
                locks |= self.take_locks()
                for node in self.nodes():
                    getattr(node, end)()
                for node in self.nodes():
                    node.program = version.loquetd
                    node.start()
                self.cluster.wait_ready()
                for node in self.nodes():
                    self.check_locks(node, locks)

    def test_snapshot_transfer_in_both_directions(self):
        lagging, *others = self.nodes()
        for sender, receiver in ((self.release, TODAY), (TODAY, self.release)):
            for node in others:
                self.become(node, sender)
            lagging.stop()
            locks = self.take_locks()
            self.compact_logs()
            lagging.program = receiver.loquetd
            self.check_locks(lagging.start().wait_ready(), locks)

    def test_backup_is_restored(self):
        """Either command line saves it from the released cluster, and today's server restores it. A release of level 5 can run that."""
        locks = self.take_locks()
        for node in self.nodes():
            self.check_locks(node, locks)
        backups = [os.path.join(self.cluster.folder, name) for name in ("saved-by-release", "saved-by-today")]
        for version, backup in zip((self.release, TODAY), backups):
            done = self.command(version, "snapshot", "save", backup)
            self.assertEqual(done.returncode, 0, done.stderr)
        self.cluster.stop()
        for node_id, backup in enumerate(backups, 4):
            node = self.cluster.add_node(node_id).configure()
            node.program = TODAY.loquetd
            status, _, err = lqserver.run_to_exit(
                "--restore", backup, "--to", node.data_dir, "--node-id", node_id, "--peer", node.peer_text)
            self.assertEqual(status, 0, err)
            node.start()
            wait_until("it is in quarantine", lambda: node.see("status")["quarantine"]["active"])
            done = TODAY.run("cluster", "end-quarantine", "--admin", "%s:%d" % node.admin, nodes=[node])
            self.assertEqual(done.returncode, 0, done.stderr)
            self.check_locks(node.wait_ready(), locks)
            if self.release.level < TODAY.level:
                self.refuses_runs(node)
            if self.release.level >= 5:
                self.become(node, self.release)
                self.check_locks(node, locks)
