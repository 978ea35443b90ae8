"""A running test part: its process, time limit, log, reports and cleanup."""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

from tests.support.runner import junit_reader, results
from tests.support.runner.plan import Part


def lower_priority() -> None:
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    # With autogroups, the kernel divides CPU time between sessions before it considers process priorities.
    # So lower the priority of this session's autogroup too.
    pathlib.Path("/proc/self/autogroup").write_text("19")


class Job:
    def __init__(self, part: Part, program: pathlib.Path, logs: pathlib.Path, limit_s: float, settings: dict[str, str]) -> None:
        self.part = part
        self.log = logs / f"{part.name}.log"
        self.reports = logs / part.name
        shutil.rmtree(self.reports, ignore_errors=True)
        self.reports.mkdir()
        self.limit_s = limit_s
        self.charged_s = 0.0  # time counted toward the time limit, `limit_s`
        self.idle_s = 0.0
        self.n_progress_lines = 0
        self.started = time.monotonic()
        self.mark = f"{os.getpid()}-{part.name}"
        environment = {**os.environ, **settings, "LQ_TEST_RUN": self.mark, "LQ_REPORTS": str(self.reports)}
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [program, *part.command], env=environment, stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, preexec_fn=self.prepare_child)

    def prepare_child(self) -> None:
        # Restore these signals: nohup and "&" cause them to be ignored, but tests send them.
        for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP):
            signal.signal(number, signal.SIG_DFL)
        if self.part.kind == "batch":
            os.setsid()
            with contextlib.suppress(OSError):
                lower_priority()
        else:
            # Start a new process group but not a new session, because sudo caches credentials per terminal.
            os.setpgid(0, 0)

    def new_progress(self) -> list[str]:
        """Returns the progress that deploy/build.sh has logged since the last call."""
        if self.part.counts != "-":
            return []
        lines = re.findall(r"^build: (\d+%.*)\n", self.log.read_text(errors="replace"), re.M)[self.n_progress_lines:]
        self.n_progress_lines += len(lines)
        return lines

    def status(self) -> str:
        """Returns how long the part has run, and how far ctest has come if the part uses it."""
        counts = re.findall(r"^ *(\d+)/(\d+) +Test +#", self.log.read_text(errors="replace"), re.M)
        done = f"{counts[-1][0]} of {counts[-1][1]} programs done" if counts else "still running"
        return f"{done} after {time.monotonic() - self.started:.0f} s"

    def marked_pids(self) -> list[int]:
        """Returns the PIDs of this test part's processes, even those that moved to another process group or session."""
        pids = []
        for name in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if f"LQ_TEST_RUN={self.mark}".encode() in pathlib.Path("/proc", name, "environ").read_bytes().split(b"\0"):
                    pids.append(int(name))
        return pids

    def survivors(self, seconds: float) -> list[int]:
        deadline = time.monotonic() + seconds
        while (pids := self.marked_pids()) and time.monotonic() < deadline:
            time.sleep(0.1)
        return pids

    def kill(self) -> None:
        for number, seconds in ((signal.SIGTERM, 0), (signal.SIGKILL, 5)):
            for pid in (*self.survivors(seconds), -self.process.pid):
                with contextlib.suppress(OSError):
                    os.kill(pid, number)
        self.process.wait()

    def poll(self) -> results.Result | None:
        """Returns the result if the part has exited or exceeded its time limit, and None while it is still running."""
        pid, status, usage = os.wait4(self.process.pid, os.WNOHANG)
        problem = ""
        if pid:
            self.process.returncode = os.waitstatus_to_exitcode(status)
            if pids := self.survivors(1):
                problem = "left processes behind: " + subprocess.getoutput("ps -o pid=,args= -p " + ",".join(map(str, pids)))
        elif self.charged_s > self.limit_s:
            problem = f"ran longer than {self.limit_s} s"
        else:
            return None
        if problem:
            self.kill()
        cases = [case for path in sorted(self.reports.glob("*.xml")) for case in junit_reader.read(path.name, path.read_bytes())]
        result = results.evaluate(self.part, cases, self.process.returncode, problem)
        result.elapsed_s, result.cpu_s = time.monotonic() - self.started, usage.ru_utime + usage.ru_stime if pid else 0
        result.idle_s = self.idle_s
        return result
