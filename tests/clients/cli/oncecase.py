"""Support for the tests of `loquet run --once-per`: hosts that call it, and a network that tampers with Run frames."""

import pathlib
import re
import socket
import struct
import time

from tests.clients.cli.clicase import CliCase, zone_at_noon
from tests.support.lqproxy import Proxy

RUN = re.compile(rb"r(?P<token>.{8}).{8}\x00[\x1a\x2a](?P<kind>[\x01-\x04]).(?P<times>.{24})(?P<schedule>.{16})?job\n", re.S)
CLOCKS_DIFFER = re.compile(rb"(?P<head>r.{17}\x00\x27[ -~]*\x05)(?P<clock>.{8})", re.S)
# $1 is the host. The job lasts until the file `status` has its exit code.
JOB = 'echo "$1" >>starts; until [ -s status ]; do sleep 0.02; done; exit "$(cat status)"'


def due(seconds_ago=0, form="%H:%M UTC", east=0):
    """Returns the value of --at for a run that was due up to a minute longer ago than that, and its due time."""
    moment = int(time.time() - seconds_ago) // 60 * 60
    return time.strftime(form, time.gmtime(moment + east)), moment


def step_of(match):
    """Returns "query", or the kind of a step that has a token."""
    return match["kind"][0] if any(match["token"]) else "query"


class Network(Proxy):
    """Drops the steps in `dropped`, and adds `shift` to the window and launch of the others, in milliseconds.

    The next due time moves with the end of the window. A host whose launch is shifted too far ahead sees servers that are behind.
    `schedules` has (next, grace, offset) of each step as the host sent it, or None for a short step.
    With `host`, which must be as long as this machine's name, a call that has --name seems to come from that host.
    """

    def __init__(self, target):
        super().__init__(target)
        self.dropped, self.shift, self.steps, self.schedules, self.host = (), (0, 0, 0), [], [], None

    def tamper(self, match):
        self.steps.append(step_of(match))
        schedule = match["schedule"] and struct.unpack(">QIi", match["schedule"])
        self.schedules.append(schedule)
        if step_of(match) in self.dropped:
            return b""
        times = [value + more for value, more in zip(struct.unpack(">3Q", match["times"]), self.shift)]
        tail = struct.pack(">QIi", schedule[0] and schedule[0] + self.shift[1], *schedule[1:]) if schedule else b""
        return match[0][:match.start("times") - match.start()] + struct.pack(">3Q", *times) + tail + b"job\n"

    def set_back(self, match):
        return match["head"] + struct.pack(">Q", int.from_bytes(match["clock"], "big") - self.shift[2])

    def change(self, client, direction, data):
        if self.host and direction == "up":
            data = data.replace(b" on " + socket.gethostname().encode(), b" on " + self.host)
        return RUN.sub(self.tamper, data) if direction == "up" else CLOCKS_DIFFER.sub(self.set_back, data)


class OnceCase(CliCase):
    """The job is daily, and `at` makes it due in the minute in which the test began, at `due_s`. `daily` has both options."""

    def setUp(self):
        super().setUp()
        self.environment["TZ"] = zone_at_noon()
        self.at, self.due_s = due(0, "%H:%M", east=-3600 * int(self.environment["TZ"].removeprefix("NOON")))
        self.daily = ("--once-per", "1d", "--at", self.at)

    def options_of(self, options):
        """Adds what `options` lack of the daily schedule."""
        return ("--once-per", "1d", *options) if "--at" in options else (*self.daily, *options)

    def call(self, host, *options, network=None, job=JOB, prefix=()):
        endpoints = ("--endpoints", network.endpoint) if network else ()
        return self.start("run", *endpoints, "--name", host, *self.options_of(options), "job", "--", "sh", "-c", job, "sh", host,
                          cwd=self.folder, prefix=prefix)

    def name(self, host):
        """The holder name of a call."""
        return f"{host} on {socket.gethostname()}"

    def network(self, kind=Network):
        return self.enterContext(kind(self.server.address))

    def starts(self):
        path = pathlib.Path(self.folder, "starts")
        return path.read_text().split() if path.exists() else []

    def until_started(self, *hosts):
        self.until(lambda: self.starts() == list(hosts), "the job has started on %s" % (hosts,))

    def until_queued(self, count):
        self.until(lambda: self.ask("who", "job")["waiters"] == count, "%d hosts wait" % count)

    def let_exit(self, status=0):
        pathlib.Path(self.folder, "status.new").write_text(str(status))
        pathlib.Path(self.folder, "status.new").rename(pathlib.Path(self.folder, "status"))

    def report(self, *options, code):
        """The JSON object of one more call."""
        return self.ask("run", *self.options_of(options), "job", "--", "false", code=code)
