"""Runs the commands of the operations guides, including those within sentences, on a cluster that is configured by hand."""

import json
import pathlib

from tests.deploy.site.hosts import PAGE, Machines
from tests.deploy.site.lqshell import Case, Shell, isolated, until
from tests.support import lqmanual
from tests.support.lqmanual import covers

HEALTH, NODES = "docs/operate/monitoring.md", "docs/operate/nodes.md"


class Operations(Case):
    def begin(self):
        self.machines, self.shell = Machines(), Shell(NODES)
        self.shell.type(lqmanual.block(PAGE, "Start a cluster", "export LOQUET_ADMIN").commands[0])

    def voters(self):
        members = json.loads(self.shell.type("loquet member list --json"))["members"]
        return sorted(member["node"] for member in members if member["role"] == "voter")

    @covers(PAGE, "Start a cluster")
    @covers(NODES, "Check the nodes", "Raise the feature level")
    @isolated
    def test_start_and_maintenance(self):
        self.begin()
        self.assertIn("reported", self.shell.type("loquet run --endpoints 10.0.0.1,10.0.0.2,10.0.0.3 nightly-report -- echo reported"))
        self.shell.transcript("Raise the feature level")
        self.shell.transcript("Check the nodes")
        transfer = lqmanual.span(NODES, "Planned maintenance", "loquet member transfer")
        self.assertRegex(self.shell.type(transfer), r"done: node \d leads")
        self.assertIn("done: node 3 leads", self.shell.type(transfer + " 3"))
        self.shell.until("loquet status | grep 'node 3 leads'")

    def replace(self, machine):
        self.begin()
        self.machines.kill(2)
        told = pathlib.Path("told")
        (replace,) = lqmanual.commands_under(PAGE, "Replace a node by hand")
        self.shell.filled = {replace: replace.replace("10.0.0.4", f"10.0.0.{machine}") + " >told 2>&1 &"}
        self.shell.type(replace)
        until("the configuration", lambda: told.exists() and told.read_text().count(" = ") >= 3)
        self.machines.start(4, machine, told.read_text())
        self.shell.type("wait $! || ! cat told")
        self.assertEqual(self.voters(), [1, 3, 4])

    @covers(PAGE, "Replace a node by hand")
    @isolated
    def test_replace_a_machine(self):
        self.replace(4)

    @isolated
    def test_replace_a_disk(self):
        self.replace(2)

    @covers(PAGE, "Move a node by hand")
    @isolated
    def test_move_and_rejoin(self):
        self.begin()
        self.shell.type(*lqmanual.commands_under(PAGE, "Move a node by hand"))
        self.machines.kill(3)
        self.machines.start(3, 13, 'node_id = 3; peer = "10.0.0.13:7312";')
        self.machines.wait(1, 2, 13)
        self.machines.kill(2)
        self.shell.type("rm -r node2/data; LOQUET_ADMIN=10.0.0.1,10.0.0.2,10.0.0.13")
        self.machines.start(2, 2)
        self.shell.type(lqmanual.span(PAGE, "Replace a node by hand", "loquet member replace 2"))
        self.assertEqual(self.voters(), [1, 3, 4])

    @covers(PAGE, "Add or remove nodes by hand")
    @isolated
    def test_grow_and_shrink(self):
        self.begin()
        members = ",".join(f"{node}=10.0.0.{node}:7312" for node in range(1, 6))
        for node in (4, 5):
            self.machines.start(node, node, f'node_id = {node}; peer = "10.0.0.{node}:7312"; initial_cluster = "{members}";')
        self.shell.type("LOQUET_ADMIN+=,10.0.0.4,10.0.0.5")
        self.shell.type(*lqmanual.commands_under(PAGE, "Add or remove nodes by hand"))
        self.assertEqual(self.voters(), [1, 2, 3, 4, 5])
        self.shell.type(lqmanual.span(PAGE, "Replace a node by hand", "loquet member remove"))
        self.assertEqual(self.voters(), [1, 2, 3, 5])

    @isolated
    def test_add_a_node_with_the_printed_settings(self):
        self.begin()
        self.machines.start(4, 4, self.shell.type("loquet member add 4 10.0.0.4:7312"))
        self.machines.wait(1, 2, 3, 4)
        self.shell.type("loquet member promote 4")
        self.assertEqual(self.voters(), [1, 2, 3, 4])

    @covers(HEALTH, "Health checks")
    @isolated
    def test_health(self):
        shell = Shell(HEALTH)
        shell.type("loquetd &")
        shell.until("loquet ping")
        self.assertIn("ok", shell.section("Health checks"))

    @covers(HEALTH, "Probe from the clients' side")
    @isolated
    def test_the_probe_notices_blocked_client_ports(self):
        self.begin()
        self.shell.type("export LOQUET_ENDPOINTS=10.0.0.1,10.0.0.2,10.0.0.3")
        (probe,) = lqmanual.commands_under(HEALTH, "Probe from the clients' side")
        self.shell.type(f"{probe.rpartition(' -- ')[0]} -- {probe}")  # two at once
        self.shell.type("nft add table ip t && nft 'add chain ip t c { type filter hook input priority 0; }'")
        self.shell.type("nft add rule ip t c tcp dport 7311 drop")
        self.shell.type("loquet status")
        self.assertIn("timed out connecting", self.shell.type(probe.replace("--wait 10", "--wait 1"), status=69))
        self.shell.type("nft delete table ip t")
        self.shell.type(probe)

    @isolated
    def test_load_balancer(self):
        self.begin()
        # The nodes share this machine, so the balancer cannot have port 7311 on every address.
        site = (lqmanual.ROOT / "deploy/proxies/haproxy-tcp.cfg").read_text().replace("bind :", "bind 127.0.0.1:")
        pathlib.Path("haproxy.cfg").write_text("global\n    maxconn 200\n    nbthread 1\n" + site)
        self.shell.type("/usr/sbin/haproxy -db -f haproxy.cfg >haproxy.log 2>&1 &")
        self.shell.until("loquet run --endpoints 127.0.0.1 before -- true")
        self.machines.kill(2)
        self.shell.until("grep 'node2 is DOWN' haproxy.log")
        for attempt in range(3):
            self.shell.type(f"loquet run --endpoints 127.0.0.1 after{attempt} -- true")
        self.machines.kill(3)
        self.shell.until("grep 'node1 is DOWN.*code: 503' haproxy.log")  # it still accepts connections, but has no quorum
