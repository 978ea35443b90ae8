"""Tests on Linux what Windows and macOS do differently. tests/clients/windows runs a real Windows build of Python."""

import _socket
import errno
import os
import socket
import textwrap
import unittest
from pathlib import Path
from unittest import mock

import other_systems
from loquet._io import native
from loquet._io.transport import Transport
from support import Case, until


class WindowsSocket(_socket.socket):
    def getpeername(self):
        return "127.0.0.1", 7311  # even while it connects


class MacSocket(_socket.socket):
    def getpeername(self):
        raise OSError(errno.EINVAL, "Invalid argument")  # instead of ENOTCONN


class Sockets(unittest.TestCase):
    def slow_listener(self):
        """Returns a listener whose queue is full, so that a further connection stays pending until the first is accepted."""
        listener = socket.create_server(("127.0.0.1", 0), backlog=0)
        self.addCleanup(listener.close)
        self.addCleanup(socket.create_connection(listener.getsockname()).close)
        until(lambda: native.wait_for_descriptors([(listener.fileno(), native.READ)], 0))
        return listener

    def dial(self, listener, kind):
        connection = mock.Mock(closed=False, input=bytearray(), output=bytearray())
        connection.server.address = socket.AF_INET, listener.getsockname()
        with mock.patch("_socket.socket", kind):
            transport = Transport(connection, None)
        self.addCleanup(transport.close)
        transport.connect()
        return transport

    def test_a_connecting_socket_is_neither_open_nor_lost(self):
        accepting, refusing = self.slow_listener(), self.slow_listener()
        accepted, refused = self.dial(accepting, WindowsSocket), self.dial(refusing, MacSocket)

        def reports(transport):
            transport.service(True)
            return transport.connection.method_calls

        with mock.patch.object(native, "_poll", None):  # Windows has only select().
            self.assertEqual((reports(accepted), reports(refused)), ([], []))
            accepting.accept()[0].close()
            refusing.close()
            until(lambda: reports(accepted))
        until(lambda: reports(refused))
        self.assertEqual(accepted.connection.method_calls[:2], [mock.call.connected(), mock.call.opened()])
        self.assertEqual(refused.connection.method_calls, [mock.call.lost(os.strerror(errno.ECONNREFUSED))])

    def test_a_wakeup_over_tcp_is_sent_at_once(self):
        reader, writer = other_systems.tcp_pair()
        with mock.patch.object(native, "_socketpair", lambda: (reader, writer)):
            self.addCleanup(native.Wakeup().close)
        self.assertTrue(writer.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY))


class WithoutLinux(Case):
    def test_both_clients_take_renew_and_lose_locks(self):
        code = textwrap.dedent("""
            import asyncio, threading, loquet, loquet.testing
            renewed, lost = threading.Event(), threading.Event()
            def note(event):
                if event.kind == "renewed":
                    renewed.set()
            with loquet.Client(on_event=note) as client:
                lock = client.lock(sys.platform, wait=30, lease=3, on_lost=lambda lock: lost.set())
                renewed.wait()
                client.adopt(sys.platform, lock.token).release()
                lost.wait()
            async def main():
                async with loquet.AsyncClient() as client, client.lock(sys.platform, wait=30) as lock:
                    await lock.renew()
            asyncio.run(main())
            with loquet.testing.FakeServer() as server, server.client().lock("k"):
                pass
        """)
        prelude = f"import sys; sys.path.append({str(Path(__file__).parent)!r}); import other_systems; other_systems.imitate"
        for program in [self.start(f"{prelude}({platform!r}){code}") for platform in other_systems.ABSENT]:
            self.finish(program)
