"""Tests which servers the cluster commands reach if only the endpoints are configured. They need the default ports."""

import json

from tests.deploy.site.lqshell import Case, Shell, isolated

HOSTS = ["127.0.0.2", "127.0.0.3", "127.0.0.4"]
READERS = ("status", "member list", "snapshot save backup", "locks")
WARNING = "may be another cluster"


class AdminPorts(Case):
    def start(self, *admins):
        self.shell = Shell()
        self.shell.type("export LOQUET_CONFIG=/dev/null LOQUET_ENDPOINTS=" + ",".join(HOSTS))
        members = ",".join(f"{node}={host}:7312" for node, host in enumerate(HOSTS, 1))
        for node, (host, admin) in enumerate(zip(HOSTS, admins), 1):
            self.shell.type(f"loquetd --node-id {node} --data-dir data{node} --listen {host}:7311 --peer {host}:7312 --admin {admin}:7313 "
                            f"--initial-cluster {members} --bootstrap --create-delay-ms 0 --election-ms 2000 & node{node}=$!")
        self.shell.until("loquet status --admin " + ",".join(admins))

    def queried(self, status=0):
        return [node["admin"].removesuffix(":7313") for node in json.loads(self.shell.type("loquet status --json", status))["nodes"]]

    def read(self, status=0):
        for command in READERS:
            self.shell.type("loquet " + command, status)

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
