"""Support for the tests of `loquet run --once-per`: hosts that call it, and a network that tampers with Run frames."""

import pathlib
import re
import socket
import struct

from tests.clients.cli.clicase import CliCase, zone_at_noon
from tests.support.lqproxy import Proxy

RUN = re.compile(rb"r(?P<token>.{8}).{8}\x00\x1a(?P<kind>[\x01-\x04]).(?P<times>.{24})job\n", re.S)
# $1 is the host. The job lasts until the file `status` has its exit code.
JOB = 'echo "$1" >>starts; until [ -s status ]; do sleep 0.02; done; exit "$(cat status)"'


def step_of(match):
    """Returns "query", or the kind of a step that has a token."""
    return match["kind"][0] if any(match["token"]) else "query"


class Network(Proxy):
    """Drops the steps in `dropped`, and adds `shift` to the window and launch of the others, in milliseconds.

    With `host`, which must be as long as this machine's name, a call that has --name seems to come from that host.
    """

    def __init__(self, target):
        super().__init__(target)
        self.dropped, self.shift, self.steps, self.host = (), (0, 0, 0), [], None

    def tamper(self, match):
        self.steps.append(step_of(match))
        if step_of(match) in self.dropped:
            return b""
        times = [value + more for value, more in zip(struct.unpack(">3Q", match["times"]), self.shift)]
        return match[0].replace(match["times"], struct.pack(">3Q", *times))

    def change(self, client, direction, data):
        if self.host and direction == "up":
            data = data.replace(b" on %s " % socket.gethostname().encode(), b" on %s " % self.host)
        return RUN.sub(self.tamper, data) if direction == "up" else data


class OnceCase(CliCase):
    def setUp(self):
        super().setUp()
        self.environment["TZ"] = zone_at_noon()

    def call(self, host, *options, network=None, job=JOB, prefix=()):
        endpoints = ("--endpoints", network.endpoint) if network else ()
        return self.start("run", *endpoints, "--name", host, "--once-per", "1d", *options, "job", "--", "sh", "-c", job, "sh", host,
                          cwd=self.folder, prefix=prefix)

    def name(self, host):
        """The holder name of a call in the zone of setUp."""
        return "%s on %s UTC%+03d00" % (host, socket.gethostname(), -int(self.environment["TZ"].removeprefix("NOON")))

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
        return self.ask("run", "--once-per", "1d", *options, "job", "--", "false", code=code)
