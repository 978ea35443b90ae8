"""Tests that unauthenticated connections cannot lock anyone out of a port.

Each flood is larger than its port's limit. A legitimate connection behind it in the listen backlog can be served only
through evictions, so the tests count evictions instead of measuring time.
"""
import base64
import contextlib
import http.client
import os
import select
import socket
import ssl
import time

from tests.cluster.scenarios import test_peer_port
from tests.server.security.securecase import REFUSED, SecureCase
from tests.support import lqadmin, lqtls, lqwire
from tests.support.lqprocess import allow_all_files
from tests.support.lqwait import wait_until

EVICTED = "evicted an unauthenticated connection to make room"
OVERLOADED = "overloaded with TLS handshakes; new connections wait or fail"
LIVEZ = b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"
ACTIVE_HANDSHAKES, STALLED_HANDSHAKES, SHARED_HANDSHAKES = 256, 208, 192
# With 1,024 descriptors, the admin and peer ports allow 65 pending handshakes and 64 connections.
FEW_DESCRIPTORS = ["prlimit", "--nofile=1024:1024"]
FLOOD = 160
GRACE = 1.0
ONE_SOURCE, MANY_SOURCES = 1, 250
# A ClientHello that announces 32 KB and stops just short of that.
LARGE_HELLO = b"\x16\3\1\x40\0\1\0\x7f\0" + bytes(16380) + b"\x16\3\1\x3e\0" + bytes(15000)
USER_CANCELED = b"\x15\3\3\0\2\1\x5a"
UNKNOWN_CA = b"\x15\3\3\0\2\2\x30"


def client_hello():
    outgoing = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="x").do_handshake()
    return outgoing.read()


class FloodCase(SecureCase):
    spread = True

    def setUp(self):
        super().setUp()
        allow_all_files()

    def node(self, *options, tls):
        self.client_files = self.ops if tls else None
        node = self.cluster(1, [*(self.flags if tls else []), *options])[1]
        node.prefix, node.tls = FEW_DESCRIPTORS, self.ops.context() if tls else None
        return node.start().init().wait_ready()

    def limited(self, descriptors, *options):
        server = lqadmin.Single(*options)
        server.prefix = ["prlimit", f"--nofile={descriptors}:{descriptors}"]
        return self.watch(self.enterContext(server))

    def flood(self, address, data, sources=ONE_SOURCE, count=FLOOD):
        """Opens connections that send `data` and never read. None comes from 127.0.0.1, which legitimate clients use."""
        socks = []
        for n in range(count):
            socks.append(self.enterContext(socket.create_connection(address, lqadmin.PATIENCE, (f"127.0.0.{2 + n % sources}", 0))))
            with contextlib.suppress(ConnectionError):
                socks[-1].sendall(data)
        return socks

    def keep_alive(self, server, tls=None):
        if server.tls is None:
            connection = http.client.HTTPConnection(*server.admin, timeout=lqadmin.PATIENCE)
        else:
            connection = http.client.HTTPSConnection(*server.admin, timeout=lqadmin.PATIENCE, context=tls or server.tls)
        return self.enterContext(contextlib.closing(connection))

    def assertLive(self, connection):
        connection.request("GET", "/livez")
        response = connection.getresponse()
        response.read()
        self.assertEqual(response.status, 200)

    def assertPeerIsAnswered(self, node):
        with lqtls.Socket() as sock:
            sock.settimeout(lqadmin.PATIENCE)
            sock.connect(node.peer)
            if node.tls:
                sock.start(self.ca.node().context(), "127.0.0.1")
                sock.shake()
            sock.sendall(test_peer_port.hello(1, 2, 1, 1))
            self.assertEqual(test_peer_port.REFUSAL.unpack(sock.recv(4096))[3], test_peer_port.WRONG_CLUSTER)

    def assertEvicted(self, server, port, at_least=1):
        name = 'loquet_evicted_connections_total{port="%s"}' % port
        wait_until(f"{at_least} evictions on the {port} port", lambda: server.samples()[name] >= at_least)
        server.logged(EVICTED, port=port)


class EveryPort(FloodCase):
    def check(self, tls, sources, admin, client, peer):
        node = self.node("--max-connections=20", tls=tls)
        established = self.probed(node, self.client_files)
        operator = self.keep_alive(node)
        self.assertLive(operator)
        self.flood(node.admin, admin, sources)
        self.assertEqual(self.ask(node, None, "GET", "/livez")[0], 200)
        if tls:
            self.assertLive(operator)
        self.assertEvicted(node, "admin")
        self.flood(node.client, client, sources)
        self.grant(self.to(node, self.client_files, patience=lqadmin.PATIENCE), b"k", wait=10)
        self.assertEqual(established.ping(1), lqwire.pong(1))
        self.assertEvicted(node, "client")
        self.flood(node.peer, peer, sources)
        self.assertPeerIsAnswered(node)
        self.assertEvicted(node, "peer")
        self.assertLess(sum(EVICTED in line for line in node.lines), 30)

    def test_silent_without_tls(self):
        self.check(False, ONE_SOURCE, b"", b"", b"")

    def test_silent_with_tls(self):
        self.check(True, MANY_SOURCES, b"", b"", b"")

    def test_half_a_request_without_tls(self):
        self.check(False, MANY_SOURCES, LIVEZ[:-2], lqwire.ping_frame(1)[:-1], b"\0\0")

    def test_plaintext_on_tls_ports(self):
        self.check(True, ONE_SOURCE, LIVEZ, lqwire.ping_frame(1), b"\0\0")

    def test_half_a_client_hello(self):
        self.check(True, ONE_SOURCE, *[client_hello()[:50]] * 3)

    def test_handshakes_that_stall_after_the_client_hello(self):
        self.check(True, MANY_SOURCES, *[client_hello()] * 3)


class AdminPort(FloodCase):
    def test_connections_that_never_read(self):
        server = self.single(flags=[])
        server.tls = None
        self.flood(server.admin, b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n" * 100, count=70)
        self.assertEvicted(server, "admin", 7)

    def test_tls_connections_without_a_certificate(self):
        server = self.limited(128, *self.flags)  # 17 admin connections
        operator = self.keep_alive(server)
        anonymous = ssl.create_default_context(cafile=self.ca.path)
        for _ in range(20):
            sock = socket.create_connection(server.admin, lqadmin.PATIENCE)
            self.enterContext(anonymous.wrap_socket(sock, server_hostname="127.0.0.1")).sendall(LIVEZ)
            self.assertLive(operator)
        self.assertEvicted(server, "admin")

    def test_one_identity_cannot_lock_out_probes_or_other_identities(self):
        server = self.limited(128, *self.flags)  # 17 admin connections
        operator, context = self.keep_alive(server), self.worker.context()
        self.assertLive(operator)
        for _ in range(40):
            sock = socket.create_connection(server.admin, lqadmin.PATIENCE)
            sock = self.enterContext(context.wrap_socket(sock, server_hostname="127.0.0.1"))
            sock.sendall(LIVEZ)
            self.assertIn(b" 200 ", sock.recv(4096))
        self.assertEqual(self.ask(server, None, "GET", "/livez")[0], 200)
        self.assertLive(operator)
        server.logged("the admin port is full; closed a connection of the client that has the most", identity="worker")
        self.assertEqual(server.samples()['loquet_evicted_connections_total{port="admin"}'], 0)

    def test_one_identity_cannot_take_all_lock_requests(self):
        server = self.single()
        connections = [self.keep_alive(server, tls) for tls in [self.worker.context()] * 49 + [server.tls]]
        for connection in connections:
            self.assertLive(connection)
        server.freeze()  # so that all requests arrive in one iteration
        for connection in connections:
            connection.request("GET", "/v1/locks")
        server.thaw()
        *workers, operator = (connection.getresponse().status for connection in connections)
        self.assertEqual((sorted(workers), operator), ([200] * 36 + [503] * 13, 200))

    def test_a_download_is_not_evicted(self):
        node = self.node(tls=False)
        c = self.to(node, None, patience=lqadmin.PATIENCE)
        for _ in range(16):  # 6 MB even when compressed, which is more than the socket buffers hold
            c.send(b"".join(lqwire.acquire_frame(base64.b64encode(os.urandom(750)), n, 10, 250) for n in range(500)))
            self.assertEqual({c.receive().op for _ in range(500)}, {"A"})
        download = self.keep_alive(node)
        download.request("GET", "/v1/snapshot")
        response = download.getresponse()
        for _ in range(FLOOD):  # from the download's address, so that the download is the oldest candidate
            self.enterContext(socket.create_connection(node.admin, lqadmin.PATIENCE))
        self.assertEvicted(node, "admin")
        self.assertGreater(len(response.read()), 6000000)


class Resources(FloodCase):
    def test_a_flood_of_every_port_stays_within_the_descriptor_limit(self):
        server = self.limited(100)
        server.tls = None
        self.flood(server.address, b"")
        self.flood(server.admin, b"")
        self.probed(server, None)
        self.assertEvicted(server, "client")
        self.assertEvicted(server, "admin")
        self.assertEqual([line for line in server.lines if "cannot accept" in line], [])

    def test_only_a_few_handshakes_have_a_tls_session(self):
        server = self.single()
        self.flood(server.address, LARGE_HELLO, count=ACTIVE_HANDSHAKES + 300)
        self.probed(server, self.worker)
        self.assertEvicted(server, "client", 300)


class Overload(FloodCase):
    def test_a_lasting_queue_is_logged_once_and_served_newest_first(self):
        server = self.single()
        server.freeze()  # a connection that is accepted before its ClientHello arrives can be queued behind the next one
        socks = self.flood(server.address, client_hello(), count=ACTIVE_HANDSHAKES)
        server.thaw()

        def unanswered():
            poll = select.poll()
            for sock in socks:
                poll.register(sock, select.POLLIN)
            answered = dict(poll.poll(0))
            return [sock for sock in socks if sock.fileno() not in answered]

        server.logged(OVERLOADED, port="client", largest_address="127.0.0.2")
        wait_until("no more handshakes can start", lambda: len(unanswered()) == ACTIVE_HANDSHAKES - STALLED_HANDSHAKES)
        oldest, *others, newest = unanswered()
        oldest.shutdown(socket.SHUT_WR)
        self.assertRaises(ConnectionResetError, oldest.recv, 1)  # its ClientHello was never read
        for _ in range(STALLED_HANDSHAKES - SHARED_HANDSHAKES + 1):
            socks.pop(0).close()
        wait_until("another handshake starts", lambda: len(unanswered()) <= len(others))
        self.assertNotIn(newest, unanswered())
        self.assertEqual(sum(OVERLOADED in line for line in server.lines), 1)

    def test_only_a_client_that_read_the_certificate_is_said_to_distrust_it(self):
        server = self.single()
        unread, canceled, distrustful = self.flood(server.address, client_hello(), MANY_SOURCES, count=3)
        unread.recv(1, socket.MSG_PEEK)
        unread.close()
        canceled.recv(65536)
        canceled.sendall(USER_CANCELED)
        self.assertEqual(canceled.recv(1), b"")
        distrustful.recv(65536)
        distrustful.close()
        self.assertLogged(server, REFUSED, "may not trust", address="127.0.0.4")
        self.assertEqual([line for line in server.lines if REFUSED in line and "127.0.0.4" not in line], [])

    def test_the_admin_port_counts_an_alert_but_not_a_disconnect(self):
        server = self.single()
        spare, distrustful = self.flood(server.admin, client_hello(), MANY_SOURCES, count=2)
        spare.recv(65536)
        spare.shutdown(socket.SHUT_WR)
        self.assertEqual(spare.recv(1), b"")
        distrustful.recv(65536)
        distrustful.sendall(UNKNOWN_CA)
        self.assertLogged(server, REFUSED, "CA that it does not trust", port="admin")
        self.assertEqual(sum(REFUSED in line for line in server.lines), 1)
        self.assertEqual(server.samples()['loquet_refused_connections_total{port="admin"}'], 1)


class Bursts(FloodCase):
    def stalled_burst(self, server, count):
        """Sends ClientHellos with a valid certificate, and then stalls for longer than the grace period."""
        context = self.worker.context()
        socks = [self.enterContext(lqtls.Socket()) for _ in range(count)]
        for sock in socks:
            sock.settimeout(lqadmin.PATIENCE)
            sock.connect(server.address)
        for sock in socks:
            sock.start(context, "127.0.0.1")
            sock.send_hello()
        self.assertNotEqual(socket.socket.recv(socks[0], 1, socket.MSG_PEEK), b"")
        time.sleep(1.3 * GRACE)  # the stall under test; a longer one has the same outcome
        return socks

    def test_a_stalled_burst_loses_nothing_and_blocks_nobody(self):
        server = self.single()
        socks = self.stalled_burst(server, ACTIVE_HANDSHAKES + 20)
        self.probed(server, self.worker)
        with socket.create_connection(server.address, lqadmin.PATIENCE, ("127.0.0.2", 0)) as other:
            self.worker.context().wrap_socket(other, server_hostname="127.0.0.1").close()
        for sock in socks:
            sock.shake()
            sock.sendall(lqwire.ping_frame(1))
        self.assertEqual([sock.recv(4096)[:1] for sock in socks], [b"P"] * len(socks))
        self.assertEqual(server.samples()['loquet_evicted_connections_total{port="client"}'], 0)

    def test_a_stalled_burst_that_fills_the_port_is_evicted(self):
        server = self.single("--max-connections=300")
        self.flood(server.address, client_hello(), count=320)
        self.probed(server, self.worker)
        self.assertEvicted(server, "client", 21)
