"""Tests watches, campaigns and lock sets in the sans-I/O core, with simulated time."""

from math import inf

import loquet
from loquet import _wire as wire
from loquet._core.campaign import Campaign
from loquet._core.lease import NOT_HELD, Lease
from loquet._core.lease_set import AcquireAll, LeaseSet
from loquet._core.observer import Observation
from loquet._core.release import Release
from loquet.testing._table import Acquisition
from test_core import World


class Watching(World):
    def watches(self):
        return [mode for session in self.sessions.values() for mode in session.watches.get(b"k", {}).values()]

    def holders(self, key=b"k"):
        return list(self.state.table.entry(key, 0).holders)

    def rival(self, key=b"k", value=b""):
        self.state.table.acquire(key, acquisition := Acquisition("rival", 1, inf, bool, value), False, 0)
        return acquisition

    def force_release(self):
        self.state.table.remove(b"k", self.holders(), 0, forced=True)

    def wait(self, seconds):
        self.run_until(self.now + seconds)


class EarlyNotice(Watching):
    def test_a_lock_is_watched_from_its_first_second_until_its_release(self):
        self.start()
        lease = self.hold()
        self.sent.clear()
        self.run_until(0.99)
        self.assertEqual(self.sent, [])
        self.run_until(1.1)
        self.assertEqual((self.watches(), [each[:1] for each in self.sent]), ([wire.WATCH_CHANGES], [b"O", b"X"]))
        self.iterate(Release(lease).start)
        self.assertEqual(self.watches(), [])
        self.wait(20)
        self.assertEqual((self.scheduler.due, self.scheduler.operations, self.core.watches), (inf, {}, {}))

    def test_the_watch_follows_a_failover_and_an_interruption(self):
        for fault in (lambda: self.frozen.add(self.router.servers.rotation[0]), lambda: self.core.recover()):
            self.start(2)
            lease = self.hold(lease=200)
            self.wait(2)
            self.iterate(fault)
            self.wait(10)
            self.force_release()
            self.wait(0.01)
            self.assertEqual(lease.loss, NOT_HELD)


class Observing(Watching):
    def test_a_resumed_watch_reports_only_news(self):
        def reconnect():
            self.iterate(lambda: self.router.connections[0].lost("reset"))
            self.wait(3)
            self.assertEqual(self.watches(), [wire.WATCH_CHANGES])

        self.start()
        self.rival(value=b"v")
        self.iterate((observation := Observation(self.core, b"k")).start)
        self.wait(1)
        first = observation.latest
        self.rival(b"unrelated")
        reconnect()
        self.assertIs(observation.latest, first)
        self.state.instance, self.state.revision = 7, 1
        reconnect()
        state, resets = observation.latest
        self.assertEqual((state.instance, state.revision, state.leader.value, resets), (7, 1, b"v", 1))


class Campaigning(Watching):
    def test_it_backs_off_and_outlasts_timeouts(self):
        self.start()
        rival = self.rival()
        self.state.faults.extend([loquet.Busy, loquet.Unknown] * 5)
        self.iterate((campaign := Campaign(Lease(self.core, b"k", 30_000, True), b"")).start)
        self.wait(1)
        self.assertGreater(len(self.state.faults), 3)
        self.wait(600)
        self.assertEqual((campaign.done, sum(event.kind == "campaign_failed" for event in self.router.events)), (False, 10))
        self.state.table.remove(b"k", [rival], 0)
        self.wait(0.1)
        self.assertEqual((campaign.done, campaign.error, campaign.lease.why_not_held(self.now)), (True, None, None))
        self.assertEqual([each.token for each in self.holders()], [campaign.lease.token])


class Sets(Watching):
    def test_a_key_that_is_reached_after_the_deadline_gets_one_attempt(self):
        self.start()
        self.now = 5
        self.rival(b"z")
        leases = LeaseSet(Lease(self.core, b"k", 30_000, True), [b"z", b"k"])
        self.iterate((acquire := AcquireAll(leases, 1000, 1, 0, b"")).start)
        self.wait(0.1)
        self.assertEqual(b"".join(self.sent).count(b"Q\0\0\0\0\0\0\x75\x30"), 2)  # with a wait of 0 s and a lease of 30 s
        self.assertEqual((type(acquire.error), acquire.error.key, self.holders()), (loquet.Held, "z", []))
