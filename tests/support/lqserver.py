"""Starts, watches and ends a loquetd of our own.

A server listens on a free port of 127.0.0.1, which its log tells. All it writes to stderr is kept, line by line, by a thread.
"""

import glob
import os
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import weakref

from tests.support import lqprocess, lqprograms, lqtls
from tests.support.lqwait import wait_until

START_SECONDS = 20.0
STOP_SECONDS = 10.0

# Variables for the servers started from now on. Others of the kind LOQUETD_SWEEP_MS are options that a test does not
# mean, so they are kept from them.
extra_environment = {}

# Makes a server a cluster of one, which accepts a client with several endpoints. It begins as a single server, because that
# needs no init. Nobody dials its peer address.
ONE_NODE = ("--node-id=1", "--peer=127.0.0.1:1", "--peer-listen=127.0.0.1:0")

started = []  # the servers whose logs the report of a failed test shows

# What sanitizers and failed checks leave on stderr, whatever the exit status.
ACCIDENT = re.compile(
    r"Sanitizer|runtime error:|LQ_CHECK|check failed|Assertion|stack smashing|malloc\(\)|free\(\)", re.IGNORECASE
)


class ServerTrouble(AssertionError):
    """The server did not start, died, or did not end as it should; its log is in the message."""


def environment():
    kept = {name: value for name, value in os.environ.items() if not name.startswith("LOQUETD_")}
    return {**kept, **lqtls.SERVER_VARIABLES, **extra_environment}


_LOGFMT = re.compile(r'(?P<key>[^\s="]+)=(?:"(?P<quoted>(?:[^"\\]|\\.)*)"|(?P<plain>[^\s"]*))(?:\s+|$)')


def parse_logfmt(line):
    """The pairs of a logfmt line as a dict; None if the line is not logfmt."""
    pairs = {}
    at = 0
    line = line.strip()
    while at < len(line):
        m = _LOGFMT.match(line, at)
        if m is None:
            return None
        quoted = m.group("quoted")
        pairs[m.group("key")] = m.group("plain") if quoted is None else re.sub(r"\\(.)", r"\1", quoted)
        at = m.end()
    return pairs or None


def parse_address(text):
    """("127.0.0.1", 7311) from "127.0.0.1:7311"; brackets around an IPv6 address are taken off."""
    host, _, port = text.rpartition(":")
    return host.strip("[]"), int(port)


class Server:
    """One loquetd. start() returns when it listens; stop() ends it in an orderly way; kill() always works and is safe
    to call at any time, also twice."""

    def __init__(self, *options, listen="127.0.0.1:0", prefix=()):
        """prefix: a command that executes the program in its own place, such as ("prlimit", "--nofile=256:4096").
        It runs in memory unless an option says otherwise. With only --durable or ONE_NODE, it gets a temporary data directory."""
        self.prefix = list(prefix)
        self.program = None  # another one than LOQUETD
        self.options = ["--listen", listen] + [str(o) for o in options]
        names = {option.partition("=")[0] for option in self.options}
        self.is_one_node = set(ONE_NODE) <= set(self.options) and "--data-dir" not in names
        if self.is_one_node or ("--durable" in names and "--data-dir" not in names):
            folder = tempfile.mkdtemp(prefix="lqserver-")
            weakref.finalize(self, shutil.rmtree, folder, True)
            self.options.append("--data-dir=" + folder)
            if self.is_one_node:
                Server("--admin=", "--data-dir=" + folder).start().kill()
        elif not names & {"--data-dir", "--node-id"}:
            self.options.append("--in-memory")
        self.process = None
        self.address = None
        self.spawned_at = None  # monotonic, just before the process existed
        self.lines = []
        self._changed = threading.Condition()
        self._reader = None
        self._stderr_ended = False

    def __enter__(self):
        return self.start()

    def __exit__(self, *unused):
        self.kill()

    @property
    def pid(self):
        return self.process.pid

    def variables(self):
        """The environment of its process."""
        return environment()

    def spawn(self):
        """Starts the process, without waiting for it."""
        self.lines, self._stderr_ended = [], False
        program = self.program or lqprograms.find("LOQUETD")
        if self not in started:
            started.append(self)
        self.spawned_at = time.monotonic()
        self.process = subprocess.Popen(
            self.prefix + [program] + self.options,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            env=self.variables(),
        )
        self._reader = threading.Thread(target=self._read_log, daemon=True)
        self._reader.start()

    def start(self):
        self.spawn()
        try:
            line = self.wait_for_log(lambda pairs: pairs.get("msg") == "listening", START_SECONDS)
            if line is None:
                raise ServerTrouble("no line msg=listening on stderr." + self.story())
            self.address = parse_address(line["address"])
            if self.is_one_node and not self.wait_for_log(lambda pairs: pairs.get("msg") == "serves clients", START_SECONDS):
                raise ServerTrouble("the node did not become ready." + self.story())
        except BaseException:
            self.kill()
            raise
        return self

    def _read_log(self):
        for raw in self.process.stderr:
            with self._changed:
                self.lines.append(raw.decode("utf-8", "replace").rstrip("\n"))
                self._changed.notify_all()
        with self._changed:
            self._stderr_ended = True
            self._changed.notify_all()

    def wait_for_log(self, fits, timeout):
        """The pairs of the first log line, past or coming, for which fits(pairs) holds; None if none came in time."""
        deadline = time.monotonic() + timeout
        seen = 0
        with self._changed:
            while True:
                for line in self.lines[seen:]:
                    pairs = parse_logfmt(line)
                    if pairs is not None and fits(pairs):
                        return pairs
                seen = len(self.lines)
                left = deadline - time.monotonic()
                if left <= 0 or self._stderr_ended:
                    return None
                self._changed.wait(left)

    def running(self):
        return self.process is not None and self.process.poll() is None

    def send_signal(self, number):
        os.kill(self.pid, number)

    def freeze(self):
        """Stops the process; returns when the kernel says that it is stopped."""
        self.send_signal(signal.SIGSTOP)
        wait_until("it stops on SIGSTOP", lambda: lqprocess.state_of(self.pid) in ("T", "t"), STOP_SECONDS, 0.001)

    def thaw(self):
        self.send_signal(signal.SIGCONT)

    def cpu_seconds(self):
        """User and system time so far."""
        return lqprocess.cpu_ticks(self.pid) / 100

    def resident_bytes(self):
        return lqprocess.memory_bytes(self.pid)

    def wait(self, timeout=STOP_SECONDS):
        """Waits for the end of the process; returns its exit status (negative: the signal that killed it)."""
        try:
            status = self.process.wait(timeout)
        except subprocess.TimeoutExpired:
            story = self.story() + self.stacks()
            self.kill()
            raise ServerTrouble("still runs after %.1f s." % timeout + story) from None
        self._reader.join(STOP_SECONDS)
        return status

    def stop(self, number=signal.SIGTERM, timeout=STOP_SECONDS):
        """Ends the server with a signal; it has to exit with 0 and to have left no sign of an accident in its log."""
        if self.process.poll() is not None:
            raise ServerTrouble("had ended by itself with status %d." % self.process.returncode + self.story())
        self.send_signal(number)
        status = self.wait(timeout)
        if status != 0:
            raise ServerTrouble("exit status %d instead of 0." % status + self.story())
        self.check_log()

    def check_log(self):
        bad = [line for line in self.lines if ACCIDENT.search(line)]
        if bad:
            raise ServerTrouble("left signs of an accident in its log: %s." % bad[0] + self.story())

    def stacks(self):
        """Where its threads are, for a failure message: what the kernel tells, and more if there is gdb."""
        lines = []
        for task in sorted(glob.glob("/proc/%d/task/*" % self.pid)):
            for name in ("comm", "stat", "wchan", "syscall"):
                try:
                    with open(os.path.join(task, name)) as file:
                        lines.append("%s %s: %s" % (os.path.basename(task), name, file.read().strip()[:200]))
                except OSError:
                    pass  # it has just ended, or this is not ours to know
        if shutil.which("gdb"):
            command = ["gdb", "-q", "-batch", "-p", str(self.pid), "-ex", "thread apply all backtrace 20"]
            try:
                done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
                lines += done.stdout.splitlines()[-120:]
            except subprocess.TimeoutExpired:
                lines.append("gdb had nothing to say")
        return "\nits threads:\n" + "\n".join("  | " + line for line in lines)

    def kill(self):
        if self.process is None:
            return
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        if self._reader is not None:
            self._reader.join(STOP_SECONDS)
            if not self._reader.is_alive():
                self.process.stderr.close()

    def story(self, count=60):
        """The tail of the log for a failure message."""
        with self._changed:
            tail = self.lines[-count:]
        return "\n  loquetd %s wrote:\n" % " ".join(self.options) + "".join("  | %s\n" % line for line in tail)


def run_to_exit(*options, timeout=START_SECONDS):
    """Runs the program until it exits by itself; (status, stdout, stderr). For options that end it."""
    done = subprocess.run([lqprograms.find("LOQUETD"), *map(str, options)], stdin=subprocess.DEVNULL, capture_output=True,
                          errors="replace", env=environment(), timeout=timeout, check=False)
    return done.returncode, done.stdout, done.stderr
