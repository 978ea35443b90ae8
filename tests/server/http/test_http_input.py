"""Unusual, invalid and oversized requests to the HTTP lock API."""
import email.utils
import json
import socket
import ssl
import time

from tests.server.http.httpcase import HttpCase, acquire, http_address, query, request
from tests.support import lqwire
from tests.support.lqwait import wait_until

BODY = b'{"key": "k", "lease_ms": 30000, "limit": 100}'
CHUNKED = request("POST", "/v1/acquire", b"", Content_Length=None, Transfer_Encoding="chunked")
CHUNKS = b"%x\r\n%s\r\n0\r\n\r\n" % (len(BODY), BODY)
FORM = "application/x-www-form-urlencoded"


def post(body=BODY, path="/v1/acquire", **headers):
    return request("POST", path, body, **headers)


def with_line(line, data=post()):
    return data.replace(b"\r\n", b"\r\n" + line + b"\r\n", 1)


class Input(HttpCase):
    options = ("--max-lease=60", "--http-hosts=proxy.test, locks.test", "--name=own.test")

    def test_an_invalid_field_is_named(self):
        c = self.http()
        valid = {"acquire": {"key": "k", "lease_ms": 1000}, "renew": {"key": "k", "token": "1"}, "release": {"key": "k", "token": "1"}}
        for path, field, values in (
            ("acquire", "key", ("", "a\nb", "é" * 513, 5, None, ["k"])),
            ("acquire", "lease_ms", (0, 999, 60001, 86400001, 2**64, -1, 1000.5, "1000", True, None)),
            ("acquire", "wait_ms", (-1, 86400001, 1e30, "")),
            ("acquire", "limit", (0, 65536)),
            ("acquire", "value", ("x" * 1025, 1)),
            ("acquire", "value_base64", ("QQ", "QR==", "Q Q==", "éé", "A" * 1368, 1)),
            ("acquire", "name", ("a\nb", "x" * 1025, {})),
            ("acquire", "lease", (1000, None)),
            ("renew", "lease_ms", (0, 60001)),
            ("renew", "shorten", (1, "true")),
            ("release", "token", (1, 2**64, "", "-1", " 1", "1\0", "0x1", str(2**64), None)),
            ("release", "lease_ms", (0, "1000")),
        ):
            for value in values:
                with self.subTest(field=field, value=value):
                    response = c.post(path, **{**valid[path], field: value})
                    self.assertEqual((response.error, response.body["field"]), ((400, "invalid"), field))
        self.assertRegex(c.acquire("k", lease_ms=60001).body["message"], "1000 to .*max_lease.* 60000")
        self.assertEqual(self.server.status()["table"]["keys"], 0)

    def test_null_is_an_absent_optional_field(self):
        c, claim = self.http(), self.random.randbytes(16).hex()
        unset = dict.fromkeys(("wait_ms", "limit", "value", "value_base64", "name", "claim", "attempt"))
        for key, fields in (("a", {}), ("b", {"value": "v"}), ("c", {"value_base64": "dg=="}), ("d", {"claim": claim})):
            token = c.hold(key, **{**unset, **fields})
            self.assertEqual(c.acquire(key, **unset).body["holder"]["value"], "v" if key in "bc" else "")
            self.assertEqual(c.post("renew", key=key, token=token, lease_ms=None, shorten=None).body, {"key": key, "token": token})
            self.assertEqual(c.post("release", key=key, token=token, lease_ms=None).status, 200)
        self.assertEqual(c.post("abandon", key="d", claim=claim, attempt=None, name=None).status, 200)
        for response in (c.acquire("e", claim=None, attempt=2), c.post("abandon", key="d", claim=None)):
            self.assertEqual((response.status, response.body["field"]), (400, "claim"))

    def test_a_grant_can_be_sent_back(self):
        c = self.http()
        grant = c.acquire("k").body
        self.assertEqual(c.post("renew", **grant).body, grant)
        self.assertEqual(c.post("release", **grant).body, {"key": "k", "token": grant["token"]})
        self.assertEqual(c.post("release", **grant).error, (409, "not_held"))

    def test_every_response_has_the_current_date(self):
        def date_of(data):
            before, text = int(time.time()), self.http().ask(data).headers["Date"]
            self.assertIn(text, [email.utils.formatdate(s, usegmt=True) for s in range(before, int(time.time()) + 1)])
            return text

        for data in (post(), post(b"{}"), post(version="2.0"), request("GET", query("watch", "k"))):
            first = date_of(data)
        wait_until("the date advances", lambda: date_of(request("GET", "/readyz")) != first)

    def test_chunk_extensions_are_ignored(self):
        c = self.http()
        for extensions in (b";a", b";a;b", b";a=b;c=d", b";a=b;c;d=e;f=g", b';a="x;y";b=c;d="";e'):
            with self.subTest(extensions):
                chunks = b"%x%s\r\n%s\r\n0%s\r\n\r\n" % (len(BODY), extensions, BODY, extensions)
                self.assertEqual(c.ask(CHUNKED + chunks).status, 200)

    def test_a_rejected_request_keeps_the_connection(self):
        c = self.http()
        for data, status, field in (
            (post(b"{}"), 400, "key"), (post(b'{"key": "k"}'), 400, "lease_ms"), (post(b""), 400, "body"), (post(b"[]"), 400, "body"),
            (post(b'{"key": "\xff"}'), 400, "body"), (post(b"[" * 30000), 400, "body"), (post(BODY + b"x"), 400, "body"),
            (post(b'{"key": "a", "key": "b"}'), 400, "key"), (post(b'{"\\u001b\\u00e9": 1}'), 400, "???"),
            (acquire("k", value="", value_base64=""), 400, "value_base64"), (post(path="/v1/acquire?wait_ms=5"), 400, "wait_ms"),
            (request("GET", "/v1/watch"), 400, "key"), (request("GET", "/v1/watch?key=%ff"), 400, "key"),
            (request("GET", "/v1/holders?key=%4"), 400, "key"), (request("GET", "/v1/holders?key=a&key=b"), 400, "key"),
            (request("GET", query("holders", "x" * 1025)), 400, "key"), (request("GET", "/v1/holders?key=a&x"), 400, "x"),
            (request("GET", query("watch", "k"), Last_Event_ID="7"), 400, "Last-Event-ID"),
            (post(Content_Type=None), 415, "Content-Type"), (post(Content_Encoding="gzip"), 415, "Content-Encoding"),
            (request("GET", "/v1/status"), 404, None), (request("OPTIONS", "*"), 404, None),
        ):
            with self.subTest(data[:120]):
                response = c.ask(data)
                self.assertEqual((response.status, response.body.get("field")), (status, field))
        for method, path, allow in (("GET", "/v1/acquire", "POST"), ("QUERY", "/v1/renew", "POST"), ("POST", "/v1/watch", "GET, HEAD")):
            response = c.ask(request(method, path))
            self.assertEqual((response.error, response.headers["Allow"]), ((405, "method"), allow))

    def test_common_mistakes_are_explained(self):
        for data, field, text in (
            (request("GET", "/v1/holders?key=é"), "key", "percent-encode"),
            (request("GET", "/v1/holders?key=a b"), "key", "percent-encode"),
            (post(BODY.decode().encode("utf-16")), "body", "UTF-8"), (post('{"key": "é"}'.encode("latin-1")), "body", "UTF-8"),
            (post(b'{"key": "k"}'), "lease_ms", "lease_ms is missing"),
        ):
            with self.subTest(data[:120]):
                body = self.http().ask(data).body
                self.assertEqual((body.get("field"), text in body["message"]), (field, True), body)

    def test_ambiguous_or_oversized_framing_closes_the_connection(self):
        for data, status in (
            (with_line(b"Content-Length: 5"), 400), (with_line(b"Transfer-Encoding: chunked"), 400),
            (with_line(b"Content-Length: 5", CHUNKED + CHUNKS), 400), (with_line(b"Transfer-Encoding: chunked", CHUNKED + CHUNKS), 400),
            (CHUNKED.replace(b"chunked", b"gzip, chunked") + CHUNKS, 400), (CHUNKED.replace(b"1.1\r", b"1.0\r") + CHUNKS, 400),
            (CHUNKED + CHUNKS.replace(b"\r\n", b"\n", 1), 400), (CHUNKED + CHUNKS.replace(b"}\r\n", b"}xx"), 400),
            (CHUNKED + CHUNKS.replace(b"\r\n", b";a\nb\r\n", 1), 400), (CHUNKED + CHUNKS.replace(b"\r\n", b";a=b;\nc\r\n", 1), 400),
            (with_line(b"Transfer-Encoding : chunked"), 400), (with_line(b"A: b\rTransfer-Encoding: chunked"), 400),
            (with_line(b"A: b\nC: d"), 400), (with_line(b"A: b\r\n c"), 400), (with_line(b": b"), 400), (with_line(b"A: \0"), 400),
            (with_line(b"Host: localhost"), 400), (post(Host=None), 400), (post(Content_Length="+45"), 400),
            (post(version="2.0"), 400), (b"GET /readyz\r\n\r\n", 400), (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 400),
            (lqwire.acquire_frame(b"k", 1), 400), (b"A" * 30, 400),
            (post(b"", Content_Length=2**40, Expect="100-continue"), 413), (post(b" " * 1000000), 413),
            (CHUNKED + (b"1000\r\n" + b" " * 4096 + b"\r\n") * 9, 413), (CHUNKED + b"0" * 90000, 413),
            (request("GET", query("holders", "x" * 5000)), 414), (post(Cookie="x" * 17000), 431),
        ):
            with self.subTest(data[:200]):
                c = self.http()
                response = c.ask(data + post())
                self.assertEqual((response.status, response.headers["Connection"], c.has_ended()), (status, "close", True))
        self.assertEqual(self.server.status()["table"]["keys"], 0)

    def test_unusual_valid_requests_are_served(self):
        c = self.http()
        for data in (
            post(b"\xef\xbb\xbf" + BODY), post(BODY.replace(b"30000", b"30000.0")), post(BODY.replace(b"30000", b"3e4")),
            post(Content_Type="Application/JSON; charset=utf-8"), post().replace(b"Content-", b"cONTENT-"), b"\r\n" + post(),
            CHUNKED + CHUNKS, CHUNKED + b"".join(b"1;x=y\r\n%c\r\n" % byte for byte in BODY) + b"0\r\nHost: x\r\n\r\n",
            post(path="http://localhost/v1/acquire"), post(Connection="Upgrade", Upgrade="h2c"), post(X_Empty="", Cookie="x" * 16000),
            post(version="1.0", Connection="keep-alive"), post(Authorization="Basic eDp5"),
        ):
            with self.subTest(data[:200]):
                self.assertEqual(c.ask(data).body.get("lease_ms"), 30000)
        for data in (post(version="1.0", Host=None), post(Connection="close")):
            c = self.http()
            self.assertEqual((c.ask(data).status, c.has_ended()), (200, True))

    def test_expect_100_continue(self):
        c = self.http()
        self.assertEqual(c.ask(post(Expect="100-continue")[:-len(BODY)]).status, 100)
        self.assertEqual(c.ask(BODY).status, 200)

    def test_head_has_no_body(self):
        c = self.http()
        for path, status in (("/readyz", 200), (query("holders", "k"), 200), ("/v1/acquire", 405), (query("watch", "k"), 200)):
            c.send(request("HEAD", path))
            self.assertEqual(c.receive(has_body=False).status, status)
        self.assertTrue(c.has_ended())

    def test_pipelined_requests_are_served_in_order_after_a_half_close(self):
        c = self.http()
        c.send(b"".join(acquire(str(n)) + request("GET", "/") for n in range(200)))
        c.socket.shutdown(socket.SHUT_WR)
        for n in range(200):
            self.assertEqual((c.receive().body["key"], c.receive().status), (str(n), 404))
        self.assertTrue(c.has_ended())

    def test_a_web_page_cannot_take_a_lock(self):
        c = self.http()
        for headers in ({"Content_Type": "text/plain"}, {"Content_Type": FORM, "User_Agent": "Mozilla/5.0"},
                        {"Content_Type": FORM, "User_Agent": "curl/8", "Origin": "null"},
                        {"Content_Type": FORM, "User_Agent": "curl/8", "Sec_Fetch_Site": "cross-site"}):
            self.assertEqual(c.ask(post(**headers)).error, (415, "content_type"))
        for data in (post(Host="other.test"), post(Host="locks.test.other.test"), post(path="http://other.test/v1/acquire"),
                     request("GET", query("watch", "k"), Host="other.test")):
            response = c.ask(data)
            self.assertEqual(response.error, (403, "host"))
            self.assertIn("--http-hosts", response.body["message"])
        self.assertNotIn("access-control", str(c.ask(request("OPTIONS", "/v1/acquire", Origin="http://other.test")).headers).lower())
        self.assertEqual(self.server.status()["table"]["keys"], 0)
        for host in ("LOCKS.test:80", "proxy.test", "own.test", "localhost", "[::1]:1", socket.gethostname()):
            self.assertEqual(c.ask(post(Host=host)).status, 200)
        self.assertEqual(c.ask(request("GET", "/readyz", Host="other.test")).body, {"ready": True})

    def test_other_protocols_are_told_about_the_port(self):
        with lqwire.Connection(http_address(self.server)) as c:
            c.send(lqwire.ping_frame(int.from_bytes(b"loquet?3", "big")))
            self.assertIn("HTTP port", str(c.receive()))
        with self.assertRaisesRegex(ssl.SSLError, "WRONG_VERSION_NUMBER|record layer"):
            self.http(tls=ssl.create_default_context())
        self.assertIn("http://", json.dumps(self.http().ask(b"\x16\x03\x01").body))

    def test_idle_connections_of_either_port_make_room_for_the_other(self):
        server = self.start("--max-connections=4")
        proven = self.http(server)
        proven.hold("k")
        for _ in range(3):
            self.assertEqual(self.http(server).ask(request("GET", "/readyz")).status, 200)
        with lqwire.Connection(server.address) as b:
            b.ping()
            self.assertEqual(server.samples()['loquet_evicted_connections_total{port="http"}'], 1)
        wait_until("there is room", lambda: server.status()["connections"] == 3)
        self.enterContext(lqwire.Connection(server.address))
        for _ in range(3):
            self.assertEqual(self.http(server).acquire("k").status, 409)
        self.assertEqual(server.samples()['loquet_evicted_connections_total{port="client"}'], 1)
        self.assertEqual(proven.acquire("k").status, 409)
