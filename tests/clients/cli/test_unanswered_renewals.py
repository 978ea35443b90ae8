"""Tests that a command reports its unanswered renewals, which can still take effect after it exits. Also tests
commands against servers in quarantine."""

import itertools

from tests.clients.cli.clicase import CliCase
from tests.support.lqscripted import FakeServer

QUARANTINE = 6


def losing_first_renewal():
    """Returns a fake server's script. The server closes the connection instead of answering the first renewal that has
    a nonzero token. It accepts all other requests."""
    renewals = itertools.count()

    def script(peer):
        while (request := peer.request()) is not None:
            if request.kind != "K":
                peer.confirm(request)
            elif request.number == 0:
                peer.answer("N", request)
            elif next(renewals) == 0:
                return
            else:
                peer.answer("K", request)

    return script


class UnansweredRenewals(CliCase):
    serverless = True

    def play(self, command, *words, code=0):
        """Runs a command against two fake servers. Returns its JSON output and the opcodes that the servers received."""
        script = losing_first_renewal()
        with FakeServer(script) as server, FakeServer(script) as other:
            other.heard = server.heard
            return self.ask(command, "--endpoints", f"{server.endpoint},{other.endpoint}", *words, code=code), server.ops()

    def test_renew(self):
        self.assertEqual(self.play("renew", "--lease", 2, "k", 5)[1], "XX")

    def test_renew_for_the_same_lease_shortens_nothing(self):
        self.assertEqual(self.play("renew", "k", 5)[1], "XXY")

    def test_long_acquire(self):
        self.assertEqual(self.play("acquire", "--lease", "10m", "k")[1], "LQXX")

    def test_run_survives_a_lost_renewal(self):
        answer, ops = self.play("run", "--lease", 2, "k", "--", "sleep", 1)
        self.assertEqual(answer["release"], "released")
        self.assertRegex(ops, "^QXX+R$")

    def test_keep_at_least_warns_of_a_renewal_that_can_only_extend(self):
        for lost, lease, seconds in (("the last", 60, 0), ("an automatic one", 2, 1)):
            with self.subTest(lost):
                answer, _ = self.play("run", "--keep-at-least", 5, "--lease", lease, "k", "--", "sleep", seconds)
                self.assertEqual(answer["release"], "kept")
                self.assertIn("beyond --keep-at-least", answer["message"])

    def test_keep_at_least_ignores_a_renewal_that_is_answered_before_the_last(self):
        def script(peer):
            renewals = []
            while (request := peer.request()) is not None:
                if request.op == "Q":
                    peer.grant(request)
                elif request.op == "X":
                    renewals.append(request)
                    for each in renewals if len(renewals) == 3 else ():
                        peer.answer("K", each)

        with FakeServer(script) as server:
            outcome = self.loquet("run", "--endpoints", server.endpoint, "--keep-at-least", 5, "--also", "a", "k", "--", "sleep", 0.1)
        self.assertEqual((outcome, server.ops().count("X")), ((0, "", ""), 3))


class Quarantine(CliCase):
    serverless = True

    def test_acquire_is_unavailable(self):
        def script(peer):
            while (request := peer.request()) is not None:
                if request.op == "Q":
                    peer.refuse(request, QUARANTINE)

        for wait in (0, 0.3):
            with self.subTest(wait), FakeServer(script) as server:
                self.assertSays(self.loquet("acquire", "--endpoints", server.endpoint, "--wait", wait, "k"), 69, "in quarantine")


class TwoInstances(CliCase):
    serverless = True

    def test_acquire_is_unavailable(self):
        """The CLI uses one connection to check that a long lease is allowed, and another to wait for the lock. The fake
        server reports a different cluster instance on each."""
        instances = itertools.count(0xA1)

        def script(peer):
            peer.instance = next(instances)
            while (request := peer.request()) is not None:
                peer.answer("N", request)

        with FakeServer(script) as server:
            outcome = self.loquet("acquire", "--endpoints", server.endpoint, "--wait", 5, "--lease", "10m", "k")
        self.assertSays(outcome, 69, "two cluster instances", "00000000000000a1", "00000000000000a2")
        self.assertEqual(server.ops(), "L")
