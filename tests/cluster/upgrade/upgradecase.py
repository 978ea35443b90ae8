"""The ground of the tests in which the last release and this version meet. README.md describes them.

The environment variable LQ_RELEASED names the folder that build_last_release.sh has made, LOQUETD and LOQUET the programs of today.
A node of a cluster here can be started as either: `self.become(node, RELEASE)`, `self.become(node, TODAY)`.
"""

import itertools
import os
import re
import subprocess
import time
from pathlib import Path
from typing import NamedTuple

from tests.cluster.scenarios.load import Load, verdict
from tests.cluster.upgrade import fixture
from tests.support import lqnamespaces, lqprograms, lqserver, lqwire
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until

HERE = os.path.dirname(os.path.abspath(__file__))
LATE_MS = 5000  # none of this is about slow disks
LEASE_S = 255
RATE = 1000  # requests per second of a load
ALL_KINDS = "reader=6,slots=4,pooler=4,grower=4"  # of a load's mix: readers, semaphores and pools, which use claims
LONG = bool(os.environ.get("LQ_LONG"))
ROOT = Path(HERE).parents[2]


class Version(NamedTuple):
    name: str
    loquetd: str
    loquet: str
    lib: Path  # the folder of libloquet.so
    source: Path

    def run(self, *arguments, nodes, timeout=30):
        """The command line of this version, in front of these nodes."""
        environment = lqserver.environment()
        environment["LOQUET_ENDPOINTS"] = ",".join("%s:%d" % node.client for node in nodes)
        return subprocess.run(
            [self.loquet, *arguments], env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True,
            timeout=timeout, check=False,
        )  # fmt: skip


def _last_release():
    name = re.search(r"^version=(.*)", Path(HERE, "build_last_release.sh").read_text(), re.MULTILINE)[1]
    prefix = Path(lqprograms.path_of("LQ_RELEASED"), name)
    return Version(name, str(prefix / "bin/loquetd"), str(prefix / "bin/loquet"), prefix / "lib", prefix / "source")


def _today():
    loquet = lqprograms.path_of("LOQUET")
    return Version("today", lqprograms.path_of("LOQUETD"), loquet, Path(loquet).absolute().parent.parent, ROOT)


RELEASE, TODAY = _last_release(), _today()


def in_namespaces(cls):
    """Class decorator for the tests that run a cluster on a fixture."""
    stand_in = lqnamespaces.inside(cls)
    stand_in.seconds, stand_in.spread = cls.seconds, True
    return stand_in


_holders = itertools.count()


class Held:
    """Locks that are held for longer than a test, by nobody but their tokens."""

    def __init__(self, node, count):
        keys = [b"held-%d-%d" % (next(_holders), n) for n in range(count)]
        with lqwire.Connection(node.client) as c:
            c.send(b"".join(lqwire.acquire_frame(key, n, 0, LEASE_S) for n, key in enumerate(keys)))
            self.tokens = {answer.key: answer.token for answer in c.receive_many(count) if answer.op == "A"}
        assert len(self.tokens) == count

    def renew(self, node):
        """The keys that are not held any more."""
        return self._ask(node, "K", [lqwire.renew_frame(key, token, LEASE_S) for key, token in self.tokens.items()])

    def release(self, node):
        """The same."""
        return self._ask(node, "R", [lqwire.release_frame(key, token) for key, token in self.tokens.items()])

    def _ask(self, node, op, frames):
        with lqwire.Connection(node.client) as c:
            c.send(b"".join(frames))
            return [answer.key for answer in c.receive_many(len(frames)) if answer.op != op]


class UpgradeCase(ClusterCase):
    """`self.cluster` is new for each test, and runs the last release."""

    data_of = None  # If set, the cluster starts on the data of this release, and has its feature level. See in_namespaces().
    seconds = 240

    def setUp(self):
        lqprograms.require(RELEASE.loquetd, "tests/parts.sh released")
        lqprograms.find("LOQUETD")
        self._names = itertools.count()
        self.at = time.strftime("%H:%M UTC", time.gmtime())  # of a daily job that has just become due
        super().setUp()

    def prepare(self, node):
        node.program = RELEASE.loquetd
        if self.data_of:
            fixture.fix_peer_address(node)

    def start_cluster(self):
        if self.data_of:
            fixture.unpack(self.data_of, "log", self.cluster.folder)
        self.cluster.start()

    def nodes(self):
        return list(self.cluster.nodes.values())

    def command(self, version, *arguments):
        """Runs the command line of that version against the client and admin ports of all nodes."""
        admins = ",".join("%s:%d" % node.admin for node in self.nodes())
        return version.run(*arguments, "--admin", admins, nodes=self.nodes())

    def levels(self):
        return [node.see("status")["level"] for node in self.nodes()]

    def assertLevel(self, level):
        self.assertEqual({each["active"] for each in self.levels()}, {level})

    def raise_level(self):
        """Raises the feature level to the highest that the nodes support."""
        wait_until("all nodes are linked", lambda: not any(each["not_ready"] for each in self.levels()))
        done = self.command(TODAY, "cluster", "raise")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        wait_until("all nodes are at the new level", lambda: all(each["active"] == each["highest"] for each in self.levels()))

    def become(self, node, version, load=None):
        """Restarts the node as that version, as an operator does, and waits until it is ready. With a load only effects
        on the node's own clients are excused."""
        fault = load.fault("stop", node) if load is not None else None
        node.stop()
        node.program = version.loquetd
        node.start().wait_ready()
        if load is not None:
            load.healed(fault)
            load.wait_flowing()

    def load(self, mix, nodes=None, **options):
        """Clients at work; ends with the test."""
        options.setdefault("rate", RATE)
        load = Load(
            self.cluster.folder, nodes or self.nodes(), mix, self.random.getrandbits(32), str(next(self._names)), **options
        )
        self.addCleanup(load.kill)
        return load.wait_flowing()

    def judged(self, load):
        load.end()
        case = load.judge(late_ms=LATE_MS)
        if case.violations:
            self.fail(verdict(case))
        return case

    def works(self, version, *nodes):
        """Its command line takes locks at each of them."""
        for node in nodes:
            done = version.run("run", "--wait", "10", "job-%d" % next(self._names), "--", "echo", "done", nodes=[node])
            self.assertEqual((done.returncode, done.stdout), (0, "done\n"), done.stderr)

    def once_per_day(self, key, *nodes):
        return TODAY.run("run", "--once-per", "1d", "--at", self.at, key, "--", "echo", "done", nodes=nodes)

    def refuses_runs(self, *nodes):
        """Each node names the cure. The key is held, so a command that waited for the lock first would time out."""
        held = Held(nodes[0], 1)
        for node in nodes:
            done = self.once_per_day(next(iter(held.tokens)).decode(), node)
            self.assertEqual((done.returncode, done.stdout), (69, ""), done.stderr)
            self.assertIn("loquet cluster raise", done.stderr)
        self.assertEqual(held.release(nodes[0]), [])

    def runs_once(self, key, *nodes):
        """A job that is started at each node in turn runs only at the first."""
        for index, node in enumerate(nodes):
            done = self.once_per_day(key, node)
            self.assertEqual((done.returncode, done.stdout), (0, "" if index else "done\n"), done.stderr)

    def refuses_links(self, *nodes):
        for node in nodes:
            keys = [self.key(), self.key()]
            first, link = self.to(node).chain(keys, 1, self.random.randbytes(16))
            self.assertEqual((first.op, link), ("A", lqwire.not_done("n", lqwire.REASON_LEVEL, 1, keys[1])))
