"""The base class and helpers for the package tests."""

import atexit
import concurrent.futures
import dataclasses
import functools
import json
import os
import re
import tempfile
import unittest

from tests.deploy.packages import manual
from tests.deploy.packages.machines import NEW, Machine, Network, call, eventually
from tests.deploy.site.shown_output import assert_transcript

LONG = bool(os.environ.get("LQ_LONG"))
disks = tempfile.TemporaryDirectory(prefix="lqdisks-")
atexit.register(disks.cleanup)


def field(package, name):
    return call("dpkg-deb", "--field", next(NEW.glob(package + "_*.deb")), name)


def follow(machine, heading, number=0, status=0, **values):
    """Runs a block of commands from the documentation on `machine`."""
    return machine.sh(manual.commands(heading, number, **{"N": machine.number, "HOST": machine.host, **values}), status)


class Procedure:
    """Runs the blocks of a section in their order, and compares each one's output with what the manual shows.

    `filled` maps the manual's example values to those that are typed instead.
    """

    def __init__(self, machine, heading, filled=()):
        self.machine, self.heading, self.filled = machine, heading, dict(filled)
        self.left = [number for found, number in manual.blocks() if found == heading]
        assert self.left, heading

    def fill(self, text):
        return re.sub("|".join(map(re.escape, self.filled)), lambda found: self.filled[found[0]], text) if self.filled else text

    def step(self, machine=None):
        """Runs the next block. A check is repeated for a while, as the nodes need a moment to catch up."""
        number = self.left.pop(0)
        block, script = manual.blocks()[self.heading, number], self.fill(manual.commands(self.heading, number))

        def attempt():
            said = (machine or self.machine).sh(script)
            assert_transcript(dataclasses.replace(block, text=self.fill(block.text)), said)
            return said

        return eventually(attempt) if script.startswith(("loquet status", "promtool")) else attempt()

    def take(self):
        """Returns the commands of the next block, for a test that must act between them."""
        return self.fill(manual.commands(self.heading, self.left.pop(0))).splitlines()

    def run_to(self, beginning):
        """Runs the blocks before the next one whose first command has this beginning."""
        while not manual.blocks()[self.heading, self.left[0]].commands[0].startswith(beginning):
            self.step()

    def skip_to(self, beginning):
        while not manual.blocks()[self.heading, self.left[0]].commands[0].startswith(beginning):
            self.left.pop(0)

    def finish(self):
        return "\n".join(self.step() for _ in self.left.copy())


class Rebuild(Procedure):
    """The procedure of disaster recovery, with one of its three ways to create the new cluster."""

    WAYS = RECOVER, RESTORE, START_OVER = ["ssh root@10.0.0.1 loquet-reset-node" + options
                                           for options in (" --recover", " --restore - <backup.snapshot", "")]

    def __init__(self, machine, way, filled=()):
        super().__init__(machine, "Rebuild the cluster", filled)
        first = {number: manual.blocks()[self.heading, number].commands[0] for number in self.left}
        assert set(self.WAYS) <= set(first.values()), first
        self.left = [number for number in self.left if first[number] == way or first[number] not in self.WAYS]


def end_quarantine(machine):
    Procedure(machine, "Quarantine").finish()


def check_nodes(machine):
    """Waits until all nodes are ready, as the manual asks after each procedure."""
    return Procedure(machine, "Check the nodes").finish()


def add_nodes(machine, *hosts):
    said = Procedure(machine, "Add nodes", {"--add 10.0.0.4 --add 10.0.0.5": " ".join("--add " + host for host in hosts)}).finish()
    check_nodes(machine)
    return said


def start_second_server(machine):
    machine.sh("""echo 'listen = "127.0.0.1:7321"; admin = "127.0.0.1:7323";' >/etc/loquet/loquetd@staging.conf
                  echo 'data_dir = "/var/lib/loquet@staging";' >>/etc/loquet/loquetd@staging.conf
                  systemctl enable --now loquetd@staging
                  loquet ping --endpoints 127.0.0.1:7321""")


def at_once(action, items):
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(action, items))


@functools.cache
def disk_with_libraries():
    """Returns a disk image with the packages' dependencies but without Loquet.

    The image is cached, because installing the dependencies is slow.
    """
    path = os.path.join(disks.name, "libraries")
    with Network() as network:
        machine = Machine(network, 1)
        machine.sh("apt-get -o Dpkg::Options::=--force-unsafe-io satisfy '%s' '%s'"
                   % (field("loquetd", "Depends"), field("loquet", "Depends")))
        machine.keep_disk(path)
    return path


class PackageCase(unittest.TestCase):
    seconds = 1800

    def setUp(self):
        self.network = self.enterContext(Network())

    def tearDown(self):
        for machine in self.network.machines:
            if machine.init:  # pytest shows this only if the test has failed
                print("---- %s\n%s" % (machine.host, machine.sh("journalctl -o cat -n 15 -u 'loquet*'", None)))

    def installed(self, numbers, which="new"):
        disk = disk_with_libraries()

        def install(number):
            machine = Machine(self.network, number, disk)
            machine.offer(which)
            machine.sh("apt install ./loquetd_*.deb ./loquet_*.deb")
            machine.until("loquet ping")
            return machine

        return at_once(install, numbers)

    def own_status(self, node):
        return json.loads(node.until("loquet status --json --admin %s || [ $? = 77 ]" % node.host))["nodes"][0]["status"]

    def token(self, machine):
        return int(machine.sh("loquet run --wait 60 counter -- printenv LOQUET_TOKEN 2>/dev/null"))
