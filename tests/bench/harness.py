"""What the sections of measure.py share: running systems, one load run, and alternating rounds."""

import argparse
import contextlib
import http.client
import itertools
import math
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from tests.bench import clusters, lqbench, reports, servers

TROUBLE = (OSError, ValueError, subprocess.SubprocessError, http.client.HTTPException, *servers.TROUBLE)
RIVALS = ("etcd", "zookeeper")
RUN_TIMEOUT_S = 120  # beyond the measured time
OWN_KEYS = ("--keys", "own", "--key-set", 100_000)

# For each place, the addresses that its connections use in turn, chosen from a list that starts with the leader's. "all nodes"
# starts with a follower, so that a single connection does not reach the leader.
PLACES = {"leader": lambda addresses: addresses[:1], "all nodes": lambda addresses: addresses[1:] + addresses[:1]}


class Shape(NamedTuple):
    connections: int
    depth: int = 1
    place: str = "leader"

    def __str__(self) -> str:
        return "{:,} × {:,}, {}".format(*self)


PIPELINED = Shape(16, 512)

# The two ways to connect 64 clients. Sharing a connection saves system calls, so systems are compared only within one way.
CONNECTED = {"64 connections": Shape(64), "64 on one connection": Shape(1, 64)}

# The loads that warm up a system after its start, with their seconds, to which load() adds a fifth. ZooKeeper's JIT compiler needs
# 30 s. Under a pipelined load, Loquet spends its first seconds on page faults.
Warmup = tuple[tuple[Shape, float], ...]
WARMUPS: dict[str, Warmup] = {
    "zookeeper": ((Shape(64, 1, "all nodes"), 12.5), (Shape(16, 64), 12.5)),
    **dict.fromkeys(("loquet", "with_runs", "floor", "baseline"), ((PIPELINED, 2),)),
}
DEFAULT_WARMUP = ((Shape(64), 2),)

# The ways to measure one series, by name. Each returns a report.
Variants = dict[str, Callable[[], dict]]


def load(cluster: clusters.Cluster, shape: Shape, seconds: float, *options: object) -> dict:
    """Runs lq_bench once and returns its report. Own keys are free and waits outlast the run, so any refusal is a failure."""
    claims = lqbench.claim_options(cluster.addresses[0]) if cluster.name == "loquet" else ()
    report = lqbench.run(
        "--protocol", cluster.name, "--target", ",".join(PLACES[shape.place](cluster.addresses)),
        "--server-pid", ",".join(map(str, cluster.pids)), "--connections", shape.connections, "--depth", shape.depth,
        "--warmup", seconds / 5, "--duration", seconds, *(() if "--keys" in options else OWN_KEYS), *claims, *options,
        timeout=seconds + RUN_TIMEOUT_S,
    )  # fmt: skip
    refused = report["timeouts"] + report["busy"] + report["not_held"]
    if refused:
        raise lqbench.BenchTrouble("%d requests were refused" % refused)
    return report


def cpu_seconds(*pids: int) -> float:
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)  # the clock of clock_getcpuclockid(3)


def settle(pids: list[int], most_s: float = 3) -> None:
    """Waits until the processes together use less than a fifth of a core, so that their background work disturbs no other run."""
    deadline = time.monotonic() + most_s
    with contextlib.suppress(OSError):  # the next run on a dead process reports it
        while time.monotonic() < deadline:
            before = cpu_seconds(*pids)
            time.sleep(0.04)
            if cpu_seconds(*pids) - before < 0.008:
                return


class Harness:
    """Holds the options, and the systems that stay running between runs so that each needs only one warm-up."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.running: dict[str, tuple[clusters.Cluster, contextlib.ExitStack]] = {}
        self.unavailable: dict[str, str] = {}  # the reason for each system that failed to start

    def seconds(self, default: float) -> float:
        return default * self.options.time_factor

    def size(self, default: int) -> int:
        return max(1, round(default * self.options.size_factor))

    def selected(self, *systems: str) -> list[str]:
        return [system for system in systems if system not in self.options.without]

    @contextlib.contextmanager
    def folder(self) -> Iterator[str]:
        path = tempfile.mkdtemp(prefix="lqbench-", dir=self.options.dir)
        try:
            yield path
        finally:
            shutil.rmtree(path, ignore_errors=True)

    @contextlib.contextmanager
    def fresh(self, system: str, *options: str) -> Iterator[clusters.Cluster]:
        """Starts a system on empty directories for the duration of a `with` block. Only "loquet" and "standalone" take options."""
        create = {
            "loquet": clusters.Loquet, "standalone": clusters.Standalone, "floor": clusters.Floor, "zookeeper": clusters.ZooKeeper,
            "redis": clusters.Redis, "etcd": lambda folder: clusters.Etcd(folder, self.options.etcd),
            "baseline": lambda folder: clusters.Loquet(folder, program=self.options.baseline),
            "http": clusters.LoquetHttp, "etcd-http": lambda folder: clusters.EtcdGateway(folder, self.options.etcd),
            "nats": lambda folder: clusters.Nats(folder, self.options.nats),
            "loquet-durable": lambda folder: clusters.Standalone(folder, "--data-dir=%s/loquet/data" % folder),
            "etcd-durable": lambda folder: clusters.Etcd(folder, self.options.etcd, size=1), "redis-durable": clusters.DurableRedis,
            "loquet-distant": clusters.DistantLoquet, "etcd-distant": lambda folder: clusters.DistantEtcd(folder, self.options.etcd),
            "baseline-distant": lambda folder: clusters.DistantLoquet(folder, program=self.options.baseline),
            "with_runs": clusters.LoquetWithRuns, "loquet-remote": clusters.RemoteLoquet, "redis-remote": clusters.RemoteRedis,
        }[system]  # fmt: skip
        with self.folder() as folder, create(folder, *options) as cluster:
            yield cluster

    def shared(self, system: str, warmup: Warmup | None = None) -> clusters.Cluster:
        """Returns the running instance of a system, and starts and warms it up if there is none. `warmup` overrides WARMUPS."""
        if system in self.unavailable:
            raise clusters.ClusterTrouble(self.unavailable[system])
        if system not in self.running:
            try:
                with contextlib.ExitStack() as stack:
                    cluster = stack.enter_context(self.fresh(system))
                    for shape, seconds in WARMUPS.get(system, DEFAULT_WARMUP) if warmup is None else warmup:
                        load(cluster, shape, self.seconds(seconds))
                    self.running[system] = cluster, stack.pop_all()
            except TROUBLE as trouble:
                self.unavailable[system] = str(trouble)
                raise
        return self.running[system][0]

    def stop(self, *systems: str) -> None:
        """Stops the given shared systems, or all of them."""
        for system in systems or list(self.running):
            if system in self.running:
                self.running.pop(system)[1].close()

    def run(self, system: str, shape: Shape, seconds: float, *options: object) -> dict:
        """Loads a shared system. A failed run may leave locks behind, so the system is then replaced."""
        cluster = self.shared(system)
        try:
            settle([pid for each, _ in self.running.values() for pid in each.pids])
            cluster.wait_ready()
            return load(cluster, shape, self.seconds(seconds), *options)
        except TROUBLE:
            self.stop(system)
            raise

    def variants(self, system: str, shapes: list[Shape], seconds: float, *options: object) -> Variants:
        return {str(shape): lambda shape=shape: self.run(system, shape, seconds, *options) for shape in shapes}

    def alternate(self, plan: dict[str, Variants], rounds: int, score: Callable = reports.rate, most_s: float = math.inf,
                  between_rounds: Callable[[], None] = lambda: None) -> dict:  # fmt: skip
        """Measures each series of `plan` once per round, in the order of order_of(), and returns the series (see reports.py).
        The first round tries all variants, and the others repeat the one with the highest score. A series whose first round
        fails is not repeated. No round starts after `most_s` seconds, unless --rounds was given."""
        deadline = time.monotonic() + most_s
        found = {key: first_round(key, variants, score) for key, variants in plan.items()}
        for number in range(1, self.options.rounds or rounds):
            if not self.options.rounds and time.monotonic() > deadline:
                break
            between_rounds()
            for key in order_of(list(plan), number):
                if found[key]["runs"]:
                    result = attempt(key, plan[key][found[key]["variant"]])
                    found[key]["failures" if isinstance(result, str) else "runs"].append(result)
        return found


def rotated(rivals: list[str], number: int) -> list[str]:
    """Returns their order in a round. Each takes every place, and follows each other one equally often, because a run can slow the
    next. This is a Williams square, which for an odd count needs its mirror image too."""
    count = len(rivals)
    steps = [(place + 1) // 2 * (1 if place % 2 else -1) % count for place in range(count)]
    order = [rivals[steps.index((step + number) % count)] for step in steps]
    return order[::-1] if count % 2 and number // count % 2 else order


def order_of(keys: list[str], number: int) -> list[str]:
    """Neighbors with the same case, after the first slash, stay together and rotate. The cases run backward in every other round."""
    cases = [list(rivals) for _, rivals in itertools.groupby(keys, lambda key: key.partition("/")[2])]
    return [key for rivals in (reversed(cases) if number % 2 else cases) for key in rotated(rivals, number)]


def attempt(what: str, run: Callable[[], dict]) -> dict | str:
    """Returns the report, or the error message if the run fails."""
    try:
        return run()
    except TROUBLE as trouble:
        message = "no result after %.0f s" % trouble.timeout if isinstance(trouble, subprocess.TimeoutExpired) else str(trouble)
        print("  %s failed: %s" % (what, message.partition("\n")[0]), flush=True)
        return message


def first_round(key: str, variants: Variants, score: Callable) -> dict:
    trials = {name: attempt(" ".join((key, name)).strip(), run) for name, run in variants.items()}
    good = {name: report for name, report in trials.items() if not isinstance(report, str)}
    if not good:
        return {"runs": [], "failures": list(trials.values())}
    best = max(good, key=lambda name: score(good[name])) if len(good) > 1 else next(iter(good))
    return {"runs": [good[best]], "failures": [], "variant": best, **({"trials": trials} if len(trials) > 1 else {})}
