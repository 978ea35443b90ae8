"""Runs the commands in the CLI, HTTP API and protocol documentation."""

import json
import pathlib
import re

from tests.deploy.site import doc_blocks
from tests.deploy.site.doc_blocks import covers
from tests.deploy.site.hosts import Machines, script
from tests.deploy.site.lqshell import Case, Shell, isolated, typed

PAGE = "docs/command-line.md"
ELECTIONS = "docs/elections.md"
TOKEN = "1798150000000042"


def single_server(page):
    shell = Shell(page)
    shell.type("loquetd &")
    shell.until("loquet ping")
    return shell


def heads(text):
    return {tuple(line.split()) for line in text.splitlines() if re.fullmatch(r"[A-Z ]{9,}", line)}


class CommandLine(Case):
    def begin(self):
        self.machines, self.shell = Machines(), Shell(PAGE)
        self.shell.type("export LOQUET_ENDPOINTS=10.0.0.1,10.0.0.2,10.0.0.3 LOQUET_ADMIN=10.0.0.1,10.0.0.2,10.0.0.3")

    def example(self, beginning, said=None):
        """Runs an example and checks that its output has the table columns shown in the documentation."""
        said = said or self.shell.block(beginning)
        self.assertLessEqual(heads(doc_blocks.block(PAGE, beginning).text), heads(said), said)
        return said

    def synopsis(self, line, status=0, **values):
        """Runs a synopsis line with all optional arguments, choosing the first of any alternatives."""
        typed[line] += 1
        command = re.sub(r"  .*|\[[A-Z]+\.\.\.\]|\|\S*|\.\.\.|[][]", "", line)
        command = re.sub(r"\b[A-Z]+\b", lambda word: str(values[word[0]]), command)
        more = {"top": " --count 1", "force-release": " --yes", "reserve": " --pool worker",
                "watch": " | head -n 1 || [ $? = 74 ]"}
        return self.shell.type(command + more.get(command.split()[1], ""), status)

    @covers(PAGE, "Command line")
    @isolated
    def test_synopsis(self):
        self.begin()
        values = dict(TIME="10m", COMMAND="true", PREFIX="key", NAME="worker", SUBJECT="worker", NODE=2, S=1, N=2, DIR="folder",
                      TEXT="why")
        for number, line in enumerate(doc_blocks.commands_under(PAGE, "Command line")):
            if line.split()[1] not in ("acquire", "run"):
                values["TOKEN"] = int(self.shell.type(f"loquet acquire --wait 60 --lease 10m key{number}"))
            status = 78 if line.startswith(("loquet cluster init", "loquet revoke")) else 0  # the cluster exists already, and has no CA
            self.synopsis(line, status, KEY=f"key{number}", FILE=f"file{number}", **values)

    @covers(PAGE, "loquet member")
    @isolated
    def test_member(self):
        self.begin()
        lines = doc_blocks.commands_under(PAGE, "loquet member")
        rejoin = next(line for line in lines if "empty disk" in line)
        for line in (line for line in lines if line != rejoin):
            verb = line.split()[2]
            node = 2 if verb in ("transfer", "update") else 4
            said = self.synopsis(line, NODE=node, OLD=3, NEW=5, ADDRESS=f"10.0.0.{5 if verb == 'replace' else node}:7312")
            if verb == "add":
                self.machines.start(4, 4, said)
                self.machines.start(5, 5, said.replace("= 4;", "= 5;").replace("10.0.0.4", "10.0.0.5"))
                self.shell.type("LOQUET_ADMIN+=,10.0.0.4,10.0.0.5")
        self.machines.wait(1, 2, 5)
        self.machines.kill(1)
        self.shell.type("rm -r node1/data; LOQUET_ADMIN=10.0.0.1,10.0.0.2,10.0.0.5")
        self.machines.start(1, 1)
        self.shell.until("curl -fs http://10.0.0.1:7313/livez")
        self.synopsis(rejoin, OLD=1)
        self.machines.wait(1, 2, 5)

    @covers(PAGE, "loquet cluster")
    @isolated
    def test_cluster(self):
        self.begin()
        for node in (1, 2, 3):
            self.machines.kill(node)
        self.shell.type("rm -r node?/data")
        for node in (1, 2, 3):
            self.machines.start(node, node)
        for line in doc_blocks.commands_under(PAGE, "loquet cluster"):
            self.assertIn("done", self.synopsis(line, TIME="10m"))
        self.machines.wait(1, 2, 3)

    @covers(PAGE, "Who holds a lock", "loquet locks", "loquet show", "loquet why", "loquet force-release", "loquet status")
    @isolated
    def test_inspecting_locks(self):
        self.begin()
        shell = self.shell
        shell.filled[TOKEN] = shell.type("loquet acquire --wait 60 --lease 3 nightly").strip()
        shell.type("loquet acquire --name 'web-3/4711 deploy' --wait 60 --lease 10m nightly")
        shell.type("loquet acquire --name db-1 --wait 10m nightly &")
        shell.until("loquet show nightly | grep db-1")
        acquire, who = doc_blocks.commands_under(PAGE, "Who holds a lock")
        self.assertIn("'nightly' is held by web-3/4711 deploy", shell.type(acquire, status=75))
        self.example("$ loquet acquire", shell.type(who))
        for name in ("locks", "show", "status"):
            self.example(f"$ loquet {name}")
        self.assertIn("expired", self.example("$ loquet why"))
        self.example("$ loquet force-release nightly", shell.agree(*doc_blocks.commands_under(PAGE, "loquet force-release")))
        shell.type("wait $!")

    @covers(PAGE, "Release many locks")
    @isolated
    def test_bulk_release(self):
        self.begin()
        self.shell.type("loquet acquire --wait 60 --lease 10m import/1")
        said = self.shell.agree(*doc_blocks.commands_under(PAGE, "Release many locks"))
        self.assertIn("released 1 grant under", self.example("$ loquet force-release --prefix", said))

    @covers(PAGE, "loquet reserve")
    @isolated
    def test_reserve(self):
        shell = single_server(PAGE)
        shell.type("loquet acquire --lease 10m --pool gpu0,gpu1 --count 2 gpus")
        reserve, run = doc_blocks.commands_under(PAGE, "loquet reserve")
        self.assertIn("still holds", shell.type(reserve))
        self.assertIn("item 'gpu1' is reserved by", shell.type(run, status=75))

    @isolated
    def test_configuration_file(self):
        Machines()
        pathlib.Path("loquet.conf").write_text(doc_blocks.block(PAGE, "endpoints =").text)
        self.assertIn("token", json.loads(Shell().type("loquet acquire --config loquet.conf key")))

    @covers(PAGE, "Several keys")
    @isolated
    def test_several_keys(self):
        shell = single_server(PAGE)
        script("transfer", 'test "$1" -gt "$2" && echo sorted')
        self.assertEqual(shell.section("Several keys"), "sorted\n")

    @covers(PAGE, "Leader election")
    @isolated
    def test_election(self):
        shell = single_server(PAGE)
        script("scheduler", "exec sleep 60")
        run, leader, watch = doc_blocks.commands_under(PAGE, "Leader election")
        shell.filled = {run: run + " &", watch: watch + " | head -n 1 || [ $? = 74 ]"}
        shell.type(run)
        shell.until(leader)
        self.assertEqual(shell.type(leader), "web-3:8080\n")
        said = shell.type(watch)
        self.assertIn(said.replace("127.0.0.1", "10.0.0.3"), doc_blocks.block(PAGE, "$ loquet leader").text)
        shell.type("kill $!")

    @covers(ELECTIONS, "Run candidates", "Observe the leader")
    @isolated
    def test_election_guide(self):
        shell = single_server(ELECTIONS)
        script("scheduler", "exec sleep 60")
        run, watch = doc_blocks.commands_under(ELECTIONS, "Run candidates", "Observe the leader")
        shell.filled = {run: run + " &", watch: watch + " | head -n 1 || [ $? = 74 ]"}
        shell.type(run)
        shell.until("loquet leader scheduler")
        said = shell.type(watch)
        self.assertEqual(f"$ {watch}\n" + said.replace("127.0.0.1", "10.0.0.3"), doc_blocks.block(ELECTIONS, "$ loquet watch").text)
        shell.type("kill $!")

    @covers(PAGE, "loquet bench")
    @isolated
    def test_bench(self):
        shell = single_server(PAGE)
        shell.filled["--seconds 10"] = "--seconds 1"
        self.assertIn("\n0 errors", shell.section("loquet bench"))


class WithoutAClient(Case):
    @covers("docs/locks-api.md", "Locks", "Forced release", "Reservations")
    @isolated
    def test_http(self):
        shell = single_server("docs/locks-api.md")
        self.assertIn(shell.type("loquet acquire --lease 10m nightly-report").strip(), shell.section("Locks"))
        shell.filled[TOKEN] = shell.type("loquet acquire --lease 10m nightly").strip()
        shell.section("Forced release")
        self.assertIn("web-3 hangs", shell.type("loquet why nightly"))
        shell.type("loquet acquire --pool gpu0,gpu1 gpus")
        shell.section("Reservations")
        self.assertIn("fan failed", shell.type("loquet who gpus"))

    @covers("docs/protocol.md", "Frames")
    @isolated
    def test_frames(self):
        shell = single_server("docs/protocol.md")
        for answer in b"AT":
            self.assertRegex(shell.section("Frames"), f"^00000000: {answer:x}")
