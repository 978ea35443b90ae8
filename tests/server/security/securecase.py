"""The base class for the security tests. It provides a CA, and servers whose TLS and ACL files a test can change."""
import functools
import pathlib
import signal
import ssl
import subprocess
import tempfile

from tests.support import lqadmin, lqcase, lqpki, lqprograms, lqserver, lqwire
from tests.support.lqcluster import Cluster
from tests.support.lqwait import wait_until

FILES = ("cert", "key", "ca", "rights", "revoked")
REFUSED, DENIED = "refused a connection", "a client lacks a right"


def text_of(*paths):
    return "".join(pathlib.Path(path).read_text() for path in paths)


class SecureCase(lqcase.LoquetCase):
    starts_server = False

    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ca = lqpki.Authority(self.folder)
        self.ops, self.worker = self.ca.client("ops"), self.ca.client("worker")
        self.flags = [f"--{name}={self.folder / name}" for name in FILES]
        self.install(self.ca.node())
        self.write(ca=text_of(self.ca.path), rights="admin ops *\nlock worker *\n", revoked="")

    def write(self, **texts):
        for name, text in texts.items():
            (self.folder / name).write_text(text)

    def install(self, files):
        self.write(cert=text_of(files.cert), key=text_of(files.key))

    def watch(self, server):
        """Registers a check that the server exits cleanly. Under sanitizers, this includes a leak check."""
        server.tls = self.ops.context()
        self.addCleanup(lambda: server.stop() if server.running() else server.check_log())
        return server

    def single(self, *options, flags=None):
        return self.watch(self.enterContext(lqadmin.Single(*(self.flags if flags is None else flags), *options)))

    def cluster(self, n=3, flags=None):
        cluster = Cluster(n, self.flags if flags is None else flags)
        self.addCleanup(cluster.kill)
        for node in cluster.nodes.values():
            self.watch(node)
        return cluster

    def to(self, server, files, **options):
        return self.enterContext(lqwire.Connection(server.address, tls=files and files.context(), **options))

    def probed(self, server, files):
        c = self.to(server, files)
        self.assertEqual(c.probe().op, "I")
        return c

    def asker(self, server, files):
        """Returns ask() for one caller. It reads the files only once, which costs more than a request."""
        admin = lqadmin.AdminServer()
        admin.admin, admin.tls = server.admin, files and files.context()
        return functools.partial(admin.ask, timeout=lqadmin.PATIENCE)

    def ask(self, server, files, method, path, body=None):
        return self.asker(server, files)(method, path, body)

    def run_loquet(self, files, *words, timeout=60, **variables):
        """Runs the CLI with the certificate in `files`, or without TLS if that is None."""
        if files:
            variables.update(LOQUET_TLS_CA=str(self.ca.path), LOQUET_TLS_CERT=str(files.cert), LOQUET_TLS_KEY=str(files.key))
        return subprocess.run([lqprograms.find("LOQUET"), *map(str, words)], env={**lqserver.environment(), **variables},
                              capture_output=True, text=True, timeout=timeout, check=False)

    def reload(self, *servers, number=signal.SIGHUP):
        """Signals the servers to reload, and returns whether all of them accepted the new files."""
        lines = []
        for server in servers:
            seen = len(server.lines)
            server.send_signal(number)
            lines += wait_until("it has read its files", lambda: [line for line in server.lines[seen:] if " reloaded" in line])
        return all("nothing was" not in line for line in lines)

    def assertLogged(self, server, msg, why, **fields):
        wanted = {"msg": msg, **fields}.items()
        line = server.wait_for_log(lambda pairs: wanted <= pairs.items() and why in pairs.get("why", ""), lqadmin.PATIENCE)
        self.assertIsNotNone(line, f"{msg}: {why}, {fields}" + server.story())
        if msg == REFUSED:
            self.assertTrue(line["advice"], line)

    def assertDenied(self, connection):
        connection.send(lqwire.acquire_frame(b"denied", 1))
        self.assertEqual(connection.receive(), lqwire.not_done("A", lqwire.REASON_NO_RIGHT, 1, b"denied"))

    def assertAlert(self, address, context, alert):
        with self.assertRaisesRegex(ssl.SSLError, "ALERT_" + alert), lqwire.Connection(address, tls=context) as c:
            c.ping()
