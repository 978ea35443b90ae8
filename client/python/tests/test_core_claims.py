"""Tests claims in the sans-I/O core, and in the fake server's table, with simulated time."""

import unittest
from math import inf
from unittest import mock

import loquet
from loquet import _limits as limits
from loquet import _wire as wire
from loquet._core.campaign import Campaign
from loquet._core.lease import Lease
from loquet._core.operations import Close
from loquet._core.release import Release
from loquet.testing._session import LOST_RESPONSE, Session
from loquet.testing._table import Acquisition, Table
from test_core_watches import Watching


class Claims(Watching):
    def start(self, servers=3):
        super().start(servers)
        self.frames = []  # the opcode, server, header fields and time of each request

    def setUp(self):
        def handle(session, op, numbers, *rest):
            server = next(each.server for each, other in self.sessions.items() if other is session)
            self.frames.append((op, server, numbers, self.now))
            original(session, op, numbers, *rest)

        original = Session._handle
        self.enter(mock.patch.object(Session, "_handle", handle))

    def enter(self, patch):
        patch.start()
        self.addCleanup(patch.stop)

    def of(self, op):
        return [each[1:] for each in self.frames if each[0] == op]

    def attempts(self):
        return [numbers[5] for _, numbers, _ in self.of("Q")]

    def waiters(self):
        return [each.name for each in self.state.table.entry(b"k", 0).waiters]

    def queue_up(self, wait=60):
        """Returns a rival's grant, a call that waits for it, and the connection of that call."""
        rival, operation = self.rival(), self.acquire(wait=wait)
        self.wait(0.01)
        return rival, operation, operation._request.connection

    def cut(self, connection):
        self.iterate(lambda: connection.lost("Connection reset by peer"))

    def assert_granted(self, operation):
        self.assertEqual((operation.done, operation.error), (True, None))
        self.assertEqual([each.token for each in self.holders()], [operation.lease.token])

    def assert_unknown(self, operation, why):
        self.assertIsInstance(operation.error, loquet.Unknown)
        self.assertRegex(str(operation.error), why + ".*the client is abandoning the attempt$")


class Superseding(Claims):
    def test_each_call_draws_its_own_claim(self):
        """Bits that were drawn earlier would be equal in all copies of a process that are restored from one snapshot."""
        self.enter(mock.patch("os.urandom", lambda size: bytes([self.entropy]) * size))
        self.entropy = 0
        self.start()
        for call in b"abc":
            self.entropy = call
            self.iterate(Release(self.hold()).start)
        self.assertEqual([numbers[4:6] for _, numbers, _ in self.of("Q")], [(bytes([call]) * 16, 1) for call in b"abc"])
        self.assertEqual(self.of("Z"), [])

    def test_a_lost_grant_is_replaced_at_once(self):
        for tls in (False, True):
            self.start()
            self.router.config = self.router.config._replace(tls=tls)
            self.state.faults.append(LOST_RESPONSE)
            operation = self.acquire(wait=60)
            self.wait(0.005)
            self.assert_granted(operation)
            (_, first, _), (_, second, sent_at) = self.of("Q")
            self.assertEqual((self.attempts(), second[4], self.of("Z")), ([1, 2], first[4], []))
            self.assertNotEqual(first[3], second[3])
            self.assertEqual(operation.lease.confirmed_by.sent_at, sent_at)

    def test_a_waiter_and_a_candidate_keep_their_position(self):
        for campaigns in (False, True):
            self.start()
            self.rival()
            operation = Campaign(Lease(self.core, b"k", 30_000, True), b"") if campaigns else self.acquire(wait=60)
            self.iterate(operation.start)
            self.wait(0.01)
            self.state.table.acquire(b"k", Acquisition("later", 1, inf, bool), True, 0)
            self.cut(operation._request.connection)
            self.wait(0.01)
            self.assertEqual((self.waiters(), self.attempts()), (["test", "later"], [1, 2]))
            self.assertAlmostEqual(self.of("Q")[1][1][0], 86_400_000 if campaigns else 60_000, delta=30)

    def test_no_refusal_is_definite_after_an_unknown_attempt(self):
        for fault, why in ((None, "timed out"), (loquet.Busy, "resource limit")):
            self.start()
            _, operation, connection = self.queue_up(wait=0.5)
            self.state.faults.append(fault)
            self.cut(connection)
            self.wait(0.6)
            self.assert_unknown(operation, "reset by peer; .*" + why)
            self.assertEqual([numbers[1:] for _, numbers, _ in self.of("Z")], [self.of("Q")[1][1][4:6]])

    def test_another_instance_gets_neither_attempt_nor_abandon(self):
        self.start()
        _, operation, connection = self.queue_up()
        self.state.instance ^= 2
        self.cut(connection)
        self.wait(0.01)
        self.assert_unknown(operation, "another cluster instance")
        self.assertEqual((self.attempts(), self.of("Z"), len(self.core.abandons)), ([1], [], 0))

    def test_a_silent_waiter_queues_again_and_can_still_time_out(self):
        self.start()
        _, operation, connection = self.queue_up(wait=20)
        session = self.sessions[connection]
        ((owner, _), waiter), = session.waits.items()
        self.state.table.remove(b"k", [waiter], 0)
        session._respond("F", b"k", ord("Q"), wire.F_SILENT, owner)
        self.now += 10
        self.iterate()
        self.assertEqual((self.attempts(), operation._request.connection), ([1, 2], connection))
        self.wait(11)
        self.assertIsInstance(operation.error, loquet.Held)

    def test_a_server_that_ends_every_attempt_is_not_flooded(self):
        self.start()
        self.enter(mock.patch.object(Table, "latest_attempt", lambda *_: inf))
        operation = self.acquire(wait=5)
        self.wait(5.01)
        self.assert_unknown(operation, "superseded")
        self.assertIn(len(self.attempts()), range(5, 16))


@mock.patch.multiple(limits, TIMER_DELAY_MAX=3600, WAIT_PING_AFTER=3600, PING_AFTER=7200, SWEEP_INTERVAL=3600, PROBE_AFTER=inf)
class Continuing(Claims):
    def campaign(self):
        self.start(1)
        rival, campaign = self.rival(), Campaign(Lease(self.core, b"k", 30_000, True), b"")
        self.iterate(campaign.start)
        self.wait(0.01)
        return rival, campaign

    def test_a_candidate_keeps_its_position_for_days(self):
        _, campaign = self.campaign()
        self.state.table.acquire(b"k", Acquisition("later", 1, inf, bool), True, 0)
        self.wait(3 * limits.DAY)
        self.assertEqual((self.waiters(), self.attempts(), self.of("C")), (["test", "later"], list(range(1, 8)), []))
        self.assertEqual({numbers[0] for _, numbers, _ in self.of("Q")[1:]}, {86_400_000})
        self.assertEqual(([len(each._sent) for each in self.sessions], list(self.router.events)), ([1], []))

    def test_a_crossing_grant_is_replaced_or_abandoned(self):
        for cancels in (False, True):
            rival, campaign = self.campaign()
            self.run_until(limits.DAY / 2 - 0.001)
            self.frozen.update(self.router.servers.rotation)
            self.state.table.remove(b"k", [rival], 0)
            self.wait(0.01)
            self.iterate(campaign.cancel if cancels else bool)
            self.frozen.clear()
            self.wait(0.01)
            if cancels:
                self.assertEqual((type(campaign.error), self.holders(), len(self.of("Z"))), (loquet.Canceled, [], 1))
            else:
                self.assert_granted(campaign)
                self.assertEqual((self.attempts(), self.of("R"), self.of("Z")), ([1, 2], [], []))


class Abandoning(Claims):
    def test_a_single_attempt_is_abandoned_and_not_repeated(self):
        self.start()
        self.state.faults.append(LOST_RESPONSE)
        operation = self.acquire()
        self.wait(0.01)
        self.assert_unknown(operation, "closed the connection")
        self.assertEqual((self.attempts(), self.holders(), len(self.core.abandons)), ([1], [], 0))

    def test_abandons_are_bounded_in_number_and_time(self):
        self.enter(mock.patch.multiple(limits, ABANDONS_MAX=3, RELEASES_MAX=2, RELEASE_GRACE=60))
        self.start(1)
        self.iterate(Release(self.hold()).start)
        self.wait(0.01)
        self.frozen.update(self.router.servers.rotation)
        for key in b"abcde":
            self.acquire(bytes([key]), lease=20)
        self.wait(24 + limits.RELEASE_GRACE)
        self.assertEqual((len(self.core.abandons), [each.key for each in self.router.queue.requests]), (3, [b"c", b"d"]))
        self.wait(2)
        self.assertEqual((len(self.core.abandons), self.scheduler.operations), (0, {}))

    def test_a_cancel_that_is_answered_needs_no_abandon(self):
        self.start()
        _, operation, _ = self.queue_up()
        self.iterate(operation.abandon)
        self.wait(5)
        self.assertEqual((len(self.of("C")), self.of("Z"), self.waiters()), (1, [], []))

    def test_closing_frees_a_grant_that_a_frozen_server_withholds(self):
        self.start()
        self.iterate(Release(self.hold()).start)
        self.wait(0.01)
        rival, operation, connection = self.queue_up()
        self.frozen.add(connection.server)
        self.state.table.remove(b"k", [rival], 0)
        self.iterate((close := Close(self.core)).start)
        self.wait(0.6)
        self.assertEqual(self.holders(), [])
        self.assertNotIn(connection.server, [server for server, _, _ in self.of("Z")])
        self.wait(limits.CLOSE_TIMEOUT)
        self.assertEqual((type(operation.error), close.done), (loquet.Closed, True))


class Doubting(Claims):
    def test_a_waiter_pings_each_second(self):
        self.start()
        self.queue_up()
        self.frames.clear()
        self.wait(10)
        self.assertEqual([round(time - limits.EARLY_PING_AFTER, 1) for _, _, time in self.of("P")], list(range(10)))
        self.assertEqual(len(self.sessions), 1)

    def test_a_frozen_server_is_left_after_the_early_ping_with_all_its_connections(self):
        self.start()
        self.iterate(Release(self.hold()).start)
        self.wait(0.01)
        rival, operation, connection = self.queue_up()
        self.frozen.add(connection.server)
        self.state.table.remove(b"k", [rival], 0)
        self.frames.clear()
        self.wait(0.7)
        self.assertFalse(operation.done)
        self.wait(0.1)
        self.assert_granted(operation)
        self.iterate(Release(operation.lease).start)
        self.assertEqual(({op for op, server, _, _ in self.frames if server is connection.server}, self.holders()), ({"P"}, []))

    def test_the_race_for_a_release_ends_with_its_attempt_or_when_its_own_server_wins(self):
        for ending in ("response", "cut", "timeout", "own server"):
            self.start(2)
            release = Release(self.hold())
            (connection,) = self.sessions
            self.frozen.update(self.router.servers.rotation)
            self.iterate(release.start)
            self.wait(1.1)
            self.assertEqual(list(self.router.monitor.doubted), [connection])
            if ending == "cut":
                self.cut(connection)
            elif ending != "timeout":
                self.frozen.remove(connection.server)
            if ending == "own server":
                self.sessions[connection].output.clear()
            self.wait(4 if ending == "timeout" else 0.1)
            self.assertEqual((self.router.monitor.doubted, self.router.monitor.when, len(self.of("R"))), ({}, inf, 1), ending)
            self.assertLessEqual(sum(not each.is_redial for each in self.sessions), 3)
            self.assertLessEqual(sum(each.is_redial for each in self.sessions), limits.REDIALS_MAX)

    def test_a_server_that_is_not_ready_is_left_after_a_second(self):
        for outage, attempts in ((0.9, [1]), (1.1, [1, 2])):
            self.start()
            _, _, connection = self.queue_up()
            session = self.sessions[connection]
            session._respond("I", b"fake", 6, 0)
            self.wait(outage)
            session._respond("I", b"fake", 6, 1)
            self.wait(5)
            self.assertEqual((self.attempts(), self.waiters()), (attempts, ["test"]))

    def test_a_slow_link_gets_four_round_trips(self):
        self.start(1)
        self.rival()
        self.frozen.update(self.router.servers.rotation)
        self.acquire(wait=60)
        self.wait(0.5)
        self.frozen.clear()
        self.wait(0.01)
        self.frozen.update(self.router.servers.rotation)
        self.wait(2.9)
        self.assertEqual(len(self.sessions), 1)
        self.wait(0.2)
        self.assertEqual(len(self.sessions), 2)


class FakeTable(unittest.TestCase):
    def setUp(self):
        self.table, self.superseded = Table(lambda *_: None), []

    def attempt(self, claim, number, limit=1):
        new = Acquisition(f"{claim}{number}", limit, inf, bool, b"", claim.encode(), number, lambda: self.superseded.append(new.name))
        self.table.acquire(b"k", new, True, 0)
        return new

    def names(self):
        entry = self.table.entry(b"k", 0)
        return [[each.name for each in members] for members in (entry.holders, entry.waiters)]

    def test_a_grant_is_replaced_unless_its_limit_differs_or_it_was_renewed(self):
        first, _, second = self.attempt("a", 1), self.attempt("b", 1), self.attempt("a", 2)
        self.assertEqual((self.names(), second.token > first.token), ([["a2"], ["b1"]], True))
        self.attempt("a", 3, limit=2)
        self.assertEqual(self.names(), [["b1"], ["a3"]])
        self.table.entry(b"k", 0).holders[0].renewed = True
        self.attempt("b", 2)
        self.assertEqual(self.names(), [["b1"], ["a3", "b2"]])
        self.table.abandon(b"k", b"b", 2, 0)
        self.assertEqual((self.names(), self.superseded), ([["b1"], ["a3"]], ["b2"]))

    def test_an_abandon_spares_later_attempts_and_bars_earlier_ones_for_five_minutes(self):
        self.attempt("a", 2)
        self.table.abandon(b"k", b"a", 1, 0)
        self.assertEqual(self.names(), [["a2"], []])
        self.table.abandon(b"k", b"a", 3, 0)
        self.assertEqual(self.names(), [[], []])
        self.assertEqual([self.table.latest_attempt(b"k", b"a", time) for time in (299, 301)], [3, 0])

    def test_a_later_attempt_takes_the_waiters_position(self):
        for claim, number in (("a", 1), ("b", 1), ("c", 1), ("b", 2)):
            self.attempt(claim, number)
        self.assertEqual((self.names(), self.superseded), ([["a1"], ["b2", "c1"]], ["b1"]))
