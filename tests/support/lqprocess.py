"""Runs commands, and reads what /proc says about a process."""

import os
import pathlib
import re
import resource
import subprocess


def run(*words, status=0, **options):
    """Runs a command and returns its stdout. Fails unless it exits with `status`; None accepts any status.

    `options` are those of subprocess.run, such as stderr=subprocess.STDOUT.
    """
    options = {"stderr": subprocess.PIPE, **({} if "input" in options else {"stdin": subprocess.DEVNULL}), **options}
    done = subprocess.run([*map(str, words)], stdout=subprocess.PIPE, errors="replace", check=False, **options)
    if status not in (None, done.returncode):
        output = (done.stdout + (done.stderr or ""))[-5000:]
        raise AssertionError(f"exit status {done.returncode} instead of {status}: {' '.join(done.args)[-2000:]}\n{output}")
    return done.stdout


def allow_all_files():
    """Raises this process's limit on file descriptors as far as it can."""
    resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)


def stat_fields(pid):
    """The fields of /proc/PID/stat that follow the name, or None when the process is gone."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text(errors="replace").rpartition(")")[2].split()
    except (FileNotFoundError, ProcessLookupError):
        return None


def state_of(pid):
    return (stat_fields(pid) or [None])[0]


def cpu_ticks(pid):
    """User and system time so far, in hundredths of a second."""
    return sum(map(int, stat_fields(pid)[11:13])) * 100 // os.sysconf("SC_CLK_TCK")


def memory_bytes(pid, field="VmRSS"):
    return 1024 * int(re.search(rf"{field}:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[1])
