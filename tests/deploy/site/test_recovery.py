"""Runs the general part of docs/disaster-recovery.md. tests/deploy/containers and tests/deploy/packages run the platform-specific parts."""

import re

from tests.deploy.site.hosts import Machines
from tests.deploy.site.lqshell import Case, Shell, isolated
from tests.support import lqmanual
from tests.support.lqmanual import covers

PAGE = "docs/disaster-recovery.md"
BY_HAND = "Without loquet-setup"
ACQUIRE = "loquet acquire --endpoints 10.0.0.1 --lease 10m"


class Recovery(Case):
    def lose_cluster(self):
        """Destroys the cluster, leaving a backup and a copy of node 1's disk. Both contain the lock `kept`."""
        self.machines, self.shell = Machines(), Shell(PAGE)
        self.shell.filled = {"/var/lib/loquet.old": "survivor", "/var/lib/loquet": "node1/data"}
        self.shell.type("export LOQUET_ADMIN=10.0.0.1,10.0.0.2,10.0.0.3")
        self.shell.type(f"loquet transfer 1 && token=$({ACQUIRE} --wait 60 kept) && loquet snapshot save backup.snapshot")
        for node in (1, 2, 3):
            self.machines.kill(node)
        self.shell.type("mv node1/data survivor && rm -r node[23]/data")

    def wait_for_quarantine(self):
        self.shell.until(f"({ACQUIRE} other || true) 2>&1 | grep 'in quarantine'")

    @covers(PAGE, "Quarantine")
    @isolated
    def test_restore(self):
        self.lose_cluster()
        restore, _, join = lqmanual.commands_under(PAGE, BY_HAND)
        self.shell.type(restore)
        for node in (1, 2, 3):
            self.machines.start(node, node)
        self.wait_for_quarantine()
        self.assertIn("all nodes are voters", self.shell.type(join))
        self.shell.section("Quarantine")
        self.machines.wait(1, 2, 3)
        self.shell.type("loquet release --endpoints 10.0.0.2 kept $token")

    @isolated
    def test_restore_as_release_0_3_0_described_it(self):
        """Its Debian procedure set cluster_id for the first start only, and added the nodes one by one."""
        self.lose_cluster()
        output = self.shell.type(lqmanual.commands_under(PAGE, BY_HAND)[0])
        cluster = re.search(r"new cluster is (\w{16})", output)[1]
        members = re.search("initial_cluster.*", lqmanual.block("docs/operations.md", "Start a cluster", "node_id").text)[0]
        self.machines.start(1, 1)
        self.wait_for_quarantine()
        for node in (2, 3):
            self.machines.start(node, node, f'node_id = {node}; peer = "10.0.0.{node}:7312"; cluster_id = "{cluster}"; {members}')
            self.shell.type(f"loquet member add {node} 10.0.0.{node}:7312 && loquet member promote --wait 60 {node}")
            self.machines.shell.type(f"sed -i 's/cluster_id = [^;]*;//' node{node}/loquetd.conf")
            self.machines.shell.type(f"loquetd --reload $(pgrep -g $node{node} -x loquetd)")
        self.shell.section("Quarantine")
        self.machines.wait(1, 2, 3)
        self.shell.type("loquet release --endpoints 10.0.0.3 kept $token")

    @covers(PAGE, BY_HAND)
    @isolated
    def test_recover(self):
        self.lose_cluster()
        restore, recover, join = lqmanual.commands_under(PAGE, BY_HAND)
        self.shell.type(recover)
        self.assertIn("not an empty directory", self.shell.type(restore, status=1))
        self.machines.start(1, 1)
        self.wait_for_quarantine()
        self.shell.section("Quarantine")
        self.shell.type("loquet release --endpoints 10.0.0.1 kept $token")
        for node in (2, 3):
            self.machines.start(node, node)
        self.assertIn("all nodes are voters", self.shell.type(join))

    @isolated
    def test_start_over(self):
        self.lose_cluster()
        for node in (1, 2, 3):
            self.machines.start(node, node)
        (init,) = [command for command in lqmanual.commands_under(PAGE, "Start over") if "cluster init" in command]
        self.shell.type(init)
        self.shell.type(f"{ACQUIRE} --wait 1 kept", status=69)
        self.shell.section("Quarantine")
        self.shell.type(f"{ACQUIRE} --wait 60 kept")

    @covers(PAGE, "Drills")
    @isolated
    def test_drill(self):
        self.machines, self.shell = Machines(), Shell(PAGE)
        self.shell.type("export LOQUET_ADMIN=10.0.0.1,10.0.0.2,10.0.0.3")
        self.shell.type(f"loquet transfer 1 && {ACQUIRE} --wait 60 kept && loquet snapshot save backup.snapshot")
        restore, start, look = lqmanual.commands_under(PAGE, "Drills")
        self.shell.type(restore)
        self.shell.type(start)
        self.shell.type("echo 'tls = true;' >secure.conf")
        self.shell.type(look)
        self.assertIn("kept", self.shell.type(f"(export LOQUET_CONFIG=secure.conf; {look})"))
        self.shell.type("loquet status")
