"""The machine, its disk, and the versions of the measured programs."""

import os
import re
import subprocess

from tests.bench import clusters, stall_probe
from tests.bench.harness import TROUBLE, Harness
from tests.support import lqprograms


def output_of(*command: str) -> list[str]:
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True, timeout=30).stdout.split()


def version_of(loquetd: str) -> str:
    return output_of(loquetd, "--version")[1]


def origin(previous_release: str) -> str:
    """Names this build and the processor. A virtual machine often hides the processor's generation, which its model number shows."""
    version = version_of(lqprograms.find("LOQUETD"))
    build = "a development build after " if version == previous_release else ""  # the version changes only at the next release
    cpu = dict(re.findall(r"(?m)^ *([\w ]+): +(.*)$", subprocess.check_output(["env", "LC_ALL=C", "lscpu"], text=True, timeout=30)))
    name = re.sub(r"\((R|TM)\)| Processor| CPU", "", cpu.get("Model name", cpu["Architecture"]))
    model = " (family %s, model %s)" % (cpu["CPU family"], cpu["Model"]) if "CPU family" in cpu else ""
    return "%sLoquet %s on %d cores of %s%s" % (build, version, len(os.sched_getaffinity(0)), name, model)


def zookeeper_version() -> str:
    return output_of("java", "-cp", clusters.ZOOKEEPER_JAR, "org.apache.zookeeper.version.VersionInfoMain")[3].partition("-")[0]


def versions(harness: Harness) -> list[str]:
    queries = {
        "etcd": lambda: "etcd " + output_of(harness.options.etcd, "--version")[2],
        "zookeeper": lambda: "ZooKeeper " + zookeeper_version(),
        "nats": lambda: "NATS " + output_of(harness.options.nats, "--version")[1].removeprefix("v"),
        "redis": lambda: "Redis " + output_of("redis-server", "--version")[2].removeprefix("v="),
    }
    found = []
    for system in harness.selected(*queries):
        try:
            found.append(queries[system]())
        except TROUBLE:
            found.append("%s unavailable" % system)
    return found


def measure(harness: Harness) -> dict:
    def run() -> dict:
        with harness.fresh("loquet") as cluster:
            uses_io_uring = cluster.uses_io_uring()
        return {
            "versions": versions(harness), "io_uring": uses_io_uring, "kernel": os.uname().release.split("-")[0],
            "memory_gb": os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30,
            "probe": stall_probe.run(harness.options.dir, harness.seconds(3)),
        }  # fmt: skip

    return {"loquet": {"runs": [run()], "failures": []}}


def render(data: dict) -> str:
    run = data["loquet"]["runs"][0]
    return "%s, %.0f GB of memory.\nLoquet wrote its journal %s.\n%s" % (
        ", ".join([*run["versions"], "Linux " + run["kernel"]]), run["memory_gb"],
        "through io_uring" if run["io_uring"] else "from a thread, because io_uring was unavailable", stall_probe.describe(run["probe"]),
    )  # fmt: skip
