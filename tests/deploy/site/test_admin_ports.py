"""Tests which servers the cluster commands reach if only the endpoints are configured. They need the default ports."""

import json
import socket

from tests.deploy.site.lqshell import Case, Shell, isolated

HOSTS = ["127.0.0.2", "127.0.0.3", "127.0.0.4"]
READERS = ("status", "member list", "snapshot save backup", "locks")
WARNING = "may be another cluster"


class AdminPorts(Case):
    def start(self, *admins, ports=(7311,) * 3):
        self.shell = Shell()
        self.shell.type("export LOQUET_CONFIG=/dev/null LOQUET_ENDPOINTS=" + ",".join(HOSTS))
        members = ",".join(f"{node}={host}:7312" for node, host in enumerate(HOSTS, 1))
        for node, (host, admin, port) in enumerate(zip(HOSTS, admins, ports), 1):
            self.shell.type(f"loquetd --node-id {node} --data-dir data{node} --listen {host}:{port} --peer {host}:7312 "
                            f"--admin {admin}:7313 --initial-cluster {members} --bootstrap --create-delay-ms 0 --election-ms 2000 "
                            f"& node{node}=$!")
        self.shell.until("loquet status --admin " + ",".join(admins))

    def queried(self, status=0):
        return [node["admin"].removesuffix(":7313") for node in json.loads(self.shell.type("loquet status --json", status))["nodes"]]

    def read(self, status=0):
        for command in READERS:
            said = self.shell.type("loquet " + command, status)
            if command != "locks":  # the others refuse this option
                self.assertNotIn("--endpoints", said)

    @isolated
    def test_beside_a_standalone_server(self):
        self.start(*HOSTS)
        self.shell.type("loquetd &")
        self.shell.until("loquet status --admin 127.0.0.1")
        self.assertEqual(self.queried(), HOSTS)
        self.read()
        for command in ("member remove 3", "transfer", "cluster init", "cluster join"):
            self.assertRegex(self.shell.type("loquet " + command, 78), WARNING + ".*\n.*standalone server")
        self.assertIn(WARNING, self.shell.attempt("loquet revoke somebody")[1])
        self.assertNotIn(WARNING, self.shell.type("loquet member promote 1 --admin $LOQUET_ENDPOINTS"))
        self.shell.type("""echo 'admin = "127.0.0.1";' >other.conf; loquet status --config other.conf""", 78)

        self.shell.type("kill -KILL $node2 $node3; wait $node2 $node3 || true")
        self.assertEqual(self.queried(77), HOSTS)
        self.shell.type("kill -KILL $node1; wait $node1 || true")
        self.assertEqual(self.queried(69), HOSTS)
        self.assertIn(WARNING, self.shell.type("loquet transfer", 78))

        self.shell.type("LOQUET_ENDPOINTS=127.0.0.1:8311; loquetd --listen $LOQUET_ENDPOINTS --admin 127.0.0.1:8313 &")
        self.shell.until("loquet ping")
        self.read(78)

    @isolated
    def test_admin_ports_on_loopback(self):
        """Node 2 is on this machine. The admin port of node 3 stands for one on another machine's loopback."""
        self.start(HOSTS[0], "127.0.0.1", "127.0.0.9")
        self.assertEqual(self.queried(), [HOSTS[0], "127.0.0.1"])
        self.shell.type("LOQUET_ENDPOINTS=" + HOSTS[1])
        self.read()

    @isolated
    def test_client_ports_that_do_not_respond(self):
        """Node 1 listens elsewhere, so its endpoint first refuses connections like a firewall, and then is silent as if full."""
        self.start(*HOSTS, ports=(8311, 7311, 7311))
        self.assertEqual(self.queried(), HOSTS)
        self.shell.type("LOQUET_ENDPOINTS=" + HOSTS[0])
        for command in READERS[:-1]:
            self.assertIn("unchecked", self.shell.type("loquet " + command))
        with socket.create_server((HOSTS[0], 7311)):
            self.shell.type("loquet status")
        self.shell.type("LOQUET_ENDPOINTS+=:9311")
        self.read(69)

    @isolated
    def test_another_server_is_left_out_while_an_endpoint_is_silent(self):
        self.start("127.0.0.9", *HOSTS[1:], ports=(7311, 7311, 8311))
        self.shell.type(f"loquetd --admin {HOSTS[0]}:7313 &")
        self.shell.until("loquet status --admin " + HOSTS[0])
        with socket.create_server((HOSTS[2], 7311)):
            self.assertEqual(self.queried(), HOSTS[1:])
