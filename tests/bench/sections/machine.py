"""The machine, its disk, and the versions of the measured programs."""

import os
import subprocess

from tests.bench import clusters, stall_probe
from tests.bench.harness import TROUBLE, Harness
from tests.support import lqprograms


def output_of(*command: str) -> list[str]:
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True, timeout=30).stdout.split()


def zookeeper_version() -> str:
    return output_of("java", "-cp", clusters.ZOOKEEPER_JAR, "org.apache.zookeeper.version.VersionInfoMain")[3].partition("-")[0]


def versions(harness: Harness) -> list[str]:
    queries = {
        "loquet": lambda: "Loquet " + output_of(lqprograms.find("LOQUETD"), "--version")[1],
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
            "versions": versions(harness), "io_uring": uses_io_uring, "kernel": os.uname().release.split("-")[0], "cores": os.cpu_count(),
            "memory_gb": os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30,
            "probe": stall_probe.run(harness.options.dir, harness.seconds(3)),
        }  # fmt: skip

    return {"loquet": {"runs": [run()], "failures": []}}


def render(data: dict) -> str:
    run = data["loquet"]["runs"][0]
    return "%s.\nLinux %s, %d cores, %.0f GB. Loquet wrote its journal %s.\n%s" % (
        ", ".join(run["versions"]), run["kernel"], run["cores"], run["memory_gb"],
        "through io_uring" if run["io_uring"] else "from a thread, because io_uring was unavailable", stall_probe.describe(run["probe"]),
    )  # fmt: skip
