"""Tests what happens when one server requires TLS while another server might still work."""

import contextlib
import socket
import socketserver
import threading
from unittest import mock

import loquet
from loquet._core.router import Router
from support import TIMEOUT, Case

NEEDS_TLS, NO_LEADER, BROKEN = b"E\x0a\n", b"I\x06\x00\nPloquet?3\n", b"?"


class Refusals(Case):
    def fake_server(self, reply):
        def respond(connection, *_):
            with contextlib.suppress(OSError):
                while connection.recv(100):
                    connection.sendall(reply)

        server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), respond)
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return server.server_address

    def name_for(self, *replies):
        def resolve(host, port, type, flags):
            if flags:
                raise socket.gaierror()
            return [(socket.AF_INET, type, 0, "", address) for address in addresses]

        addresses = [self.fake_server(each) for each in replies]
        return mock.patch("socket.getaddrinfo", resolve)

    def test_a_dead_address_of_the_same_name_does_not_count(self):
        with self.name_for(NEEDS_TLS, BROKEN):
            self.assertRaises(loquet.Denied, self.open("locks").lock, "k", wait=TIMEOUT)

    def test_leaderless_address_is_awaited_without_resubmitting(self):
        with self.name_for(NEEDS_TLS, NO_LEADER), mock.patch.object(Router, "submit", autospec=True, side_effect=Router.submit) as submit:
            self.assertRaises(loquet.Unavailable, self.open("locks").lock, "k", wait=0.5)
        self.assertEqual(submit.call_count, 1)

    def test_an_endpoint_that_is_down_may_come_back(self):
        client = self.open(["%s:%d" % self.fake_server(each) for each in (NEEDS_TLS, BROKEN)])
        self.assertRaisesRegex(loquet.Unavailable, "requires TLS", client.lock, "k")
