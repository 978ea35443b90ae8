#!/usr/bin/python3
"""A service that notes its signals: service.py SECONDS [NOTES]

It appends "up" to the file NOTES, and then the name of each signal. After TERM or INT it drains for SECONDS, appends
"drained" and exits. It appends "job-killed" if a signal has ended its child, which it starts if SERVICE_JOB is set.
"""

import os
import signal
import subprocess
import sys
import time

SIGNALS = {signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1}


def note(word: str) -> None:
    with open(sys.argv[2] if len(sys.argv) > 2 else "/run/notes", "a", encoding="utf-8") as file:
        file.write(word + "\n")


def main() -> None:
    job = subprocess.Popen(["sleep", "60"]) if os.environ.get("SERVICE_JOB") else None
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
    # /proc shows no signal as blocked during sigtimedwait, so catch them too.
    for number in SIGNALS:
        signal.signal(number, lambda *_: None)
    note("up")
    end = time.monotonic() + 60
    while info := signal.sigtimedwait(SIGNALS, max(0, end - time.monotonic())):
        note(signal.Signals(info.si_signo).name[3:])
        if info.si_signo in (signal.SIGTERM, signal.SIGINT):
            end = min(end, time.monotonic() + float(sys.argv[1]))
    if job is not None:
        if job.poll() is not None:
            note("job-killed")
        job.kill()
        job.wait()
    note("drained")


main()
