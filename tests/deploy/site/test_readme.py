"""Runs the commands in the README, and those that build a program against the installed library."""

import os
import pathlib
import re
import shutil
import socket
import sys

from tests.deploy.site.lqshell import Case, Shell, isolated, own_cluster_configured, run
from tests.support import lqmanual
from tests.support.lqmanual import ROOT, covers
from tests.support.lqprograms import BUILD

PAGE = "README.md"
BUILDING = "docs/install/packages.md"
LIBRARY = "docs/programs/c.md"
ENDPOINTS = "10.0.0.1,10.0.0.2,10.0.0.3"
JOB = """#include <loquet.h>
#include <stdio.h>
static void work(uint64_t token) { puts(token > 0 ? "worked" : "no token"); fflush(stdout); getchar(); }
static void stop_working(struct loquet_ticket *ticket, enum loquet_loss loss, void *context) {}
int main(void) { \n%s }
"""
# Starts the Python example, and ends once that waits for the lock. Outside the job's session, the example does not delay the release.
MAKE_REPORT = f"""#!/bin/sh
setsid {sys.executable} -B report.py >second 2>&1 &
until loquet who --json report | jq -e '.waiters == 1' >/dev/null; do sleep 0.1; done
echo "$LOQUET_TOKEN" >first
"""


def mount_overlay(folder):
    """Mounts an overlay on `folder`, so that later writes to it are visible only to this test."""
    upper, work = (pathlib.Path(f"{part}-{folder.name}").resolve() for part in ("upper", "work"))
    upper.mkdir()
    work.mkdir()
    run("mount", "-t", "overlay", "-o", f"lowerdir={folder},upperdir={upper},workdir={work},userxattr", "overlay", folder)


def empty_usr_local():
    """Hides everything in /usr/local except llhttp, which install-deps.sh unpacks there on Debian 12."""
    needed = [path for path in ("share/llhttp", "share/include/llhttp") if pathlib.Path("/usr/local", path).exists()]
    for path in needed:
        shutil.copytree(f"/usr/local/{path}", f"kept/{path}")
    run("mount", "-t", "tmpfs", "tmpfs", "/usr/local")
    for path in needed:
        shutil.copytree(f"kept/{path}", f"/usr/local/{path}")


def at_the_top_of_the_source(page):
    """Returns a shell at the root of the source tree, without Loquet in its PATH. The existing build is reused but
    not modified."""
    shutil.rmtree("bin")
    mount_overlay(ROOT)
    if not BUILD.is_relative_to(ROOT):
        mount_overlay(BUILD)
    shell = Shell(page)
    shell.type(f"cd '{ROOT}' && rm -rf build/cluster && unset LOQUET LOQUETD")
    return shell


def assert_shown(case, shown, said):
    """In `shown`, a line "..." stands for any lines."""
    pattern = r"(.*\n)*".join(map(re.escape, (shown.rstrip("\n") + "\n").split("...\n")))
    case.assertRegex(said, rf"\A{pattern}\Z")


class Readme(Case):
    @covers(PAGE, "Loquet")
    @isolated
    def test_the_command_and_the_program_take_turns(self):
        pathlib.Path("report.py").write_text(lqmanual.block(PAGE, "Loquet", "import").text)
        pathlib.Path("make-report").write_text(MAKE_REPORT)
        shell = Shell(PAGE)
        shell.type(f"chmod +x make-report; export PYTHONPATH='{ROOT}/client/python/src'; loquetd --log-level warn &")
        shell.until("loquet ping")
        shell.block("Loquet", "loquet run")
        shell.until("grep -q '[0-9]$' second")
        first, second = shell.type("cat first second").splitlines()
        self.assertGreater(int(second.removeprefix("writing the report with token ")), int(first))

    @covers(PAGE, "Quick start")
    @covers(BUILDING, "Build from source")
    @covers(LIBRARY, "Compiling and linking")
    @isolated
    def test_from_the_source_to_a_cluster_and_a_program(self):
        shell = at_the_top_of_the_source(PAGE)
        empty_usr_local()
        run("mount", "-t", "tmpfs", "tmpfs", "/var/cache")
        # Adapt the commands: the test already runs as root, must not start the test suite again, and must not change
        # the host's linker cache.
        shell.filled = {"sudo ldconfig": "ldconfig -X -C ~/cache && mount --bind ~/cache /etc/ld.so.cache", "sudo ": ""}
        shell.filled["./tests/run.sh"] = "./tests/run.sh --list"
        with own_cluster_configured(shell):
            self.take_the_tour(shell)
        for command in lqmanual.commands_under(BUILDING, "Build from source"):
            shell.type(command, seconds=500)
        shell.type("loquetd &")
        shell.until("loquet ping")
        self.build_a_program()

    def take_the_tour(self, shell):
        said = "".join(shell.type(command, seconds=500) for command in lqmanual.commands_under(PAGE, "Quick start"))
        self.assertRegex(said, r"(?s)http://127\.0\.0\.1:\d+/.*\$ loquet locks\n.*web-1.*\$ loquet who .*\n.*web-2"
                               r".*Running the backup with token")
        assert_shown(self, "...\n" + lqmanual.block(PAGE, "Quick start", "Now kill").text, said)
        self.assertLess(said.partition("Start a three-node")[2].partition("paste this")[0].count("\n"), 60)
        start, stop = re.search(r"paste this:\n\n(.*?)\n\n.*?\n\n(.*?)\n\n", said, re.S).groups()
        with socket.create_server(("127.0.0.1", 7311)):
            self.assertRegex(shell.type(f"(cd /; PATH=/usr/bin\n{start})", 1), r"\Acluster: port 7311 is in use.*\n\Z")
        self.assertIn("one at a time\n", shell.type(f"(set -e; cd /; PATH=/usr/bin\n{start}\n{stop}\ntest -z $LOQUET_CONFIG)"))

    @covers(BUILDING, "Install without root")
    @isolated
    def test_install_in_the_home_directory(self):
        shell = at_the_top_of_the_source(BUILDING)
        for command in lqmanual.commands_under(BUILDING, "Install without root"):
            shell.type(command, seconds=500)
        shell.type("cd && loquet-setup 127.0.0.{1,2,3} && loquet-install-node --prefix node loquet-cluster/bundles/127.0.0.1.tar")
        shell.type("loquetd --config node/etc/loquet/loquetd.conf --check-config")

    def build_a_program(self):
        shell = Shell(LIBRARY)
        pathlib.Path("job.c").write_text(JOB % lqmanual.block(LIBRARY, "Take a lock").text.replace(ENDPOINTS, "127.0.0.1"))
        for command in lqmanual.commands_under(LIBRARY, "Compiling and linking"):
            if command.startswith("find_package"):
                lines = ["cmake_minimum_required(VERSION 3.25)", "project(job C)", "add_executable(job job.c)", *command.split("  ")]
                pathlib.Path("CMakeLists.txt").write_text("\n".join(lines))
                shell.filled[command] = "cmake -B made && cmake --build made && mv made/job a.out"
            shell.type(command)
            self.assertEqual(shell.type("./a.out"), "worked\n")
            os.rename("a.out", "job")
        self.cancel_the_program(shell)

    def cancel_the_program(self, shell):
        """It works until its input ends. It has no signal handler, so a canceled holder leaves its lock to expire."""
        shell.type("mkfifo input; ./job <>input >first & holder=$!")
        shell.until("test -s first")
        shell.type("./job >second &")
        shell.until("loquet who --json orders | jq -e '.waiters == 1'")
        shell.type("kill $!; wait $!", 143)
        shell.until("loquet who --json orders | jq -e '.waiters == 0'")
        shell.type("kill $holder; wait $holder", 143)
        shell.type("test ! -s second && loquet acquire --lease 30 -n orders", 75)
