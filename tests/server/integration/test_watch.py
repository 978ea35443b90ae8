"""O and U: watches of a key."""

import time

from tests.support import lqadmin, lqmemory, lqwire
from tests.support.lqcase import CLOCKS, LoquetCase, skip_if_past
from tests.support.lqprocess import allow_all_files
from tests.support.lqwatch import WatchSteps


class Events(WatchSteps, LoquetCase):
    any_node = True

    def setUp(self):
        super().setUp()
        self.observer, self.holder = self.at_level_3(self.connect()), self.at_level_3(self.connect())

    def test_grant_handoff_and_release(self):
        successor, key = self.connect(), self.key()
        free = self.start_watch(self.observer, key)
        self.assertEqual((free.holders, free.name, free.value), (0, b"", b""))
        self.holder.send(lqwire.name_frame(b"first"))
        token = self.grant(self.holder, key)
        held = self.next_event(self.observer, free)
        self.assertEqual((held.holders, held.name.split()[1]), (1, b"first"))
        successor.send(lqwire.name_frame(b"second"))
        owner = self.queue(successor, key)
        self.assertEqual(self.holder.renew(key, token), lqwire.renewed(key, token))
        self.assertQuiet(self.observer)
        self.assertReleased(self.holder, key, token)
        passed = self.next_event(self.observer, held)
        self.assertEqual((passed.holders, passed.name.split()[1]), (1, b"second"))
        self.assertReleased(successor, key, self.assertGrantedTo(successor, key, owner))
        self.assertEqual(self.next_event(self.observer, passed).holders, 0)

    def test_the_first_event_is_linearizable(self):
        key = self.key()
        for _ in range(50):
            token = self.grant(self.holder, key)
            self.assertEqual(self.start_watch(self.observer, key, lqwire.WATCH_ONCE).holders, 1)
            self.assertReleased(self.holder, key, token)
            self.assertEqual(self.start_watch(self.observer, key, lqwire.WATCH_ONCE).holders, 0)
        self.assertQuiet(self.observer)

    def test_expiry_of_each_shared_holder(self):
        key, began = self.key(), time.monotonic()
        for lease_ms in (1000, 30000):
            self.assertEqual(self.holder.share(key, self.owner(), 0, lease_ms, 2).op, "A")
        first = self.start_watch(self.observer, key)
        skip_if_past(began + 1 - CLOCKS, "the lease ended before the watch began")
        self.assertEqual(first.holders, 2)
        self.assertEqual(self.next_event(self.observer, first).holders, 1)
        self.assertEqual(self.observer.look(key).holders, 1)

    def test_unwatch(self):
        key = self.key()
        first = self.start_watch(self.observer, key)
        self.observer.send(lqwire.unwatch_frame(key, first.owner) + lqwire.unwatch_frame(key, self.owner()))
        self.observer.ping()
        self.assertFree(self.holder, key)
        self.assertQuiet(self.observer)

    def test_mode_out_of_range(self):
        self.assertEqual(self.observer.watch(b"k", 7, 3), lqwire.not_done("O", lqwire.REASON_OUT_OF_RANGE, 7, b"k"))

    def test_first_event_after_the_end_of_input(self):
        key = self.key()
        self.observer.send(lqwire.watch_frame(key, 7))
        self.observer.shutdown_write()
        self.assertEqual([(a.op, a.owner) for a in self.observer.receive_to_end()], [("O", 7)])


class OwnServer(WatchSteps, LoquetCase):
    starts_server = False

    def start(self, *options):
        self.server = self.enterContext(lqadmin.Single(*options))
        return self.connect()

    def test_shutdown_and_a_new_instance(self):
        c = self.start()
        first = self.start_watch(c, b"k")
        self.server.stop()
        self.assertErrorEnd(c, lqwire.ERROR_SHUTTING_DOWN,
                            [lqwire.not_done("O", lqwire.REASON_STOPPING, first.owner, b"k")])
        c = self.start()
        self.assertNotEqual(self.start_watch(c, b"k").instance, first.instance)
        self.assertEqual(c.probe_level_3(), 0)

    def test_limits_status_and_metrics(self):
        a = self.start("--max-watches-per-connection", "2", "--max-watches", "3")
        b = self.connect()
        for c, count in ((a, 2), (b, 1)):
            for _ in range(count):
                self.start_watch(c, b"k")
            self.assertEqual(c.watch(b"k", 7), lqwire.not_done("O", lqwire.REASON_MAX_WATCHES, 7, b"k"))
        self.start_watch(b, b"k", lqwire.WATCH_ONCE)
        self.assertEqual(self.server.see("status")["watches"], {"active": 3, "events": 4, "refused": 2})
        samples = self.server.samples()
        names = ("loquet_watches", "loquet_watch_events_total", "loquet_watch_refusals_total")
        self.assertEqual([samples[name] for name in names], [3, 4, 2])
        self.assertEqual(self.server.see("history", key="k")["events"], [])

    def test_watches_may_take_half_of_the_memory_limit(self):
        c, key = self.start("--max-state-bytes", str(2 * 3 * (320 + 1000))), b"k" * 1000
        firsts = [self.start_watch(c, key) for _ in range(3)]
        self.assertEqual(c.watch(b"k", 7), lqwire.not_done("O", lqwire.REASON_MAX_WATCHES, 7, b"k"))
        self.start_watch(c, key, lqwire.WATCH_ONCE)
        self.grant(c, b"j" * 1000)
        c.send(lqwire.unwatch_frame(key, firsts[0].owner))
        self.start_watch(c, b"k")
        self.assertEqual(self.server.samples()["loquet_watch_bytes"], 3 * 320 + 2001)

    def test_a_paused_watcher_skips_states(self):
        holder, key = self.start(), self.key()
        observer = self.connect()
        self.start_watch(observer, key)
        for owner in range(1500):
            self.assertReleased(holder, key, holder.acquire_with(key, owner, b"v" * 1000).token)
        holder.acquire_with(key, 0, b"current")
        self.assertLess(lqmemory.socket_queues(self.server.address)[0], 100 << 10)
        values = list(iter(lambda: observer.receive().value, b"current"))
        self.assertLess(len(values), 1000)

    def test_many_watchers_of_one_key(self):
        """One connection has 10,000 watches, and each of 500 others has one."""
        allow_all_files()
        crowded, key = self.start(), self.key()
        singles = self.connect_many(500)
        crowded.send(b"".join(lqwire.watch_frame(key, i) for i in range(10000)))
        self.assertEqual({a.holders for a in crowded.receive_many(10000)}, {0})
        firsts = [self.start_watch(c, key) for c in singles]
        self.grant(self.connect(), key)
        self.assertEqual(sorted((a.owner, a.holders) for a in crowded.receive_many(10000)),
                         [(i, 1) for i in range(10000)])
        self.assertEqual({self.next_event(c, first).holders for c, first in zip(singles, firsts)}, {1})
        self.assertQuiet(crowded)
