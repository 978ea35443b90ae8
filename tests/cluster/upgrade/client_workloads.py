"""A workload of the last release's conformance drivers, using that release's client libraries or the current ones."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

from tests.clients.conformance import driver_process
from tests.cluster.upgrade.upgradecase import HERE, RELEASE, TODAY, Load
from tests.support.lqwait import wait_until

JAVA = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"]
JAVAC = ["javac", *("-J" + option for option in JAVA[1:]), "--release", "17", "-XDstringConcat=inline", "-encoding", "UTF-8"]


def library_path(version):
    """Returns the LD_LIBRARY_PATH for `version`. Asserts that the library exists, because otherwise the loader could
    silently use an installed copy."""
    assert (version.lib / "libloquet.so.0").exists(), version.lib
    return str(version.lib)


class DriverLoad(Load):
    """Runs conformance drivers that contend for the same keys. `mix` comes from drivers().

    A library chooses which node to contact, so the test does not know it. The history records such callers under node 0,
    which means "any node". Every restart may thus affect them.
    """

    def __init__(self, *arguments):
        """Returns once all drivers run. They start in turn, each within its own time limit."""
        super().__init__(*arguments)
        self.process.stdout.readline()

    def command(self, nodes, mix, seed, name, options):
        self.programs = list(mix)  # the prefixes of their client names
        arguments = {"out": self.out, "seed": seed, "addresses": [node.client for node in nodes], "drivers": mix}
        return [sys.executable, os.path.join(HERE, "driver_load.py"), json.dumps(arguments)]

    def fault(self, what, *nodes):
        number = super().fault(what, *nodes)
        self.events[-1]["nodes"].append(0)
        return number

    def wait_for_grants(self, since_ns):
        """Waits until each program has been granted a lock after the time `since_ns`."""
        missing = set(self.programs)
        with open(self.out, "rb") as history:

            def all_granted():
                assert self.process.poll() is None, "the programs ended with status %d" % self.process.returncode
                *lines, partial = history.read().split(b"\n")
                history.seek(-len(partial), os.SEEK_CUR)
                for event in map(json.loads, lines):
                    if event["t"] > since_ns and event["e"] == "recv" and event["op"] == "A":
                        missing.discard(event.get("client", "").partition("/")[0])
                return not missing

            wait_until("each program is granted a lock", all_granted)


def drivers(folder):
    """Returns the release's conformance drivers as {name: driver.json entry}. Each driver appears twice: with that
    release's client library, and with the current library."""
    # The Node.js driver finds its library by a relative path, so copy the drivers next to the current client/. Go gets the
    # real path, under which its cache knows the library.
    tree, place = Path(folder, "tree"), "tests/clients/conformance/drivers"
    shutil.copytree(RELEASE.source / place, tree / place)
    (tree / "client").symlink_to(TODAY.source / "client")
    go = tree / place / "go"
    subprocess.run(["go", "mod", "edit", f"-replace=loquet={TODAY.source}/client/go"], cwd=go, check=True)
    subprocess.run(["go", "build", "-buildvcs=false", "-ldflags=-w", "-o", tree / "lq_conformance_go", "."], cwd=go, check=True)
    # The current driver's jar has the library. The release's classes come first in the class path, and hide that driver.
    jar = driver_process.drivers(["java"])[0].out / "driver.jar"
    sources = sorted((tree / place / "java/conformance").glob("*.java"))
    subprocess.run([*JAVAC, "-cp", jar, "-d", tree / "classes", *sources], check=True)

    found, bin_dir = {}, Path(RELEASE.loquet).parent
    for library, root, built in ((RELEASE, RELEASE.source, bin_dir), (TODAY, tree, tree)):
        environment = {"LD_LIBRARY_PATH": library_path(library), "PYTHONPATH": str(root / "client/python/src")}
        any_time = "any" if library is TODAY else None  # `at` for an interval timer
        commands = {
            "c": [bin_dir / "lq_conformance"],
            "python": [sys.executable, root / place / "python/with_threads.py"],
            "asyncio": [sys.executable, root / place / "python/with_asyncio.py"],
            "node": ["node", root / place / "node/driver.js"],
            "go": [built / "lq_conformance_go"],
            "java": [*JAVA, "-cp", f"{tree}/classes:{jar}" if library is TODAY else built / "driver.jar", "conformance.Main"],
        }
        for language, command in commands.items():
            entry = {"run": [str(word) for word in command], "env": environment, "scheduled": language != "c", "any_time": any_time}
            found["%s-%s" % (language, library.name)] = entry
    return found
