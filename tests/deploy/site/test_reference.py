"""Runs the commands in the CLI, admin API and protocol documentation."""

import itertools
import json
import pathlib
import re

from tests.deploy.site.hosts import Machines, script
from tests.deploy.site.lqshell import Case, Shell, isolated
from tests.deploy.site.shown_output import assert_transcript
from tests.support import lqmanual
from tests.support.lqmanual import covers

PAGE = "docs/jobs/run.md"
COMMANDS, ADMIN_API = "docs/reference/commands.md", "docs/reference/admin-api.md"
ELECTIONS = "docs/programs/libraries.md"
INSPECTING = "docs/operate/troubleshooting.md"
TOKEN = "1798150000000042"
# In the order in which the test runs them.
NAMES = """run runs forget acquire renew release fence check leader watch who locks show why top force-release reserve unreserve
           ping status cluster member transfer snapshot token revoke unrevoke revocations bench version""".split()
LOCK_TABLE = "KEY HELD FOR LEASE LEFT WAITERS HOLDER"
GRANT_TABLE = "TOKEN HELD FOR LEASE LEFT RENEWED NODE"


def single_server(page):
    shell = Shell(page)
    shell.type("loquetd &")
    shell.until("loquet ping")
    return shell


def heads(text):
    return {" ".join(line.split()) for line in text.splitlines() if re.fullmatch(r"[A-Z ]{9,}", line)}


def synopsis_of(command):
    return lqmanual.block(COMMANDS, f"loquet {command}", f"loquet {command} [OPTION]").text.strip()


def actions_of(command):
    """Returns a synopsis for each action that the reference lists."""
    after = lqmanual.section(COMMANDS, f"loquet {command}").paragraphs
    actions = itertools.takewhile(lambda text: text.startswith("- "), after[after.index("**Actions**") + 1 :])
    return [f"loquet {command} {lqmanual.spans_in(action)[0]}" for action in actions]


class CommandLine(Case):
    def begin(self):
        self.machines, self.shell = Machines(), Shell(PAGE)
        self.shell.type("export LOQUET_ENDPOINTS=10.0.0.1,10.0.0.2,10.0.0.3 LOQUET_ADMIN=10.0.0.1,10.0.0.2,10.0.0.3")

    def synopsis(self, line, status=0, **values):
        """Runs a synopsis line of the reference with all optional arguments."""
        command = re.sub(r"\[[A-Z]+\]\.\.\.|[][]", "", line)
        command = re.sub(r"\b[A-Z]+\b", lambda word: str(values[word[0]]), command)
        name = command.split()[1]
        options = {"top": "--count 1", "force-release": "--yes", "reserve": "--reason why --pool worker --item worker",
                   "unreserve": "--item worker", "fence": "--state state", "bench": "--seconds 1 --connections 2",
                   "acquire": "--lease 30"}
        command = command.replace(f"loquet {name}", f"loquet {name} {options.get(name, '')}")
        return self.shell.type(command + (" | head -n 1 || [ $? = 74 ]" if name == "watch" else ""), status)

    @isolated
    def test_every_command(self):
        self.begin()
        sections = [match[1] for each in lqmanual.all_sections(COMMANDS) if (match := re.fullmatch(r"loquet (?!help)(\S+)", each.heading))]
        self.assertCountEqual([*NAMES, "completion"], sections)
        values = dict(COMMAND="true", PREFIX="key", NAME="worker", SUBJECT="worker", NODE=2)
        for name in NAMES:
            line = actions_of(name)[0] if name in ("member", "cluster", "snapshot") else synopsis_of(name)
            if name not in ("acquire", "run", "forget"):
                values["TOKEN"] = int(self.shell.type(f"loquet acquire --wait 60 --lease 10m key-{name}"))
            status = 78 if name in ("cluster", "revoke", "unrevoke") else 0  # the cluster exists already, and has no CA
            self.synopsis(line, status, KEY=f"key-{name}", FILE="file", **values)

    @isolated
    def test_member(self):
        self.begin()
        rejoin = "loquet member replace OLD"
        for line in (line for line in actions_of("member") if line != rejoin):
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

    @isolated
    def test_cluster(self):
        self.begin()
        for node in (1, 2, 3):
            self.machines.kill(node)
        self.shell.type("rm -r node?/data")
        for node in (1, 2, 3):
            self.machines.start(node, node)
        for line in actions_of("cluster"):
            options = {"init": " --quarantine 10m", "end-quarantine": " --force"}
            self.assertIn("done", self.synopsis(line + options.get(line.split()[2], "")))
        self.machines.wait(1, 2, 3)

    @isolated
    def test_inspecting_locks(self):
        self.begin()
        shell = self.shell
        token = shell.type("loquet acquire --wait 60 --lease 3 nightly").strip()
        shell.type("loquet acquire --name 'web-3/4711 deploy' --wait 60 --lease 10m nightly")
        shell.type("loquet acquire --lease 30 --name db-1 --wait 10m nightly &")
        shell.until("loquet show nightly | grep db-1")
        self.assertIn("'nightly' is held by web-3/4711 deploy", shell.type("loquet acquire --lease 30 nightly", status=75))
        for command, tables in {
            "who nightly": {"HOLDER ADDRESS HELD FOR LEASE LEFT"},
            "locks --rows 2": {LOCK_TABLE},
            "show nightly": {GRANT_TABLE, "POSITION WAITER WAITED GIVES UP IN FIRST LEASE WANTS IT NODE", "AGO EVENT TOKEN CLIENT"},
            "status": {"ADMIN NODE NAME ROLE TERM LEADER READY COMMIT APPLIED MEMBERS KEYS WAITERS CONNECTIONS", "LIMIT USED MAX FULL"},
        }.items():
            self.assertLessEqual(tables, heads(shell.type(f"loquet {command}")))
        self.assertIn("expired", shell.type(f"loquet why nightly {token}"))
        self.assertIn(GRANT_TABLE, heads(shell.agree("loquet force-release nightly --reason 'web-3 hangs'")))
        shell.type("wait $!")

    @covers(INSPECTING, "See who holds a lock", "A lock is stuck")
    @isolated
    def test_a_stuck_key(self):
        self.begin()
        shell, self.shell.page = self.shell, INSPECTING
        shell.type("loquet member transfer 1; loquet run --name web-3 --wait 60 nightly -- sleep 600 & holder=$!")
        shell.until("loquet who nightly")
        shell.type("loquet acquire --lease 30 --name web-1 --wait 10m nightly &")
        shell.until("loquet show nightly >shown && grep web-1 shown && grep 'web-3.* ago' shown")  # the first renewal
        shell.transcript("See who holds a lock", "$ loquet locks")
        shell.transcript("See who holds a lock", "$ loquet show")
        release = lqmanual.block(INSPECTING, "A lock is stuck", "$ loquet force-release")
        assert_transcript(release, shell.agree(*release.commands))
        shell.type("wait $! && wait $holder", status=76)
        shell.transcript("A lock is stuck", "$ loquet who")

    @covers(INSPECTING, "A scheduled job did not run")
    @isolated
    def test_runs(self):
        shell = single_server(INSPECTING)
        shell.type("loquet run --once-per 1d --at 02:00 nightly -- sh -c 'exit 3'", status=3)
        block = lqmanual.block(INSPECTING, "A scheduled job did not run", "$ loquet runs")
        said = shell.type(*block.commands)
        self.assertEqual(said.splitlines()[0].split(), block.text.splitlines()[1].split())
        self.assertRegex(said, r"(?m)^nightly +failed( +\d{4}-\d\d-\d\d 0[23]:00( UTC[-+]\d{4})?){2} +- +\S+$")

    @isolated
    def test_bulk_release(self):
        self.begin()
        self.shell.type("loquet acquire --wait 60 --lease 10m import/1")
        said = self.shell.agree("loquet force-release --prefix import/ --reason 'the importer leaks locks'")
        self.assertIn("released 1 grant under", said)
        self.assertLessEqual({"GRANTS IDENTITY", LOCK_TABLE}, heads(said))

    @isolated
    def test_reserve(self):
        shell = single_server(COMMANDS)
        shell.type("loquet acquire --lease 10m --pool gpu0,gpu1 --count 2 gpus")
        self.assertIn("still holds", shell.block("loquet reserve", "loquet reserve --item"))
        self.assertIn("item 'gpu1' is reserved by", shell.type("loquet run --pool gpu0,gpu1 --count 2 gpus -- ./train", status=75))

    @isolated
    def test_configuration_file(self):
        Machines()
        endpoints = lqmanual.block(PAGE, "Connect to your servers", "endpoints").text.splitlines()[0]  # the rest is for certificates
        pathlib.Path("loquet.conf").write_text(f'{endpoints}\nadmin = "10.0.0.1,10.0.0.2,10.0.0.3";\njson = true;\n')
        self.assertIn("token", json.loads(Shell().type("loquet acquire --config loquet.conf --lease 30 --wait 10m key")))
        Shell().until("loquet status --config loquet.conf")

    @isolated
    def test_several_keys(self):
        shell = single_server(PAGE)
        script("transfer", 'test "$LOQUET_TOKEN_1" -gt "$LOQUET_TOKEN_2" && echo sorted')
        self.assertEqual(shell.type("loquet run --wait 1m account/7 --also account/3 -- ./transfer"), "sorted\n")

    @covers(ELECTIONS, "Observe the leader")
    @isolated
    def test_election(self):
        shell = single_server(ELECTIONS)
        shell.type("loquet run --wait forever --name web-3 --value web-3:8080 scheduler -- sleep 60 &")
        shell.until("loquet leader scheduler")
        self.assertEqual(shell.type("loquet leader scheduler"), "web-3:8080\n")
        (watch,) = lqmanual.commands_under(ELECTIONS, "Observe the leader")
        shell.filled = {watch: watch + " | head -n 1 || [ $? = 74 ]"}
        said = shell.type(watch)
        self.assertEqual(f"$ {watch}\n" + said.replace("127.0.0.1", "10.0.0.3"), lqmanual.block(ELECTIONS, "Observe the leader").text)
        shell.type("kill $!")

    @isolated
    def test_bench(self):
        shell = single_server(COMMANDS)
        shell.filled["--seconds 10"] = "--seconds 1"
        self.assertIn("\n0 errors", shell.block("loquet bench", "loquet bench --seconds"))


class WithoutAClient(Case):
    @covers(ADMIN_API, "Admin API reference")
    @isolated
    def test_http(self):
        shell = single_server(ADMIN_API)
        self.assertIn(shell.type("loquet acquire --lease 10m nightly-report").strip(), shell.section("Admin API reference"))

    @covers("docs/internals/protocol.md", "Frames")
    @isolated
    def test_frames(self):
        shell = single_server("docs/internals/protocol.md")
        for answer in b"AT":
            self.assertRegex(shell.section("Frames"), f"^00000000: {answer:x}")
