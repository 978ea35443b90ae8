"""Provokes the messages that advise a repair or membership command, and runs the commands as they are printed."""

import json
import pathlib
import re
import socket

from tests.cluster.scenarios.test_peer_port import hello
from tests.deploy.site import test_setup
from tests.deploy.site.lqshell import PATIENCE_S, isolated, until
from tests.deploy.site.test_setup import HOSTS, SETUP
from tests.support import lqmanual

HOST = HOSTS[1]
LOOPBACK = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
DATA = f"hosts/{HOST}/var/lib/loquet"
INSTALL = f"ssh {HOST} loquet-install-node <loquet-cluster/bundles/{HOST}.tar"
CORRUPT = "for file in segment-*; do echo damage 1<>$file; done"
RECOVERY, REBUILD = "docs/operate/disaster-recovery.md", "Rebuild the cluster"
CHANGE = "loquet (cluster|member) "
REPLACE = r"(loquet member replace \d+)"


class AdviceCase(test_setup.SetupCase):
    def create(self):
        self.prepare()
        said = self.shell.type(SETUP + " --ssh root")
        for host in HOSTS:
            self.start(host)
        self.follow("(loquet cluster init)", said)
        self.shell.type("loquet member transfer 1 && loquet acquire --wait 60 --lease 1h kept")
        self.shell.until("loquet status")

    def command(self, pattern, said):
        self.assertRegex(said, pattern)
        return re.search(pattern, said)[1]

    def follow(self, pattern, said):
        return self.shell.type(self.command(pattern, said))

    def await_advice(self, pattern, command="loquet status"):
        return until(f"{command} prints {pattern}", lambda: re.search(pattern, self.shell.attempt(command)[1]))[1]

    def members(self):
        members = json.loads(self.shell.type("loquet member list --json"))["members"]
        return {member["address"].partition(":")[0]: member for member in members}

    def last_error(self, host=HOST):
        self.assertEqual(self.servers.pop(host).wait(PATIENCE_S), 3)
        return re.findall("level=error.*", pathlib.Path(f"{host}.log").read_text())[-1]

    def damage(self, command):
        self.stop(HOST)
        self.shell.type(f"(cd {DATA} && {command})")
        self.start(HOST)
        return self.last_error()

    def start_empty(self, host=HOST):
        self.shell.type(f"rm -rf hosts/{host}/var/lib/loquet {host}.log")
        self.start(host)

    def repair(self, said):
        command = self.command("restart the node on an empty data directory and run `(.*?)`, with its ID from `loquet member list`", said)
        self.start_empty()
        self.shell.type(command.replace("ID", str(self.members()[HOST]["node"])))
        self.assertWhole()

    def assertWhole(self, n_voters=3):
        self.shell.until("loquet status")
        self.assertEqual([member["role"] for member in self.members().values()], ["voter"] * n_voters)
        self.shell.type(f"loquet who kept && {INSTALL}")


class Repair(AdviceCase):
    @isolated
    def test_a_corrupt_journal(self):
        self.create()
        self.repair(self.damage(CORRUPT))
        self.assertNotIn("loquet member", self.shell.type("loquet-setup --client 'search=*' --ssh root"))


class Membership(AdviceCase):
    @isolated
    def test_other_damaged_files(self):
        self.create()
        for command in ("echo x >identity", "echo x >rejoin", "rm identity", "echo x >creation", "touch old-copy"):
            self.repair(self.damage(command))

    @isolated
    def test_an_old_copy(self):
        self.create()
        self.stop(HOST)
        self.shell.type(f"cp -a {DATA} copy")
        self.start(HOST)
        self.shell.until("loquet status")
        self.repair(self.damage("rm * && cp -a ~/copy/* ."))

    @isolated
    def test_a_disk_is_lost_twice(self):
        """The bundle predates the cluster, and the second time the node's ID is not the configured one."""
        self.create()
        for _ in range(2):
            self.stop(HOST)
            command = self.command(REPLACE, self.shell.type(f"rm -r hosts/{HOST} && {INSTALL}"))
            self.assertIn(command, self.shell.type(f"loquet-setup --replace {HOST}={HOST}", 64))
            self.assertIn("Start it on an empty data directory", self.shell.type(command + " --no-wait", 69))
            self.assertIn("loquet status shows how", self.shell.type(f"ssh {HOST} loquet-reset-node"))
            self.start_empty()
            self.assertEqual(self.await_advice(REPLACE), command)
            self.assertIn(command, self.shell.type("loquet cluster join", 78))
            self.await_advice("advice=.*(loquet member replace)", f"cat {HOST}.log")
            self.shell.type(command)
            self.assertWhole()

    @isolated
    def test_a_node_is_added_removed_and_brought_back(self):
        self.create()
        new = "10.0.0.4"
        self.assertNotIn("member remove", self.shell.type(f"loquet-setup --remove {HOST}", 64))
        said = self.shell.type(f"loquet-setup --add {new} --ssh root")
        self.reload()
        self.start(new)
        self.follow("operator's machine: (.*)", said)
        for host in (new, HOST):
            self.follow("first run (.*)", self.shell.type(f"loquet-setup --remove {host}", 1))
            said = self.last_error(host)
            self.start_empty(host)
            self.follow("restart it on an empty data directory and run `(.*?)`", said)
            self.assertWhole(4)
        self.assertNotIn("loquet member", self.shell.type("loquet-setup --ssh root"))

    @isolated
    def test_a_node_whose_id_was_changed_by_hand(self):
        """Releases up to 0.5.0 advised this."""
        self.create()
        self.stop(HOST)
        said = self.shell.type(f"loquet member remove 2 && loquet member add 4 {HOST}:7312")
        settings = " ".join(re.findall(r"\w+_id = .*;", said))
        self.shell.type(f"sed -i 's/node_id = 2;/{settings}/' hosts/{HOST}/etc/loquet/loquetd.conf")
        self.start_empty()
        self.shell.type("loquet member promote 4")
        self.assertIn("has the data of node", self.shell.type(INSTALL, 1))
        self.stop(HOST)
        said = self.shell.type(f"rm -r {DATA} && {INSTALL}")
        self.start(HOST)
        self.follow(REPLACE, said)
        self.assertWhole()

    @isolated
    def test_a_sole_voter_recovers_or_restores(self):
        self.create()
        self.shell.type("loquet snapshot save backup")
        reset = f"ssh {HOST} loquet-reset-node "
        for damage, option in (("echo x >creation", "--recover"), (CORRUPT, "--restore backup")):
            self.shell.type("loquet member transfer 2")
            for host in HOSTS[::2]:
                self.shell.type(f"loquet member demote {self.members()[host]['node']}")
                self.stop(host)
            self.assertIn("the only voter, keep the directory and recover or restore", self.damage(damage))
            if damage == CORRUPT:
                said = self.shell.type(reset + "--recover", 1)
                self.assertIn("restore from a snapshot file or a backup", said)
                self.assertNotIn("empty", said)
            said = self.shell.type(reset + option)
            self.start(HOST)
            for host in HOSTS[::2]:
                self.start_empty(host)
                self.await_advice("restored from a backup.* run (loquet cluster join)", f"cat {host}.log")
            self.follow("operator's machine: (.*)", said)
            self.shell.type(self.await_advice("end the quarantine now: (.*)"))
            self.assertWhole()


class Disasters(AdviceCase):
    """No run of loquet-setup has seen these clusters, as is usual if nothing was changed after the first one."""

    NEW_HOSTS = ["10.0.0.4", "10.0.0.13"]
    MOVE = "loquet-setup --move 10.0.0.2=10.0.0.4 --move 10.0.0.3=10.0.0.13 --ssh root"

    def stop_all(self):
        for host in list(self.servers):
            self.stop(host)

    def assertOnlyNamesTheManual(self, said):
        self.assertIn(RECOVERY, said)
        self.assertNotRegex(said, CHANGE)

    def step(self, beginning):
        return self.shell.type(" && ".join(lqmanual.block(RECOVERY, REBUILD, beginning).commands))

    def rebuild(self, beginning):
        """Follows the manual with the variant of step 5 that has this beginning."""
        self.shell.filled = {"10.0.0.12": self.NEW_HOSTS[0]}
        self.shell.type("loquet snapshot save backup.snapshot")
        self.stop_all()
        self.assertOnlyNamesTheManual(self.step("$ loquet-setup --move"))
        self.assertOnlyNamesTheManual(self.step("ssh root@10.0.0.12"))
        for host in self.NEW_HOSTS:
            self.start(host)
        create, *more = lqmanual.block(RECOVERY, REBUILD, beginning).commands
        self.shell.type(create)
        if more:
            self.assertOnlyNamesTheManual(self.shell.type(more.pop(0)))
        self.start(HOSTS[0])
        for command in more:
            self.shell.type(command)
        if not more:
            self.await_advice("(node 1 leads)")
            self.assertEqual(set(re.findall(CHANGE + r"(\w+)", self.shell.type("loquet-setup --ssh root"))), {("cluster", "join")})
        self.assertNotRegex(self.step("$ loquet cluster join"), CHANGE)
        self.assertIn("in quarantine", self.shell.type("loquet status", 77))
        self.assertEqual("kept" in self.step("loquet revocations"), not more)
        self.shell.type(*lqmanual.commands_under(RECOVERY, "Quarantine"))
        self.shell.until("loquet status")
        self.assertIn("3 of 3 answered", self.step("$ loquet run"))

    @isolated
    def test_a_recovery(self):
        self.create()
        self.rebuild("$ ssh root@10.0.0.1 loquet-reset-node --recover")

    @isolated
    def test_a_restore_after_a_run_has_seen_the_cluster(self):
        self.create()
        self.shell.type("loquet-setup --ssh root")
        self.rebuild("$ ssh root@10.0.0.1 loquet-reset-node --restore")

    @isolated
    def test_an_empty_cluster(self):
        self.create()
        self.rebuild("$ ssh root@10.0.0.1 loquet-reset-node\n")

    @isolated
    def test_a_new_setup_directory_for_emptied_nodes(self):
        self.create()
        self.stop_all()
        self.shell.type("rm -r loquet-cluster" + "".join(f" && ssh {host} loquet-reset-node" for host in HOSTS))
        self.assertOnlyNamesTheManual(self.shell.type(SETUP + " --ssh root"))

    @isolated
    def test_a_survivor_beside_empty_nodes(self):
        self.create()
        self.stop_all()
        self.shell.type(self.MOVE)
        for host in (HOSTS[0], *self.NEW_HOSTS):
            self.start(host)
        said = self.await_advice("(?s)(.*3 of 3 answered.*)")
        self.assertOnlyNamesTheManual(said)

    @isolated
    def test_most_nodes_move_with_their_data(self):
        self.create()
        self.stop_all()
        for old, new in zip(HOSTS[1:], self.NEW_HOSTS):
            self.shell.type(f"mv hosts/{old} hosts/{new} && sed -i s,hosts/{old},hosts/{new}, hosts/{new}/etc/loquet/*.conf")
        status = self.command("\n    (loquet status)", self.shell.type(self.MOVE))
        for host in (HOSTS[0], *self.NEW_HOSTS):
            self.start(host)
        for node in (2, 3):
            self.shell.until(self.await_advice(rf"(loquet member update {node} \S+)", status))
        self.shell.until("loquet status && loquet who kept")

    @isolated
    def test_the_only_node_moves_with_its_data(self):
        self.prepare()
        self.shell.type(f"loquet-setup {HOST} --ssh root")
        self.start(HOST)
        self.shell.type("loquet cluster init --wait 60")
        self.stop(HOST)
        self.shell.type(f"mv hosts/{HOST} hosts/10.0.0.4 && sed -i s,hosts/{HOST},hosts/10.0.0.4, hosts/10.0.0.4/etc/loquet/*.conf")
        self.assertOnlyNamesTheManual(self.shell.type(f"loquet-setup --move {HOST}=10.0.0.4 --ssh root"))
        self.start("10.0.0.4")
        self.shell.type(self.await_advice(r"(loquet member update 1 \S+)"))
        self.assertEqual(list(self.members()), ["10.0.0.4"])

    @isolated
    def test_a_replacement_that_runs_needs_no_settings(self):
        self.create()
        self.stop(HOST)
        said = self.shell.type(f"loquet-setup --replace {HOST}=10.0.0.4 --ssh root")
        self.reload()
        self.start("10.0.0.4")
        self.await_advice("(3 of 3 answered)")
        said = self.follow("\n    (loquet member replace .*)", said)
        self.assertIn("its configuration needs no change", said)
        self.assertNotIn("node_id", said)


class Refusals(AdviceCase):
    @isolated
    def test_an_outdated_setup_directory(self):
        self.prepare()
        # Only loquet-install-node knows --prefix.
        pathlib.Path("bin/ssh").write_text(test_setup.SSH.replace("exec", '[ "$2" != cat ] || exec "${@:2}"\nexec'))
        self.shell.type(f"loquet-setup {HOST} && cp -r loquet-cluster old && loquet-setup --client 'billing=*' --ssh root")
        said = self.shell.type("rm -r loquet-cluster && mv old loquet-cluster && loquet-setup --ssh root", 1)
        self.assertIn("< lock billing *", self.shell.type(self.command("'(ssh .*?)'", said), 1))
        self.shell.type("loquet-setup --client 'billing=*' --ssh root " + self.command("with (--\\w+) added", said))
        self.follow("beginning with '(.*?)'", said)

    @isolated
    def test_the_setup_takes_as_many_quotas_as_the_server(self):
        self.prepare()
        for n, width, fits in ((256, 27, True), (257, 4, False), (128, 59, True), (128, 60, False)):
            quotas = ",".join(["1000", *(f"{number:0{width}}=5" for number in range(n))])
            self.shell.type(f"loquetd --check-config --in-memory --lock-quota {quotas}", 0 if fits else 64)
            self.shell.type(f"loquet-setup {HOST} --ssh root --lock-quota {quotas} --connection-quota {quotas}", 0 if fits else 64)


class Configuration(AdviceCase):
    """Nodes that were configured by hand."""

    def create(self):
        self.prepare()
        self.shell.type("export LOQUET_ADMIN=" + ",".join(LOOPBACK))
        for node in (1, 2, 3):
            self.launch(node, "")
        self.shell.type("loquet cluster init")
        self.shell.until("loquet status")
        self.cluster = json.loads(self.shell.type("loquet status --json"))["nodes"][0]["status"]["cluster_id"]

    def line(self, node, options):
        host = f"127.0.0.{node}"
        members = ",".join(f"{number}={member}:7312" for number, member in enumerate(LOOPBACK, 1))
        return (f"loquetd --insecure --node-id {node} --data-dir data{node} --listen {host}:7311 --peer {host}:7312 --admin {host}:7313 "
                f"--initial-cluster {members} --election-ms 2000 --create-delay-ms 0 {options}")

    def launch(self, node, options):
        self.shell.type(f"{self.line(node, options)} 2>{node}.log &")

    def stop_latest(self):
        self.shell.type("kill $! && wait $!")

    @isolated
    def test_a_wrong_directory(self):
        self.create()
        self.stop_latest()
        said = self.shell.type(self.line(9, "--data-dir data3"), 1)
        option = self.command(r"give (--node-id \d+)", said)
        self.assertIn("leave --cluster-id out", self.shell.type(self.line(3, f"{option} --cluster-id {1:016x}"), 1))
        self.launch(3, option)
        self.shell.until("loquet status")

    @isolated
    def test_a_wrong_cluster(self):
        self.create()
        self.stop_latest()
        self.shell.type("rm -r data3")
        self.launch(3, f"--cluster-id {1:016x}")
        option = "--" + self.await_advice(r"it needs (cluster-id \w+)", "cat *.log")
        self.stop_latest()
        self.assertIn("To join that cluster, empty the directory", self.shell.type(self.line(3, option), 1))
        self.shell.type("rm -r data3")
        self.launch(3, option)
        self.shell.type(self.await_advice(REPLACE))
        self.shell.until("loquet status")

    @isolated
    def test_a_peer_that_is_not_a_member(self):
        """A node refuses such a peer only if it has no slot left for one."""
        self.create()
        for node in range(4, 24):
            peer = self.enterContext(socket.create_connection((LOOPBACK[0], 7312), PATIENCE_S))
            peer.sendall(hello(int(self.cluster, 16), node, 1, 1))
            peer.recv(1)
        command = self.await_advice(r"(loquet member add \d+ HOST:PORT)", "cat 1.log")
        node = command.split()[3]
        self.launch(node, "--cluster-id " + self.cluster)
        self.shell.type(command.replace("HOST:PORT", f"127.0.0.{node}:7312"))
        self.shell.type(f"loquet member promote {node}")
