"""Servers that are not there, freeze, lie or answer late: exit codes 69 and 70, and no lock stays held without
anybody's knowledge."""

import time

from tests.clients.cli.clicase import SLACK, CliCase, boottime
from tests.support import frames
from tests.support.lqadmin import Single
from tests.support.lqports import free_port
from tests.support.lqscripted import FakeServer, well_behaved


class NoServer(CliCase):
    serverless = True

    def setUp(self):
        super().setUp()
        self.port = free_port()
        self.environment["LOQUET_ENDPOINTS"] = "127.0.0.1:%d" % self.port

    def test_refused_at_once(self):
        for words in (("acquire", "k"), ("release", "k", 1), ("renew", "k", 1), ("ping",), ("run", "k", "--", "true")):
            with self.subTest(words):
                began = time.monotonic()
                self.assertSays(self.loquet(*words), 69, "127.0.0.1:%d" % self.port, "refused", "LOQUET_ENDPOINTS")
                self.assertLess(time.monotonic() - began, SLACK)
                self.assertEqual(self.ask(*words, code=69)["result"], "closed")

    def test_wait_goes_on_trying(self):
        began = time.monotonic()
        outcome = self.loquet("acquire", "k", "--wait", "0.8")
        self.assertTrue(0.8 <= time.monotonic() - began < 0.8 + SLACK)
        self.assertSays(outcome, 69, "'k' was not acquired", "refused")

    def test_server_that_comes_while_we_wait(self):
        run = self.start("acquire", "k", "--wait", "20")
        time.sleep(0.3)
        with Single(listen="127.0.0.1:%d" % self.port):
            self.assertEqual(run.end()[0], 0)

    def test_name_without_address(self):
        began = self.loquet("ping", "--endpoints", "no-such-host.invalid:1", timeout=60)
        self.assertSays(began, 69, "no-such-host.invalid", "--endpoints")


class Frozen(CliCase):
    def test_times_out_on_its_own(self):
        """A frozen server accepts connections and bytes and answers nothing: commands must not wait for ever."""
        _, token = self.take("k")
        self.server.freeze()
        began = time.monotonic()
        runs = [
            (self.start("acquire", "k", "--wait", 1), 1.0),
            (self.start("acquire", "k"), 5.0),
            (self.start("release", "k", token), 5.0),
            (self.start("renew", "k", token), 5.0),
            (self.start("ping"), 5.0),
        ]
        for run, seconds in runs:
            outcome = run.end()
            took = time.monotonic() - began
            self.assertSays(outcome, 69, "127.0.0.1")
            self.assertTrue(seconds - 0.01 <= took < seconds + SLACK, "%s took %.2f s" % (run.args, took))
        self.server.thaw()

    def test_a_wait_with_a_claim_outlasts_a_frozen_server(self):
        connection, token = self.take("k", lease=60)
        run = self.start("acquire", "k", "--wait", 60)
        self.until(lambda: connection.look(b"k").waiters == 1, "it waits")
        self.server.freeze()
        time.sleep(8)  # longer than the client keeps a silent connection
        self.server.thaw()
        connection.release(b"k", token)
        status, out, err = run.end()
        self.assertEqual((status, err), (0, ""))
        self.assertEqual(connection.release(b"k", int(out)).op, "R")

    def test_others_do_its_work(self):
        """One of three is frozen. Chance says which of them a run tries first; the frozen one gets no acquire."""
        self.use_node()
        with FakeServer(well_behaved) as second, FakeServer(well_behaved) as third:
            endpoints = ",".join((self.environment["LOQUET_ENDPOINTS"], second.endpoint, third.endpoint))
            keys = ["k%d" % i for i in range(15)]
            self.server.freeze()
            for run in [self.start("acquire", key, "--endpoints", endpoints) for key in keys]:
                status, _, err = run.end()
                self.assertEqual(status, 0, err)
            self.server.thaw()
            self.assertEqual([key for key in keys if self.is_held(key)], [])


class Odd(CliCase):
    serverless = True

    def acquire(self, script, *options):
        """(server, outcome) of an acquire from a server with this script."""
        with FakeServer(script) as server:
            outcome = self.loquet("acquire", "k", "--endpoints", server.endpoint, *options)
        return server, outcome

    def test_unknown_outcomes(self):
        for name, reply in (
            ("closes", lambda request: b""),
            ("babbles", lambda request: b"HTTP/1.1 400 Bad Request\r\n\r\n"),
            ("grants another", lambda request: frames.grant(request.but(key=b"another"), 4711)),
            ("answers a release", lambda request: frames.answer(request, "R")),
            ("half an answer", lambda request: b"A1234567" + request.number.to_bytes(8, "big")),
            ("reports an error", lambda request: b"E\x01bye\x1b[31m\n"),
        ):

            def script(peer, reply=reply):
                while (request := peer.request()).op != "Q":
                    peer.confirm(request)
                peer.send(reply(request))

            for options, ops in (((), "^QZ$"), (("--wait", 1), "^Q+Z$")):
                with self.subTest(name, options=options):
                    server, outcome = self.acquire(script, *options)
                    self.assertSays(outcome, 70, "unknown", server.endpoint)
                    self.assertNotIn("\x1b", outcome[2])
                    self.assertRegex(server.ops(), ops)
                    self.assertEqual(len({request.claim for request in server.heard}), 1, "sent again only under its claim")

    def test_grant_after_the_deadline_is_given_back(self):
        def script(peer):
            request = peer.request()
            if request.op == "Q":
                assert peer.request().op == "C"
                peer.grant(request, 99)
            else:
                peer.answer("R", request)
            peer.idle()

        server, outcome = self.acquire(script, "--wait", "0.3")
        self.assertSays(outcome, 70, "too late", "was released")
        self.assertEqual(server.ops(), "QCR")
        self.assertEqual(server.heard[-1].number, 99)

    def test_wait_on_the_wire_is_what_is_left(self):
        """The request can't be sent for a while, as nobody listens; then it is sent with a shorter wait."""
        port = free_port()
        began = boottime()
        run = self.start("acquire", "k", "--wait", "3.5", "--endpoints", "127.0.0.1:%d" % port)
        time.sleep(1.1)

        def script(peer):
            peer.answer("T", peer.request())
            peer.idle()

        with FakeServer(script, port) as server:
            self.assertEqual(run.end()[0], 75)
        request = server.heard[0]
        left = began + 3.5 - request.at
        self.assertTrue(left <= request.wait <= left + 0.3, "the program took a moment to start")

    def test_owners_are_fresh(self):
        def script(peer):
            while (request := peer.request()) is not None:
                peer.answer("T", request)

        with FakeServer(script) as server:
            for _ in range(3):
                self.loquet("acquire", "k", "--endpoints", server.endpoint)
        self.assertEqual(len({request.number for request in server.heard if request.op == "Q"}), 3)

    def test_release_is_repeated_elsewhere(self):
        def closes(peer):
            peer.request()

        def refuses(peer):
            peer.answer("N", peer.request())
            peer.idle()

        with FakeServer(closes) as one, FakeServer(refuses) as two:
            self.assertSays(self.loquet("release", "k", 5, "--endpoints", one.endpoint), 70, "closed the connection")
            for _ in range(6):
                both = "%s,%s" % (one.endpoint, two.endpoint)
                before = one.ops()
                outcome = self.loquet("release", "k", 5, "--endpoints", both)
                self.assertSays(outcome, 76 if one.ops() == before else 70, "this token")

    def test_resent_release_that_finds_the_lock_gone(self):
        """Only `run` knows that the lease was live."""

        def script(peer):
            while (request := peer.request()).op == "Q":
                peer.grant(request)
            if (one.ops() + two.ops()).count("R") % 2 == 0:
                peer.answer("N", request)
                peer.idle()

        with FakeServer(script) as one, FakeServer(script) as two:
            self.environment["LOQUET_ENDPOINTS"] = "%s,%s" % (one.endpoint, two.endpoint)
            self.assertEqual(self.ask("run", "k", "true")["release"], "released")
            self.assertSays(self.loquet("release", "k", 5), 70, "no longer holds 'k'")

    def test_server_that_does_not_know_renewals(self):
        def script(peer):
            peer.request()
            peer.send(b"E\x01unknown op\n")

        with FakeServer(script) as server:
            self.assertSays(self.loquet("renew", "k", 5, "--endpoints", server.endpoint), 69, "unknown op")

    def test_long_wait_is_confirmed(self):
        """Granted after more than half of the lease: X at once, and the end counts from it."""

        def script(peer):
            request = peer.request()
            time.sleep(0.8)
            peer.grant(request)
            peer.answer("K", peer.request())
            peer.idle()

        with FakeServer(script) as server:
            answer = self.ask("acquire", "k", "--lease", 1, "--wait", 5, "--endpoints", server.endpoint)
        self.assertEqual(server.ops(), "QX")
        self.assertTrue(500 < answer["ends_in_ms"] <= 980, answer)
