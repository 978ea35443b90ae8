"""Follows docs/dns-name.md with the command and all five libraries. /etc/hosts stands in for the DNS, and HAProxy is real."""

import os
import pathlib
import re
import subprocess

from tests.deploy.site import test_setup_libraries
from tests.deploy.site.hosts import script
from tests.deploy.site.lqshell import PATIENCE_S, isolated, run
from tests.deploy.site.shown_output import normalize
from tests.deploy.site.test_setup import HOSTS, SETUP, SetupCase
from tests.support import lqmanual, lqprograms
from tests.support.lqmanual import ROOT, covers

PAGE = "docs/dns-name.md"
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

    @covers(PAGE, "Add the name", "Put HAProxy in front of the nodes", "Move the whole cluster", "Change the name", "Remove the name")
    @isolated
    def test_the_page(self):
        self.create()
        self.add_the_name()
        self.add_the_balancer()
        both_names, *rest_of_change = lqmanual.section(PAGE, "Change the name").blocks
        self.follow(both_names)
        self.reload()
        self.resolve({NAME: HOSTS, NEW_NAME: [BALANCER]})
        self.move()
        self.drop(NAME, *rest_of_change)
        self.shell.type(f"""sed -i '/^endpoints/c{lqmanual.span(PAGE, "Remove the name", "endpoints")}' reports/loquet.conf""")
        self.drop(NEW_NAME, *lqmanual.section(PAGE, "Remove the name").blocks)

    def create(self):
        self.prepare()
        for host in (*NEW_HOSTS[:2], BALANCER):
            run("ip", "address", "add", host + "/24", "dev", "eth0")
        self.resolve({NAME: HOSTS})
        run("mount", "--bind", "names", "/etc/hosts")
        test_setup_libraries.build(self.shell, {
            name: re.sub(r"(?m)^(\s*).*with token.*", lambda line: f"{line[0]}\n{line[1]}{PAUSES[name]}",
                         re.sub("[\"']orders[\"']", f'"{name}"', block.text))
            for name, block in test_setup_libraries.EXAMPLES.items()})
        self.shell.type(SETUP + " --client 'reports=*' --ssh root")
        for host in HOSTS:
            self.start(host)
        self.shell.type("loquet cluster init --wait 60")
        self.shell.until("loquet status")
        self.shell.filled |= {"/etc/reports/loquet": "reports", "/etc/haproxy/": ""}
        self.hand_out()

    def resolve(self, records):
        lines = (f"{address} {name}\n" for name, addresses in {"localhost": ["127.0.0.1"], **records}.items() for address in addresses)
        pathlib.Path("names").write_text("".join(lines))

    def hand_out(self):
        self.shell.type("cp -r loquet-cluster/certificates/reports .")

    def follow(self, block):
        """Runs a block's commands, and compares each one's output with the page."""
        for command, shown in zip(block.commands, re.split(r"(?m)^\$ .*\n", block.text)[1:], strict=True):
            said = re.sub(r"(?m) +$", "", self.shell.type(command))
            if command.startswith("getent"):  # The order of the addresses decides which line has the name.
                self.assertEqual(sorted(said.split()), sorted(shown.split()))
            else:
                self.assertRegex(normalize(said), "(?s)" + ".*".join(map(re.escape, normalize(shown).split("...\n"))), command)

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
        records, setup, check, check_on_client = lqmanual.section(PAGE, "Add the name").blocks
        self.assertRefused(NAME)
        self.follow(records)
        self.follow(setup)
        self.reload()
        self.follow(check)
        self.hand_out()
        self.follow(check_on_client)
        self.check_clients()

    def configure_balancer(self, hosts):
        # The nodes share this machine, so the balancer cannot have port 7311 on every address.
        site = (ROOT / "deploy/proxies/haproxy-tcp.cfg").read_text().replace("bind :", f"bind {BALANCER}:")
        for old, new in zip(HOSTS, hosts, strict=True):
            site = site.replace(old + ":", new + ":")
        pathlib.Path("haproxy.cfg").write_text("global\n    maxconn 200\n    nbthread 1\n" + site)

    def add_the_balancer(self):
        load, check = lqmanual.section(PAGE, "Put HAProxy in front of the nodes").blocks
        script("bin/systemctl", "exec haproxy -D -f haproxy.cfg -p haproxy.pid -sf $(cat haproxy.pid 2>/dev/null)")
        self.configure_balancer(HOSTS)
        self.shell.type(*load.commands)
        self.resolve({NAME: [BALANCER]})
        self.follow(check)
        self.check_clients()

    def launch(self, command, endpoints=NAME, **files):
        return subprocess.Popen(["bash", "-c", self.as_client(command, endpoints)], env=self.shell.variables(), **files)

    def outlast_a_lease(self, keys):
        """Fails if a rival gets one of the keys."""
        rivals = {key: subprocess.Popen(["loquet", "acquire", "--lease=30", "--wait", str(LEASE_S + 5), key]) for key in keys}
        self.assertEqual({key: rival.wait(PATIENCE_S) for key, rival in rivals.items()}, dict.fromkeys(keys, 75))

    def move(self):
        """One job goes through the balancer, and the other clients through a name that has the nodes' addresses."""
        add, records, remove, forget, check = lqmanual.section(PAGE, "Move the whole cluster").blocks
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
        self.configure_balancer(NEW_HOSTS)
        self.shell.type(lqmanual.span(PAGE, "Move the whole cluster", "systemctl reload"))
        self.outlast_a_lease(holders)
        self.follow(records)
        self.follow(remove)
        self.follow(forget)
        for host in HOSTS:
            self.stop(host)
        self.reload()
        n_turns = pathlib.Path("turns").read_text().count("\n")
        self.outlast_a_lease(holders)
        self.follow(check)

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

    def drop(self, name, setup, check):
        self.follow(setup)
        self.reload()
        self.follow(check)
        self.assertRefused(name)
