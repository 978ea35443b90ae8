"""Simulates a reader's machine: private namespaces for each test, and a shell that runs the documented commands."""

import collections
import contextlib
import functools
import os
import select
import shlex
import socket
import subprocess
import tempfile
import unittest

from tests.deploy.site.shown_output import assert_transcript
from tests.support import lqmanual, lqnamespaces, lqprocess
from tests.support.lqprograms import path_of
from tests.support.lqwait import wait_until

PATIENCE_S = 120
INSIDE = "LQ_ISOLATED_FOLDER"
LOQUETD = path_of("LOQUETD")
LOQUET = path_of("LOQUET")

typed = collections.Counter()
run = functools.partial(lqprocess.run, stderr=subprocess.STDOUT)


def until(what, look):
    return wait_until(what, look, PATIENCE_S, 0.1)


class Case(unittest.TestCase):
    spread = True
    seconds = 600


def run_inside(case):
    with tempfile.TemporaryDirectory() as folder:
        environment = {name: value for name, value in os.environ.items() if name.startswith(("LQ_", "CCACHE_"))}
        environment |= {INSIDE: folder, "HOME": folder, "LANG": "C.UTF-8", "LOQUETD": LOQUETD, "LOQUET": LOQUET}
        lqnamespaces.rerun(case, {**environment, "PATH": f"{folder}/bin:{os.environ['PATH']}"})


def prepare_sandbox(folder):
    run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)
    os.chdir(folder)
    if os.path.isdir("/etc/loquet"):  # this machine's own settings
        run("mount", "-t", "tmpfs", "tmpfs", "/etc/loquet")
    os.mkdir("bin")
    os.symlink(LOQUETD, "bin/loquetd")
    os.symlink(LOQUET, "bin/loquet")
    os.symlink(lqmanual.ROOT / "deploy", "deploy")


def isolated(test):
    """Runs a test in an isolated network and a private directory. Its processes, mounts and files are removed when it ends."""

    @functools.wraps(test)
    def outside(case):
        if INSIDE not in os.environ:
            return run_inside(case)
        prepare_sandbox(os.environ[INSIDE])
        test(case)
        wanted = collections.Counter(command for place in getattr(outside, "covers", ()) for command in lqmanual.commands_under(*place))
        case.assertFalse(list(wanted - typed), "the page has commands that this test did not run")

    return outside


@contextlib.contextmanager
def own_cluster_configured(shell):
    """Gives the reader a file and variables for a secure cluster of their own. Fails if anything connects to that cluster."""
    with socket.create_server(("127.0.0.1", 0)) as cluster:
        address = "%s:%d" % cluster.getsockname()
        settings = f'endpoints = "{address}"; admin = "{address}"; ca = "ca.pem"; json = true;'
        shell.type(f"mkdir -p ~/.config/loquet && echo '{settings}' >~/.config/loquet/loquet.conf")
        shell.type(f"export LOQUET_{{ENDPOINTS,ADMIN}}={address} LOQUET_NAME=reader LOQUET_TLS=1 LOQUET_TLS_{{CA,CERT,KEY}}=own.pem")
        yield
        assert not select.select([cluster], [], [], 0)[0], "a command has connected to the reader's own cluster"
        shell.type("rm ~/.config/loquet/loquet.conf; unset LOQUET_{ENDPOINTS,ADMIN,NAME,TLS} LOQUET_TLS_{CA,CERT,KEY}")


class Shell:
    """A bash session that keeps its variables between commands.

    `self.filled` maps example values in the documented commands to the real values that are typed instead.
    """

    def __init__(self, page=None):
        self.page, self.filled = page, {}
        self.bash = subprocess.Popen(["bash", "-o", "pipefail"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)

    def attempt(self, command, seconds=PATIENCE_S):
        """Runs a command and returns (exit status, output)."""
        typed[command] += 1
        for example, value in self.filled.items():
            command = command.replace(example, value)
        with tempfile.NamedTemporaryFile("r", errors="replace") as output:
            self.bash.stdin.write(f"eval {shlex.quote(command)} </dev/null >>{output.name} 2>&1; echo $?\n")
            assert select.select([self.bash.stdout], [], [], seconds)[0], f"{command}: does not end\n{output.read()}"
            return int(self.bash.stdout.readline()), output.read()

    def type(self, command, status=0, seconds=PATIENCE_S):
        ended, said = self.attempt(command, seconds)
        assert ended == status, f"{command}: status {ended}\n{said}"
        return said

    def until(self, command):
        until(command, lambda: self.attempt(command)[0] == 0)

    def block(self, heading, beginning=""):
        return "".join(map(self.type, lqmanual.block(self.page, heading, beginning).commands))

    def section(self, heading):
        return "".join(map(self.type, lqmanual.commands_under(self.page, heading)))

    def transcript(self, heading, beginning=""):
        """Like block(), but also compares the output with what the block shows."""
        assert_transcript(lqmanual.block(self.page, heading, beginning), self.block(heading, beginning))

    def variables(self):
        return dict(pair.split("=", 1) for pair in self.type("env -0").split("\0") if pair)

    def agree(self, command):
        """Runs a command on a terminal and answers yes to its confirmation prompt."""
        typed[command] += 1
        keyboard, terminal = os.openpty()
        process = subprocess.Popen(["setsid", "-c", "bash", "-c", command], stdin=terminal, stdout=terminal, stderr=terminal,
                                   env=self.variables())  # fmt: skip
        os.close(terminal)
        said = b""
        with contextlib.suppress(OSError):
            while more := os.read(keyboard, 4096):
                said += more
                if said.endswith(b"[y/N] "):
                    os.write(keyboard, b"y\n")
        assert process.wait() == 0 and b"[y/N]" in said, f"{command}: {said}"
        return said.decode()
