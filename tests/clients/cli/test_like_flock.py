"""Runs each scenario under flock and under `loquet run`: on a terminal with bash and with dash, and under systemd.

$LOCK is the tool, and `k` is its file or key. Where the results differ, docs/jobs/run.md must list the difference.
"""

import os
import pathlib
import re
import signal
import subprocess
import unittest

from tests.clients.cli.clicase import CliCase, name_of, pids, program
from tests.clients.cli.systemd_host import SystemdCase
from tests.clients.cli.test_run_tty import CTRL_BACKSLASH, CTRL_C, CTRL_Z, PROMPT, Terminal
from tests.support import lqmanual
from tests.support.lqprocess import state_of

TOOLS = {"flock": "flock", "loquet": "loquet run"}
SLEEP = "sh -c 'touch began; exec sleep 60'"


class Comparison:
    def same(self, scenario, expected, *args):
        with self.subTest(args):
            self.assertEqual({tool: self.observe(tool, scenario, *args) for tool in TOOLS}, dict.fromkeys(TOOLS, expected))

    def differs(self, row, scenario, *args, flock, loquet):
        with self.subTest(row):
            self.assertEqual({tool: self.observe(tool, scenario, *args) for tool in TOOLS}, {"flock": flock, "loquet": loquet})


class TerminalSession:
    """`shell` is both the interactive shell and the interpreter of the scripts."""

    def observe(self, tool, scenario, *args):
        self.tool, self.home = tool, pathlib.Path(self.folder, "home-%d" % len(os.listdir(self.folder)))
        self.home.mkdir()
        path = os.path.dirname(program()) + ":" + os.environ["PATH"]
        environment = dict(self.environment, LOCK=TOOLS[tool], PATH=path, SHELL="/bin/" + self.shell, MAKEFLAGS="")
        self.terminal = Terminal([self.shell, *self.shell_options, "-i"], environment, self.home)
        try:
            self.terminal.expect(PROMPT)
            return scenario(*args)
        finally:
            self.terminal.close()
            for pid in self.processes():
                self.signal(pid, signal.SIGKILL)
            self.until(lambda: not self.is_held("k"), "the lock is free")

    @staticmethod
    def signal(pid, number):
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            pass

    def processes(self):
        """Returns the live processes of the scenario, except the interactive shell and the supervisor."""
        found = []
        for pid in pids():
            try:
                if os.readlink("/proc/%d/cwd" % pid) == str(self.home) and name_of(pid) != "lq-keeper":
                    found.append(pid)
            except OSError:
                pass
        return [pid for pid in found if pid != self.terminal.process.pid]

    def until_exists(self, *names):
        self.until(lambda: all((self.home / name).exists() for name in names), "%s exists" % (names,))

    def until_sleeps(self, count=1):
        self.until(lambda: [name_of(pid) for pid in self.processes()].count("sleep") >= count, "the command sleeps")

    def start_script(self, text):
        (self.home / "job").write_text("ulimit -c 0\n%s\ntouch next\n" % text)
        self.terminal.type(self.shell + " job\n")

    def finish(self):
        """Returns whether the script ran its next step, and its status, which shows that the shell has the terminal."""
        self.terminal.expect(PROMPT)
        self.until(lambda: not self.processes(), "all processes have exited")
        return (self.home / "next").exists(), int(self.terminal.line("echo status $?", r"status (\d+)\n")[1])

    def output_of(self, text):
        (self.home / "job").write_text(text)
        return self.terminal.line(self.shell + " job; echo over", r"(?s)(.*?)over\n")[1].strip()

    def while_held(self, scenario, *args):
        holder = subprocess.Popen([*{"flock": ["flock"], "loquet": [program(), "run"]}[self.tool], "k", "sh", "-c", "echo; cat"],
                                  cwd=self.home, env=self.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE)  # fmt: skip
        with holder:
            holder.stdout.readline()
            return scenario(*args)


class OnTerminal(Comparison, TerminalSession):
    def interrupt(self, text, key=CTRL_C, sleepers=1):
        self.start_script(text)
        self.until_sleeps(sleepers)
        self.terminal.type(key)
        return self.finish()

    def test_ctrl_c_ends_the_script(self):
        for text in (
            f"$LOCK k {SLEEP}",
            f"for i in 1 2 3; do $LOCK k {SLEEP}; done",
            f"$LOCK k {SLEEP} | cat",
            f"$LOCK k {SLEEP} >log",
            f"x=$($LOCK k {SLEEP})",
            f"$LOCK k $LOCK inner {SLEEP}",
            "$LOCK k -c 'sleep 60; true'",
            "$LOCK k sh -c 'trap \"exit 130\" INT; sleep 60'",
        ):
            self.same(self.interrupt, (False, 130), text)

    def test_ctrl_c_ends_a_typed_loop(self):
        def scenario():
            self.terminal.type(f"for i in 1 2; do $LOCK k {SLEEP}; touch next; done\n")
            self.until_sleeps()
            self.terminal.type(CTRL_C)
            return self.finish()[0]

        self.same(scenario, False)

    def test_ctrl_c_ends_all_jobs_of_make(self):
        def scenario():
            (self.home / "Makefile").write_text("all: k b c\n\ttouch next\nk b:\n\t$(LOCK) $@.lock sleep 60\nc:\n\tsleep 60\n")
            # GNU make 4.3 exits with 2 if INT arrives just as it reaps a job, also under flock. bash would then continue.
            return self.interrupt("trap 'exit 130' INT; make -j3", CTRL_C, 3), self.is_held("k.lock"), self.is_held("b.lock")

        self.same(scenario, ((False, 130), False, False))

    def test_ctrl_c_ends_a_wait(self):
        def scenario():
            self.start_script("$LOCK -w 60 k true")
            if self.tool == "loquet":
                self.terminal.expect("waiting")
            else:
                self.until(lambda: [name_of(pid) for pid in self.processes()].count("flock") == 2, "it waits")
            self.terminal.type(CTRL_C)
            self.terminal.expect(PROMPT)
            self.until(lambda: [name_of(pid) for pid in self.processes()].count(self.tool) <= 1, "only the holder is left")
            return (self.home / "next").exists()

        self.same(self.while_held, False, scenario)

    def test_int_to_the_process_group_ends_the_script(self):
        def scenario():
            self.start_script(f"echo $$ >script; $LOCK k {SLEEP} </dev/null")
            self.until_sleeps()
            os.killpg(int((self.home / "script").read_text()), signal.SIGINT)
            return self.finish()

        self.same(scenario, (False, 130))

    def test_ctrl_backslash(self):
        self.same(self.interrupt, (True, 0) if self.shell == "bash" else (False, 131), f"$LOCK k {SLEEP}", CTRL_BACKSLASH)

    def test_hangup_ends_the_script(self):
        def scenario():
            self.start_script(f"$LOCK k {SLEEP}")
            self.until_sleeps()
            os.close(self.terminal.master)
            self.terminal.master = os.open("/dev/null", os.O_RDONLY)
            self.terminal.process.kill()  # dash would wait for the script
            self.until(lambda: not self.processes(), "all processes have exited")
            return (self.home / "next").exists()

        self.same(scenario, False)

    def test_prompt_and_ctrl_z(self):
        def scenario(redirection):
            self.start_script(f"$LOCK k sh -c 'read a; touch one; read b; echo $a $b >two; exec sleep 60' {redirection}")
            self.terminal.type("yes\n")
            self.until_exists("one")
            self.until(lambda: "touch" not in map(name_of, self.processes()), "it prompts again")
            self.terminal.type(CTRL_Z)
            self.terminal.expect(r"Stopped.*\n" + PROMPT)
            self.until(lambda: all(state_of(pid) == "T" for pid in self.processes()), "all are stopped")
            self.terminal.type("fg\nplease\n")
            self.until_sleeps()
            self.terminal.type(CTRL_C)
            return self.finish()[0], (self.home / "two").read_text()

        for redirection in ("", ">log"):
            self.same(scenario, (False, "yes please\n"), redirection)

    def test_ctrl_c_at_the_prompt_of_a_locked_shell(self):
        def scenario():
            self.start_script(f"$LOCK k env PS1=inner: {self.shell} {' '.join(self.shell_options)} -i")
            self.terminal.expect("inner:")
            self.until(lambda: all(state_of(pid) == "S" for pid in self.processes()), "it reads")
            self.terminal.type(CTRL_C)
            self.terminal.expect("inner:")
            self.terminal.type("exit 0\n")
            return self.finish()

        self.same(scenario, (True, 0))

    def test_statuses_and_shell_commands(self):
        for text, output in (
            ("$LOCK k sh -c 'exit 3'; echo $?", "3"),
            ("$LOCK k sh -c 'kill -INT $$'; echo $?", "130"),
            ("$LOCK k -c 'echo a b | tr a c; exit 4'; echo $?", "c b\n4"),
            ("$LOCK k -c 'echo $0'", "/bin/" + self.shell),
            ("env -u SHELL $LOCK k --command 'echo $0'", "/bin/sh"),
            ("$LOCK -s k $LOCK -s -n k echo both", "both"),
            ("$LOCK -o k sh -c 'sleep 60 & echo $! >pid'; $LOCK -n k kill $(cat pid); echo $?", "0"),
        ):
            self.same(self.output_of, output, text)

    def test_conflict_exit_code(self):
        for options, output in (("-n -E 0", "0"), ("-n -E42", "42"), ("-w 0.1 --conflict-exit-code=7", "7")):
            self.same(self.while_held, output, self.output_of, f"$LOCK {options} k echo ran 2>/dev/null; echo $?")

    def test_differences_in_scripts(self):
        self.differs("Held lock", self.while_held, self.output_of, "timeout 1 $LOCK k true 2>/dev/null; echo $?", flock="124", loquet="75")
        self.differs("Exit codes", self.while_held, self.output_of, "$LOCK -n k true 2>/dev/null; echo $?", flock="1", loquet="75")
        self.differs("Exit codes", self.output_of, "$LOCK k ./missing 2>/dev/null; echo $?", flock="69", loquet="127")
        self.differs("Messages", self.output_of, "$LOCK k $LOCK -w 0.9 k true 2>&1 | grep -c reentrant", flock="0", loquet="1")
        self.differs("What is locked", self.output_of, "$LOCK k $LOCK -n ./k true 2>/dev/null; echo $?", flock="1", loquet="0")
        self.differs("File descriptors", self.output_of, "$LOCK 9 9>k 2>/dev/null; echo $?", flock="0", loquet="64")
        self.differs("Process group", self.output_of, "$LOCK k sh -c \"ps -o pgid= -p \\$\\$ | grep -cw $$\"", flock="1", loquet="0")

    def test_differences_in_what_survives(self):
        survives = "; kill $(cat pid) 2>/dev/null && echo alive || echo gone"
        self.differs("Leftover processes", self.output_of, "$LOCK k sh -c 'setsid sleep 60 & echo $! >pid; false' 2>log" + survives,
                     flock="alive", loquet="gone")  # fmt: skip
        started = "$LOCK k sh -c 'echo $$ $LOQUET_TOKEN >new; mv new both; exec sleep 60' 2>log &\n"
        started += "for i in $(seq 1000); do [ -e both ] || sleep 0.01; done; read pid token <both; echo $pid >pid\n"
        self.differs("Signal to the tool", self.output_of, started + "{ kill $!; wait $!; } 2>log" + survives, flock="alive", loquet="gone")
        lose = 'if [ -n "$token" ]; then loquet release k $token >log 2>&1; wait; else rm k; fi'
        self.differs("Lost lock", self.output_of, started.replace(" k ", " $LEASE k ", 1).replace(
            "$LOCK", '[ "$LOCK" = flock ] || LEASE=--lease=1; $LOCK') + lose + survives, flock="alive", loquet="gone")  # fmt: skip

    def test_command_that_handles_ctrl_c(self):
        text = "$LOCK k sh -c 'trap \"exit 3\" INT; sleep 60'"
        if self.shell == "bash":
            self.differs("Handled Ctrl-C", self.interrupt, text, flock=(False, 130), loquet=(True, 0))
        else:
            self.same(self.interrupt, (False, 130), text)


class Bash(OnTerminal, CliCase):
    shell, shell_options = "bash", ("--norc", "--noprofile")


class Dash(OnTerminal, CliCase):
    shell, shell_options = "dash", ()


class Systemd(Comparison, SystemdCase):
    def observe(self, tool, scenario, *args):
        self.host.sh("systemctl reset-failed; rm -f /run/notes; touch /run/notes")
        return scenario(TOOLS[tool].replace("flock", "/usr/bin/flock") + " /run/k", *args)

    def stop(self, lock, command, *settings):
        """Returns the signals that the service has seen after a stop, and the unit's result."""
        self.host.add_unit("job.service", "\n".join(["[Service]", f"ExecStart={lock} {command}", *settings]))
        self.host.sh("systemctl start job")
        self.host.until("grep -q up /run/notes")
        self.host.sh("systemctl stop job")
        notes = self.host.sh("cat /run/notes").split()[1:]
        # flock dies at once, upon which systemd signals the remaining processes again. The kernel may merge the two.
        if "flock" in lock and len(notes) > 1 and notes[0] == notes[1]:
            del notes[0]
        return notes, self.host.show("Result", "job")

    def test_stopping_a_service(self):
        self.same(self.stop, (["TERM", "drained"], "success"), "/srv/app/service 0.3")
        self.same(self.stop, (["INT", "drained"], "success"), "/srv/app/service 0.3", "KillSignal=INT")

    def test_stopping_a_start_script(self):
        """The service drains for longer than leftovers wait for their TERM."""
        script = "sh -c '/srv/app/service 1.5; true'"
        self.same(self.stop, (["TERM", "drained"], "success"), script, "SuccessExitStatus=143")
        self.differs("Status after a signal", self.stop, script.replace("1.5", "0"),
                     flock=(["TERM", "drained"], "success"), loquet=(["TERM", "drained"], "exit-code"))  # fmt: skip

    def test_stopping_only_the_main_process(self):
        self.differs("Signal to the tool", self.stop, "/srv/app/service 0", "KillMode=mixed",
                     flock=([], "success"), loquet=(["TERM", "drained"], "success"))  # fmt: skip


class Manual(unittest.TestCase):
    def test_each_listed_difference_has_a_scenario(self):
        tested = re.findall(r'self\.differs\("([^"]+)"', pathlib.Path(__file__).read_text())
        self.assertEqual(len(lqmanual.rows("docs/jobs/run.md", "Differences from flock")), len(set(tested)), set(tested))
