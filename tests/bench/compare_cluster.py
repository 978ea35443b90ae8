#!/usr/bin/python3
"""Measures a cluster of Loquet, a three-node etcd and the durable floor with lq_bench, in alternating rounds: in each round
each system is started anew, on an empty folder. compare_cluster.sh runs this with the packages it needs."""

import argparse
import os
import signal
import subprocess
import sys
import tempfile
import time

import cluster_report
import cluster_results
import clusters
import lqbench
import stall_probe
import tail_latency

SYSTEMS = {
    "thread": lambda folder, options: clusters.Loquet(folder, "--disk-thread"),
    "loquet": lambda folder, options: clusters.Loquet(folder),
    "floor": lambda folder, options: clusters.Floor(folder),
    "etcd": lambda folder, options: clusters.Etcd(folder, options.etcd),
}
TROUBLE = (OSError, ValueError, subprocess.SubprocessError, clusters.ClusterTrouble, lqbench.BenchTrouble)

# The order of addresses that a series connects to, out of a list that begins with the leader's. The spread series has
# the followers first, so that its single connection must be relayed.
PLACES = {
    "leader": lambda addresses: addresses[:1],
    "relay": lambda addresses: addresses[1:2],
    "spread": lambda addresses: addresses[1:] + addresses[:1],
}
SERIES = {"thread": ("leader",), "loquet": ("leader", "spread"), "etcd": ("leader", "spread"), "floor": ("leader", "relay")}

SLICES = 50
KEY_BYTES = 32
KEYS_OWN = ("--keys", "own", "--key-set", 100000)
KEYS_SHARED = ("--keys", "shared", "--wait", 60)


class Parser(argparse.ArgumentParser):
    def error(self, message):
        self.print_usage(sys.stderr)
        self.exit(64, "%s: %s\n" % (self.prog, message))


def parse():
    parser = Parser(description=__doc__)
    parser.add_argument("--systems", default=",".join(SYSTEMS), help="thread is Loquet with --disk-thread (%(default)s)")
    parser.add_argument("--etcd", default="etcd", metavar="PROGRAM", help="(the one on PATH)")
    parser.add_argument("--rounds", type=int, default=5, help="(%(default)s)")
    parser.add_argument("--duration", type=float, default=3, help="measured seconds of a run (%(default)s)")
    parser.add_argument("--connections", default="1,16,64,256", help="(%(default)s)")
    parser.add_argument("--waiters", type=int, default=16, help="of the run on one key; 0: none (%(default)s)")
    parser.add_argument("--tail-duration", type=float, default=4, help="of a run for tails and the picture; 0: none (%(default)s)")
    parser.add_argument("--tail-connections", type=int, default=64, help="(%(default)s)")
    parser.add_argument("--held", type=int, default=1_000_000, help="locks held in the runs for tails (%(default)s)")
    parser.add_argument("--out", help="folder that keeps %s after each round, for cluster_report.py" % cluster_results.FILE)
    cluster_report.add_docs_option(parser)
    parser.add_argument("--dir", help="folder for what the servers write, on the disk to measure (a temporary one)")
    options = parser.parse_args()
    options.systems = options.systems.split(",")
    for name in options.systems:
        if name not in SYSTEMS:
            parser.error("no system is called '%s'" % name)
    try:
        options.connections = [int(n) for n in options.connections.split(",")]
    except ValueError:
        parser.error("--connections: '%s' is not a list of numbers" % options.connections)
    if options.rounds < 1 or min(options.connections) < 1:
        parser.error("--rounds and --connections begin at 1")
    if not (options.duration > 0 and options.tail_duration >= 0 and options.tail_connections > 0 and options.held >= 10):
        parser.error("--duration and --tail-connections must be above 0, --tail-duration at least 0, --held at least 10")
    if options.write_docs and not (options.tail_duration and {"loquet", "etcd", "floor"} <= set(options.systems)):
        parser.error("--write-docs needs the systems loquet, etcd and floor, and a --tail-duration")
    return options


def run_one(cluster, place, seed, seconds, shape):
    report = lqbench.run(
        "--protocol", cluster.name, "--target", ",".join(PLACES[place](cluster.addresses)),
        "--server-pid", ",".join(map(str, cluster.pids)), "--key-bytes", KEY_BYTES, "--seed", seed,
        "--warmup", min(1, seconds / 5), "--duration", seconds, *shape,
    )  # fmt: skip
    if cluster.name == "loquet":
        report["io_uring"] = cluster.uses_io_uring()
    return report


def run_speeds(system, cluster, seed, options):
    """Yields shape, series and report of each run."""
    shapes = {str(n): ("--connections", n, *KEYS_OWN) for n in options.connections}
    if options.waiters and system != "floor":
        shapes["contended"] = ("--connections", options.waiters, *KEYS_SHARED)
    for place in SERIES[system]:
        for name, shape in shapes.items():
            yield name, "%s-%s" % (system, place), run_one(cluster, place, seed, options.duration, shape)


def run_round(number, options, folder):
    """Every other round takes the systems backwards, so that none always follows the same one."""
    def measure_tail(cluster):
        shape = ("--connections", options.tail_connections, "--slices", SLICES, *KEYS_OWN)
        return run_one(cluster, "leader", number, options.tail_duration, shape)

    found = {"tails": {}}
    for system in options.systems if number % 2 else reversed(options.systems):
        with SYSTEMS[system](os.path.join(folder, system), options) as cluster:
            if options.tail_duration and system != "thread":
                found["tails"][system] = measure_tail(cluster)
            for shape, series, report in run_speeds(system, cluster, number, options):
                found.setdefault(shape, {})[series] = report
    if "loquet" in found["tails"]:
        found["tails"].update(tail_latency.run(folder, measure_tail, options.held))
    return found


def run_all(options, about):
    began = time.monotonic()
    results = {"about": about, "probe": stall_probe.run(options.dir, min(5, 3 * options.duration)), "rounds": []}
    print(stall_probe.describe(results["probe"]), flush=True)
    for number in range(1, options.rounds + 1):
        with tempfile.TemporaryDirectory(dir=options.dir) as folder:
            results["rounds"].append(run_round(number, options, folder))
        if options.out:
            cluster_results.save(options.out, results)
        print("round %d of %d done after %.0f s" % (number, options.rounds, time.monotonic() - began), flush=True)
    return results


def version_of(program):
    return subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout.split("\n")[0].replace("Version: ", "")


def about_the_run(options):
    versions = []
    if {"loquet", "thread"} & set(options.systems):
        versions.append(version_of(clusters.find_loquetd()))
    if "etcd" in options.systems:
        versions.append(version_of(options.etcd))
    versions.append("Linux %s on %d processors" % (os.uname().release.split("-")[0], os.cpu_count()))
    kept = ("duration", "waiters", "tail_duration", "tail_connections", "held")
    return {"versions": versions, **{name: getattr(options, name) for name in kept}}


def main():
    options = parse()
    signal.signal(signal.SIGTERM, lambda *unused: sys.exit(130))
    try:
        lqbench.find_bench()
        about = about_the_run(options)
        if options.out:
            os.makedirs(options.out, exist_ok=True)
    except TROUBLE as trouble:
        print("compare_cluster: %s" % trouble, file=sys.stderr)
        return 69
    print("%s; load before %.2f" % ("; ".join(about["versions"]), os.getloadavg()[0]), flush=True)
    try:
        return cluster_report.show(run_all(options, about), options.write_docs)
    except TROUBLE as trouble:
        print("compare_cluster: %s" % trouble, file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
