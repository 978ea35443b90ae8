"""Pins the HTTP behavior of the admin port that scripts, probes and browsers depend on."""
import email.utils
import http.client
import json
import socket
import time

from tests.support import lqadmin, lqtls, lqwire
from tests.support.lqcase import LoquetCase

HOST = b"Host: localhost\r\n"
JSON = b"Content-Type: application/json\r\n"
COMMON = {"Cache-Control": "no-store", "X-Content-Type-Options": "nosniff", "Content-Security-Policy": "default-src 'none'"}
RELEASE = b"POST /v1/lock/release?key=k HTTP/1.1\r\n" + HOST + JSON


def get(target, headers=b"", method=b"GET"):
    return b"%s %s HTTP/1.1\r\n%s%s\r\n" % (method, target, HOST, headers)


class AdminHttp(LoquetCase):
    starts_server = False

    def setUp(self):
        super().setUp()
        self.server = self.enterContext(lqadmin.Single())
        self.addCleanup(self.server.stop)

    def send(self, data):
        self.sock = self.enterContext(socket.create_connection(self.server.admin, lqadmin.PATIENCE))
        if lqtls.CONTEXT:
            self.sock = self.enterContext(lqtls.CONTEXT.wrap_socket(self.sock, server_hostname="127.0.0.1"))
        self.file = self.enterContext(self.sock.makefile("rb"))
        self.sock.sendall(data)

    def receive(self, has_body=True):
        status = self.file.readline().decode().removeprefix("HTTP/1.1 ").removesuffix("\r\n")
        headers = dict(http.client.parse_headers(self.file))
        return status, headers, self.file.read(int(headers["Content-Length"])) if has_body else b""

    def ask(self, data):
        self.send(data)
        return self.receive()

    def hold(self, key):
        return self.grant(self.enterContext(lqwire.Connection(self.server.address)), key)

    def test_text_response(self):
        status, headers, body = self.ask(get(b"/livez"))
        self.assertAlmostEqual(email.utils.parsedate_to_datetime(headers.pop("Date")).timestamp(), time.time(), delta=60)
        self.assertEqual((status, headers, body), ("200 OK", {**COMMON, "Content-Type": "text/plain", "Content-Length": "3"}, b"ok\n"))

    def test_errors_are_indented_json(self):
        for request, status, error in ((get(b"/nothing"), "404 Not Found", "not_found"),
                                       (get(b"/v1/lock"), "400 Bad Request", "invalid"),
                                       (get(b"/livez", method=b"PURGE"), "405 Method Not Allowed", "method"),
                                       (get(b"/v1/lock/release?key=k", method=b"POST"), "415 Unsupported Media Type", "content_type")):
            got, headers, body = self.ask(request)
            self.assertEqual((got, headers["Content-Type"], list(json.loads(body))), (status, "application/json", ["error", "message"]))
            self.assertEqual((json.loads(body)["error"], body.decode()), (error, json.dumps(json.loads(body), indent=2) + "\n"))
            self.assertLessEqual(COMMON.items(), headers.items())
            self.assertEqual(headers.get("Allow"), "GET, HEAD" if error == "method" else None)

    def test_size_errors(self):
        for request, status, message in (
                (RELEASE + b"Content-Length: 4097\r\n\r\n" + b" " * 4097, "413", "the request body exceeds 4096 bytes"),
                (get(b"/?" + b"a" * 16400), "414", "the URL exceeds 16384 bytes"),
                (get(b"/?" + b"a&" * 200), "414", "the URL has more than 200 query parameters"),
                (get(b"/", b"X: %s\r\n" % (b"a" * 16400)), "431", "the request line and headers exceed 16384 bytes"),
                (get(b"/", b"X: a\r\n" * 200), "431", "the request has more than 200 headers and cookies")):
            got, _, body = self.ask(request)
            self.assertEqual((got[:3], json.loads(body)), (status, {"error": "too_large", "message": message}))

    def test_content_types(self):
        _, headers, body = self.ask(get(b"/"))
        self.assertEqual(headers["Content-Type"], "text/html; charset=utf-8")
        self.assertIn("script-src", headers["Content-Security-Policy"])
        self.assertTrue(body.rstrip().endswith(b"</html>"))
        self.assertIn("version=0.0.4", self.ask(get(b"/metrics"))[1]["Content-Type"])

    def test_head_has_the_length_but_no_body(self):
        self.send(get(b"/livez", method=b"HEAD") + get(b"/v1/locks", method=b"HEAD") + get(b"/readyz"))
        self.assertEqual(self.receive(has_body=False)[1]["Content-Length"], "3")
        self.assertEqual(self.receive(has_body=False)[0], "200 OK")
        self.assertEqual(self.receive()[::2], ("200 OK", b"ready\n"))

    def test_persistence(self):
        for request, connection in ((get(b"/livez"), ""), (get(b"/livez", b"Connection: close\r\n"), "close"),
                                    (b"GET /livez HTTP/1.0\r\n\r\n", "close"),
                                    (b"GET /livez HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", "keep-alive")):
            self.assertEqual(self.ask(request)[1].get("Connection", "").lower(), connection)
            if connection == "close":
                self.assertEqual(self.file.read(), b"")
            else:
                self.sock.sendall(request)
                self.assertEqual(self.receive()[0], "200 OK")

    def test_pipelined_requests_wait_for_a_deferred_response(self):
        self.send((get(b"/v1/locks") + get(b"/livez")) * 150)
        self.assertEqual([self.receive()[2][:1] for _ in range(300)], [b"{", b"o"] * 150)

    def test_a_half_closed_client_gets_its_response(self):
        for target in (b"/livez", b"/v1/locks"):
            self.send(get(target))
            socket.socket.shutdown(self.sock, socket.SHUT_WR)
            self.assertEqual(self.receive()[0], "200 OK")

    def test_handwritten_requests(self):
        for request in (b"GET /livez HTTP/1.0\n\n", b"GET /livez HTTP/1.1\nHost: localhost\n\n", b"GET /v1/status HTTP/1.1\r\n\r\n",
                        b"\r\n" + get(b"/livez"), get(b"/livez", JSON * 2 + b"User-Agent: a\r\n" * 2), get(b"/%6civez?")):
            self.assertEqual(self.ask(request)[0], "200 OK", request)

    def test_query_decoding(self):
        for query, key in ((b"key=a+b%2Bc%2f", "a b+c/"), (b"%6bey=a=b", "a=b"), (b"&key=k&&", "k"), (b"key=100%", "100%"),
                           (b"key=%zz", "%zz"), ("key=é€".encode(), "é€"), (b"key=a%00b", "a\0b"), (b'key={a|"b"}?', '{a|"b"}?')):
            status, _, body = self.ask(get(b"/v1/lock?" + query))
            self.assertEqual((status, json.loads(body).get("key")), ("200 OK", key))

    def test_chunked_body_after_100_continue(self):
        body = json.dumps({"token": str(self.hold(b"k"))}).encode()
        self.send(RELEASE + b"Expect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n")
        self.assertEqual(self.receive(has_body=False)[0], "100 Continue")
        self.sock.sendall(b"1\r\n{\r\n%x\r\n%s\r\n0\r\n\r\n" % (len(body) - 1, body[1:]))
        self.assertEqual(json.loads(self.receive()[2])["result"], "released")
