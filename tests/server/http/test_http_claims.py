"""Claims over HTTP: recovering from lost responses, proxy timeouts and a node without a quorum."""
import secrets
import time
import uuid

from tests.server.http.httpcase import HTTP, Clients, HttpCase, acquire, bearer
from tests.server.http.proxycase import NGINX_DEFAULTS, NginxCase
from tests.support import lqwire
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until


class Attempts(HttpCase):
    def setUp(self):
        super().setUp()
        self.c, self.claim = self.http(), secrets.token_hex(16)

    def holders(self):
        return self.c.get("holders", "k").body["holders"]

    def test_the_next_attempt_replaces_a_grant_whose_response_was_lost(self):
        lost = self.c.hold("k", claim=self.claim, limit=2, value="first")
        token = self.c.hold("k", claim=self.claim, attempt=2, limit=2, value="second")
        self.assertGreater(int(token), int(lost))
        self.assertEqual((self.holders(), self.c.get("holders", "k").body["holder"]["value"]), (1, "second"))
        self.assertEqual(self.c.post("release", key="k", token=lost).error, (409, "not_held"))

    def test_a_copy_of_a_request_is_unknown_and_changes_nothing(self):
        token = self.c.hold("k", claim=self.claim)
        for wait_ms in (0, 50000):
            response = self.c.acquire("k", wait_ms=wait_ms, claim=self.claim, attempt=1)
            self.assertEqual(response.error, (504, "unknown"))
            self.assertIn("send the next attempt", response.body["message"])
        self.assertEqual(self.c.post("release", key="k", token=token).status, 200)

    def test_an_abandon_frees_the_key_and_stops_a_late_attempt(self):
        self.c.hold("k", claim=self.claim)
        for _ in range(2):
            response = self.c.post("abandon", key="k", claim=self.claim, attempt=2)
            self.assertEqual((response.status, response.body, self.holders()), (200, {"key": "k"}, 0))
        self.assertEqual((self.c.acquire("k", claim=self.claim, attempt=2).error, self.holders()), ((504, "unknown"), 0))

    def test_a_renewed_grant_is_immune(self):
        token = self.c.hold("k", claim=self.claim)
        self.c.post("renew", key="k", token=token)
        self.c.post("abandon", key="k", claim=self.claim)
        self.assertEqual(self.c.acquire("k", claim=self.claim, attempt=2).error, (409, "held"))
        self.assertEqual(self.c.post("release", key="k", token=token).status, 200)

    def test_a_waiter_never_counts_as_silent(self):
        token, waiter = self.c.hold("k"), self.http()
        waiter.send(acquire("k", 50000, claim=self.claim, lease_ms=1000))
        self.await_waiters(1)
        time.sleep(4)  # a client of the binary protocol would have left after 3.5 s
        self.c.post("release", key="k", token=token)
        self.assertEqual(waiter.receive().status, 200)

    def test_a_uuid_in_either_case_is_the_same_claim(self):
        claim = uuid.uuid4()
        self.c.hold("k", claim=str(claim).upper())
        self.c.hold("k", claim=claim.hex, attempt=2)

    def test_an_invalid_claim_or_attempt_is_named(self):
        for claim in ("", "job-1", "0" * 32, self.claim[1:], self.claim + "0", self.claim + "\n", "g" * 32, "-" * 36, "-" * 32,
                      "----" + self.claim, 7):
            for response in (self.c.acquire("k", claim=claim), self.c.post("abandon", key="k", claim=claim)):
                self.assertEqual((response.error, response.body["field"]), ((400, "invalid"), "claim"), claim)
        for attempt in (0, -1, 1.5, "1", 2**32):
            self.assertEqual(self.c.acquire("k", claim=self.claim, attempt=attempt).body["field"], "attempt")
        self.assertEqual(self.c.acquire("k", attempt=2).body["field"], "claim")
        self.c.hold("k", claim=self.claim, attempt=2**32 - 1)

    def test_the_history_explains_the_claim_without_showing_it(self):
        lost = self.c.hold("k", claim=self.claim, name="first")
        token = self.c.hold("k", claim=self.claim, attempt=2, name="second")
        self.c.post("abandon", key="k", claim=self.claim, attempt=2, name="third")
        history = self.server.see("history", key="k")
        self.assertEqual([(event["event"], event["token"]) for event in history["events"]],
                         [("abandoned", token), ("granted", token), ("superseded", lost), ("granted", lost)])
        self.assertEqual(history["events"][0]["by"], "127.0.0.1 third")
        self.assertNotIn(self.claim, str(history))


class BehindAProxy(NginxCase):
    site = NGINX_DEFAULTS.replace("proxy_pass", "proxy_read_timeout 2s; proxy_pass")

    def test_a_waiter_keeps_its_position_when_the_proxy_times_out(self):
        c, first, second, claim = self.http(), self.http(), self.binary(self.server), secrets.token_hex(16)
        token = c.hold("k")
        first.send(acquire("k", 50000, bearer("worker"), claim=claim))
        self.await_waiters(1)
        second.send(lqwire.share_frame(b"k", 1, wait_ms=50000))
        self.await_waiters(2)
        self.assertEqual(first.receive()[::2], (504, {}))
        self.await_waiters(1)
        first.send(acquire("k", 50000, bearer("worker"), claim=claim, attempt=2))
        self.await_waiters(2)
        c.post("release", key="k", token=token)
        self.assertEqual(first.receive().status, 200)


class WithoutAQuorum(Clients, ClusterCase):
    def prepare(self, node):
        node.extra.append(HTTP)

    def test_a_waiting_claim_is_told_to_continue_elsewhere(self):
        leader, (node, other) = self.cluster.wait_for_leader(), self.cluster.followers()
        token, waiter, claim = self.http(leader).hold("k"), self.http(node), secrets.token_hex(16)
        waiter.send(acquire("k", 600000, claim=claim))
        self.await_waiters(1, leader)
        for frozen in (leader, other):
            frozen.freeze()
            self.addCleanup(frozen.thaw)
        self.assertEqual(waiter.receive().error, (504, "unknown"))
        leader.thaw()
        other.thaw()
        c = self.http(other)
        wait_until("the lock is released", lambda: c.post("release", key="k", token=token).status in (200, 409))
        self.assertEqual(c.acquire("k", wait_ms=5000, claim=claim, attempt=2).status, 200)
