"""Follows the manual for one node without systemd: its growth to three under load, and its repair."""

import pathlib
import subprocess

from tests.deploy.site import lqshell, test_advice
from tests.deploy.site.lqshell import PATIENCE_S, isolated, until
from tests.deploy.site.shown_output import assert_shown
from tests.deploy.site.test_setup import HOSTS
from tests.support import lqmanual
from tests.support.lqmanual import covers

PAGE, BY_HAND, NODES = "docs/install/servers.md", "docs/install/by-hand.md", "docs/operate/nodes.md"
(STATUS,) = lqmanual.commands_under(NODES, "Check the nodes")
FIRST = HOSTS[0]
ALL = "--endpoints " + ",".join(HOSTS)
RESET = f"ssh {FIRST} loquet-reset-node "
# mkdir fails if two workers hold the lock at once.
WORKER = """(for turn in $(seq 100000); do [ ! -e done ] || exit 0
    loquet run %s --wait 100 counter -- sh -ec 'mkdir inside; echo $LOQUET_TOKEN >>tokens; rmdir inside' || exit
done) 2>>jobs.log & jobs+=" $!" """


def tokens():
    return [int(line) for line in pathlib.Path("tokens").read_text().split()]


def cluster_settings(number, host):
    return lqmanual.block(BY_HAND, "Grow a single server", "node_id").text.replace("1", str(number), 1).replace(FIRST, host, 1)


class OneNode(test_advice.AdviceCase):
    def configure(self, host, settings):
        """The machines share a file system and a network stack, so each gets its own directory and no wildcard address."""
        root = pathlib.Path("hosts", host).resolve()
        for folder in ("etc/loquet", "var/lib"):
            (root / folder).mkdir(parents=True, exist_ok=True)
        (root / "etc/loquet/loquetd.conf").write_text(settings.replace('"/', f'"{root}/').replace('"0.0.0.0', f'"{host}'))

    def start_durable(self):
        self.servers[FIRST] = subprocess.Popen(["loquetd", "--config", f"hosts/{FIRST}/etc/loquet/loquetd.conf"])

    def create_durable(self):
        self.prepare()
        self.configure(FIRST, 'data_dir = "/var/lib/loquet"; listen = "0.0.0.0:7311"; admin = "0.0.0.0:7313"; ca = "";\n')
        self.start_durable()
        self.shell.type(f"export LOQUET_ENDPOINTS={FIRST} LOQUET_ADMIN={FIRST}")
        self.hold()

    def create_secure(self):
        self.prepare()
        setup, init = lqmanual.commands_under(PAGE, "Set up one secure node")
        self.assertIn(init, self.shell.type(setup))
        self.start(FIRST)
        self.shell.type(init)
        self.hold()

    def hold(self):
        self.shell.type("kept=$(loquet acquire --wait 60 --lease 1h kept) && loquet reserve frozen --reason audit")
        self.assertIn("no redundancy", self.shell.type("loquet status"))

    def assertKept(self):
        self.shell.type("loquet renew --lease 1h kept $kept")
        self.assertIn("audit", self.shell.type("loquet acquire --lease 30 frozen", 75))

    def start_holder(self, endpoints, key):
        self.shell.type(f"loquet run {endpoints} {key} -- timeout 500 sh -c 'until [ -e done ]; do sleep 0.1; done' 2>>jobs.log &"
                        ' jobs+=" $!"')
        self.shell.until(f"loquet who {key}")

    def start_load(self, endpoints=ALL):
        self.start_holder(endpoints, "job")
        self.shell.type(f'touch tokens; loquet run {endpoints} --wait 500 job -- test -e done 2>>jobs.log & jobs+=" $!"')
        for _ in range(3):
            self.shell.type(WORKER % endpoints)
        self.await_progress()

    def end_load(self):
        self.shell.type("touch done; failed=; for job in $jobs; do wait $job || failed=yes; done; cat jobs.log; rm done; jobs=;"
                        " [ -z $failed ]")
        self.assertEqual(tokens(), sorted(set(tokens())))

    def await_progress(self):
        before = len(tokens())
        until("more grants", lambda: len(tokens()) > before + 5)

    def restart(self, *hosts):
        for host in hosts:
            if host in self.servers:
                self.servers[host].terminate()
                self.assertEqual(self.servers[host].wait(PATIENCE_S), 0)
            self.start(host)
        self.await_progress()

    def join(self):
        move, *commands = lqmanual.commands_under(BY_HAND, "Grow a single server")
        lqshell.typed[move] += 1  # These servers have a data_dir. tests/deploy/packages runs that command.
        for command in commands:
            self.shell.type(command)
        self.shell.until(STATUS)

    def lose_the_first(self):
        self.assertNotIn("redundancy", self.shell.type("loquet status"))
        self.stop(FIRST)
        self.await_progress()
        self.assertKept()
        self.start_empty(FIRST)
        self.shell.type(f"! loquet cluster init --admin {FIRST} && loquet member replace 1")
        self.assertEqual([member["role"] for member in self.members().values()], ["voter"] * 3)
        self.end_load()

    @covers(NODES, "Add nodes")
    @isolated
    def test_a_secure_node_grows(self):
        self.create_secure()
        self.start_load()
        self.shell.filled |= {"--add 10.0.0.4 --add 10.0.0.5": "--add 10.0.0.2 --add 10.0.0.3"}
        setup, join = lqmanual.commands_under(NODES, "Add nodes")
        self.assertTrue(self.shell.type(setup).endswith(f":\n    {join}\n"))
        self.restart(*HOSTS)
        self.shell.type(join)
        self.shell.until(STATUS)
        self.lose_the_first()

    @covers(BY_HAND, "Grow a single server")
    @isolated
    def test_a_durable_server_grows(self):
        """The new machines run single servers at first, as they do once the package is installed."""
        self.create_durable()
        self.start_load(f"--endpoints {FIRST}")
        for host in HOSTS[1:]:
            options = (f"--data-dir=single-{host}", f"--listen={host}:7311", "--admin=", "--insecure")
            self.servers[host] = subprocess.Popen(["loquetd", *options])
            self.shell.until(f"loquet ping --endpoints {host}")
        for number, host in enumerate(HOSTS, 1):
            self.configure(host, cluster_settings(number, host) + 'ca = "";\n')
        self.restart(FIRST)
        self.start_holder(ALL, "listed")
        self.restart(FIRST)  # The job looks for another server, and must not ask the single ones.
        self.restart(*HOSTS[1:])
        self.shell.type("unset LOQUET_ENDPOINTS LOQUET_ADMIN")
        self.shell.type("mkdir -p ~/.config/loquet")
        self.shell.filled = {"/etc/": ".config/", "systemctl": ":"}
        self.join()
        self.end_load()
        self.start_load()
        self.lose_the_first()

    @covers(PAGE, "With only one machine", "Check the cluster")
    @isolated
    def test_a_node_is_installed_without_ssh(self):
        self.prepare()
        self.shell.filled = {"sudo loquet-install-node": f"loquet-install-node --prefix $PWD/hosts/{FIRST}"}
        setup, install, init = lqmanual.commands_under(PAGE, "With only one machine")
        self.shell.type(setup)
        self.shell.type(install)
        self.start(FIRST)
        self.assertIn("done: created cluster", self.shell.type(init))
        said = self.shell.section("Check the cluster")
        assert_shown(PAGE, "Check the cluster", said)
        self.assertIn("warning: no redundancy: this server runs alone, so locks are unavailable while it is down", said)
        self.assertIn(lqmanual.span(PAGE, "Set up one secure node", "1 of 1 answered"), said)

    @isolated
    def test_a_durable_server_restarts_with_its_locks(self):
        self.create_durable()
        self.shell.type("loquet acquire --wait 60 --lease 1m --name tester restart-test")
        self.stop(FIRST)
        self.start_durable()
        self.shell.until("loquet ping")
        self.assertIn("tester", self.shell.type("loquet who restart-test"))

    @covers(BY_HAND, "Secure the single server", "Check a client's access")
    @covers(BY_HAND, "Certificates for the new nodes")
    @isolated
    def test_a_durable_server_is_secured_with_its_locks(self):
        self.create_durable()
        self.stop(FIRST)
        etc = pathlib.Path("hosts", FIRST, "etc").resolve()
        self.shell.type(f"sed -i 's/ listen.*//' {etc}/loquet/loquetd.conf; unset LOQUET_ENDPOINTS LOQUET_ADMIN")
        self.shell.filled = {"loquet-certificates": "deploy/certificates.sh", "-g loquet-admin": "", "-g loquet": "", "/etc/": f"{etc}/",
                             "systemctl": ":"}
        self.shell.page = BY_HAND
        self.shell.section("Secure the single server")
        self.shell.filled = {}
        self.start_durable()
        self.shell.type("cp -r certificates/worker .")
        self.assertIn("one at a time", self.shell.section("Check a client's access"))
        self.shell.type(f"! loquet who kept && export LOQUET_CONFIG={etc}/loquet/loquet.conf && loquet snapshot save backup")
        self.assertKept()
        self.grow_with_certificates(etc)

    def grow_with_certificates(self, etc):
        """The reader deletes each line that has a replaced setting, which must leave the ACL."""
        kept = self.shell.type(f"grep -vE '(data_dir|listen|admin) =' {etc}/loquet/loquetd.conf").replace(str(etc), "/etc")
        issue, install = lqmanual.commands_under(BY_HAND, "Certificates for the new nodes")
        self.shell.type("loquet-certificates() { deploy/certificates.sh \"$@\"; }")
        self.shell.type(issue)
        self.stop(FIRST)
        for number, host in enumerate(HOSTS, 1):
            self.configure(host, kept + cluster_settings(number, host))
            if host != FIRST:
                self.shell.filled = {"-g loquet": "", "/etc/": f"hosts/{host}/etc/", "node2": f"certificates/node{number}"}
                self.shell.type(install)
            self.start(host)
        self.shell.until(f"loquet who --endpoints {FIRST} kept")
        self.shell.filled = {"/etc/": f"{etc}/", "systemctl": ":"}
        self.join()
        self.assertNotRegex(self.shell.type("loquet status"), "redundancy|differ")
        self.assertKept()
        self.shell.type("loquet unreserve --cert certificates/worker/cert.pem --key certificates/worker/key.pem frozen", 79)

    def end_quarantine(self):
        self.shell.type(self.await_advice("end the quarantine now: (.*)"))
        self.shell.until("loquet status")
        self.assertKept()

    @isolated
    def test_a_durable_server_refuses_a_bundle_and_is_repaired(self):
        self.create_durable()
        self.assertIn("sets up a single server", self.shell.type(f"XDG_CONFIG_HOME=elsewhere loquet-setup {FIRST} --ssh root", 1))
        self.assertIn("use --recover or --restore", self.shell.type(RESET, 1))
        self.shell.type(f"echo 'quarantine = 0;' >>hosts/{FIRST}/etc/loquet/loquetd.conf")
        self.assertIn("use --recover or --restore", self.shell.type(RESET, 1))
        self.shell.type("loquet snapshot save backup")
        for option in ("--recover", "--restore backup"):
            self.stop(FIRST)
            self.assertNotIn("cluster join", self.shell.type(RESET + option))
            self.start_durable()
            self.end_quarantine()

    @isolated
    def test_an_interrupted_repair_leaves_no_empty_durable_server(self):
        self.create_durable()
        self.shell.type("loquet snapshot save backup && mkdir failing")
        self.stop(FIRST)
        move = pathlib.Path("failing/mv")
        move.write_text('#!/bin/sh\n/bin/mv "$@"\nexit 1\n')
        move.chmod(0o755)
        self.shell.type(f"PATH=$PWD/failing:$PATH loquet-reset-node --prefix hosts/{FIRST} --restore backup", 1)
        self.assertIn("unfinished", self.shell.type(f"timeout 10 loquetd --config hosts/{FIRST}/etc/loquet/loquetd.conf", 1))
        self.shell.type(RESET + "--restore backup")
        self.start_durable()
        self.end_quarantine()

    @isolated
    def test_a_secure_node_is_restored_and_replaced(self):
        self.create_secure()
        self.shell.type("loquet snapshot save backup && loquet-setup")
        self.assertIn("the last node", self.shell.type(f"loquet-setup --remove {FIRST}", 64))
        self.stop(FIRST)
        self.assertIn("use --move", self.shell.type(f"loquet-setup --replace {FIRST}=10.0.0.2", 1))
        self.assertIn("loquet-reset-node --restore", self.shell.type(f"loquet-setup --move {FIRST}=10.0.0.2 --ssh root"))
        self.assertNotIn("cluster join", self.shell.type("ssh 10.0.0.2 loquet-reset-node --restore - <backup"))
        self.start("10.0.0.2")
        self.end_quarantine()
        self.assertIn("two nodes stop serving", self.shell.type("loquet-setup --add 10.0.0.3 --ssh root"))
        self.start("10.0.0.3")
        self.shell.type("loquet member replace 1 2 10.0.0.3:7312 && loquet-setup --remove 10.0.0.2 --ssh root")
        self.stop("10.0.0.3")
        self.start("10.0.0.3")
        self.shell.until("loquet status | grep 'no redundancy'")
        self.assertKept()
