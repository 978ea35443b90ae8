"""The admin interface of a single server: locks, history, release by force, metrics and the log."""

import contextlib
import signal
import socket
import time

from tests.support import lqwire
from tests.support.lqadmin import Single
from tests.support.lqcase import LoquetCase
from tests.support.lqserver import Server, parse_logfmt, run_to_exit
from tests.support.lqwait import poll


class SeeCase(LoquetCase):
    starts_server = False

    def setUp(self):
        super().setUp()
        self.server = self.enterContext(Single(*self.options))

    def tearDown(self):
        if self.server.process.returncode is None:
            self.server.stop()

    def named(self, name):
        c = self.connect()
        c.send(lqwire.name_frame(name))
        return c

    def hold_all(self, keys, lease=200):
        c = self.connect()
        c.send(b"".join(lqwire.acquire_frame(key, 1, 0, lease) for key in keys))
        self.assertEqual({answer.op for answer in c.receive_many(len(keys))}, {"A"})
        c.close()

    def listed(self, **parameters):
        return [lock["key"].encode() for page in self.server.pages(**parameters) for lock in page["locks"]]


class Locks(SeeCase):
    def test_holder_and_queue(self):
        token = self.grant(self.named(b"one"), b"k")
        self.queue(self.named(b"two"), b"k", wait=50)
        self.queue(self.named(b"three"), b"k", lease=7)
        lock = self.server.see("lock", key="k")
        (holder,) = lock["holding"]
        self.assertEqual((holder["token"], holder["name"], holder["renewed_ago_ms"]), (str(token), "127.0.0.1 one", None))
        self.assertEqual(holder["held_ms"] + holder["left_ms"], 30000)
        self.assertEqual(
            [(w["position"], w["name"], w["waited_ms"] + w["wait_left_ms"], w["lease_ms"]) for w in lock["queue"]],
            [(1, "127.0.0.1 two", 50000, 30000), (2, "127.0.0.1 three", 60000, 7000)],
        )
        self.assertEqual([w["position"] for w in self.server.see("lock", key="k", offset=1)["queue"]], [2])
        self.assertEqual(self.server.see("lock", key="k", token=token + 1)["holding"], [])
        self.assertEqual(self.server.see("lock", key="free")["holders"], 0)

    def test_pages_and_orders(self):
        keys = [b"%d/key" % i for i in range(9000)]
        self.hold_all(keys)
        for key in (keys[8], keys[5], keys[8], keys[70]):
            self.queue(self.connect(), key)
        self.assertEqual(self.listed(limit=250), keys)
        self.assertEqual(self.listed(prefix="8999"), keys[-1:])
        self.assertEqual(self.listed(waiting="TRUE", limit=1), [keys[5], keys[8], keys[70]])
        self.assertEqual(self.listed(sort="waiters", limit=1), [keys[8], keys[5], keys[70]])

    def test_long_keys_make_short_pages(self):
        keys = [b"%1024d" % i for i in range(40)]
        self.hold_all(keys)
        self.assertEqual([len(page["locks"]) for page in self.server.pages()], [32, 8])

    def test_any_key_stays_text(self):
        for key in ('a\0b +%41&="\\\r\x1b[2J\u202e', "\x01" * 1024):
            token = self.grant(self.connect(), key.encode())
            self.assertEqual(self.listed(prefix=key), [key.encode()])
            self.assertEqual(self.server.force(key, token, reason="é\n" * 300, by="\x1b" * 150), (200, "released"))
            self.assertIn("reason", self.server.logged("a lock was released by force", token=str(token)))
        self.assertTrue(all(line.isascii() and line.isprintable() and parse_logfmt(line) for line in self.server.lines))

    def test_what_is_wrong_is_named(self):
        for query, name in {
            "locks?limit=251": "limit", "locks?limit=-1": "limit", "locks?sort=name": "sort", "locks?prefx=a": "prefx",
            "locks?after=1.2": "after", "locks?sort=waiters&after=2": "after", "locks?prefix=%ff": "prefix",
            "locks?waiting": "waiting", "lock": "key", "lock?key=a&key=b": "key", "lock?key=a%0a": "key",
            "lock?key=" + "k" * 1025: "key", "history?key=k&token=18446744073709551616": "token", "ping": "nonce",
        }.items():  # fmt: skip
            status, body = self.server.ask("GET", "/v1/" + query, timeout=20)
            self.assertEqual((status, body["message"].partition(":")[0]), (400, name), query)
        self.assertEqual(self.server.ask("POST", "/v1/cluster/raise", timeout=20)[1]["error"], "single")

    def ask_at_once(self, n):
        """Long searches, which the server finds all together. Leaves it frozen."""
        self.hold_all([b"%d" % i for i in range(20000)])
        self.server.freeze()
        links = [self.enterContext(socket.create_connection(self.server.admin, 20)) for _ in range(n)]
        for i, link in enumerate(links):
            link.sendall(b"GET /v1/locks?prefix=none%d HTTP/1.0\r\n\r\n" % i)
        return links

    def test_a_crowd_is_answered_or_told_busy(self):
        links = self.ask_at_once(60)
        links.pop(3).close()
        self.server.thaw()
        self.assertEqual({link.recv(12)[9:] for link in links}, {b"200", b"503"})
        self.assertEqual(self.listed(prefix="19999"), [b"19999"])

    def test_a_stop_amid_searches(self):
        links = self.ask_at_once(40)
        self.server.thaw()
        links[0].recv(1)
        self.server.stop(signal.SIGTERM)


class Force(SeeCase):
    def test_ends_that_grant_and_no_newer_one(self):
        holder, waiter = self.named(b"one"), self.connect()
        token = self.grant(holder, b"k")
        owner = self.queue(waiter, b"k")
        self.assertEqual(self.server.force("k", token, by="me", reason="it hangs"), (200, "released"))
        self.assertGrantedTo(waiter, b"k", owner, above=token)
        self.assertEqual(self.server.force("k", token), (409, "not_held"))
        self.assertEqual(holder.renew(b"k", token), lqwire.not_held(b"k", token))
        self.assertNotHeld(holder, b"k", token)
        self.assertHeld(holder, b"k")
        told = {"token": str(token), "name": "127.0.0.1 one", "by": "127.0.0.1 me", "reason": "it hangs"}
        line = self.server.logged("a lock was released by force", key="k", **told)
        late, forced, granted = self.server.see("history", key="k", token=token)["events"]
        self.assertEqual((late["event"], granted["event"]), ("late_renewal", "granted"))
        self.assertLessEqual({**told, "event": "forced", "held_ms": int(line["held_ms"])}.items(), forced.items())
        samples = self.server.samples()
        for name in ("forced_releases", "handovers", "late_renewals", "timeouts"):
            self.assertEqual(samples[f"loquet_{name}_total"], 1, name)
        self.assertEqual(samples['loquet_wait_seconds_count{outcome="granted"}'], samples["loquet_grants_total"])

    def test_one_of_several_holders(self):
        c = self.connect()
        tokens = [str(c.share(b"k", owner, limit=3).token) for owner in range(3)]
        self.assertEqual(self.server.force("k", tokens.pop(1)), (200, "released"))
        self.assertEqual([holder["token"] for holder in self.server.see("lock", key="k")["holding"]], tokens)

    def test_without_its_token_nothing_is_done(self):
        token = self.grant(self.connect(), b"k")
        for body in ({}, {"token": "0"}, {"token": token}, {"token": str(token), "why": ""}, [], {"by": 1}):
            self.assertEqual(self.server.ask("POST", "/v1/lock/release?key=k", body, timeout=20)[0], 400, body)
        self.assertHeld(self.connect(), b"k")

    def test_a_ping_tells_the_server(self):
        self.connect().ping(77)
        self.assertEqual([self.server.see("ping", nonce=nonce)["seen"] for nonce in (77, 78)], [True, False])


class Log(SeeCase):
    options = ("--sweep-ms", 50)

    def test_an_expiry(self):
        c = self.named(b"one")
        token = self.grant(c, b"k")
        time.sleep(0.01)  # so that the renewal has a time of its own
        c.renew(b"k", token, 1)
        self.server.logged("a lock expired", key="k", token=str(token), name="127.0.0.1 one", lease_ms="1000")
        (event,) = self.server.see("history", key="k", lost="true")["events"]
        self.assertEqual(event["renewed_before_ms"] - event["overdue_ms"], 1001)

    def test_a_lost_lock(self):
        c = self.named(b"one")
        token = self.grant(c, b"k")
        c.renew(b"k", token, 1)
        self.server.logged("a lock expired", key="k")
        c.release(b"k", token)
        self.server.logged("a lock was lost", key="k", token=str(token), by="127.0.0.1 one")

    def test_a_flood_is_counted(self):
        self.hold_all([b"%d" % i for i in range(300)], lease=1)
        self.server.logged("lines were left out", about="a lock expired", lines="280")
        self.assertEqual(sum('msg="a lock expired"' in line for line in self.server.lines), 20)

    def test_a_bad_frame(self):
        self.named(b"one").send(b"GET / HTTP/1.0\r\n")
        self.server.logged("a client sent a bad frame", client="127.0.0.1 one", error="1")


class Options(SeeCase):
    options = ("--history-bytes", 0)

    def test_no_history(self):
        token = self.grant(self.connect(), b"k")
        self.server.force("k", token)
        history = self.server.see("history", key="k")
        self.assertEqual((history["enabled"], history["events"], history["reach_ms"]), (False, [], 0))
        self.server.logged("a lock was released by force")
        self.assertEqual(self.server.see("activity")["hot"]["keys"], [{"key": "k", "acquires": 1}])
        self.assertIn("at least 64K", run_to_exit("--history-bytes", 100)[2])

    def test_not_ready_in_quarantine(self):
        with Single("--durable", "--quarantine", 100) as server:
            self.assertIn("quarantine", server.see("locks")["as_of"]["not_ready"])

    def test_it_is_known_by_its_name(self):
        with Single("--name", "locks.example") as server:
            for host, status in ((b"Locks.example:7313", b"200"), (b"other.example", b"403")):
                with socket.create_connection(server.admin, 20) as link:
                    link.sendall(b"GET /metrics HTTP/1.1\r\nHost: %s\r\n\r\n" % host)
                    self.assertEqual(link.recv(12)[9:], status)

    def test_no_admin_interface(self):
        with Server("--admin", "") as server:
            server.stop()
            self.assertFalse([line for line in server.lines if "admin" in line])

    def test_a_port_that_was_asked_for_is_needed(self):
        status, _, log = run_to_exit("--in-memory", "--listen", "127.0.0.1:0", "--admin", "%s:%d" % self.server.admin)
        self.assertEqual(status, 1, log)


class DefaultPort(LoquetCase):
    starts_server = False
    alone = True

    def take_port(self):
        with contextlib.suppress(OSError):
            return self.enterContext(socket.create_server(("127.0.0.1", 7313)))

    def test_taken(self):
        poll(self.take_port, 20)  # Another test's server soon frees the port. Any other program keeps it.
        with Server() as self.server:
            line = self.server.wait_for_log(lambda pairs: pairs.get("setting") == "--admin", 20)
            self.assertEqual((line["level"], line["address"]), ("warn", "127.0.0.1:7313"))
            self.assertFree(self.connect(), b"k")
