"""Keys that are pressed while a process of `loquet run` is delayed at an awkward point (tests/support/faults/pause_preload.c).

The results are those of flock: whether the script ran its next step, and its status.
"""

import os
import pathlib
import re
import signal
import time
import unittest

from tests.clients.cli.clicase import CliCase, children, name_of, stat_of
from tests.clients.cli.test_like_flock import TerminalSession
from tests.clients.cli.test_run_tty import CTRL_C, CTRL_Z, PROMPT
from tests.clients.cli.test_slew import IS_SANITIZED
from tests.support import lqprograms
from tests.support.lqprocess import state_of

ENDED, CONTINUED = (False, 130), (True, 0)


def scenario(method):
    return lambda self: self.observe("loquet", method, self)


def is_pending(pid, number):
    mask = re.search(r"ShdPnd:\s*(\w+)", pathlib.Path(f"/proc/{pid}/status").read_text())[1]
    return bool(int(mask, 16) >> (number - 1) & 1)


class Delays(TerminalSession):
    def start_run(self, words):
        self.start_script(f"LD_PRELOAD={lqprograms.find('LQ_PAUSE_LIB')} LQ_PAUSE_DIR=$PWD $LOCK {words}")

    def pause_at(self, *points):
        for point in points:
            (self.home / point).touch()

    def run_until(self, point, words):
        self.pause_at(point)
        self.start_run(words)
        self.until_paused()

    def until_paused(self, role="*"):
        self.until(lambda: any(self.home.glob("paused-" + role)), "the process is paused")

    def resume(self, role="*"):
        for path in self.home.glob("paused-" + role):
            path.unlink()

    def script_pid(self):
        return children(self.terminal.process.pid)[0]

    def frontend(self):
        return children(self.script_pid())[0]

    def press(self, key):
        """The terminal echoes a key after it has sent the signal, and thus perhaps after the shell's response."""
        self.terminal.type(key)
        before = self.terminal.expect(r"(?s)(.*?)\^" + chr(ord(key) + 64))[1]
        self.terminal.text = before + self.terminal.text

    def until_forwarded(self, frontend, number):
        self.until(lambda: not is_pending(frontend, number) and state_of(frontend) == "S", "the frontend has forwarded it")

    def until_over(self):
        self.until(lambda: not self.processes(), "all processes have exited")

    def assertShellHasTerminal(self):
        shell = self.terminal.process.pid
        self.assertEqual(stat_of(shell)[3], shell)

    def interrupt_at(self, point):
        self.run_until(point, "k true")
        self.press(CTRL_C)
        self.resume()
        self.assertEqual(self.finish(), ENDED)

    def continue_and_interrupt(self):
        self.terminal.type("fg\n")
        self.until_sleeps()
        self.until(lambda: "T" not in map(state_of, self.processes()), "all run")
        self.press(CTRL_C)
        self.assertEqual(self.finish(), ENDED)

    # The start

    @scenario
    def test_ctrl_z_before_the_command_exists(self):
        self.run_until("supervisor-setpgid", "k sleep 60")
        frontend = self.frontend()
        self.press(CTRL_Z)
        self.terminal.expect(r"Stopped.*\n" + PROMPT)
        self.until_forwarded(frontend, signal.SIGTSTP)
        self.resume()
        self.until(lambda: state_of(frontend) == "T", "the job is stopped")
        self.assertShellHasTerminal()
        self.continue_and_interrupt()

    @scenario
    def test_script_ends_before_the_command_has_the_terminal(self):
        self.run_until("command-setpgid", "k true")
        os.kill(self.script_pid(), signal.SIGKILL)
        self.terminal.expect(PROMPT)
        self.resume()
        self.until_over()
        self.assertShellHasTerminal()

    # While the command runs

    @scenario
    def test_late_witness(self):
        self.pause_at("witness-send")
        self.start_run("k sleep 60")
        self.until_sleeps()
        self.press(CTRL_C)
        self.until_paused()
        time.sleep(1.2)  # longer than the supervisor waits for a witness that a debugger has stopped
        self.resume()
        self.assertEqual(self.finish(), ENDED)

    @scenario
    def test_late_witness_of_a_locked_shell(self):
        self.pause_at("witness-send")
        self.start_run(f"k env PS1=inner: {self.shell} {' '.join(self.shell_options)} -i")
        self.terminal.expect("inner:")
        self.until(lambda: all(state_of(pid) == "S" for pid in self.processes()), "it reads")
        inner = os.tcgetpgrp(self.terminal.master)
        self.terminal.type(CTRL_C)
        self.terminal.expect("inner:")
        self.until_paused()
        self.terminal.type("exit 0\n")
        self.until(lambda: state_of(inner) is None, "the locked shell is reaped")
        self.resume()
        self.assertEqual(self.finish(), CONTINUED)

    @scenario
    def test_fg_before_the_stop_is_reported(self):
        self.start_run("k sleep 60 >log")
        self.until_sleeps()
        script, frontend = self.script_pid(), self.frontend()
        self.until(lambda: [name_of(pid) for pid in children(frontend)] == ["lq-keeper"], "the start is reported")
        self.pause_at("supervisor-send")
        self.press(CTRL_Z)
        self.terminal.expect(r"Stopped.*\n" + PROMPT)
        self.until_paused()
        self.terminal.type("fg\n")
        self.until(lambda: state_of(script) == "S", "the script is continued")
        self.until_forwarded(frontend, signal.SIGCONT)
        self.resume()
        self.until(lambda: "T" not in map(state_of, self.processes()), "all run")
        self.press(CTRL_C)
        self.assertEqual(self.finish(), ENDED)

    # The end

    @scenario
    def test_ctrl_c_during_the_release(self):
        for options in ("", "--leave-daemons"):
            self.start_run(f"{options} k sleep 60")
            self.until_sleeps()
            script, group = self.script_pid(), os.tcgetpgrp(self.terminal.master)
            self.server.freeze()
            os.kill(group, signal.SIGTERM)
            self.until(lambda script=script: os.tcgetpgrp(self.terminal.master) == script, "the script has the terminal")
            self.press(CTRL_C)
            self.server.thaw()
            self.assertEqual(self.finish(), ENDED)

    @scenario
    def test_ctrl_c_after_the_supervisor_has_exited(self):
        self.run_until("frontend-dup2", "k true")
        frontend = self.frontend()
        self.until(lambda: [state_of(pid) for pid in children(frontend)] == ["Z"], "the supervisor has exited")
        self.press(CTRL_C)
        self.resume()
        self.assertEqual(self.finish(), ENDED)

    @scenario
    def test_signal_that_the_supervisor_never_reads(self):
        self.start_run("k sleep 60")
        self.until_sleeps()
        frontend = self.frontend()
        self.until(lambda: [name_of(pid) for pid in children(frontend)] == ["lq-keeper"], "the start is reported")
        self.pause_at("supervisor-send")
        os.kill(os.tcgetpgrp(self.terminal.master), signal.SIGTERM)
        self.until_paused()
        self.until(lambda: state_of(frontend) == "S", "the frontend waits")
        self.pause_at("frontend-recv")
        self.press(CTRL_C)
        self.until_paused("frontend")
        self.resume("supervisor")
        self.until(lambda: [state_of(pid) for pid in children(frontend)] == ["Z"], "the supervisor has exited")
        self.resume()
        self.assertEqual(self.finish(), ENDED)

    @scenario
    def test_ctrl_c_after_the_report(self):
        self.interrupt_at("frontend-waitpid")

    @scenario
    def test_ctrl_c_at_the_exit(self):
        self.interrupt_at("frontend-exit")

    @scenario
    def test_script_ends_while_the_terminal_is_returned(self):
        self.pause_at("frontend-tcsetpgrp")
        self.run_until("witness-tcsetpgrp", "k true")
        os.kill(self.script_pid(), signal.SIGKILL)
        self.terminal.expect(PROMPT)
        self.resume()
        self.until_over()
        self.assertShellHasTerminal()


@unittest.skipIf(IS_SANITIZED, "sanitizers want to be loaded first")
class Bash(Delays, CliCase):
    shell, shell_options = "bash", ("--norc", "--noprofile")


@unittest.skipIf(IS_SANITIZED, "sanitizers want to be loaded first")
class Dash(Delays, CliCase):
    shell, shell_options = "dash", ()
