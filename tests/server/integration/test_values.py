"""Values on an in-memory server: the V frame, the memory limit, and the admin API."""

import base64

from tests.support import lqwire
from tests.support.lqadmin import Single
from tests.support.lqcase import LoquetCase

TEXTS = ("10.0.0.7:8080", "\0\n\r\x1b[2J\u009b\u202e<img src=x>\"\\ é🔒", "v" * 1024)
BINARY = (b"\xff", b"caf\xc3", b"\xed\xa0\x80", b"\xc0\x80", bytes(range(256)) * 4)


def fields(client):
    return {name: value for name, value in client.items() if name.startswith("value")}


class ValueCase(LoquetCase):
    starts_server = False

    def setUp(self):
        super().setUp()
        self.server = self.enterContext(Single(*self.options))

    def tearDown(self):
        self.server.stop()

    def hold(self, connection, key, value, **options):
        answer = connection.acquire_with(key, self.owner(), value, **options)
        self.assertEqual(answer.op, "A", answer)
        return answer.token

    def values(self, key):
        lock = self.server.see("lock", key=key)
        return [[client.get("value") for client in lock[part]] for part in ("holding", "queue")]


class Frames(ValueCase):
    def test_a_value_moves_from_the_waiter_to_the_grant(self):
        c = self.connect()
        token = self.hold(c, b"k", b"first")
        for owner, value in enumerate((b"second", b"", b"canceled", b"last")):
            c.send(lqwire.value_frame(b"k", owner, value, wait_ms=60000))
        c.send(lqwire.cancel_frame(b"k", 2))
        self.assertEqual(c.receive(), lqwire.timed_out(b"k", 2))
        self.assertEqual(c.renew(b"k", token), lqwire.renewed(b"k", token))
        self.assertEqual(self.values("k"), [["first"], ["second", None, "last"]])
        self.assertReleased(c, b"k", token)
        token = self.assertGrantedTo(c, b"k", 0)
        self.assertEqual(self.values("k"), [["second"], [None, "last"]])
        self.assertEqual(self.server.force("k", token), (200, "released"))
        self.assertEqual(self.values("k"), [[None], ["last"]])

    def test_ranges(self):
        c = self.connect()
        for options in ({"limit": 0}, {"lease_ms": 999}, {"wait_ms": 86_400_001}, {"lease_ms": 3_600_001}):
            self.assertEqual(c.acquire_with(b"k", 7, b"v", **options), lqwire.not_done("V", lqwire.REASON_OUT_OF_RANGE, 7, b"k"))
        c.send(lqwire.value_frame(b"k", 7, bytes(1025)))
        self.assertErrorEnd(c, lqwire.ERROR_VALUE_TOO_LONG)

    def test_the_longest_key_with_the_longest_value(self):
        self.hold(self.connect(), b"k" * 1024, b"\n" * 1024)
        self.assertEqual(self.values("k" * 1024), [["\n" * 1024], []])


class Memory(ValueCase):
    options = ("--max-state-bytes=4096",)

    def test_values_count_toward_the_limit(self):
        old, new = self.connect_many(2)
        new.probe_level_3()
        tokens = [self.hold(old, key, bytes(1024)) for key in (b"a", b"b", b"c")]
        self.assertEqual(self.server.see("status")["limits"]["max_state_bytes"]["used"], 3 * (160 + 1 + 1024) + 96 + len("127.0.0.1"))
        self.assertEqual(old.acquire_with(b"d", 7, bytes(1024)), lqwire.busy(b"d", 7))
        refusal = lqwire.not_done("V", lqwire.REASON_MAX_STATE_BYTES, 7, b"d")
        new.send(lqwire.value_frame(b"d", 7, bytes(1024)))
        self.assertEqual(new.match(lambda answer: answer.op != "I"), refusal)
        self.assertFree(old, b"d")
        self.assertReleased(old, b"a", tokens[0])
        self.hold(new, b"d", bytes(1024))


class Admin(ValueCase):
    options = ("--log-level=debug",)

    def test_text_and_binary_values_in_every_listing(self):
        c = self.connect()
        cases = [(b"", {})] + [(text.encode(), {"value": text}) for text in TEXTS]
        cases += [(value, {"value_base64": base64.b64encode(value).decode()}) for value in BINARY]
        for number, (value, _) in enumerate(cases):
            self.hold(c, b"%d" % number, value)
            c.send(lqwire.value_frame(b"%d" % number, number, value, wait_ms=60000))
        self.settle(c)
        expected = [shown for _, shown in cases]
        for route, query in (("locks", {}), ("locks", {"waiting": "true"}), ("locks", {"holder": "127.0.0.1"}), ("grants", {})):
            self.assertEqual([fields(lock["holder"]) for lock in self.server.see(route, **query)["locks"]], expected, query)
        for number, shown in enumerate(expected):
            lock = self.server.see("lock", key=number)
            self.assertEqual([fields(client) for client in lock["holding"] + lock["queue"]], [shown, shown])

    def test_pages_end_at_32_kib(self):
        c, keys = self.connect(), [b"%02d" % number for number in range(40)]
        for key in keys:
            self.hold(c, key, bytes(1024))
        for query in ({}, {"holder": "127.0.0.1"}):
            self.assertEqual([len(page["locks"]) for page in self.server.pages(limit=250, **query)], [32, 8])
        c.send(b"".join(lqwire.value_frame(b"shared", owner, bytes(1024), wait_ms=60000, limit=40) for owner in range(75)))
        self.settle(c)
        for offset, lengths in ((0, (32, 32)), (32, (8, 3))):
            lock = self.server.see("lock", key="shared", limit=250, offset=offset)
            self.assertEqual((len(lock["holding"]), len(lock["queue"])), lengths)

    def test_values_stay_out_of_the_log_the_history_and_the_metrics(self):
        c = self.connect()
        token = self.hold(c, b"k", b"secret-1")
        c.send(lqwire.value_frame(b"k", 1, b"secret-2", wait_ms=60000, lease_ms=1000))
        c.send(lqwire.value_frame(b"k", 2, b"secret-3", wait_ms=60000))
        self.settle(c)
        self.server.force("k", token)
        self.server.logged("a lock was released by force")
        self.server.logged("a lock expired")
        shown = [self.server.see("history", key="k"), self.server.see("activity"), self.server.see("status"), self.server.samples()]
        self.assertNotIn("secret", repr(shown) + "\n".join(self.server.lines))
