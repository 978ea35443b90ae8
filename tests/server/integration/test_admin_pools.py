"""Pools and reservations in the admin API of a single server."""

import time

from tests.support import lqwire
from tests.support.lqadmin import Single
from tests.support.lqcase import LoquetCase

GPUS = ["gpu0", 'gpu "1"', "gpü2"]


def pick(objects, *fields):
    return [tuple(each[field] for field in fields) for each in objects]


class PoolsCase(LoquetCase):
    starts_server = False

    def setUp(self):
        super().setUp()
        self.server = self.enterContext(Single(*self.options))
        self.c = self.connect()

    def send(self, pool, count=1, key=b"k", wait_ms=0):
        owner = self.owner()
        pool = pool if isinstance(pool, int) else [item.encode() for item in pool]
        self.c.send(lqwire.pool_frame(key, owner, owner.to_bytes(16, "big"), pool, count, wait_ms=wait_ms))

    def take(self, pool, count=1, key=b"k"):
        self.send(pool, count, key)
        answer = self.c.receive()
        self.assertEqual(answer.op, "J", answer)
        return answer.token

    def reserve(self, key="k", reason="broken", **fields):
        status, body = self.server.reserve(key, reason=reason, **fields)
        self.assertEqual((status, body.get("result")), (200, "reserved"), body)
        return body


class Items(PoolsCase):
    def test_holders_waiters_and_slots(self):
        token = self.take(GPUS, 2)
        self.send(GPUS, 2, wait_ms=60000)
        self.settle(self.c)
        lock = self.server.see("lock", key="k")
        self.assertEqual(lock["pool"], {"size": 3, "items": GPUS, "held": 2})
        self.assertEqual(pick(lock["queue"], "count"), [(2,)])
        listed = [self.server.see(route, **query)["locks"][0]["holder"] for route, query in
                  (("locks", {}), ("locks", {"waiting": "true"}), ("locks", {"holder": "127.0.0.1"}), ("grants", {}))]
        self.assertEqual(pick(lock["holding"] + listed, "slot", "slots", "items"), [(0, [0, 1], GPUS[:2])] * 5)
        slots = self.server.see("pool", key="k", offset=1)["slots"]
        self.assertEqual([(s["slot"], s["item"], s["holder"] and s["holder"]["token"]) for s in slots],
                         [(1, GPUS[1], str(token)), (2, GPUS[2], None)])

    def test_sizes_and_other_locks_have_no_items(self):
        self.take(65535, 2)
        self.grant(self.c, b"plain")
        for key, slots, pool in (("k", [0, 1], {"size": 65535, "items": None, "held": 2}), ("plain", None, None)):
            lock = self.server.see("lock", key=key)
            self.assertEqual(pick(lock["holding"] + self.server.see("history", key=key)["events"], "slots", "items"), [(slots, None)] * 2)
            self.assertEqual(lock["pool"], pool)
        self.assertEqual(pick(self.server.see("pool", key="k", offset=65534)["slots"], "slot", "item"), [(65534, None)])
        self.assertEqual(pick([self.server.see("pool", key="plain")], "size", "slots"), [(0, [])])

    def test_the_history_keeps_the_names_of_its_time(self):
        self.assertReleased(self.c, b"k", self.take(GPUS, 2))
        self.server.force("k", self.take(["other"]))
        self.assertEqual(pick(self.server.see("history", key="k")["events"], "event", "items"),
                         [("forced", ["other"]), ("granted", ["other"]), ("released", GPUS[:2]), ("granted", GPUS[:2])])

    def test_a_page_of_the_largest_events_is_bounded(self):
        items = ["%0255d" % n for n in range(64)]
        for _ in range(4):
            self.assertReleased(self.c, b"k", self.take(items, 64))
        history = self.server.see("history", key="k")
        self.assertEqual((pick(history["events"], "items"), history["more"]), ([(items,)] * 4, True))


class SmallestHistory(PoolsCase):
    options = ("--history-bytes=64K",)

    def test_an_event_larger_than_its_ring(self):
        items = ["%0255d" % n for n in range(64)]
        for _ in range(200):
            self.server.force("k", self.take(items, 64))
        self.server.force("k", token := self.take(GPUS))
        self.assertEqual(pick(self.server.see("history", key="k", lost="true")["events"], "token", "items"), [(str(token), GPUS[:1])])


class Reservations(PoolsCase):
    def test_an_item_from_beginning_to_end(self):
        self.take(GPUS)
        token = self.take(GPUS)
        made = self.reserve(item=GPUS[1], by="Ada")
        self.assertEqual(pick([made], "changed", "standalone", "holders", "reserved"), [(True, True, 1, 1)])
        self.assertEqual(pick(made["holding"], "token", "items"), [(str(token), [GPUS[1]])])
        self.assertEqual(pick(made["reservations"], "item", "slot", "by", "reason"), [(GPUS[1], 1, "127.0.0.1 Ada", "broken")])
        self.assertAlmostEqual(made["reservations"][0]["at_ms"] / 1000, time.time(), delta=60)
        self.assertFalse(self.reserve(item=GPUS[1], by="Ada")["changed"])
        self.assertEqual(self.server.samples()["loquet_reservations"], 1)
        self.assertEqual([s["reservation"] is not None for s in self.server.see("pool", key="k")["slots"]], [False, True, False])
        self.assertEqual(pick([self.server.ask("POST", "/v1/lock/release?key=k", {"token": str(token)})[1]], "result", "reserved"),
                         [("released", 1)])
        self.assertEqual(self.reserve(item=GPUS[1], reason="fan")["holding"], [])
        lifts = [self.server.unreserve("k", item=GPUS[1], by="Bob")[1] for _ in range(2)]
        self.assertEqual(pick(lifts, "result", "changed", "reserved"), [("unreserved", True, 0), ("unreserved", False, 0)])
        events = [event for event in self.server.see("history", key="k")["events"] if event["token"] is None]
        self.assertEqual(pick(events, "event", "by", "reason", "slots", "items"),
                         [(*each, [1], [GPUS[1]]) for each in (("unreserved", "127.0.0.1 Bob", "fan"), ("reserved", "127.0.0.1", "fan"),
                                                               ("reserved", "127.0.0.1 Ada", "broken"))])
        self.assertEqual(pick(self.server.see("history", key="k", lost="true")["events"], "event"), [("forced",)])
        self.server.logged("a reservation was made", key="k", by="127.0.0.1 Ada", reason="broken", slot="1", item=GPUS[1])
        self.server.logged("a reservation was lifted", key="k", by="127.0.0.1 Bob", reason="fan")

    def test_the_log_has_every_action_of_an_administrator(self):
        for _ in range(100):
            token = str(self.take(1))
            self.server.ask("POST", "/v1/lock/release?key=k", {"token": token, "by": "Ada", "reason": "hung"})
            self.reserve()
            self.server.unreserve("k")
        self.reserve("last")
        self.server.logged("a reservation was made", key="last")
        for message in ("a reservation was made", "a reservation was lifted", "a lock was released by force"):
            self.assertEqual(sum('msg="%s" key=k ' % message in line for line in self.server.lines), 100, message)
        self.server.logged("a forced release was asked for", key="k", token=token, by="127.0.0.1 Ada", reason="hung")

    def test_a_queue_without_a_holder(self):
        self.grant(self.c, b"a/held")
        self.assertEqual([self.reserve(key)["holders"] for key in ("a/held", "a/queued", "b")], [1, 0, 0])
        self.queue(self.c, b"a/queued")
        for query, held in (({}, ["a/held"]), ({"waiting": "true"}, []), ({"sort": "waiters"}, [])):
            pages = list(self.server.pages(prefix="a/", limit=1, **query))
            self.assertEqual([row["key"] for page in pages for row in page["locks"]], held)
            self.assertEqual([row for page in pages for row in page["unheld"]],
                             [{"key": "a/queued", "holders": 0, "limit": None, "waiters": 1, "holder": None}])
            self.assertEqual(pages[0]["reserved"], 2)
        lock = self.server.see("lock", key="a/queued")
        self.assertEqual((lock["holders"], lock["waiters"], len(lock["queue"])), (0, 1, 1))
        listed = self.server.see("reservations", prefix="a/", offset=1)
        self.assertEqual((listed["total"], pick(listed["reservations"], "key", "item", "waiters")), (2, [("a/queued", None, 1)]))
        preview = self.server.see("grants", prefix="a/")
        self.assertEqual(pick(preview["locks"], "key"), [("a/held",)])
        released = self.server.ask("POST", f"/v1/grants/release?prefix=a/&up_to={preview['up_to']}", {})[1]
        self.assertEqual((released["released"], released["reservations_left"]), (1, 2))

    def test_the_pool_can_come_with_the_request(self):
        large = ["%013d" % n for n in range(60000)]
        for key, pool, item, slot, items in (("list", GPUS, GPUS[2], 2, GPUS), ("size", 9, "8", 8, None),
                                             ("large", large, large[-1], 59999, None)):
            self.assertEqual(pick(self.reserve(key, item=item, pool=pool)["reservations"], "item", "slot"), [(item, slot)])
            self.assertEqual(self.server.see("lock", key=key)["pool"]["items"], items)
            events = self.server.see("history", key=key)["events"]
            self.assertEqual(pick(events, "slots", "items"), [([slot], None if pool == 9 else [item])])
            self.assertTrue(self.server.unreserve(key, item=item)[1]["changed"])

    def test_refusals(self):
        self.take(GPUS)
        for key, fields, status, error, words in (
                ("k", {"reason": " "}, 400, "invalid", "reason:"),
                ("k", {"item": ""}, 400, "invalid", "item:"),
                ("k", {"item": "a\nb"}, 400, "invalid", "control characters"),
                ("k", {"item": 1}, 400, "invalid", "item:"),
                ("k", {"pool": GPUS}, 400, "invalid", "pool:"),
                ("k", {"item": "a", "pool": ["a", "a"]}, 400, "invalid", "pool[1]"),
                ("k", {"token": "1"}, 400, "invalid", "token: unknown field"),
                ("k", {"item": "a", "pool": ["%0255d" % n for n in range(4100)]}, 413, "too_large", "1048576"),
                ("k", {"expected": None}, 400, "invalid", "expected:"),
                ("k", {"expected": {"reason": "old"}}, 409, "changed", "not the expected one"),
                ("new", {"item": "a"}, 409, "no_list", "pool"),
                ("k", {"item": "gpu9"}, 409, "no_item", "no such item"),
                ("k", {"item": "gpu9", "pool": GPUS}, 409, "no_item", "no such item"),
                *(("new", {"item": item, "pool": 3}, 409, "no_item", "no such item") for item in ("3", "01", "a")),
                ("k", {"item": "x", "pool": ["gpu0", "x"]}, 409, "pool_mismatch", 'gpu "1"')):
            got, body = self.server.reserve(key, **{"reason": "why", **fields})
            self.assertEqual((got, body["error"]), (status, error), body)
            self.assertIn(words, body["message"])
        self.assertEqual([self.server.reserve("k")[0], self.server.unreserve("k", reason="why")[0]], [400, 400])
        self.assertEqual(self.server.see("reservations")["total"], 0)

    def test_their_number_is_limited(self):
        for slot in range(1000):
            made = self.reserve(item=str(slot), pool=2000)
        self.assertEqual((made["reserved"], len(made["reservations"])), (1000, 250))
        self.assertEqual(self.server.reserve("other", reason="why")[1]["error"], "too_many")
