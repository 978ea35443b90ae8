"""The ground of the tests in which a released version and this one meet.

The environment variable LQ_RELEASED names the folder that build_past_releases.sh has made, LOQUETD and LOQUET the programs of today.
A node of a cluster here can be started as either: `self.become(node, self.release)`, `self.become(node, TODAY)`.

No upgrade may lose a lock; test_programs.py bounds the unknown outcomes. api/check.sh compares the libraries' public APIs.
To add a release, list it here and in build_past_releases.sh, advance both baselines in tests/bench/measure.py and the one in
test_chart_upgrade.py, and review `upgrade` in tests/parts.sh. Pin a new feature level in test_table_released_levels.c.
The last release may have today's level and version number. A test that needs a lower level uses BELOW_TODAYS_LEVEL.
"""

import itertools
import os
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple
from unittest import mock

from tests.support.lqcluster import NO_CREATE_DELAY  # noqa: F401  (for the tests)

from tests.cluster.scenarios.load import Load, verdict
from tests.support import lqprograms, lqserver, lqwire
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until

HERE = os.path.dirname(os.path.abspath(__file__))
LATE_MS = 5000  # none of this is about slow disks
LEASE_S = 255
RATE = 1000  # requests per second of a load
LONG = bool(os.environ.get("LQ_LONG"))
ROOT = Path(HERE).parents[2]


class Version(NamedTuple):
    name: str
    level: int  # the highest feature level that it supports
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


def _released(name, level):
    prefix = Path(lqprograms.path_of("LQ_RELEASED"), name)
    return Version(name, level, str(prefix / "bin/loquetd"), str(prefix / "bin/loquet"), prefix / "lib", prefix / "source")


def _today():
    level = int(re.search(r"#define LQ_LEVEL_MAX +(\d+)", (ROOT / "protocol/lq_feature_level.h").read_text())[1])
    loquet = lqprograms.path_of("LOQUET")
    return Version("today", level, lqprograms.path_of("LOQUETD"), loquet, Path(loquet).absolute().parent.parent, ROOT)


V0_1_0 = _released("0.1.0", 1)
V0_2_0 = _released("0.2.0", 2)
V0_3_0 = _released("0.3.0", 3)
V0_4_0 = _released("0.4.0", 4)
V0_5_0 = _released("0.5.0", 5)
V0_6_0 = _released("0.6.0", 5)
V0_7_0 = _released("0.7.0", 5)
V0_8_0 = _released("0.8.0", 5)
V0_9_0 = _released("0.9.0", 5)
V0_10_0 = _released("0.10.0", 5)
V0_11_0 = _released("0.11.0", 5)
V0_12_0 = _released("0.12.0", 6)
TODAY = _today()
RELEASES = (V0_1_0, V0_2_0, V0_3_0, V0_4_0, V0_5_0, V0_6_0, V0_7_0, V0_8_0, V0_9_0, V0_10_0, V0_11_0, V0_12_0)
SINCE_0_2_0 = RELEASES[1:]
BELOW_LEVEL_3 = RELEASES[:2]
BELOW_TODAYS_LEVEL = list({release.level: release for release in RELEASES if release.level < TODAY.level}.values())  # the last of each


def for_releases(releases):
    """Class decorator: adds an UpgradeCase with the class's tests to its module for each release, such as Rolling_0_1_0."""

    def add_cases(tests):
        for release in releases:
            name = "%s_%s" % (tests.__name__, release.name.replace(".", "_"))
            case = type(name, (tests, UpgradeCase), {"release": release, "__module__": tests.__module__})
            setattr(sys.modules[tests.__module__], name, case)
        return tests

    return add_cases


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
    """`self.cluster` is new for each test, and runs `self.release`."""

    release = None
    seconds = 240

    def setUp(self):
        lqprograms.require(self.release.loquetd, "tests/parts.sh released")
        lqprograms.find("LOQUETD")
        self._names = itertools.count()
        self._zone = "NOON%+d" % (time.gmtime().tm_hour - 12)  # in which no day ends during the test
        super().setUp()

    def prepare(self, node):
        node.program = self.release.loquetd
        node.unknown_options = [NO_CREATE_DELAY]

    def nodes(self):
        return list(self.cluster.nodes.values())

    def command(self, version, *arguments):
        """Runs the command line of that version against the client and admin ports of all nodes."""
        admins = ",".join("%s:%d" % node.admin for node in self.nodes())
        return version.run(*arguments, "--admin", admins, nodes=self.nodes())

    def raise_level(self, version=TODAY):
        """Raises the feature level to the highest of `version`, which all nodes run."""

        def levels():
            return [node.see("status")["level"] for node in self.nodes()]

        wait_until("all nodes are linked", lambda: all(each["active"] == version.level or not each["not_ready"] for each in levels()))
        done = self.command(version, "cluster", "raise")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        wait_until("all nodes are at the new level", lambda: all(each["active"] == version.level for each in levels()))

    def with_shared_locks(self, mix):
        """Adds readers, semaphores and pools, which use claims, to a load's mix if the release supports them."""
        by_level = {2: ",reader=6,slots=4", 4: ",pooler=4", 5: ",grower=4"}
        return mix + "".join(kinds for level, kinds in by_level.items() if self.release.level >= level)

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

    def run_released(self, node):
        """Runs the release's server with the node's options until it exits."""
        with mock.patch.dict(os.environ, LOQUETD=self.release.loquetd):
            return lqserver.run_to_exit(*node.options)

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
        with mock.patch.dict(os.environ, TZ=self._zone):
            return TODAY.run("run", "--once-per", "1d", key, "--", "echo", "done", nodes=nodes)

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
