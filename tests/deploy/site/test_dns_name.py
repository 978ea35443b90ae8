"""Adds, balances, moves, changes and removes a DNS name, with the command and all five libraries.

/etc/hosts stands in for the DNS, and HAProxy is real.
"""

import os
import pathlib
import re
import subprocess

from tests.deploy.site import test_setup_libraries
from tests.deploy.site.lqshell import PATIENCE_S, isolated, run
from tests.deploy.site.shown_output import assert_transcript
from tests.deploy.site.test_setup import HOSTS, SETUP, SetupCase
from tests.support import lqmanual, lqprograms
from tests.support.lqmanual import ROOT, covers

PAGE, NODES = "docs/install/servers.md", "docs/operate/nodes.md"
NAME, NEW_NAME = "locks.example.org", "loquet.example.org"
NEW_HOSTS, BALANCER = ["10.0.0.11", "10.0.0.12", "10.0.0.13"], "10.0.0.9"
LEASE_S = 30  # of the examples, and also the time for which Java caches an address
# Makes each library's first example keep its lock until its input ends.
PAUSES = {
    "orders.py": "open(0).read()",
    "orders.mjs": "await new Promise((resolve) => process.stdin.on('end', resolve).resume());",
    "orders.go": "fmt.Scanln()",
    "Orders.java": "new java.util.Scanner(System.in).hasNext();",
}
# These commands, by their keys, do the same.
HOLDERS = dict(zip(PAUSES, test_setup_libraries.PROGRAMS, strict=True))
HOLDERS["run"] = ("env -u LOQUET_ENDPOINTS loquet run --config reports/loquet.conf --wait 60 run -- "
                  "sh -c 'cat; echo with token $LOQUET_TOKEN'")
WORKER = os.path.join(lqprograms.path_of("LQ_EXAMPLES"), "worker")


class DnsName(SetupCase):
    seconds = 900

    @covers(PAGE, "Use one DNS name")
    @covers(NODES, "Add nodes", "Remove nodes")
    @isolated
    def test_the_page(self):
        self.create()
        self.add_the_name()
        self.add_the_balancer()
        self.set_names(f"{NEW_NAME},{NAME}", f"now have the endpoints {NEW_NAME}:7311\n")
        self.resolve({NAME: HOSTS, NEW_NAME: [BALANCER]})
        self.move()
        self.drop(NAME, NEW_NAME, f"with the new bundles, clients that still use {NAME} cannot connect")
        self.shell.type(f"""sed -i '/^endpoints/cendpoints = "{",".join(NEW_HOSTS)}";' reports/loquet.conf""")
        self.drop(NEW_NAME, "none", "now have the endpoints 10.0.0.11:7311,10.0.0.12:7311,10.0.0.13:7311\n")

    def create(self):
        self.prepare()
        for host in (*NEW_HOSTS[:2], BALANCER):
            run("ip", "address", "add", host + "/24", "dev", "eth0")
        pathlib.Path("names").touch()
        run("mount", "--bind", "names", "/etc/hosts")
        self.resolve({NAME: HOSTS})
        test_setup_libraries.build(self.shell, {
            name: re.sub(r"(?m)^(\s*).*with token.*", lambda line: f"{line[0]}\n{line[1]}{PAUSES[name]}",
                         re.sub("[\"']orders[\"']", f'"{name}"', block.text))
            for name, block in test_setup_libraries.EXAMPLES.items()})
        self.shell.type(SETUP + " --client 'reports=*' --ssh root")
        for host in HOSTS:
            self.start(host)
        self.shell.type("loquet cluster init --wait 60")
        self.shell.until("loquet status")
        self.hand_out()

    def resolve(self, records):
        lines = (f"{address} {name}\n" for name, addresses in {"localhost": ["127.0.0.1"], **records}.items() for address in addresses)
        pathlib.Path("names").write_text("".join(lines))
        for name, addresses in records.items():
            self.assertEqual(sorted(set(self.shell.type(f"getent ahostsv4 {name} | cut -d' ' -f1").split())), addresses)

    def hand_out(self):
        self.shell.type("cp -r loquet-cluster/certificates/reports .")

    def follow(self, block):
        """Runs a block's commands, and compares their output with the page."""
        said = "".join(map(self.shell.type, block.commands))
        assert_transcript(block, said)
        return said

    def take_a_lock(self, folder):
        self.assertEqual(self.shell.type(f"loquet run --config {folder}/loquet.conf --wait 10 nightly-test -- echo works"), "works\n")

    def set_names(self, names, expected):
        self.assertIn(expected, self.shell.type(f"loquet-setup --dns-name {names} --ssh root"))
        self.reload()

    def as_client(self, command, endpoints=NAME):
        return f"export LOQUET_ENDPOINTS={endpoints} LOQUET_TLS_CA=reports/ca.pem LOQUET_TLS_CERT=reports/cert.pem " \
               f"LOQUET_TLS_KEY=reports/key.pem; {command}"

    def assertRefused(self, name):
        self.assertIn("does not match the host", self.shell.type(f"loquet ping --config reports/loquet.conf --endpoints {name}", 79))

    def check_clients(self):
        for command in HOLDERS.values():
            self.assertRegex(self.shell.type(f"({self.as_client(command)})"), r"with token \d+\n")
        self.assertRegex(self.shell.type(f"({self.as_client(f'{WORKER} {NAME} worker 1')})"), r"^done \d+\n")

    def add_the_name(self):
        setup, check = lqmanual.section(PAGE, "Use one DNS name").blocks
        self.assertRefused(NAME)
        self.follow(setup)
        self.reload()
        self.follow(check)
        self.hand_out()
        self.take_a_lock("reports")
        self.check_clients()

    def load_balancer(self, hosts):
        # The nodes share this machine, so the balancer cannot have port 7311 on every address.
        site = (ROOT / "deploy/proxies/haproxy-tcp.cfg").read_text().replace("bind :", f"bind {BALANCER}:")
        for old, new in zip(HOSTS, hosts, strict=True):
            site = site.replace(old + ":", new + ":")
        pathlib.Path("haproxy.cfg").write_text("global\n    maxconn 200\n    nbthread 1\n" + site)
        self.shell.type("haproxy -c -f haproxy.cfg && haproxy -D -f haproxy.cfg -p haproxy.pid -sf $(cat haproxy.pid 2>/dev/null)")

    def add_the_balancer(self):
        self.load_balancer(HOSTS)
        self.resolve({NAME: [BALANCER]})
        self.take_a_lock("loquet-cluster/certificates/reports")
        self.check_clients()

    def launch(self, command, endpoints=NAME, **files):
        return subprocess.Popen(["bash", "-c", self.as_client(command, endpoints)], env=self.shell.variables(), **files)

    def outlast_a_lease(self, keys):
        """Fails if a rival gets one of the keys."""
        rivals = {key: subprocess.Popen(["loquet", "acquire", "--lease=30", "--wait", str(LEASE_S + 5), key]) for key in keys}
        self.assertEqual({key: rival.wait(PATIENCE_S) for key, rival in rivals.items()}, dict.fromkeys(keys, 75))

    def move(self):
        """One job goes through the balancer, and the other clients through a name that has the nodes' addresses."""
        add, (remove, forget) = lqmanual.block(NODES, "Add nodes"), lqmanual.section(NODES, "Remove nodes").blocks
        self.shell.filled |= {"--add 10.0.0.4 --add 10.0.0.5": " ".join("--add " + host for host in NEW_HOSTS), "in 4 5": "in 1 2 3",
                              "--remove 10.0.0.4 --remove 10.0.0.5": " ".join("--remove " + host for host in HOSTS)}
        holders = {key: self.launch(command, stdin=subprocess.PIPE) for key, command in HOLDERS.items()}
        holders["balanced"] = self.launch("loquet run --wait 60 balanced -- cat", NEW_NAME, stdin=subprocess.PIPE)
        with open("turns", "w") as turns:
            worker = self.launch(f"exec stdbuf -oL {WORKER} {NAME} worker 100000", stdout=turns)
        for key in holders:
            self.shell.until("loquet who " + key)

        setup, join = add.commands
        self.assertIn(f"load balancer of {NEW_NAME}", self.shell.type(setup))
        self.reload()
        for host in NEW_HOSTS:
            self.start(host)
        self.assertIn(add.text.splitlines()[-1], self.shell.type(join))
        self.resolve({NAME: NEW_HOSTS, NEW_NAME: [BALANCER]})
        self.load_balancer(NEW_HOSTS)
        self.outlast_a_lease(holders)
        self.assertEqual(re.findall(r"done: node (\d) is not a member", self.follow(remove)), ["1", "2", "3"])
        self.follow(forget)
        for host in HOSTS:
            self.stop(host)
        self.reload()
        n_turns = pathlib.Path("turns").read_text().count("\n")
        self.outlast_a_lease(holders)
        self.assertIn("3 of 3 answered", self.follow(lqmanual.block(NODES, "Check the nodes")))

        for key, holder in holders.items():
            self.shell.type("loquet who " + key)
            holder.stdin.close()
            self.assertEqual(holder.wait(PATIENCE_S), 0, key)
            self.shell.type("loquet who " + key, 76)
        worker.kill()
        worker.wait()
        turns = pathlib.Path("turns").read_text().splitlines()
        self.assertEqual([turn for turn in turns if not turn.startswith("done ")], [])
        self.assertGreater(len(turns), n_turns + 1)
        self.shell.type("loquet run --config reports/loquet.conf --wait 60 late -- true")  # with the files from before the move
        self.hand_out()

    def drop(self, name, rest, expected):
        self.set_names(rest, expected)
        self.take_a_lock("reports")
        self.assertRefused(name)
