"""The fixture of the application tests: a real server, an application's processes, and the ledger that they write.

The applications are in programs/. Each job appends JSON lines to the ledger: "start" before it acquires, "enter" and
"leave" with its token while it holds the lock, and finally "done" or "lost". `exercise` is the scenario that all
applications go through.

To add a framework, pin it in requirements.txt or package-lock.json, and pass its application to `exercise`.
"""

import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.support import lqcase, lqprocess, lqprograms, lqwire
from tests.support.lqwait import poll

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
INSTALLED = lqprograms.BUILD / "apps"
BIN, MODULES = INSTALLED / "python/bin", INSTALLED / "node/node_modules"
PYTHON = BIN / "python"
TIMEOUT = 45  # seconds to wait for any expected event
LEASE_MS = 5000  # as in programs/jobs.py and jobs.js
JOBS = 12
# What frameworks log when a worker crashes, leaks a task or has to be killed.
TROUBLE = re.compile(r"Traceback|Exception ignored|Fatal Python|never awaited|Task was destroyed|SIGKILL|NO MERCY|DAMN|WORKER TIMEOUT"
                     r"|WorkerLostError|did not exit|failed to exit|open handle")


def state_of(pid):
    """Returns the state letter of a process, or "Z" if it no longer exists."""
    return lqprocess.state_of(pid) or "Z"


class AppCase(lqcase.LoquetCase):
    spread = True
    seconds = 200

    def setUp(self):
        lqprograms.require(MODULES / "loquet", "tests/parts.sh app_frameworks && tests/clients/apps/install_clients.sh")
        super().setUp()
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="lqapps-")))
        shutil.copytree(HERE / "programs", self.folder, dirs_exist_ok=True)
        (self.folder / "node_modules").symlink_to(MODULES)
        self.ledger, self.log = self.folder / "ledger", self.enterContext(open(self.folder / "log", "a"))
        self.ledger.touch()
        self.browsers = ThreadPoolExecutor(JOBS)
        self.processes, self.requests = [], []
        endpoints = ",".join("%s:%d" % address for address in self.connect_servers())
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "TMPDIR": str(self.folder), "LEDGER": str(self.ledger),
                            "LOQUET_ENDPOINTS": endpoints, "PYTHONUNBUFFERED": "1", "NO_COLOR": "1"}

    def connect_servers(self):
        """Returns the addresses that the application uses."""
        self.observer = self.connect(patience=TIMEOUT)
        return [self.server.address]

    # Processes

    def start(self, *words, pass_fds=(), **variables):
        """Starts a process in the application's folder. conftest.py kills any descendants that outlive the test."""
        process = subprocess.Popen([str(word) for word in words], cwd=self.folder, env={**self.environment, **variables}, text=True,
                                   stdin=subprocess.PIPE, stdout=self.log, stderr=self.log, pass_fds=pass_fds)
        self.enterContext(process)
        self.addCleanup(process.kill)
        self.processes.append(process)
        return process

    def finish(self, process, number=None):
        """Ends the input of a process or sends it a signal, and checks that it exits cleanly."""
        process.stdin.close()
        if number:
            process.send_signal(number)
        self.processes.remove(process)
        self.until(f"{process.args[:3]} exits", lambda: process.poll() is not None)
        self.check(process.returncode == 0, f"{process.args[:3]} ended with status {process.returncode}")

    def listen(self):
        """Returns the descriptor of a listening socket for a web server to inherit."""
        self.listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        return self.listener.fileno()

    def get(self, path):
        """Sends an HTTP request in the background. `exercise` checks its status later."""
        def fetch():
            with contextlib.closing(http.client.HTTPConnection(*self.listener.getsockname(), timeout=2 * TIMEOUT)) as connection:
                connection.request("GET", f"/{path}", headers={"Connection": "close"})
                with connection.getresponse() as response:
                    response.read()
                    return response.status
        self.requests.append(self.browsers.submit(fetch))

    # Observations

    def check(self, holds, problem):
        if not holds:
            self.fail(f"{problem}\nledger:\n{self.ledger.read_text()[-2000:]}\nlog:\n{self.output()[-4000:]}")

    def output(self):
        return Path(self.log.name).read_text(errors="replace")

    def until(self, what, holds):
        def look():
            if not (value := holds()):
                self.check(all(each.poll() is None for each in self.processes), f"a process exited before {what}")
                self.check("Traceback" not in self.output(), f"an exception was logged before {what}")
            return value

        self.check(value := poll(look, TIMEOUT, 0.05), f"timed out waiting until {what}")
        return value

    def events(self, *names, key=None):
        lines = map(json.loads, self.ledger.read_text().split("\n")[:-1])
        return [each for each in lines if each["event"] in names and key in (None, each["key"])]

    # The scenario

    def exercise(self, submit, stop):
        """Checks an application with at least two workers. `submit(key)` starts a job, and `stop()` shuts the application down."""
        self.check_exclusion(submit)
        self.check_renewal_and_loss(submit)
        submit("afterward")
        self.until("a job succeeds after the loss", lambda: self.events("done", key="afterward"))
        self.check(all(request.result(TIMEOUT) == 200 for request in self.requests), "a request failed")
        stop()
        self.check_exit()
        self.check_scheduler()

    def check_exclusion(self, submit):
        """Queues jobs of two workers behind the test's own lock, and checks that they then run one at a time."""
        def wait_for_waiters(count):
            self.until(f"{count} jobs wait", lambda: self.observer.look(b"shared").waiters >= count)

        token = self.grant(self.observer, b"shared", lease=200)
        submit("shared")
        wait_for_waiters(1)
        with self.stopped(self.events("start")[0]["pid"]):  # Another worker must take the second job.
            submit("shared")
            wait_for_waiters(2)
        for _ in range(JOBS - 2):
            submit("shared")
        self.check(not self.events("enter"), "a job entered while the test held the lock")
        self.assertEqual(self.observer.release(b"shared", token), lqwire.released(b"shared", token))
        self.until("all jobs end", lambda: len(self.events("done", "lost")) == JOBS)
        sections = self.events("enter", "leave")
        tokens = sorted({each["token"] for each in sections})
        self.assertEqual([(each["event"], each["token"]) for each in sections],
                         [(event, each) for each in tokens for event in ("enter", "leave")], "critical sections overlap")
        self.check(len(tokens) == JOBS and tokens[0] > token and not self.events("lost"), "a job did not get a lock of its own")
        self.check(len({each["pid"] for each in sections}) > 1, "one worker ran all jobs")

    @contextlib.contextmanager
    def stopped(self, pid):
        os.kill(pid, signal.SIGSTOP)
        try:
            self.until("the worker stops", lambda: state_of(pid) == "T")
            yield
        finally:
            os.kill(pid, signal.SIGCONT)

    def check_renewal_and_loss(self, submit):
        """Lets a job hold its lock for longer than the lease, then releases its token."""
        submit("endless")
        [entry] = self.until("the job has its lock", lambda: self.events("enter", key="endless"))
        self.until("the lease has passed", lambda: not (seen := self.observer.look(b"endless")).holders or seen.held > LEASE_MS + 200)
        self.check(not self.events("lost"), "the lock was reported lost while the server was healthy")
        self.check(self.observer.release(b"endless", entry["token"]).op == "R", "the lock was not renewed")
        [end] = self.until("the job ends", lambda: self.events("lost", "done", key="endless"))
        self.check(end["event"] == "lost" and not self.events("leave", key="endless"), "the job did not notice the loss")

    def check_exit(self):
        workers = {each["pid"] for each in self.events("start")}
        self.until("all workers exit", lambda: all(state_of(pid) == "Z" for pid in workers))
        self.check(not TROUBLE.search(self.output()), "the application logged a crash or an unclean exit")
        for key in (b"shared", b"endless", b"afterward"):
            seen = self.observer.look(key)
            self.check(not seen.holders and not seen.waiters, f"{key} is still held or awaited")

    def check_scheduler(self):
        """Checks the lock that an application took while it loaded: a forked worker neither holds nor releases it."""
        if reports := self.events("scheduler"):
            [elected] = self.events("elected")
            self.check(all(each["held"] == (each["pid"] == elected["pid"]) for each in reports), "a worker is wrong about the scheduler")
            if elected["pid"] not in {each["pid"] for each in reports}:
                self.check(self.observer.look(b"scheduler").holders == 1, "a worker released its parent's lock")


def in_turn(*pipes):
    """Returns a `submit` function that writes each key to the next of the pipes."""
    queue = list(pipes)

    def submit(key):
        print(key, file=queue[0], flush=True)
        queue.append(queue.pop(0))
    return submit
