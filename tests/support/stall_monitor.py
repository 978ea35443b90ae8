"""Detects machine stalls. It measures in a separate process, so a slow program under test is not taken for a stall.

    with StallMonitor(0.1) as monitor:
        ...
    monitor.stalls                      # [(begin, end)] in seconds of time.monotonic(); each is added when it ends
"""

import asyncio
import os
import subprocess
import sys
import tempfile
import threading
import time

PROBE_INTERVAL_S = 0.05
MAX_CPUS = 8


class StallMonitor:
    """Records each time that the machine delays a sleeping thread by more than `threshold_s`. If `disk` names a
    directory, also records slow file syncs there.
    """

    def __init__(self, threshold_s, disk=""):
        self.threshold_s, self.disk = threshold_s, disk
        self.stalls = []
        self._last_sample = {}  # probe -> time of its latest sample

    def __enter__(self):
        command = [sys.executable, os.path.abspath(__file__), self.disk]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if self._process.stdout.readline() != b"ready\n":
            raise RuntimeError("the stall monitor exited with status %d" % self._process.wait())
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()
        return self

    def __exit__(self, *unused):
        with self._process:
            self._process.kill()
            self._reader.join()

    def _read(self):
        for line in self._process.stdout:
            name, due, done = line.split()
            self._record(name, float(due), float(done))

    def _record(self, name, due, done):
        if done - due > self.threshold_s:
            self.stalls.append((due, done))
        self._last_sample[name] = done

    def watch_event_loop(self):
        """Also records stalls of the running loop, for tests whose proxies or fake servers run on it."""
        def tick(due):
            now = time.monotonic()
            self._record("event loop", due, now)
            asyncio.get_running_loop().call_later(PROBE_INTERVAL_S, tick, now + PROBE_INTERVAL_S)

        tick(time.monotonic())

    def complete_until(self):
        """Returns the time up to which `stalls` is complete: every stall that began earlier is already listed."""
        return min(self._last_sample.copy().values(), default=0)

    def longest_since(self, moment):
        """Returns the duration of the longest stall that ended after `moment`, or 0."""
        return max((end - begin for begin, end in self.stalls if end >= moment), default=0)


def cpu_wait(work_s):
    """Returns how long a separate process waits for a CPU during `work_s` of computation. This detects an overloaded
    machine, which StallMonitor cannot, because the scheduler favors threads that mostly sleep.
    """
    code = f"""
from time import monotonic, process_time
began, end = monotonic(), process_time() + {work_s}
while process_time() < end:
    pass
print(monotonic() - began - {work_s})
"""
    return float(subprocess.check_output([sys.executable, "-S", "-c", code]))


# ---- The code below runs in the monitor process.


def probe(operation=lambda: None):
    now = time.monotonic()
    while True:
        due = now + PROBE_INTERVAL_S
        time.sleep(PROBE_INTERVAL_S)
        operation()
        now = time.monotonic()
        os.write(sys.stdout.fileno(), b"%d %f %f\n" % (threading.get_native_id(), due, now))


def probe_cpu(cpu):
    os.sched_setaffinity(0, {cpu})  # Pin one probe to each CPU, because a hypervisor may pause a single virtual CPU.
    probe()


def probe_disk(directory):
    def sync():
        file.write(b"x")
        os.fdatasync(file)

    with tempfile.TemporaryFile(dir=directory, buffering=0) as file:
        probe(sync)


def main(disk):
    """Prints a line per sample until standard input closes, so the process cannot outlive its parent."""
    print("ready", flush=True)
    for cpu in sorted(os.sched_getaffinity(0))[:MAX_CPUS]:
        threading.Thread(target=probe_cpu, args=(cpu,), daemon=True).start()
    if disk:
        threading.Thread(target=probe_disk, args=(disk,), daemon=True).start()
    sys.stdin.read()


if __name__ == "__main__":
    main(sys.argv[1])
