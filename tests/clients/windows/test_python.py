"""Tests the Python client with a Windows build of Python, under Wine.

Wine's sockets behave like Linux's while they connect. client/python/tests/test_other_systems.py covers that difference.
"""

import pathlib
import tempfile
import unittest

from tests.clients.windows.wine import SECONDS, Wine, windows_path
from tests.support import lqmanual, lqpki, lqports, lqserver
from tests.support.lqcluster import Cluster
from tests.support.lqprograms import ROOT

TAKE_A_LOCK = lqmanual.block("docs/programs/python.md", "Take a lock").text
ASYNCIO = lqmanual.block("docs/programs/python.md", "asyncio").text


class Windows(unittest.TestCase):
    seconds = 240

    @classmethod
    def setUpClass(cls):
        cls.wine = cls.enterClassContext(Wine())

    def serve(self, *options):
        return "%s:%d" % self.enterContext(lqserver.Server("--admin", "", *options)).address

    def start(self, code, endpoints="", **variables):
        program = self.enterContext(self.wine.start(code, {"LOQUET_ENDPOINTS": endpoints, **variables}))
        self.addCleanup(program.kill)
        return program

    def finish(self, program):
        output = program.communicate(timeout=SECONDS)[0]
        self.assertEqual(program.returncode, 0, output)
        return output

    def output(self, code, endpoints="", **variables):
        return self.finish(self.start(code, endpoints, **variables))

    def test_the_first_example(self):
        self.assertRegex(self.output(TAKE_A_LOCK, self.serve()), r"\Aworking with token \d+\n\Z")

    def test_asyncio_with_both_event_loops(self):
        endpoint = self.serve()
        for loop in ("Proactor", "Selector"):
            with self.subTest(loop):
                policy = f"import asyncio; asyncio.set_event_loop_policy(asyncio.Windows{loop}EventLoopPolicy())\n"
                self.assertRegex(self.output(policy + ASYNCIO, endpoint), r"\Aworked with token \d+\ncleaned up\n\Z")

    def test_the_fake_server(self):
        self.assertEqual(self.output((ROOT / "client/python/examples/fake_server.py").read_text()), "held: False\n")

    def test_mtls(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(suffix=" Zoë"))
        authority, rights = lqpki.Authority(folder), pathlib.Path(folder, "rights")
        rights.write_text("admin worker *\n")
        endpoint = self.serve(*authority.node().flags(), "--rights", rights).replace("127.0.0.1", "localhost")

        def variables(files):
            return {name: windows_path(path) for name, path in files.environment().items()}

        code = TAKE_A_LOCK + ASYNCIO
        self.assertRegex(self.output(code, endpoint, **variables(authority.client())), r"\Aworking .*\nworked .*\ncleaned up\n\Z")
        self.assertIn("rejected the client certificate: it has expired", self.output("""
            import loquet
            try:
                loquet.Client().lock("k", wait=10)
            except loquet.TlsError as error:
                print(error)
        """, endpoint, **variables(authority.wrong("expired"))))

    def test_a_refused_connection(self):
        endpoint = lqports.free_endpoint()
        self.assertIn(f"{endpoint} is unreachable: Connection refused", self.output("""
            import loquet
            try:
                loquet.Client().lock("k", wait=1)
            except loquet.Unavailable as error:
                print(error)
        """, endpoint))

    def test_a_socket_is_closed_although_a_file_had_its_number(self):
        self.assertEqual(self.output("""
            import os, socket, sys, unittest
            from loquet._io import native
            placeholders = [socket.socket() for _ in range(30)]  # They keep low handles free for the wakeup.
            files = [os.open(sys.executable, os.O_RDONLY) for _ in range(max(each.fileno() for each in placeholders))]
            for each in placeholders:
                each.close()
            wakeup = native.Wakeup()
            assert wakeup.descriptor in files, (wakeup.descriptor, len(files))
            for each in files:
                os.close(each)
            wakeup.close()
            unittest.TestCase().assertRaises(OSError, socket.socket, fileno=wakeup.descriptor)
        """), "")

    def test_holders_and_waiters_survive_a_failover(self):
        cluster = self.enterContext(Cluster())
        leader = cluster.wait_for_leader()
        endpoints = ",".join("%s:%d" % node.client for node in (leader, *cluster.followers()))
        program = self.start("""
            import asyncio, loquet
            LEASE = 8
            async def main():
                async with loquet.AsyncClient() as client, client.lock("a", wait=10, lease=LEASE):
                    with loquet.Client() as other, other.lock("b", wait=10, lease=LEASE) as lock:
                        waiter = asyncio.ensure_future(client.lock("b", wait=50))
                        while not (await client.who("b")).waiters:
                            await asyncio.sleep(0.01)
                        print("ready")
                        await asyncio.to_thread(input)
                        await asyncio.sleep(LEASE)
                        assert not waiter.done()
                    async with await waiter as successor:
                        assert successor.token > lock.token
            asyncio.run(main())
        """, endpoints)
        self.assertEqual(program.stdout.readline(), "ready\n")
        leader.kill()
        program.stdin.write("\n")
        self.assertEqual(self.finish(program), "")
