"""Pools and token checks over HTTP."""
import secrets
import signal
import socket
import time

from tests.server.http.httpcase import HTTP, Clients, HttpCase, acquire, query, request, wait_until
from tests.support import lqwire
from tests.support.clustercase import ClusterCase

GPUS = ["gpu0", "gpu1", "gpu2"]


def place(response):
    assert response.status == 200, response
    return response.body["slot"], response.body.get("item")


class Pools(HttpCase):
    def setUp(self):
        super().setUp()
        self.c = self.http()

    def test_each_holder_gets_the_lowest_free_slot_in_fifo_order(self):
        grants = [self.c.acquire("k", pool=GPUS) for _ in GPUS]
        self.assertEqual(list(map(place, grants)), list(enumerate(GPUS)))
        held = self.c.acquire("k", pool=GPUS)
        self.assertEqual((held.error, held.body["holders"]), ((409, "held"), 3))
        waiters = [self.http(), self.http()]
        for n, waiter in enumerate(waiters, 1):
            waiter.send(acquire("k", 60000, pool=GPUS))
            self.await_waiters(n)
        for waiter, slot in zip(waiters, (2, 0)):
            for path in ("renew", "check", "release"):
                self.assertEqual(self.c.post(path, **grants[slot].body).status, 200)
            self.assertEqual(place(waiter.receive()), (slot, GPUS[slot]))

    def test_items_are_returned_verbatim_and_only_for_their_own_request(self):
        items = [' a,"b"\\ ', "é🔒\u00a0", "7", "x" * 255]
        self.assertEqual([place(self.c.acquire("k", pool=items, value="v")) for _ in items], list(enumerate(items)))
        self.assertEqual(self.c.acquire("k", pool=items).body["holder"]["value"], "v")
        self.assertEqual(set(self.c.acquire("plain", pool=None).body), {"key", "token", "lease_ms"})
        self.assertEqual([place(self.c.acquire("ids", pool=size, limit=None)) for size in (3, 3.0)], [(0, None), (1, None)])
        self.assertEqual(place(self.c.acquire("ids", pool=3, limit=3)), (2, None))
        self.assertEqual([place(self.c.acquire(str(size), pool=size)) for size in (1, 65535)], [(0, None)] * 2)

    def test_both_protocols_share_a_pool(self):
        for key, pool, digest in (("items", GPUS, 0x9BDE52D414EBF979), ("size", 3, lqwire.pool_digest(3))):
            self.assertEqual(self.binary().claim(key.encode(), 1, b"c" * 16, limit=3, pool=digest).slot, 0)
            self.assertEqual(place(self.c.acquire(key, pool=pool))[0], 1)

    def test_another_pool_is_refused_and_is_not_busy(self):
        self.c.hold("k", pool=GPUS)
        for pool, why in ((GPUS[::-1], "gpu2"), (["gpu0", "gpü1"], "gpü1"), ([*GPUS[1:], "a", "b"], "gpu1"), (3, "size|number")):
            response = self.c.acquire("k", wait_ms=60000, pool=pool)
            self.assertEqual((response.error, response.headers["Retry-After"]), ((409, "pool_mismatch"), None))
            self.assertRegex(response.body["message"], f"different pool: .*({why})")
        samples = self.server.samples()
        self.assertEqual((samples["loquet_busy_total"], samples['loquet_http_responses_total{status="409",code="pool_mismatch"}']), (0, 4))

    def test_pools_grow_and_shrink_while_they_are_used(self):
        largest = [f"{n:063}" for n in range(256)]  # fills a list, and several reads of the session
        for key, pools in (("k", [GPUS[:1], GPUS, GPUS[:2]]), ("ids", [1, 3, 2]), ("largest", [largest[:1], largest, largest[:2]])):
            self.assertEqual([place(self.c.acquire(key, pool=pool))[0] for pool in pools[:2]], [0, 1])
            self.assertEqual(self.c.acquire(key, pool=pools[2]).error, (409, "held"))
        for items in ([str(n) for n in range(257)], [*largest[:255], "x" * 64]):  # The server has only their digests.
            self.assertEqual([place(self.c.acquire(items[0], pool=items)) for _ in range(2)], list(enumerate(items[:2])))
            self.assertEqual(self.c.acquire(items[0], pool=[*items, "more"]).error, (409, "pool_mismatch"))
            self.assertEqual([each["items"] for each in self.c.get("holders", items[0]).body["holding"]], [[], []])

    def test_a_list_that_is_replaced_during_the_acquire_is_sent_after_all(self):
        clients, pools = [self.http(), self.http()], [GPUS, GPUS[::-1]]
        for known, other in ((0, 1), (1, 0)):  # In one of these, the server executes the request with the other list first.
            key = str(known)
            self.c.post("release", **self.c.acquire(key, pool=pools[known]).body)
            self.assertEqual([c.get("holders", key).status for c in clients], [200, 200])
            self.server.process.send_signal(signal.SIGSTOP)
            for each in (other, known):
                clients[each].send(acquire(key, 60000, pool=pools[each], value="v"))
            self.server.process.send_signal(signal.SIGCONT)
            self.assertEqual(sorted(c.receive().error for c in clients), [(200, None), (409, "pool_mismatch")])

    def test_a_client_that_half_closes_can_start_a_list(self):
        self.c.send(acquire("k", 60000, pool=GPUS))
        self.c.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(place(self.c.receive()), (0, "gpu0"))

    def test_a_count_takes_several_items_at_once(self):
        first, second = (self.c.acquire("k", pool=GPUS, name=name).body for name in ("ann", "bob"))
        waiter = self.http()
        waiter.send(acquire("k", 60000, pool=GPUS, count=2, name="cy"))
        self.await_waiters(1)
        self.c.post("release", **first)
        grant = waiter.receive().body
        self.assertEqual([grant[name] for name in ("slot", "item", "slots", "items")], [0, "gpu0", [0, 2], ["gpu0", "gpu2"]])
        self.assertEqual(self.c.get("holders", "k").body["holding"], [
            {"name": "127.0.0.1 bob", "slots": second["slots"], "items": ["gpu1"]},
            {"name": "127.0.0.1 cy", "slots": [0, 2], "items": ["gpu0", "gpu2"]}])
        numbered = self.c.acquire("ids", pool=100, count=64).body
        self.assertEqual((numbered["slots"], numbered["items"]), (list(range(64)), []))
        for path in ("renew", "check", "release"):
            self.assertEqual([self.c.post(path, **body).status for body in (grant, numbered)], [200, 200])
        for pool, count, field in ((None, 1, "pool"), (GPUS, 4, "count"), (100, 65, "count"), (3, 0, "count"), (3, "2", "count")):
            response = self.c.acquire("k", pool=pool, count=count)
            self.assertEqual((response.error, response.body["field"]), ((400, "invalid"), field))

    def test_a_refusal_and_a_read_name_the_reservations_and_a_watch_ignores_them(self):
        watch = self.watching("k")
        self.assertEqual(watch.event()["data"]["holders"], 0)
        self.server.reserve("k", item="gpu0", pool=GPUS, reason='the "fan" is kaputt: é', by="ann")
        item = {"slot": 0, "item": "gpu0", "by": "127.0.0.1 ann", "reason": 'the "fan" is kaputt: é'}
        refusal = {"error": "held", "holders": 0, "holder": None, "reserved": 1, "reservations": [item]}
        self.assertEqual(self.c.acquire("k", pool=GPUS, count=3).body,
                         {**refusal, "message": f"127.0.0.1 ann reserved gpu0: {item['reason']}"})
        self.assertEqual(place(self.c.acquire("k", pool=GPUS)), (1, "gpu1"))
        self.assertEqual(set(watch.event()["data"]), {"key", "holders", "holder", "instance", "revision", "reset"})
        self.server.reserve("k", reason="freeze")
        self.assertEqual(self.c.acquire("k", pool=GPUS, wait_ms=10).body["message"],
                         "the key is held, and 127.0.0.1 reserved the key: freeze (the first of 2 reservations)")
        state = self.c.get("holders", "k").body
        self.assertEqual((state["holders"], state["reserved"]), (1, 2))
        self.assertEqual(state["reservations"], [{"by": "127.0.0.1", "reason": "freeze"}, item])
        self.server.reserve("ids", item="0", pool=1, reason="bad")
        body = self.c.acquire("ids", pool=1).body
        self.assertEqual((body["message"], set(body["reservations"][0])), ("127.0.0.1 reserved slot 0: bad", {"slot", "by", "reason"}))

    def test_a_read_is_bounded(self):
        for n in range(300):
            self.c.hold("k", pool=1000)
            self.server.reserve("k", item=str(999 - n), reason="r")
        for _ in range(5):
            self.c.hold("counts", pool=1000, count=64)
        state = self.c.get("holders", "k").body
        self.assertEqual((state["holders"], state["reserved"], len(state["reservations"])), (300, 300, 256))
        self.assertEqual([each["slots"] for each in state["holding"]], [[n] for n in range(256)])
        self.assertEqual(len(self.c.get("holders", "counts").body["holding"]), 4)

    def test_other_keys_are_served_during_a_burst_of_long_responses(self):
        for n in range(32):
            self.server.reserve("reserved", item=str(n), pool=64, reason="r")
        readers = [self.http() for _ in range(32)]
        for key, asking in (("held", request("GET", query("holders", "held"))), ("reserved", acquire("reserved", pool=64))):
            with self.subTest(key):
                grant = self.c.acquire(key, pool=64, count=32).body
                for reader in readers:
                    self.assertEqual(reader.ask(asking).body["holders"], 1)
                self.server.freeze()
                for reader in readers:
                    reader.send(asking)
                # The release is read only after both grants were written, so a response that shows it was built later.
                self.c.send(acquire(key + "1") + acquire(key + "2") + request("POST", "/v1/release", grant))
                self.server.thaw()
                readers.pop().reset()
                self.assertEqual([self.c.receive().status for _ in range(3)], [200] * 3)
                self.assertLess([reader.receive().body.get("holders") for reader in readers].count(1), 16)

    def test_an_invalid_pool_is_explained(self):
        for pools, why in (
            (("gpu0,gpu1", '["gpu0"]', "3", ""), "array of strings.*1 to 65535.*not be in quotes"),
            ((0, -1, 2.5, 65536, 65539, 2**64, True, {"a": 1}), "array of strings.*1 to 65535$"),
            (([],), "must not be empty"),
            ((["a", 1], ["a", None], ["a", ["b"]]), r"pool\[1\] must be a string"),
            ((["a", ""],), r"pool\[1\]: .*empty"),
            ((["a", "é" * 128],), r"pool\[1\]: .*255 bytes"),
            ((["a", "a\0b"], ["a", "b\n"], ["a", "\x85"]), r"pool\[1\]: .*control"),
            ((["a", "b", "a"],), r"pool\[2\]: .*twice"),
        ):
            for pool in pools:
                response = self.c.acquire("k", pool=pool)
                self.assertEqual((response.error, response.body["field"]), ((400, "invalid"), "pool"), pool)
                self.assertRegex(response.body["message"], why)
        for pool, limit in ((GPUS, 1), (GPUS, 4), (3, 2), (3, "3")):
            response = self.c.acquire("k", pool=pool, limit=limit)
            self.assertEqual((response.error, response.body["field"]), ((400, "invalid"), "limit"))
            self.assertIn("the pool's size, 3", response.body["message"])
        self.assertEqual(self.c.acquire("k", pool=GPUS, attempt=2).body["field"], "claim")
        for field, value in (("slot", "0"), ("slot", 65535), ("item", 0), ("pool", 3), ("slots", 0), ("slots", [0, -1]), ("items", [0])):
            self.assertEqual(self.c.post("release", key="k", token="1", **{field: value}).body["field"], field)
        self.assertEqual(self.server.status()["table"]["keys"], 0)

    def test_a_list_must_fit_the_body(self):
        items = [f"gpu{n}" for n in range(4000)]
        self.assertEqual(place(self.c.acquire("k", pool=items[:3000])), (0, "gpu0"))
        response = self.c.acquire("other", pool=items)
        self.assertEqual(response.error, (413, "too_large"))
        self.assertRegex(response.body["message"], "exceeds 32768 bytes.*pool.*send its size")

    def test_the_next_attempt_replaces_a_slot_whose_response_was_lost(self):
        claim = secrets.token_hex(16)
        lost = self.c.hold("k", pool=GPUS, claim=claim)
        self.assertEqual(self.c.acquire("k", pool=GPUS, claim=claim).error, (504, "unknown"))
        self.assertEqual(place(self.c.acquire("k", pool=GPUS, claim=claim, attempt=2)), (0, "gpu0"))
        self.assertEqual(self.c.post("check", key="k", token=lost).error, (409, "not_held"))
        self.c.post("abandon", key="k", claim=claim, attempt=2)
        self.assertEqual(place(self.c.acquire("k", pool=GPUS)), (0, "gpu0"))

    def test_a_waiter_that_leaves_keeps_its_position_only_with_its_own_claim(self):
        self.c.hold("k", pool=1)
        for claim, n_suspended in ((None, 0), (secrets.token_hex(16), 1)):
            waiter = self.http()
            waiter.send(acquire("k", 60000, pool=1, claim=claim))
            self.await_waiters(1)
            waiter.socket.shutdown(socket.SHUT_WR)
            self.assertEqual(waiter.receive().error, (409, "held"))
            events = [event["event"] for event in self.server.see("history", key="k")["events"]]
            self.assertEqual(events.count("suspended"), n_suspended, events)

    def test_the_admin_api_lists_slots(self):
        for fields in ({"pool": 3}, {"limit": 3}, {"pool": 3}):
            self.c.hold("k", **fields)
        for n, fields in enumerate(({"pool": 3}, {"limit": 3}), 1):
            self.http().send(acquire("k", 60000, **fields))
            self.await_waiters(n)
        self.c.hold("plain")
        lock = self.server.see("lock", key="k")
        self.assertEqual(([h["slot"] for h in lock["holding"]], [w["wants_slot"] for w in lock["queue"]]), ([0, None, 1], [True, False]))
        for filters in ({}, {"holder": "127.0.0.1"}):
            self.assertEqual([row["holder"]["slot"] for row in self.server.see("locks", **filters)["locks"]], [0, None])

    def test_a_check_reports_the_lease_and_does_not_prolong_it(self):
        token = self.c.hold("k", lease_ms=200000)
        body = self.c.post("check", key="k", token=token).body
        self.assertIn(body.pop("left_ms"), range(100000, 200001))
        self.assertEqual(body, {"held": True, "key": "k"})
        for key, other in (("free", token), ("k", "0"), ("k", str(int(token) + 1)), ("k", str(2**64 - 1))):
            self.assertEqual(self.c.post("check", key=key, token=other).error, (409, "not_held"))
        grant = self.c.acquire("short", lease_ms=1000).body
        wait_until("the lease ends", lambda: self.c.post("check", **grant).error == (409, "not_held"))

    def test_an_invalid_check_is_not_reported_as_not_held(self):
        for fields in ({"token": 1}, {"token": ""}, {"token": None}, {}):
            response = self.c.post("check", key="k", **fields)
            self.assertEqual((response.error, response.body["field"]), ((400, "invalid"), "token"))
        self.assertEqual(self.c.ask(request("GET", "/v1/check?key=k&token=1")).error, (405, "method"))

    def test_a_quarantine_is_unavailable(self):
        c = self.http(self.start("--durable", "--quarantine=1h"))
        for response in (c.post("check", key="k", token="1"), c.acquire("k", pool=GPUS), c.acquire("k", wait_ms=20, pool=GPUS)):
            self.assertEqual((response.error, response.body["reason"]), ((503, "unavailable"), "quarantine"))


class ThreeNodes(Clients, ClusterCase):
    def prepare(self, node):
        node.extra.append(HTTP)

    def test_a_wait_without_a_claim_outlasts_the_quorum_and_the_leader(self):
        leader, (node, other) = self.cluster.wait_for_leader(), self.cluster.followers()
        grants = [self.http(entry).acquire("k", pool=GPUS, lease_ms=600000).body for entry in (leader, node, other)]
        self.assertEqual([grant["item"] for grant in grants], GPUS)
        self.assertEqual(self.http(node).acquire("k", pool=3).error, (409, "pool_mismatch"))
        waiter, claimant, checker = self.http(node), self.http(node), self.http(node)
        waiter.send(acquire("k", 600000, pool=GPUS))
        self.await_waiters(1, leader)
        claimant.send(acquire("k", 600000, pool=GPUS, claim=secrets.token_hex(16)))
        self.await_waiters(2, leader)
        other.freeze()
        self.addCleanup(other.thaw)
        leader.kill()
        self.assertEqual(checker.post("check", **grants[0]).error, (503, "unavailable"))
        self.assertEqual(claimant.receive().error, (504, "unknown"))
        time.sleep(1)  # the other waiter's session is examined twice in this time
        other.thaw()
        self.cluster.wait_for_leader(other_than=leader)
        wait_until("the lock is released", lambda: self.http(other).post("release", **grants[1]).status in (200, 409))
        grant = waiter.receive()
        self.assertEqual(place(grant), (1, "gpu1"))
        for entry in (node, other):
            checks = [self.http(entry).post("check", **body) for body in (*grants, grant.body)]
            self.assertEqual([(check.status, check.body.get("slot")) for check in checks], [(200, 0), (409, None), (200, 2), (200, 1)])
            self.assertEqual(entry.status()["requests"]["busy"], 0)
