"""An outage is not "somebody has it": 69 whenever no server could decide, 75 only when one decided against it."""

import json

from tests.clients.cli.clicase import CliCase
from tests.support import lqserver
from tests.support.lqports import free_endpoint, free_port
from tests.support.lqscripted import FakeServer

ACQUIRES = (("acquire", "k"), ("acquire", "k", "--wait", "0.3"), ("run", "k", "--", "true"))
CHANGES = (("release", "k", 5), ("renew", "k", 5))
COMMANDS = (*ACQUIRES, *CHANGES, ("ping",))


def frozen(peer):
    """Takes all that comes."""
    while peer.sock.recv(4096):
        pass


class Outage(CliCase):
    serverless = True

    def check(self, commands, endpoints, code, result, *words):
        """Runs all commands at once, since each waits for an answer that does not come."""
        self.environment["LOQUET_ENDPOINTS"] = endpoints
        texts = [self.start(*command) for command in commands]
        answers = [self.start("--json", *command) for command in commands]
        for command, text, answer in zip(commands, texts, answers):
            with self.subTest(command):
                self.assertSays(text.end(), code, *words)
                status, out, err = answer.end()
                self.assertEqual(status, code, out + err)
                answer = json.loads(out + err)
                self.assertEqual((answer["result"], answer["exit"]), (result, code))
                for word in words:
                    self.assertIn(word, answer["message"])

    def dead(self):
        return free_endpoint()

    def test_refused(self):
        self.check(COMMANDS, self.dead(), 69, "closed", "Connection refused", "LOQUET_ENDPOINTS")
        self.check(COMMANDS, ",".join(self.dead() for _ in range(3)), 69, "closed", "Connection refused", "loquetd is running")

    def test_no_such_name(self):
        self.check(COMMANDS, "no-such-host.invalid", 69, "closed", "no-such-host.invalid", "LOQUET_ENDPOINTS", "name servers")

    def test_all_frozen(self):
        """Where there are several servers, each has to answer the greeting before it gets a request: so nothing was
        sent."""
        with FakeServer(frozen) as one, FakeServer(frozen) as two:
            both = one.endpoint + "," + two.endpoint
            self.check(COMMANDS, both, 69, "closed", "was not", "firewall", "frozen", "max_connections")

    def test_single_servers_refuse_to_share_a_list(self):
        """Beside an endpoint that is down, it may only have strayed into the list of a cluster."""
        with lqserver.Server() as memory, lqserver.Server("--durable") as durable:
            one, other = ("%s:%d" % server.address for server in (memory, durable))
            commands = (("acquire", "k", "--lease=30"), ("run", "k", "--wait=1h", "--shared", "true"), *CHANGES, ("ping",))
            self.check(commands, f"{one},{other}", 64, "invalid", "is a single server", "list only one")
            for endpoints, code in (f"{one},{other}", 64), (f"{one},{self.dead()}", 69):
                outcome = self.loquet("run", "--shared", "k", "--endpoints", endpoints, "true")
                self.assertSays(outcome, code, "'k' was not acquired: ", "is a single server")
                self.assertNotIn("loquetd is running", outcome[2])

    def test_node_without_leader(self):
        port = free_port()
        with lqserver.Server(
            "--node-id", 1, "--data-dir", self.folder + "/node", "--peer", "127.0.0.1:%d" % port,
            "--admin", self.dead(), "--cluster-id", "00000000000000c1",
        ) as server:  # fmt: skip
            endpoint = "%s:%d" % server.address
            self.check(ACQUIRES + CHANGES, endpoint, 69, "no_leader", endpoint, "no leader", "loquet status")

    def test_single_server_in_quarantine(self):
        with lqserver.Server("--durable", "--quarantine", "1h") as server:
            commands = (*ACQUIRES, ("run", "-E", 0, "k", "--wait", "0.3", "--", "true"), ("renew", "k", 5), ("check", "k", 5))
            self.check(commands, "%s:%d" % server.address, 69, "closed", "quarantine")


class Decision(CliCase):
    """A server decided, even if its answer came late: it is asked again, and not treated as one that can't decide."""

    def test_held_by_another(self):
        self.take("k", lease=60)
        for options in ((), ("--wait", "0.2"), ("--wait", "1.2")):
            self.assertEqual(self.ask("acquire", "k", *options, code=75)["result"], "timeout")
            self.assertEqual(self.ask("run", "k", *options, "--", "true", code=75)["result"], "timeout")
