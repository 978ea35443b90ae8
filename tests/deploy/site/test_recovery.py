"""Runs the drill, and the general part of docs/operate/disaster-recovery.md. tests/deploy/packages runs the part that needs systemd."""

import pathlib
import re

from tests.deploy.site.hosts import Machines
from tests.deploy.site.lqshell import Case, Shell, isolated
from tests.support import lqmanual, lqprograms
from tests.support.faults import lqfaults
from tests.support.lqmanual import covers

PAGE = "docs/operate/disaster-recovery.md"
BACKUP, DRILL = "docs/operate/backup.md", "Rehearse a restore"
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
        members = re.search("initial_cluster.*", lqmanual.block("docs/install/by-hand.md", "Start a cluster", "node_id").text)[0]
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
        self.shell.until("loquet status")

    @covers(PAGE, "Choose among several disks")
    @isolated
    def test_a_damaged_disk_can_be_compared(self):
        self.lose_cluster()
        self.shell.filled = {"/var/lib/loquet": "survivor"}
        self.shell.transcript("Choose among several disks")
        intact = self.shell.type("loquetd --inspect survivor")
        term, index = (re.search(rf"last.{name}: (\d+)", intact)[1] for name in ("term", "index"))
        lqfaults.flip_bit(max(pathlib.Path("survivor").glob("segment-*")), 1_000_000, 2)
        position = f"salvage_index: {index}\nsalvage_term: {term}\n"
        self.assertIn(position, self.shell.type("loquetd --inspect survivor", status=2))
        self.assertIn(position, self.shell.type("echo damage >survivor/identity && loquetd --inspect survivor", status=1))
        said = self.shell.type("loquetd --recover survivor --salvage --to salvaged --node-id 1 --peer 10.0.0.1:7312")
        self.assertIn(f"This node has term {term}, index {index};", said)

    @isolated
    def test_a_reset_moves_a_file_with_an_unreadable_block_to_another_volume(self):
        shell, lib = Shell(PAGE), pathlib.Path("var/lib").absolute()
        data, segment = lib / "loquet", f"segment-{1:020}"
        shell.type(f"mkdir -p etc/loquet {lib} && mount -t tmpfs -o size=1536K tmpfs {lib} && mkdir {data} && mount -t tmpfs tmpfs {data}")
        pathlib.Path("etc/loquet/loquetd.conf").write_text(f'data_dir = "{data}"; segment_bytes = "1M";')
        shell.type("loquetd --config etc/loquet/loquetd.conf & server=$!")
        shell.until("loquet status")
        shell.type("for key in {1..30}; do loquet acquire --lease 30 $key; done")
        shell.type("loquet snapshot save backup && loquet reserve --reason broken gpu")
        shell.type(f"kill $server; wait $server; mkdir {data}/lost+found && ln {data}/{segment} {data}/lost+found/bad")
        original = (data / segment).read_bytes()
        reset = "deploy/setup/reset-node.sh --prefix . --recover --salvage"
        bad_block = f"LD_PRELOAD={lqprograms.find('LQ_BAD_BLOCK_LIB')} LQ_BAD_BLOCK_FILE={data}/lost+found/bad"

        # The target has no room for the old segment. Moving the files back must then lose nothing.
        for fault in ("", bad_block):
            self.assertNotIn("zeros", shell.type(f"{fault} {reset}", status=1))
            shell.type(f"mv {data}.old.*/* {data} && rmdir {data}.old.* {data}/unfinished-*")
            self.assertEqual((data / segment).read_bytes(), original)
            self.assertEqual((data / "old-copy").exists(), bool(fault))

        shell.type(f"rm {data}/old-copy && mount -o remount,size=8M {lib}")
        self.assertRegex(shell.type(f"{bad_block} {reset}"), "(?s)Reservations in the recovered state: 1.*WARNING.*zeros")
        (old,) = lib.glob("loquet.old.*")
        self.assertEqual((old / segment).read_bytes(), original[:8192] + bytes(4096) + original[12288:])
        self.assertIn("old-copy", shell.type(f"loquetd --data-dir {old}", status=3))
        self.assertIn("Reservations in the recovered state: 1", shell.type(f"loquetd --recover {old} --salvage --to again"))
        self.assertIn("verdict: good", shell.type(f"loquetd --inspect {data}"))

    @isolated
    def test_start_over(self):
        self.lose_cluster()
        for node in (1, 2, 3):
            self.machines.start(node, node)
        self.shell.type(lqmanual.span(PAGE, BY_HAND, "loquet cluster init"))
        self.shell.type(f"{ACQUIRE} --wait 1 kept", status=69)
        self.shell.section("Quarantine")
        self.shell.type(f"{ACQUIRE} --wait 60 kept")

    @covers(BACKUP, DRILL)
    @isolated
    def test_drill(self):
        self.machines, self.shell = Machines(), Shell(PAGE)
        self.shell.type("export LOQUET_ADMIN=10.0.0.1,10.0.0.2,10.0.0.3")
        self.shell.type(f"loquet transfer 1 && {ACQUIRE} --wait 60 kept && loquet snapshot save backup.snapshot")
        self.shell.type("echo 'tls = true;' >secure.conf && export LOQUET_CONFIG=secure.conf LOQUET_TLS=1 LOQUET_ENDPOINTS=10.0.0.1")
        *prepare, look = lqmanual.commands_under(BACKUP, DRILL)
        for command in prepare:
            self.shell.type(command)
        self.assertIn("kept", self.shell.type(look))
        self.shell.type(lqmanual.span(BACKUP, DRILL, "loquet cluster end-quarantine") + " && loquet acquire --wait 60 --lease 10m drill")
        self.shell.type("loquet status --admin 10.0.0.1,10.0.0.2,10.0.0.3 && loquet run --endpoints 10.0.0.1 --wait 0 drill -- true")
