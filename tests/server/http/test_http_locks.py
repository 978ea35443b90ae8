"""Locks and watches over HTTP on an in-memory server."""
import base64
import signal
import socket

from tests.server.http.httpcase import OPENAPI, HttpCase, acquire, http_address, query, request
from tests.support import lqmanual, lqmemory, lqserver, lqwire
from tests.support.lqwait import wait_until


class Locks(HttpCase):
    def test_a_lock_is_acquired_renewed_and_released(self):
        c = self.http()
        token = c.hold("k", name="web-3", value="10.0.0.7:80")
        self.assertRegex(token, r"^\d+$")
        held = c.acquire("k")
        self.assertEqual((held.error, held.body["holders"]), ((409, "held"), 1))
        self.assertEqual(held.body["holder"], {"name": "127.0.0.1 web-3", "value": "10.0.0.7:80"})
        self.assertEqual(c.post("renew", key="k", token=token).body, {"key": "k", "token": token})
        self.assertEqual(c.post("release", key="k", token=token).status, 200)
        for path in ("renew", "release"):
            self.assertEqual(c.post(path, key="k", token=token).error, (409, "not_held"))
        self.assertGreater(int(c.hold("k")), int(token))
        self.assertEqual(c.get("holders", "k").body["holder"], {"name": "127.0.0.1", "value": ""})

    def test_a_renewal_shortens_the_lease_only_on_request(self):
        c, b = self.http(), self.binary()
        token = c.hold("k", lease_ms=600000)
        for fields, is_long in (({}, True), ({"shorten": False}, True), ({"shorten": True}, False)):
            self.assertEqual(c.post("renew", key="k", token=token, lease_ms=30000, **fields).status, 200)
            self.assertEqual(b.look(b"k").left > 60000, is_long)

    def test_a_semaphore_has_several_holders(self):
        c = self.http()
        self.assertEqual([c.acquire("k", limit=2).status for _ in range(3)], [200, 200, 409])
        self.assertEqual(c.get("holders", "k").body["holders"], 2)

    def test_keys_and_values_survive_the_round_trip(self):
        c = self.http()
        text = "\0\x1b[2J\r\u202e\U0001f600 +&%=\"\\"
        binary = base64.b64encode(bytes(range(256)) * 4).decode()
        for key, value in ((text, {"value": text + "\n\ndata: x"}), ("é" * 512, {"value_base64": binary})):
            self.assertEqual(c.acquire(key, **value).body["key"], key)
            for state in (c.get("holders", key).body, self.watching(key).event()["data"]):
                self.assertEqual((state["key"], state["holder"]), (key, {"name": "127.0.0.1", **value}))

    def test_both_protocols_share_one_fifo_queue(self):
        token, waiters = self.http().hold("k"), []
        for n in range(6):
            waiters.append(self.binary() if n % 2 else self.http())
            waiters[-1].send(lqwire.share_frame(b"k", 1, wait_ms=60000) if n % 2 else acquire("k", 60000))
            self.await_waiters(n + 1)
        for n, waiter in enumerate(waiters):
            self.assertEqual(self.binary().release(b"k", int(token)).op, "R")
            token = waiter.receive().token if n % 2 else waiter.receive().body["token"]

    def test_a_wait_times_out_with_the_holder(self):
        self.http().hold("k", value="v")
        self.assertEqual(self.http().acquire("k", wait_ms=50).body["holder"]["value"], "v")

    def test_a_disconnect_cancels_a_wait(self):
        token = self.http().hold("k")
        for pipelined in (b"", acquire("other") * 200):
            for how in ("close", "reset", "half-close"):
                with self.subTest(how=how, pipelined=len(pipelined)):
                    c = self.http()
                    c.send(acquire("k", 60000) + pipelined)
                    self.await_waiters(1)
                    if how == "half-close":
                        c.socket.shutdown(socket.SHUT_WR)
                        self.assertEqual(c.receive().error, (409, "held"))
                        self.assertTrue(c.has_ended())
                    else:
                        getattr(c, how)()
                    self.await_waiters(0)
        self.http().post("release", key="k", token=token)
        self.assertEqual(self.server.status()["table"]["keys"], 0)

    def test_a_grant_that_races_with_a_disconnect_is_released(self):
        for how in ("reset", "close"):
            with self.subTest(how):
                b, c, key = self.binary(), self.http(), how.encode()
                token = b.share(key, 1).token
                c.send(acquire(how, 60000))
                self.await_waiters(1)
                self.assertEqual(b.share(key, 2, wait_ms=150).op, "T")  # an earlier close may be a half-close
                self.server.freeze()
                b.send(lqwire.release_frame(key, token))
                getattr(c, how)()
                self.server.thaw()
                self.assertEqual(b.receive().op, "R")
                self.assertEqual(b.share(key, 3, wait_ms=5000).op, "A")

    def test_a_limit_is_named(self):
        server = self.start("--max-keys=1", "--max-watches=1", "--connection-quota=3")
        c = self.http(server)
        c.hold("a")
        self.watching("a", server)
        for response, limit in ((c.acquire("b"), "max_keys"), (self.http(server).get("watch", "a"), "max_watches"),
                                (self.http(server).acquire("a"), "connection_quota")):
            self.assertEqual((response.error, response.body["reason"], response.headers["Retry-After"]), ((429, "busy"), limit, "1"))

    def test_a_quarantine_is_unavailable_not_held(self):
        c = self.http(self.start("--durable", "--quarantine=1h"))
        for response in (c.acquire("k"), c.acquire("k", wait_ms=20), c.post("renew", key="k", token="5"),
                         c.get("holders", "k"), c.get("watch", "k")):
            self.assertEqual((response.error, response.body["reason"]), ((503, "unavailable"), "quarantine"))
        self.assertEqual(c.ask(request("GET", "/readyz")).error, (503, "unavailable"))

    def test_a_shutdown_responds_to_everything(self):
        idle, waiter, partial = self.http(), self.http(), self.http()
        idle.hold("k")
        watcher = self.watching("k")
        partial.send(acquire("k")[:-5])
        waiter.send(acquire("k", 60000))
        self.await_waiters(1)
        self.server.send_signal(signal.SIGTERM)
        for c in (waiter, partial):
            response = c.receive()
            self.assertEqual((response.status, response.body["reason"], response.headers["Connection"]), (503, "stopping", "close"))
        watcher.event()
        last = watcher.event()
        self.assertEqual((last["event"], last["data"]["reason"], watcher.event()), ("error", "stopping", None))
        self.assertTrue(all(c.has_ended() for c in (idle, waiter, partial, watcher)))
        self.assertEqual(self.server.wait(), 0)

    def test_status_and_metrics_count_responses(self):
        c = self.http()
        c.hold("k")
        c.acquire("k")
        self.watching("k")
        status, samples = self.server.status()["http"], self.server.samples()
        self.assertEqual((status["address"], status["connections"], status["watches"]), ("%s:%d" % http_address(self.server), 2, 1))
        self.assertEqual({code: n for code, n in status["responses"].items() if n}, {"ok": 2, "held": 1})
        self.assertEqual(samples['loquet_http_responses_total{status="409",code="held"}'], 1)

    def test_the_description_has_every_error_and_this_servers_max_lease(self):
        served = self.http().ask(request("GET", "/v1/openapi.json")).body
        self.assertEqual((served["paths"], served["components"]["schemas"]["Lease"]["maximum"]), (OPENAPI["paths"], 3600000))
        described = {code for response in served["components"]["responses"].values()
                     for code in response["content"]["application/json"]["schema"]["allOf"][1]["properties"]["error"]["enum"]}
        codes = set(self.server.status()["http"]["responses"]) - {"ok"}
        self.assertEqual(codes - described, {"not_found", "method"})
        self.assertLessEqual(codes, set(lqmanual.all_spans("docs/reference/http-api.md")))


class Watches(HttpCase):
    def test_a_watch_reports_each_holder(self):
        c = self.http()
        for version in ("1.1", "1.0"):
            watcher = self.http()
            response = watcher.ask(request("GET", query("watch", version), version=version))
            self.assertEqual((response.headers["X-Accel-Buffering"], watcher.is_chunked), ("no", version == "1.1"))
            events = [watcher.event()]
            token = c.hold(version, value="a")
            events.append(watcher.event())
            c.post("release", key=version, token=token)
            events.append(watcher.event())
            self.assertEqual([event["data"]["holders"] for event in events], [0, 1, 0])
            self.assertEqual([event["id"] for event in events], ["{instance}-{revision}".format(**event["data"]) for event in events])
            self.assertEqual(events[0]["retry"], "1000")

    def test_a_resumed_watch_signals_a_reset_after_a_rollback_or_a_restart(self):
        c = self.http()
        state = c.get("holders", "k").body
        ahead = int(state["revision"]) + 50
        watcher = self.watching("k", Last_Event_ID=f"{state['instance']}-{ahead}")
        event = watcher.event()
        self.assertEqual((int(event["data"]["revision"]) < ahead, event["data"]["reset"]), (True, True))
        c.hold("k")
        self.assertFalse(watcher.event()["data"]["reset"])
        self.assertFalse(self.watching("k", Last_Event_ID=event["id"]).event()["data"]["reset"])
        other = self.start()
        watcher = self.watching("k", other, Last_Event_ID=event["id"])
        self.assertTrue(watcher.event()["data"]["reset"])
        self.http(other).hold("k")
        self.assertFalse(watcher.event()["data"]["reset"])

    def test_a_resumed_watch_gets_a_transient_error_as_an_event(self):
        last = "0123456789abcdef-7"
        watcher = self.watching("k", self.start("--durable", "--quarantine=1h"), Last_Event_ID=last)
        event = watcher.event()
        self.assertEqual((event["event"], event["id"], event["data"]["error"], watcher.event()), ("error", last, "unavailable", None))

    def test_a_paused_watcher_skips_states(self):
        watcher, holder = self.watching("k"), self.binary()
        for owner in range(1500):
            holder.release(b"k", holder.acquire_with(b"k", owner, b"v" * 1000).token)
        holder.acquire_with(b"k", 0, b"current")
        self.assertLess(lqmemory.socket_queues(http_address(self.server))[0], 100 << 10)
        self.assertLess(next(n for n in range(3002) if "current" in str(watcher.event())), 1000)

    def test_a_disconnect_ends_the_watch(self):
        self.watching("k").close()
        wait_until("the watch has ended", lambda: self.server.status()["watches"]["active"] == 0)
        wait_until("the connection is closed", lambda: self.server.status()["http"]["connections"] == 0)
        self.assertEqual(self.server.status()["http"]["watches"], 0)


class Options(HttpCase):
    def test_unsafe_options_are_refused(self):
        http, tokens, tls = "--http=127.0.0.1:0", "--http-tokens=t", ("--cert=c", "--key=k")
        for options, text in (((tokens,), "require --http"), ((http, tokens), "plaintext"), ((http, tokens, *tls), "requires --ca"),
                              ((http, tokens, *tls, "--ca=a", "--plain"), "--plain"), ((http, "--http-hosts=a:80"), "without ports")):
            status, _, error = lqserver.run_to_exit("--check-config", *options)
            self.assertEqual(status, 64)
            self.assertIn(text, error)

    def test_a_port_in_use_prevents_the_start(self):
        status, _, error = lqserver.run_to_exit("--in-memory", "--listen=127.0.0.1:0", "--admin=",
                                                "--http=%s:%d" % http_address(self.server))
        self.assertEqual(status, 1)
        self.assertIn("--http", error)
