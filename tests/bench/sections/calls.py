"""What users call, in each library and the command, beside the language's usual Redis library.

A series is "SIDE/CLIENT/LOAD/CALLERS". The previous release's library runs too, against this build's server, and appears only in the goals.
So do the loads that have no table.
"""

import argparse
import contextlib
import functools
import os
import pathlib
import time
from collections.abc import Iterator
from typing import NamedTuple

from tests.bench import call_timer, clusters, libraries, lqbench, slow_link
from tests.bench.call_timer import Work
from tests.bench.goals import Goals
from tests.bench.harness import TROUBLE, Harness, settle
from tests.bench.reports import cell, figure, median, ratios, runs_of, table
from tests.bench.sections.machine import version_of
from tests.bench.sections.release import LEAST_RATIO
from tests.support import lqruns

CLIENTS = {**{name: title for name, title in libraries.NAMES.items() if name != "c"}, "command": "`loquet run`"}
SIDES = ("redis", "redis-durable", "loquet", "baseline")  # in the order of a round, so that like runs next to like
REDIS = {"redis-durable": "Durable Redis", "redis": "Volatile Redis"}
ROUNDS, SECONDS = 7, 0.5
CROWD = 64
ROUND_TRIP_MS = 10
REMOTE_ROUNDS = 3  # one call can take over a second, and the round trips make the rounds agree
WARMUP_S = {"java": 8, "node": 2}  # for each call, because of the JIT compilers
DEFAULT_WARMUP_S = 0.5
ONCE_PER_S = 1


class Load(NamedTuple):
    title: str
    work: Work
    callers: tuple[int, ...] = (1, CROWD)
    sides: tuple[str, ...] = SIDES


LOADS = {
    "lock": Load("A plain lock", Work("lock")),
    "scheduled": Load("A scheduled job", Work("scheduled"), sides=("loquet",)),
    "set": Load("A set of 8 keys", Work("set", keys=8)),
    "contended": Load("A contended key", Work("contended"), (CROWD,), ("loquet", "baseline")),
    "busy": Load("A lock in a busy process", Work("lock", spinners=len(os.sched_getaffinity(0))), (CROWD,), ("loquet", "baseline")),
    "remote": Load("A set of 64 keys at %d ms" % ROUND_TRIP_MS, Work("set", keys=64), (1,), ("redis-durable", "loquet", "baseline")),
}
COMMON = ("lock", "scheduled", "set")  # the loads that also apply to the command

# The least multiples of durable Redis, by client, load and callers.
GOALS = {
    **{(client, "lock", CROWD): 2 for client in CLIENTS}, ("java", "lock", CROWD): 4,
    ("node", "set", 1): 1, ("node", "set", CROWD): 0.5, ("node", "remote", 1): 0.9,
}  # fmt: skip

LOQUET = {
    1: "Loquet is one durable server, which syncs every write before it responds, and is not replicated.",
    3: "Loquet is a cluster of three nodes, which replicates and syncs every write before it responds.",
}
METHOD = """%s
*Durable Redis* is one server with `appendfsync always`, and *volatile Redis* is one without persistence. Neither is replicated.

The callers are threads, tasks or goroutines that share one client, and each repeats the call on keys of its own. Every side has a warmed-up
process, and the sides alternate in %d rounds of %g s. The figures are median calls per second. A ratio divides Loquet's median by the other
side's, so **Loquet loses where it is below 1**. Parentheses have the lowest and highest ratio within a round.

- redlock takes a set in one script, and Redisson with its `MultiLock`. With redis-py and redsync, the caller takes the keys in turn.
  redis-py has hiredis, redlock has ioredis, and redsync has go-redis with 64 connections.
- Every scheduled call runs an empty job, and records it. A round uses each of the server's 4,096 records at most once, and ends early
  if none is left. The Redis libraries have no such call, so it is compared with their plain lock, which records nothing.
- `loquet run` starts a process and a connection for each call, and runs `echo`. It takes a set with `--also`, and schedules
  with `--once-per`."""

REMOTE = "Next, Loquet and Redis are each one durable server, at a round trip of %d ms from the client. This table has %d rounds."


def rate(run: dict) -> float:
    return run["calls"] / run["seconds"]


class Sides(contextlib.ExitStack):
    """The programs of one client. Each starts and warms up at its first use, and again after a failure."""

    def __init__(self, harness: Harness, client: str, servers: dict[str, clusters.Cluster], loads: tuple[str, ...]) -> None:
        super().__init__()
        self.harness, self.client, self.servers = harness, client, servers
        self.loads = {name: LOADS[name] for name in loads if client != "command" or name in COMMON}
        self.timers: dict[str, call_timer.Timer] = {}
        self.next_tick = time.monotonic() + ONCE_PER_S  # the client before this one has used the same records

    def time(self, side: str, work: Work, seconds: float) -> dict:
        timer, seconds = self.timers[side], self.harness.seconds(seconds)
        if work.call != "scheduled":  # a failed program may leave locks behind, so each has its own keys
            return timer.time(work, seconds, 10**9, "%d/" % timer.process.pid)
        time.sleep(max(0, self.next_tick - time.monotonic()))
        try:
            return timer.time(work, seconds, lqruns.RECORDS, "jobs/")
        finally:
            self.next_tick = time.monotonic() + ONCE_PER_S

    def start(self, side: str) -> None:
        address, baseline = ",".join(self.servers[side].addresses), baseline_of(self.harness)
        self.timers[side] = self.enter_context(call_timer.started(self.client, side.partition("-")[0], address, baseline))
        calls = {load.work.call for load in self.loads.values() if side in load.sides}
        for name in (name for name in COMMON if name in calls):
            self.time(side, LOADS[name].work._replace(callers=CROWD), WARMUP_S.get(self.client, DEFAULT_WARMUP_S))

    def run(self, side: str, name: str, callers: int) -> dict:
        try:
            if side not in self.timers:
                self.start(side)
            servers = {pid for server in self.servers.values() for pid in server.pids}
            settle([*servers, *(timer.process.pid for timer in self.timers.values())], most_s=1)
            run = self.time(side, LOADS[name].work._replace(callers=callers), SECONDS)
        except TROUBLE:
            self.timers.pop(side, None)
            raise
        if name == "remote" and 1e3 / rate(run) < 2 * ROUND_TRIP_MS:
            raise lqbench.BenchTrouble("calls took %.2f ms, less than two round trips" % (1e3 / rate(run)))
        return run

    def plan(self) -> dict:
        sides = [side for side in self.servers if self.client != "command" or side not in REDIS]
        return {
            "%s/%s/%s/%d" % (side, self.client, name, callers): {"": functools.partial(self.run, side, name, callers)}
            for callers in (1, CROWD) for name, load in self.loads.items() if callers in load.callers
            for side in load.sides if side in sides
        }  # fmt: skip


def clients_of(options: argparse.Namespace) -> list[str]:
    return [client for client in CLIENTS if client in (options.client or CLIENTS)]


def baseline_of(harness: Harness) -> pathlib.Path | None:
    return pathlib.Path(harness.options.baseline).absolute().parents[1] if harness.selected("baseline") else None


def measure_on(harness: Harness, systems: dict[str, str], loads: tuple[str, ...], rounds: int) -> dict:
    """`systems` has the server of each side, except for the previous release."""
    options, data = harness.options, {}
    setup = {"nodes": options.nodes, "rounds": options.rounds or rounds, "seconds": harness.seconds(SECONDS),
             "baseline": baseline_of(harness) and version_of(options.baseline)}  # fmt: skip
    with contextlib.ExitStack() as stack:
        servers = {side: stack.enter_context(harness.fresh(systems[side])) for side in systems if harness.selected(side.partition("-")[0])}
        if baseline_of(harness):
            servers["baseline"] = servers["loquet"]
        for client in clients_of(options):
            with Sides(harness, client, servers, loads) as sides:
                for key, series in harness.alternate(sides.plan(), rounds).items():
                    data[key] = {**series, **setup, "rival": call_timer.rival_of(client)}
    return data


def measure_over(link: slow_link.SlowLink, options: argparse.Namespace) -> dict:
    link.delay_s = ROUND_TRIP_MS / 2e3
    return measure_on(Harness(options), {"loquet": "loquet-remote", "redis-durable": "redis-remote"}, ("remote",), REMOTE_ROUNDS)


def measure(harness: Harness) -> dict:
    options = harness.options
    for client in clients_of(options):
        call_timer.build(client, baseline_of(harness))
    # This part goes first, so that a machine without namespaces fails at once.
    with harness.folder() as folder:  # removed from here, because an interrupt kills the other process
        remote = slow_link.call(measure_over, argparse.Namespace(**{**vars(options), "dir": folder}))
    systems = {"loquet": "loquet" if options.nodes == 3 else "loquet-durable", **{side: side for side in REDIS}}
    return measure_on(harness, systems, (*COMMON, "contended", "busy"), ROUNDS) | remote


def times(ours: list[dict], theirs: list[dict]) -> float:
    return median(ours, rate) / median(theirs, rate)


def cases(data: dict, name: str) -> Iterator[tuple[str, int, str]]:
    """Yields a client, a number of callers, and the key of Loquet's series."""
    return ((client, n, key) for client in CLIENTS for n in LOADS[name].callers if (key := "loquet/%s/%s/%d" % (client, name, n)) in data)


def render_load(data: dict, name: str) -> str:
    def compared(ours: list[dict], theirs: list[dict]) -> str:
        if not ours:
            return figure(theirs, rate)
        each = ratios(ours, theirs, rate)
        return "%s: **%.2f×** (%.2f–%.2f)" % (figure(theirs, rate), times(ours, theirs), min(each), max(each))

    their_load = "lock" if name == "scheduled" else name
    sides = [side for side in REDIS if side in LOADS[their_load].sides]
    return table([LOADS[name].title, "Callers", "Loquet", *(REDIS[side] for side in sides), "Redis library"], [
        [CLIENTS[client], str(n), cell(data, key, lambda runs: figure(runs, rate)),
         *(cell(data, "%s/%s/%s/%d" % (side, client, their_load, n), functools.partial(compared, runs_of(data, key))) for side in sides),
         data[key]["rival"]]
        for client, n, key in cases(data, name)
    ])  # fmt: skip


def render(data: dict) -> str:
    if not data:
        return ""
    setup = next(iter(data.values()))
    parts = [METHOD % (LOQUET[setup["nodes"]], setup["rounds"], setup["seconds"])]
    parts += [render_load(data, name) for name in ("lock", "set", "scheduled")]
    if remote := [data[key] for _, _, key in cases(data, "remote")]:
        parts += [REMOTE % (ROUND_TRIP_MS, remote[0]["rounds"]), render_load(data, "remote")]
    return "\n\n".join(parts)


def judge(data: dict, goals: Goals) -> None:
    """Sets no requirements, because one process serves all rounds of a side, so they are not independent."""
    for name, load in LOADS.items():
        for client, callers, key in cases(data, name):
            ours, what = runs_of(data, key), "%s, %d at once: %s over " % (CLIENTS[client], callers, load.title.removeprefix("A "))
            if ours and (theirs := runs_of(data, key.replace("loquet", "baseline", 1))):
                goals.at_least(what + data[key]["baseline"], times(ours, theirs), LEAST_RATIO, "%.3f")
            if ours and (client, name, callers) in GOALS and (theirs := runs_of(data, key.replace("loquet", "redis-durable", 1))):
                goals.at_least(what + "durable Redis", times(ours, theirs), GOALS[client, name, callers], "%.2f")
