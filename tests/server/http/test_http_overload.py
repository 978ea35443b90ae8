"""The HTTP lock API while the server is stalled, a quota is used up, or strangers flood the port."""
import contextlib
import socket
import ssl

from tests.server.http.httpcase import HTTP, Clients, SecureCase, Standalone, acquire, bearer, http_address, request, token_line
from tests.support.lqprocess import allow_all_files
from tests.support.lqwait import wait_until

EVICTED = 'loquet_evicted_connections_total{port="http"}'


class OverloadCase(Clients, SecureCase):
    spread = True

    def start(self, *options):
        self.anonymous = ssl.create_default_context(cafile=self.ca.path)
        self.write(tokens=token_line("worker"))
        self.server = self.watch(self.enterContext(Standalone(HTTP, *self.flags, f"--http-tokens={self.folder / 'tokens'}", *options)))

    def with_token(self):
        return self.http(tls=self.anonymous, **bearer("worker"))

    def with_certificate(self):
        return self.http(tls=self.worker.context())


class Stalls(OverloadCase):
    def check(self, connect):
        for n, wait_ms in enumerate((0, 30000)):
            gone, reading = connect(), connect()
            for c in (gone, reading):
                c.get("holders", "k")
            self.server.freeze()
            gone.send(acquire(f"gone{n}", wait_ms, gone.headers, lease_ms=3600000))
            gone.close()
            reading.send(acquire(f"kept{n}", 0, reading.headers))
            socket.socket.shutdown(reading.socket, socket.SHUT_WR)
            self.server.thaw()
            self.assertEqual(reading.receive().status, 200)
            self.assertEqual(connect().acquire(f"gone{n}", wait_ms=10000).status, 200)
            self.assertEqual(connect().acquire(f"kept{n}").status, 409)

    def test_only_the_grant_of_a_client_that_left_is_released(self):
        self.server = self.watch(self.enterContext(Standalone(HTTP)))
        self.check(self.http)

    def test_with_tls(self):
        self.start()
        self.check(self.with_token)

    def test_in_a_cluster(self):
        self.server = self.cluster(1, [HTTP])[1]
        self.server.tls = None
        self.server.start().init().wait_ready()
        self.check(self.http)


class ConnectionQuota(OverloadCase):
    def check(self, connect):
        self.start("--connection-quota=2")
        holder = connect()
        token = holder.hold("k")
        holder.send(acquire("k", 60000, holder.headers))
        waiter = connect()
        waiter.send(acquire("k", 60000, waiter.headers))
        self.await_waiters(2)
        self.assertEqual(connect().acquire("other").body["reason"], "connection_quota")
        for path, fields in (("renew", {"token": token}), ("abandon", {"claim": "1" * 32, "attempt": 1}), ("release", {"token": token})):
            c = connect()
            self.assertEqual((c.post(path, key="k", **fields).status, c.has_ended()), (200, True), path)
        self.await_waiters(1)

    def test_a_holder_with_a_token_gets_past_its_waiters(self):
        self.check(self.with_token)

    def test_a_holder_with_a_certificate_gets_past_its_waiters(self):
        self.check(self.with_certificate)


class Strangers(OverloadCase):
    def flood(self, count, data):
        allow_all_files()
        self.start()
        known, slow = self.with_token(), self.with_token()
        known.hold("known")
        address = http_address(self.server)
        for _ in range(count):
            sock = socket.create_connection(address, 20, ("127.0.0.2", 0))
            sock = self.enterContext(self.anonymous.wrap_socket(sock, server_hostname="127.0.0.1"))
            with contextlib.suppress(OSError):
                sock.sendall(data)
        return known, slow

    def check(self, clients, evictions):
        wait_until(f"{evictions} evictions", lambda: self.server.samples()[EVICTED] == evictions)
        for n, c in enumerate(clients):
            c.hold(str(n))

    def test_idle_connections(self):
        self.check(self.flood(1030, b""), 1030 + 1 - 1024)

    def test_large_incomplete_requests(self):
        self.check(self.flood(140, request("POST", "/v1/acquire", b" " * 32000)[:-1]), 140 - 128)
