"""A client of the HTTP lock API that controls every byte, and the base class of its tests.

Timeouts and undelivered grants are in the unit test test_http_conn, which controls time and writes.
"""
import hashlib
import http.client
import json
import socket
import struct
import urllib.parse
from typing import NamedTuple

from tests.server.security.securecase import SecureCase  # noqa: F401

from tests.support import lqadmin, lqcase, lqprograms, lqserver, lqwire
from tests.support.lqprograms import ROOT
from tests.support.lqwait import wait_until

HTTP = "--http=127.0.0.1:0"
APPS = lqprograms.BUILD / "apps"
OPENAPI = json.loads((ROOT / "server/http/openapi.json").read_text())


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: dict

    @property
    def error(self):
        return self.status, self.body.get("error")


def http_address(server):
    return lqserver.parse_address(server.logged("serving the HTTP lock API")["address"])


def token_line(name, token=None):
    """Returns a line of a token file, by default for the token that `bearer` sends."""
    return f"{name} sha256:{hashlib.sha256((f'secret-of-{name}' if token is None else token).encode()).hexdigest()}\n"


def bearer(name):
    return {"Authorization": f"Bearer secret-of-{name}"}


def request(method, path, body=None, version="1.1", **headers):
    """Returns the bytes of a request. Underscores in header names become dashes, and None omits a header."""
    data = body if isinstance(body, bytes) else b"" if body is None else json.dumps(body).encode()
    defaults = {} if body is None else {"Content_Type": "application/json", "Content_Length": len(data)}
    lines = [f"{name.replace('_', '-')}: {value}\r\n" for name, value in {"Host": "127.0.0.1", **defaults, **headers}.items()
             if value is not None]
    return f"{method} {path} HTTP/{version}\r\n{''.join(lines)}\r\n".encode() + data


def acquire(key, wait_ms=0, headers=None, **fields):
    return request("POST", "/v1/acquire", {"key": key, "wait_ms": wait_ms, "lease_ms": 30000, **fields}, **headers or {})


def query(path, key):
    return f"/v1/{path}?{urllib.parse.urlencode({'key': key})}"


class Client:
    """One connection."""

    def __init__(self, address, tls=None, **headers):
        self.socket = socket.create_connection(address, lqadmin.PATIENCE)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=address[0])
        self.file, self.headers, self.text = self.socket.makefile("rb"), headers, b""
        self.send = self.socket.sendall

    def close(self):
        self.file.close()
        self.socket.close()

    def reset(self):
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close()

    def receive(self, has_body=True):
        version, status, _ = self.file.readline().split(b" ", 2)
        assert version == b"HTTP/1.1", version
        headers = http.client.parse_headers(self.file)
        self.is_chunked = headers["Transfer-Encoding"] == "chunked"
        data = self.file.read(int(headers["Content-Length"] or 0)) if has_body else b""
        assert data.isascii(), data
        return Response(int(status), headers, json.loads(data) if data and headers["Content-Type"] == "application/json" else {})

    def ask(self, data):
        self.send(data)
        return self.receive()

    def has_ended(self):
        return self.file.read(1) == b""

    def post(self, path, **fields):
        return self.ask(request("POST", f"/v1/{path}", fields, **self.headers))

    def acquire(self, key, **fields):
        return self.ask(acquire(key, headers=self.headers, **fields))

    def hold(self, key, **fields):
        response = self.acquire(key, **fields)
        assert response.status == 200, response
        return response.body["token"]

    def get(self, path, key, **headers):
        return self.ask(request("GET", query(path, key), **self.headers, **headers))

    def chunk(self):
        return self.file.read(int(self.file.readline(), 16) + 2)[:-2] if self.is_chunked else self.file.read1()

    def event(self):
        """Returns the fields of the next event with its data parsed, or None at the orderly end of the stream."""
        while b"\n\n" not in self.text:
            more = self.chunk()
            if not more:
                return None
            self.text += more
        text, _, self.text = self.text.partition(b"\n\n")
        fields = dict(line.split(": ", 1) for line in text.decode("ascii").split("\n"))
        return {**fields, "data": json.loads(fields["data"])}


class Clients:
    """Methods for test cases."""

    def http(self, server=None, tls=None, **headers):
        client = Client(http_address(server or self.server), tls, **headers)
        self.addCleanup(client.close)
        return client

    def watching(self, key, server=None, tls=None, **headers):
        client = self.http(server, tls, **headers)
        response = client.get("watch", key)
        self.assertEqual((response.status, response.headers["Content-Type"]), (200, "text/event-stream"), response)
        return client

    def await_waiters(self, n, server=None):
        wait_until(f"{n} waiters", lambda: (server or self.server).status()["table"]["waiters"] == n)


class Standalone(lqadmin.Single):
    def status(self):
        return self.see("status")


class HttpCase(Clients, lqcase.LoquetCase):
    """Each test has an in-memory server with `options`."""

    starts_server = False

    def setUp(self):
        super().setUp()
        self.server = self.start(*self.options)

    def start(self, *options):
        server = self.enterContext(Standalone(HTTP, *options))
        self.addCleanup(lambda: server.stop() if server.running() else server.check_log())
        return server

    def binary(self):
        return self.enterContext(lqwire.Connection(self.server.address))
