"""On an old kernel or in a sandbox, loquet either works or refuses before it starts a command."""

import os
import subprocess
import unittest

from tests.clients.cli.clicase import KILL, CliCase, boottime, children
from tests.clients.cli.test_slew import IS_SANITIZED
from tests.support import lqnamespaces
from tests.support.lqsandbox import ERRORS, OPTIONAL, without

PDEATHSIG, NAME, SUBREAPER = "prctl:0=1", "prctl:0=15", "prctl:0=36"
HIDEPID = "mount -t proc -o hidepid=%d,gid=65534 proc /proc"


def after(mounts):
    """The words to put before a command, for mounts of its own and no right to see through hidepid."""
    return ["unshare", "--mount", "sh", "-ec", mounts + '; exec setpriv --bounding-set=-sys_ptrace "$@"', "-"]


class SandboxCase(CliCase):
    def assertStopsAll(self, prefix, *words):
        """Two of the command's three processes are in sessions of their own."""
        for victim in ("server", "keeper"):
            for pid in self.beats():
                os.unlink(f"{self.folder}/beat-{pid}")
            key = f"k{boottime()}"
            run = self.start("run", "--lease", 1, key, "--", *self.holder("away", "stubborn", *words, count=3), prefix=prefix)
            self.held_by(3)
            if victim == "server":
                self.server.freeze()
            else:
                os.kill(*children(run.pid), KILL)
            began = boottime()
            self.assertSays(run.end(), 76, "was lost")
            self.assertLess(max(self.beats().values()), began + 1.0)
            self.assertEqual([pid for pid in self.beats() if os.path.exists(f"/proc/{pid}")], [])
            self.server.thaw()

    def assertRefuses(self, prefix, *words):
        """The key is held, so an attempt to acquire it would end with another status."""
        key = f"k{boottime()}"
        self.take(key)
        self.assertSays(self.loquet("run", key, "true", prefix=prefix), os.EX_OSERR, *words)


class SystemCalls(SandboxCase):
    def test_all_optional_calls_are_denied(self):
        for error in ERRORS:
            self.assertStopsAll(without(f"{OPTIONAL},clone3,{PDEATHSIG},{NAME}", error))

    def test_a_pidfd_takes_no_signal(self):
        for error in ERRORS:
            self.assertStopsAll(without("pidfd_send_signal", error))

    def test_required_calls(self):
        for call in ("getrandom", "timerfd_create", "timerfd_settime", "signalfd4", SUBREAPER):
            for error in ERRORS:
                with self.subTest(call=call, error=error):
                    self.assertRefuses(without(call, error), call.split(":")[0], "sandbox")

    def test_other_commands(self):
        admin = self.server.admin_text()
        cases = (
            (OPTIONAL, ("fence", "--state", self.folder + "/state", 5, "true"), 0, ""),
            ("getrandom", ("status", "--admin", admin), 0, ""),
            ("getrandom", ("ping",), 71, "getrandom"),
            ("timerfd_create", ("watch", "k"), 71, "timerfd_create"),
            ("eventfd2", ("bench",), 71, "eventfd2"),
        )
        for calls, args, code, word in cases:
            for error in ERRORS:
                with self.subTest(args=args, error=error):
                    status, _, err = self.loquet(*args, prefix=without(calls, error))
                    self.assertEqual(status, code, err)
                    self.assertIn(word, err)


@unittest.skipIf(IS_SANITIZED, "sanitizers need /proc")
@lqnamespaces.inside
class Proc(SandboxCase):
    def test_unusable(self):
        cases = {
            "empty": after("mount -t tmpfs none /proc"),
            "of an inner namespace": after("unshare --pid --fork mount -t proc proc /proc"),
        }
        for name, prefix in cases.items():
            with self.subTest(name):
                self.assertRefuses(prefix, "/proc", "--on-lost warn")
                prefix = [*prefix, *without(OPTIONAL, "ENOSYS")]
                self.assertEqual(self.loquet("run", "--on-lost", "warn", "k", "echo", "ran", prefix=prefix), (0, "ran\n", ""))

    def test_of_the_outer_namespace(self):
        """The shell keeps the namespace alive, so that its end does not kill the processes."""
        prefix = ["unshare", "--pid", "--fork", "--kill-child", "sh", "-c", '"$@"; echo $?; exec cat', "-"]
        run = self.start("run", "--lease", 1, "k", "--", *self.holder("away", "stubborn", count=3), prefix=prefix, stdin=subprocess.PIPE)
        self.until(lambda: len(self.beats()) == 3, "all three work")
        self.server.freeze()
        began = boottime()
        self.assertEqual(run.stdout.readline(), "76\n")
        self.assertEqual(children(*children(run.pid)), [])
        self.assertLess(max(self.beats().values()), began + 1.0)

    def test_hidepid(self):
        if subprocess.run([*after(HIDEPID % 2), "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("only root can mount /proc with hidepid")
        for level in (1, 2):
            self.assertStopsAll(after(HIDEPID % level), "undumpable")
        self.assertRefuses(after(HIDEPID % 2 + "; mount -t tmpfs none /proc/$$/task"), "hidepid")
