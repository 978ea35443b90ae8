"""Tests that the admin port rejects every oversized request with a response."""
import contextlib
import socket

from tests.support import lqadmin, lqtls
from tests.support.lqcase import LoquetCase

CHUNKED = b"Transfer-Encoding: chunked\r\n"
# Sizes and counts past the limits.
SIZES = [16400, 33000, *range(64400, 65700, 100), 200000]
COUNTS = [201, *range(880, 1040, 8), 2000, 40000]


def get(path=b"/livez", headers=b""):
    return b"GET %s HTTP/1.1\r\nHost: localhost\r\n%s\r\n" % (path, headers)


class AdminLimits(LoquetCase):
    starts_server = False

    def setUp(self):
        super().setUp()
        self.server = self.enterContext(lqadmin.Single())
        self.addCleanup(self.server.stop)

    def status(self, request):
        with socket.create_connection(self.server.admin, lqadmin.PATIENCE) as plain:
            with lqtls.CONTEXT.wrap_socket(plain, server_hostname="127.0.0.1") if lqtls.CONTEXT else plain as sock:
                with contextlib.suppress(OSError):  # the server may close before it has read everything
                    sock.sendall(request)
                return sock.recv(4096)[9:12].decode()

    def check(self, amounts, build, *statuses):
        for amount in amounts:
            self.assertIn(self.status(build(amount)), statuses, amount)

    def test_requests_at_the_limits_are_served(self):
        self.assertEqual(self.status(get(b"/livez?" + b"a&" * 199 + b"a", b"X: a\r\n" * 197 + b"Cookie: a=%s\r\n" % (b"a" * 14000))), "200")
        self.assertEqual(self.status(get(headers=b"X: %s\r\n" % (b"a" * (16384 - len(get()) - 5)))), "200")
        self.assertEqual(self.status(get(headers=b"X: %s\r\n" % (b"a" * (16385 - len(get()) - 5)))), "431")

    def test_url(self):
        self.check(SIZES, lambda n: get(b"/livez?" + b"a" * n), "414")
        self.check(COUNTS, lambda n: get(b"/v1/locks?" + b"a=1&" * n), "414")

    def test_headers_and_cookies(self):
        self.check(SIZES, lambda n: get(headers=b"X: %s\r\n" % (b"a" * n)), "431", "400")
        self.check(SIZES, lambda n: get(headers=b"Cookie: a=%s\r\n" % (b"a" * n)), "431", "400")
        self.check(COUNTS, lambda n: get(headers=b"X: a\r\n" * n), "431", "400")
        self.check(COUNTS, lambda n: get(headers=b"Cookie: %sb=1\r\n" % (b"a=1; " * n)), "431", "400")

    def test_chunked_bodies(self):
        self.check([17, 100], lambda n: get(headers=CHUNKED) + b"1000\r\n%s\r\n" % (b" " * 4096) * n, "413")
        self.check([66000, 200000], lambda n: get(headers=CHUNKED) + b"2;" + b"a" * n, "413")
        self.check(SIZES, lambda n: get(headers=CHUNKED) + b"0\r\nX: %s\r\n\r\n" % (b"a" * n), "431", "413", "400")
        self.check(COUNTS, lambda n: get(headers=CHUNKED) + b"0\r\n" + b"X: a\r\n" * n + b"\r\n", "431", "413", "400")
