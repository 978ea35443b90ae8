"""Follows the tutorial from start to end, and checks what it says about each step."""

import pathlib

from tests.deploy.site import doc_blocks
from tests.deploy.site.doc_blocks import covers
from tests.deploy.site.lqshell import Case, Shell, isolated, until
from tests.deploy.site.test_readme import at_the_top_of_the_source
from tests.support.lqprograms import BUILD

PAGE = "docs/tutorial.md"
HELD = 75


class Tutorial(Case):
    @covers(PAGE, "Build Loquet", "Acquire a lock", "Wait for a lock", "Use a semaphore")
    @covers(PAGE, "Keep locks across a crash", "Start a three-node cluster", "Survive a failover", "Clean up")
    @isolated
    def test_from_the_source_to_a_failover(self):
        shell = at_the_top_of_the_source(PAGE)
        shell.filled = {"$PWD/build": f"'{BUILD}'", 'the lock" &': 'the lock" >~/bob &'}
        for command in doc_blocks.commands_under(PAGE, "Build Loquet"):
            shell.type(command, seconds=500)
        self.acquire(shell)
        self.wait_in_the_queue(shell)
        self.use_a_semaphore(shell)
        self.crash_a_durable_server(shell)
        self.fail_over(shell)

    def acquire(self, shell):
        shell.filled["loquetd --log"] = "sleep 1 && exec loquetd --log"  # When all is pasted, the client may start first.
        shell.block("loquetd")
        self.assertRegex(shell.block("token="), r"(?s)^\d+\n.*alice")
        (second,) = doc_blocks.block(PAGE, "loquet acquire --name bob").commands
        self.assertIn("alice", shell.type(second, status=HELD))

    def wait_in_the_queue(self, shell):
        shell.block("loquet run")
        self.assertIn("alice", until("Bob to join the queue", lambda: "bob" in (shown := shell.block("loquet show")) and shown))
        self.assertEqual(pathlib.Path("bob").read_text(), "")
        shell.block("loquet release")
        self.assertEqual(pathlib.Path("bob").read_text(), "Bob has the lock\n")

    def use_a_semaphore(self, shell):
        for command, status in zip(doc_blocks.block(PAGE, "loquet acquire --name worker-1").commands, (0, 0, HELD), strict=True):
            shell.type(command, status)
        shell.block("kill")

    def crash_a_durable_server(self, shell):
        commands = doc_blocks.commands_under(PAGE, "Keep locks across a crash")
        said = [shell.type(command, 137 if "-KILL" in command else 0) for command in commands]
        self.assertIn("alice", said[-2])

    def fail_over(self, shell):
        self.assertIn("3 of 3 answered", shell.section("Start a three-node cluster"))
        second = Shell(PAGE)
        second.filled = shell.filled
        second.type(doc_blocks.commands_under(PAGE, "Build Loquet")[-1])
        self.assertIn("alice", second.type("loquet who report"))
        self.assertRegex(shell.section("Survive a failover"), r"(?s)alice.*3 of 3 answered")
        shell.section("Clean up")
        shell.type("test ! -e build/cluster")
