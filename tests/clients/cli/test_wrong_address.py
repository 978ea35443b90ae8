"""An address with another of the server's ports, or without a host: the message names the mistake."""

from tests.clients.cli.clicase import CliCase
from tests.support import lqnamespaces, lqserver

CLIENT, PEER, ADMIN, HTTP = (f"127.0.0.1:{port}" for port in range(7311, 7315))


@lqnamespaces.inside
class WrongAddress(CliCase):
    serverless = True

    def said(self, *args):
        status, out, err = self.loquet(*args)
        self.assertEqual(status, 69, out + err)
        return out + err

    def test_another_port(self):
        options = ("--node-id", 1, "--data-dir", self.folder + "/node", "--peer", PEER, "--admin", ADMIN, "--http", HTTP)
        self.enterContext(lqserver.Server(*options, "--initial-cluster", "1=" + PEER, listen=CLIENT))
        for command in ("ping", "locks"):
            for address in (PEER, ADMIN, HTTP):
                with self.subTest(command, endpoints=address):
                    self.assertRegex(self.said(command, "--endpoints", address), "client port.*7311 by default")
        self.assertIn("HTTP API", self.said("ping", "--endpoints", HTTP))
        for command in ("status", "locks"):
            for address in (CLIENT, PEER, HTTP):
                with self.subTest(command, admin=address):
                    self.assertRegex(self.said(command, "--admin", address), "admin port.*7313 by default")

    def test_a_port_alone(self):
        """The resolver turns 7400 into 0.0.28.232, to which this namespace has no route."""
        for command, option in ("ping", "--endpoints"), ("locks", "--endpoints"), ("status", "--admin"):
            with self.subTest(command):
                self.assertIn("write HOST:7400", self.said(command, option, "7400"))
        self.assertNotIn("HOST:", self.said("ping", "--endpoints", "127.0.0.1:7400"))
