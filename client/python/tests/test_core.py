"""Tests the sans-I/O core with simulated time. The conformance suite covers its behavior on real sockets."""

import ast
import os
import random
import unittest
from math import inf
from pathlib import Path

import loquet
from loquet import _wire as wire
from loquet._core.acquire import Acquire
from loquet._core.core import Core
from loquet._core.lease import Lease
from loquet._core.release import Release
from loquet._core.router import Config
from loquet._core.server_selection import Endpoint
from loquet.testing._session import Session, State


class World(unittest.TestCase):
    """Drives a core against fake sessions. Servers in `frozen` accept connections and never respond."""

    def start(self, servers=1, names=()):
        endpoints = {Endpoint(f"s{number}", 1): (0, (number,)) for number in range(servers)}
        endpoints.update({Endpoint(name, 1): None for name in names})
        self.now, self.state, self.sessions, self.frozen, self.sent = 0.0, State(3600), {}, set(), []
        self.core = Core(Config(endpoints, b"test", random.Random(1), os.urandom), self.now, 0.98)
        self.router, self.scheduler = self.core.router, self.core.scheduler
        self.descriptors = inf

    def iterate(self, *actions):
        """Runs one iteration. Responses to what it sends are read in the next."""
        self.scheduler.advance(self.now)
        for connection, session in list(self.sessions.items()):
            while session.output and connection.server not in self.frozen and not connection.closed:
                if data := session.output.popleft():
                    connection.input += data
                    connection.receive()
                else:
                    connection.lost(None)
        self.scheduler.run_ready()
        for action in actions:
            action()
        self.scheduler.run()
        while self.router.changed:
            self.carry_out(self.router.changed.popitem()[0])
            self.scheduler.run()

    def carry_out(self, connection):
        if connection.closed:
            if connection in self.sessions:
                self.sessions.pop(connection).close()
        elif connection in self.sessions:
            self.sent.append(bytes(connection.output))
            self.sessions[connection].receive(bytes(connection.output))
            connection.output.clear()
        elif len(self.sessions) >= self.descriptors:
            connection.out_of_descriptors("Too many open files")
        else:
            self.sessions[connection] = Session(self.state, lambda: None)
            self.sessions[connection]._respond("D", b"", self.state.instance)
            connection.connected()
            connection.opened()

    def run_until(self, end):
        """Iterates without a stall, with a round-trip time of 1 ms."""
        while self.now < end:
            has_input = any(session.output and each.server not in self.frozen for each, session in self.sessions.items())
            self.now = min(end, self.scheduler.due, self.now + 0.001 if has_input else inf)
            self.iterate()

    def acquire(self, key=b"k", wait=0, lease=30):
        operation = Acquire(Lease(self.core, key, lease * 1000, True), round(wait * 1000), 1, self.now)
        self.iterate(operation.start)
        return operation

    def hold(self, **options):
        operation = self.acquire(**options)
        self.run_until(self.now + 0.01)
        self.assertEqual((operation.done, operation.error), (True, None))
        return operation.lease

    @staticmethod
    def granter(operation):
        return operation.lease.confirmed_by.connection.server


class Racing(World):
    def test_every_server_gets_a_chance_before_the_deadline(self):
        for wait, latest in ((0, 0.5), (10, 0.5), (0.6, 0.2), (0.06, 0.02)):
            self.start(3)
            *frozen, healthy = self.router.servers.rotation
            self.frozen.update(frozen)
            operation = self.acquire(wait=wait)
            self.run_until(latest + 0.005)
            self.assertEqual((operation.done, operation.error), (True, None), wait)
            self.assertEqual((self.granter(operation), self.router.servers.rotation[0]), (healthy, healthy))

    def test_a_lookup_that_hangs_delays_nothing(self):
        self.start(1, names=["a", "b", "c"])
        operation = self.acquire(wait=0.4)
        self.run_until(0.2)
        self.assertEqual((operation.done, operation.error), (True, None))

    def test_one_ping_serves_all_acquires_after_idleness_and_delays_no_release(self):
        self.start()
        self.core.notice_after = inf
        lease = self.hold()
        self.run_until(5)
        self.frozen.update(self.router.servers.rotation)
        self.sent.clear()
        operations = [self.acquire(key) for key in (b"a", b"b")]
        self.iterate(Release(lease).start)
        self.assertEqual(self.sent, [wire.encode("P", b"", 1), wire.encode("R", b"k", lease.token)])
        self.frozen.clear()
        self.run_until(5.01)
        self.assertEqual([(each.done, each.error) for each in operations], [(True, None)] * 2)

    def test_an_acquire_avoids_a_server_that_froze_while_idle(self):
        self.start(2)
        self.hold()
        self.run_until(5)
        self.frozen.add(self.router.servers.rotation[0])
        operation = self.acquire(b"other")
        self.run_until(5.26)
        self.assertEqual((operation.done, operation.error), (True, None))
        self.assertNotIn(self.granter(operation), self.frozen)

    def test_a_single_attempt_follows_a_name_that_has_moved(self):
        self.start(0, names=["locks"])
        self.router.resolved(Endpoint("locks", 1), [(0, ("old",))], None)
        self.now = 1
        operation = self.acquire()
        self.frozen.update(self.router.servers.rotation)
        self.iterate(lambda: self.router.connections[0].lost("Connection refused"))
        self.run_until(1.003)
        self.iterate(lambda: self.router.resolved(self.router.lookups.pop(), [(0, ("new",))], None))
        self.run_until(1.01)
        self.assertEqual((operation.done, operation.error), (True, None))

    def test_names_are_resolved_again_while_their_addresses_are_silent(self):
        for names in ("a", "abc"):
            self.start(0, names=names)
            for name in names:
                self.router.resolved(Endpoint(name, 1), [(0, ("old",))], None)
            self.frozen.update(self.router.servers.rotation)
            last, operation = self.router.servers.rotation[-1].endpoint, self.acquire(wait=60)
            for due, address in ((0.25, "old"), (1.25, "new")):
                self.run_until(due - 0.001)
                self.assertFalse(self.router.lookups)
                self.run_until(due + 0.001)
                self.assertCountEqual([each.host for each in self.router.lookups], names)
                while self.router.lookups:
                    endpoint = self.router.lookups.pop()
                    self.iterate(lambda: self.router.resolved(endpoint, [(0, (address if endpoint == last else "old",))], None))
            self.run_until(1.26)
            self.assertEqual((operation.done, operation.error, len(self.router.lookups)), (True, None, 0))

    def test_a_new_address_does_not_wait_for_its_turn(self):
        self.start(0, names="abc")
        for name in "abc":
            self.router.resolved(Endpoint(name, 1), [(0, ("old",))], None)
        self.frozen.update(self.router.servers.rotation)
        operation = self.acquire(wait=60)
        self.iterate(lambda: self.router.resolved(self.router.servers.rotation[-1].endpoint, [(0, ("new",))], None))
        self.run_until(0.01)
        self.assertEqual((operation.done, operation.error), (True, None))


class Stalls(World):
    def test_steps_of_a_third_of_the_lease_lose_nothing(self):
        for wait, step in ((0, 2), (10, 2), (10, 7), (10, 10), (10, 14)):
            self.start(3)
            lease = self.hold(wait=wait)
            while self.now < 200:
                self.now += step
                self.iterate()
                self.assertIsNone(lease.why_not_held(self.now), (step, self.now))
            self.assertEqual((len(self.sessions), list(self.router.events)), (1, []))

    def test_many_pauses_are_not_reported_as_one(self):
        self.start()
        lease = self.hold()
        self.frozen.update(self.router.servers.rotation)
        while not lease.loss:
            self.now += 2.5
            self.iterate()
        self.assertRegex(lease.loss, r"blocked for at least 2\d\.\d s in total, in one pause or in several$")

    def test_a_loss_names_its_cause(self):
        self.start()
        lease = self.hold()
        self.now += 40
        self.iterate()
        self.assertRegex(lease.loss, r"this process was blocked for at least 39\.\d s in total")
        self.start()
        lease = self.hold()
        self.frozen.update(self.router.servers.rotation)
        self.run_until(29)
        self.assertRegex(lease.loss, "s0:1 did not respond")


class Bounds(World):
    def test_waits_share_a_bounded_number_of_connections(self):
        for descriptors, expected in ((inf, 64), (4, 3)):
            self.start()
            self.descriptors = descriptors
            self.hold()
            operations = [self.acquire(wait=100) for _ in range(1000)]
            self.run_until(0.5)
            loads = [len(session.waits) for session in self.sessions.values() if session.waits]
            self.assertEqual((len(loads), sum(loads), any(each.done for each in operations)), (expected, 1000, False))
            self.assertLessEqual(max(loads) - min(loads), 1)

    def test_connections_for_waits_stay_open_between_bursts(self):
        self.start()
        opened = set()
        for _ in range(5):
            operations = [Acquire(Lease(self.core, b"%d" % number, 30_000, True), 100_000, 1, self.now) for number in range(64)]
            self.iterate(*(each.start for each in operations))
            self.run_until(self.now + 0.1)
            self.iterate(*(Release(each.lease).start for each in operations))
            opened.update(self.sessions)
            self.run_until(self.now + 1)
            self.assertEqual(opened, set(self.sessions))
        self.assertGreaterEqual(len(opened), 8)
        self.run_until(self.now + 10)
        self.assertEqual(len(self.sessions), 1)

    def test_an_idle_core_has_no_timer_and_keeps_nothing(self):
        self.start()
        for _ in range(300):
            self.iterate(Release(self.hold()).start)
        self.assertLess(len(self.scheduler._heap), 100)
        self.run_until(20)
        self.assertEqual((self.scheduler.due, self.scheduler.operations, self.core.leases), (inf, {}, {}))


class Purity(unittest.TestCase):
    def test_the_core_imports_no_io(self):
        allowed = set("__future__ collections collections.abc enum heapq itertools math operator random typing "
                      "_limits _wire _errors _event _holder".split())
        for path in Path(loquet.__file__).with_name("_core").glob("*.py"):
            for node in ast.walk(ast.parse(path.read_text())):
                if isinstance(node, ast.Import) or (isinstance(node, ast.ImportFrom) and node.level != 1):
                    names = {node.module} if getattr(node, "module", None) else {each.name for each in node.names}
                    self.assertLessEqual(names, allowed, path.name)
