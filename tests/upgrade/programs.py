"""Loads made by the programs of a release, with its client libraries or with today's."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

from upgradecase import HERE, TODAY, V0_1_0, Load, wait_until

DRIVERS = "tests/conformance/drivers"


def library_path(version):
    """For LD_LIBRARY_PATH. If the library were missing there, the loader could pick an installed one."""
    assert (version.lib / "libloquet.so.0").exists(), version.lib
    return str(version.lib)


class ProgramLoad(Load):
    """Its callers are recorded at node 0, since a library chooses its node: every restart may affect them.

    Subclasses set `callers`, the most calls that can be open at once, and `programs`, the prefixes of their client names.
    """

    def fault(self, what, *nodes):
        number = super().fault(what, *nodes)
        self.events[-1]["nodes"].append(0)
        return number

    def wait_for_grants(self, since_ns):
        """Waits until each program has been granted a lock after that time."""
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


class ThreadLoad(ProgramLoad):
    """lq_users of 0.1.0: threads that share one blocking C client (tests/client/users.h). `mix` is the library's Version."""

    callers = 28
    programs = ("",)

    def command(self, nodes, mix, seed, name, options):
        endpoints = ",".join("%s:%d" % node.client for node in nodes)
        return ["env", "LD_LIBRARY_PATH=" + library_path(mix), Path(V0_1_0.loquet).with_name("lq_users"),
                "--endpoints", endpoints, "--out", self.out, "--seed", str(seed), "--threads", str(self.callers)]


class DriverLoad(ProgramLoad):
    """Conformance drivers that contend for the same keys. `mix` comes from drivers(); the option `level` is the cluster's."""

    def command(self, nodes, mix, seed, name, options):
        self.programs, self.callers = list(mix), 2 * len(mix)
        arguments = {"out": self.out, "seed": seed, "addresses": [node.client for node in nodes], "drivers": mix, **options}
        return [sys.executable, os.path.join(HERE, "driver_load.py"), json.dumps(arguments)]


def drivers(release, folder):
    """The conformance drivers of a release, each with its own library and with today's: {name: entry as in a driver.json}."""
    # The Node.js and Go drivers find their library by a relative path, so a copy of them goes beside today's client/.
    tree = Path(folder, "tree")
    shutil.copytree(release.source / DRIVERS, tree / DRIVERS)
    (tree / "client").symlink_to(TODAY.source / "client")
    subprocess.run(["go", "build", "-buildvcs=false", "-o", tree / "lq_conformance_go", "."], cwd=tree / DRIVERS / "go", check=True)

    found, bin_dir = {}, Path(release.loquet).parent
    for library, root, go_dir in ((release, release.source, bin_dir), (TODAY, tree, tree)):
        environment = {"LD_LIBRARY_PATH": library_path(library), "PYTHONPATH": str(root / "client/python/src")}
        commands = {
            "c": [bin_dir / "lq_conformance"],
            "python": [sys.executable, root / DRIVERS / "python/with_threads.py"],
            "asyncio": [sys.executable, root / DRIVERS / "python/with_asyncio.py"],
            "node": ["node", root / DRIVERS / "node/driver.js"],
            "go": [go_dir / "lq_conformance_go"],
        }
        for language, command in commands.items():
            found["%s-%s" % (language, library.name)] = {"run": [str(word) for word in command], "env": environment}
    return found
