"""Tests attempts with links in the sans-I/O core. The fake server has no links, so the tests write the responses."""

import contextlib
import itertools
from unittest import mock

import loquet
from loquet import _wire as wire
from loquet._core.lease import Lease
from loquet._core.lease_set import AcquireAll, LeaseSet
from loquet.testing._session import Session
from test_core import World
from test_interruptions import at_line, interrupt
from tests.support import frames


class Chains(World):
    held_back = "Qn"  # the requests that the fake server does not get

    def setUp(self):
        def receive(session, data):
            unread = bytearray(data)
            while unread:
                before = bytes(unread)
                self.requests.append(request := frames.take(unread))
                if request.op not in self.held_back:
                    original(session, before[:len(before) - len(unread)])

        original = Session.receive
        for patch in (mock.patch.object(Session, "receive", receive), mock.patch("loquet.testing._session._LEVEL", wire.LEVEL_LINKS)):
            patch.start()
            self.addCleanup(patch.stop)

    def begin(self, value=b"", lease_ms=30_000):
        """Returns the frames of the first attempt for three keys."""
        self.start()
        self.requests, self.leases = [], LeaseSet(Lease(self.core, b"a", lease_ms, True), [b"a", b"b", b"c"])
        self.call = AcquireAll(self.leases, 0, 1, self.now, value)
        self.iterate(self.call.start)
        self.run_until(0.01)
        self.connection, = self.sessions
        return self.of("Qn")

    def of(self, ops):
        return [each for each in self.requests if each.op in ops]

    def respond(self, *responses):
        self.sessions[self.connection].output.append(b"".join(responses))
        self.run_until(self.now + 0.1)

    def assert_unknown(self):
        self.assertIsInstance(self.call.error, loquet.Unknown)
        self.assertEqual([each.key for each in self.of("Z")], [b"a", b"b", b"c"])

    def test_every_link_has_the_value(self):
        self.assertEqual([(each.previous, each.value, each.key) for each in self.begin(b"v\n")],
                         [(b"", b"v\n", b"a"), (b"a", b"v\n", b"b"), (b"b", b"v\n", b"c")])

    def test_a_response_that_does_not_fit_is_no_refusal(self):
        for wrong in (lambda link: frames.answer(link, "K"), lambda link: frames.failure(link.but(op="Q"), frames.NOT_LINKED),
                      lambda link: frames.grant(link.but(key=b"d"), 3), lambda link: frames.grant(link.but(key=b"b"), 3)):
            first, second, third = self.begin()
            self.respond(frames.grant(first, 1), frames.grant(second, 2), wrong(third))
            self.assert_unknown()

    def test_an_error_does_not_make_a_superseded_attempt_definite(self):
        first, _, _ = self.begin()
        self.respond(frames.failure(first, frames.SUPERSEDED), frames.error(frames.SHUTTING_DOWN))
        self.assert_unknown()

    def test_a_broken_connection_abandons_every_key_of_many_sets(self):
        self.begin()
        for number in range(65):
            keys = [b"%d/%02d" % (number, each) for each in range(64)]
            self.iterate(AcquireAll(LeaseSet(Lease(self.core, keys[0], 30_000, True), keys), 0, 1, self.now, b"").start)
        self.respond(b"no frame")
        self.run_until(self.now + 1)
        self.assertEqual(len(self.of("Qn")), 3 + 65 * 64)
        self.assertEqual({each.key for each in self.of("Qn")} - {each.key for each in self.of("Z")}, set())

    def test_the_error_is_about_the_key_that_could_not_be_confirmed(self):
        chain = self.begin(lease_ms=300_000)
        self.held_back += "X"
        self.respond(*(frames.grant(each, token) for token, each in enumerate(chain, 1)))
        self.respond(*(frames.answer(each, "N" if each.key == b"b" else "K") for each in self.of("X") if each.number))
        self.assertEqual((type(self.call.error), self.call.error.key), (loquet.Unknown, "b"))

    def test_no_interruption_loses_or_repeats_a_response(self):
        for order, is_wanted in itertools.product(((0, 1, 2), (2, 1, 0)), (True, False)):
            for number in itertools.count():
                chain = self.begin()
                if not is_wanted:
                    self.iterate(self.call.abandon)
                self.connection.input += b"".join(frames.grant(chain[at], 1 + at) for at in order)
                with contextlib.suppress(KeyboardInterrupt), at_line(number, interrupt) as place:
                    self.connection.receive()
                if not place:
                    break
                self.core.recover()
                self.connection.receive()
                self.run_until(self.now + 0.1)
                held = [each.token for each in self.leases.parts() if each.monitored]
                released = sorted({each.number for each in self.of("R")})
                self.assertEqual((held, released), ([1, 2, 3], []) if is_wanted else ([], [1, 2, 3]), place)
            self.assertGreater(number, 50)
