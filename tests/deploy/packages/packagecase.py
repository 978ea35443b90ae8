"""The base class and helpers for the package tests."""

import atexit
import concurrent.futures
import functools
import json
import os
import tempfile
import unittest

from tests.deploy.packages import manual
from tests.deploy.packages.machines import NEW, Machine, Network, call

LONG = bool(os.environ.get("LQ_LONG"))
disks = tempfile.TemporaryDirectory(prefix="lqdisks-")
atexit.register(disks.cleanup)


def field(package, name):
    return call("dpkg-deb", "--field", next(NEW.glob(package + "_*.deb")), name)


def follow(machine, heading, number=0, status=0, **values):
    """Runs a block of commands from the documentation on `machine`."""
    return machine.sh(manual.commands(heading, number, **{"N": machine.number, "HOST": machine.host, **values}), status)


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
            machine.until("loquet ping")  # 0.1.0 does not notify systemd when it is ready
            return machine

        return at_once(install, numbers)

    def own_status(self, node):
        return json.loads(node.until("loquet status --json --admin %s || [ $? = 77 ]" % node.host))["nodes"][0]["status"]

    def token(self, machine):
        return int(machine.sh("loquet run --wait 60 counter -- printenv LOQUET_TOKEN 2>/dev/null"))
