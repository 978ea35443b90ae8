"""Follows the tutorial, and checks what it says and shows at each step."""

import pathlib
import re

from tests.deploy.site.lqshell import Case, Shell, isolated, own_cluster_configured
from tests.deploy.site.test_readme import at_the_top_of_the_source
from tests.support import lqmanual
from tests.support.lqmanual import covers
from tests.support.lqprograms import BUILD

PAGE = "docs/start/tutorial.md"
HELD, STALE = 75, 76
# What differs between runs.
VARIABLE = {
    "TOKEN": r"\d{16}",
    "TIME": r"(?<![\d.])\d+(\.\d)? (ms|s|min)\b",
    "FILE": r"/\S*\.fence",
    "LEADER": r"node \d leads in term \d+",
    " ": " +",
}


def normalize(output):
    for name, pattern in VARIABLE.items():
        output = re.sub(pattern, name, output)
    return output


class Tutorial(Case):
    @covers(PAGE, "Build Loquet", "Acquire a lock", "Wait for a lock", "Reject a stale write", "Use a semaphore")
    @covers(PAGE, "Keep locks across a crash", "Start a three-node cluster", "Survive a failover", "Clean up")
    @isolated
    def test_from_the_source_to_a_failover(self):
        shell = at_the_top_of_the_source(PAGE)
        self.outputs = [block.text for block in lqmanual.all_blocks(PAGE) if not block.has_commands]
        shell.filled = {"$PWD/build": f"'{BUILD}'", 'the lock" &': 'the lock" >~/bob &'}
        for command in lqmanual.commands_under(PAGE, "Build Loquet"):
            shell.type(command, seconds=500)
        with own_cluster_configured(shell):
            self.acquire(shell)
            self.wait_in_the_queue(shell)
            self.reject_a_stale_write(shell)
            self.use_a_semaphore(shell)
            self.crash_the_server(shell)
            self.fail_over(shell)
        self.assertNotIn("LOQUET_CONFIG", shell.variables())
        self.assertFalse(self.outputs, "the page shows output that this test did not compare")

    def assertShown(self, output):
        """Compares with the next output on the page, where "..." stands for any lines."""
        parts = normalize(self.outputs.pop(0)).split("...\n")
        self.assertRegex(normalize(output), r"\A" + r"(.*\n)*".join(map(re.escape, parts)) + r"\Z")

    def acquire(self, shell):
        shell.filled["loquetd --log"] = "sleep 1 && exec loquetd --log"  # When all is pasted, the client may start first.
        shell.block("Acquire a lock", "export")
        self.assertShown(shell.block("Acquire a lock", "token="))
        (second,) = lqmanual.block(PAGE, "Acquire a lock", "loquet acquire --name bob").commands
        self.assertShown(shell.type(second, status=HELD))

    def wait_in_the_queue(self, shell):
        shell.block("Wait for a lock", "loquet run")
        shell.until("loquet show report | grep bob")
        self.assertShown(shell.block("Wait for a lock", "loquet locks"))
        self.assertEqual(pathlib.Path("bob").read_text(), "")
        shell.block("Wait for a lock", "loquet release")
        self.assertEqual(pathlib.Path("bob").read_text(), "Bob has the lock\n")

    def reject_a_stale_write(self, shell):
        self.assertShown(shell.block("Reject a stale write", "alice="))
        (late,) = lqmanual.block(PAGE, "Reject a stale write", "loquet fence").commands
        self.assertShown(shell.type(late, STALE))

    def use_a_semaphore(self, shell):
        first, second, third = lqmanual.block(PAGE, "Use a semaphore", "loquet acquire --name worker-1").commands
        self.assertShown(shell.type(first) + shell.type(second) + shell.type(third, HELD))

    def crash_the_server(self, shell):
        commands = lqmanual.commands_under(PAGE, "Keep locks across a crash")
        said = [shell.type(command, 137 if "-KILL" in command else 0) for command in commands]
        self.assertShown("".join(said))
        self.assertEqual([*pathlib.Path().glob("loquet-tutorial*"), *pathlib.Path().glob(".local/state/loquet")], [])

    def fail_over(self, shell):
        self.assertShown(shell.section("Start a three-node cluster"))
        second = Shell(PAGE)
        second.filled = shell.filled
        second.type(lqmanual.commands_under(PAGE, "Build Loquet")[-1])
        self.assertIn("alice", second.type("loquet who --config /dev/null report"))
        shell.block("Survive a failover", "leader=")
        self.assertShown(shell.block("Survive a failover", "loquet who"))
        self.assertIn("3 of 3 answered", shell.block("Survive a failover", "./deploy/cluster.sh start"))
        shell.section("Clean up")
        shell.type("test ! -e build/cluster")
