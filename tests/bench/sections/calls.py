"""What users call, in each library and the command, beside the language's usual Redis library.

A series is "SIDE/CLIENT/CALL/CALLERS". The previous release's library runs too, against this build's server, and appears only in the goals.
"""

import contextlib
import functools
import pathlib
import time
from collections.abc import Iterator

from tests.bench import call_timer, clusters, libraries
from tests.bench.goals import Goals
from tests.bench.harness import TROUBLE, Harness, settle
from tests.bench.reports import cell, figure, median, ratios, runs_of, table
from tests.bench.sections.machine import version_of
from tests.bench.sections.release import LEAST_RATIO

CLIENTS = {**{name: title for name, title in libraries.NAMES.items() if name != "c"}, "command": "`loquet run`"}
CALLS = {"lock": "A plain lock", "scheduled": "A scheduled job", "set": "A set of 8 keys"}
CALLERS = (1, 64)
SIDES = ("redis", "redis-durable", "loquet", "baseline")  # in the order of a round, so that like runs next to like
REDIS = {"redis-durable": "Durable Redis", "redis": "Volatile Redis"}
ROUNDS, SECONDS = 7, 1
WARMUP_S = {"java": 8, "node": 2}  # for each call, because of the JIT compilers
DEFAULT_WARMUP_S = 0.5
ONCE_PER_S = 1
GOAL_TIMES = 2  # for plain locks with 64 callers, over durable Redis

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


def rate(run: dict) -> float:
    return run["calls"] / run["seconds"]


class Sides(contextlib.ExitStack):
    """The programs of one client. Each starts and warms up at its first use, and again after a failure."""

    def __init__(self, harness: Harness, client: str, servers: dict[str, clusters.Cluster], baseline: pathlib.Path | None) -> None:
        super().__init__()
        self.harness, self.client, self.servers, self.baseline = harness, client, servers, baseline
        self.timers: dict[str, call_timer.Timer] = {}
        self.next_tick = time.monotonic() + ONCE_PER_S  # the client before this one has used the same records

    @staticmethod
    def calls_of(side: str) -> list[str]:
        return [call for call in CALLS if call != "scheduled" or side == "loquet"]

    def time(self, side: str, call: str, callers: int, seconds: float) -> dict:
        timer, seconds = self.timers[side], self.harness.seconds(seconds)
        if call != "scheduled":  # a failed program may leave locks behind, so each has its own keys
            return timer.time(call, callers, seconds, 10**9, "%d/" % timer.process.pid)
        time.sleep(max(0, self.next_tick - time.monotonic()))
        try:
            return timer.time(call, callers, seconds, clusters.LoquetWithRuns.RECORDS, "jobs/")
        finally:
            self.next_tick = time.monotonic() + ONCE_PER_S

    def run(self, side: str, call: str, callers: int) -> dict:
        try:
            if side not in self.timers:
                address = ",".join(self.servers[side].addresses)
                self.timers[side] = self.enter_context(call_timer.started(self.client, side.partition("-")[0], address, self.baseline))
                for each in self.calls_of(side):
                    self.time(side, each, max(CALLERS), WARMUP_S.get(self.client, DEFAULT_WARMUP_S))
            servers = {pid for server in self.servers.values() for pid in server.pids}
            settle([*servers, *(timer.process.pid for timer in self.timers.values())], most_s=1)
            return self.time(side, call, callers, SECONDS)
        except TROUBLE:
            self.timers.pop(side, None)
            raise

    def plan(self) -> dict:
        sides = [side for side in SIDES if side in self.servers and (self.client != "command" or not side.startswith("redis"))]
        return {
            "%s/%s/%s/%d" % (side, self.client, call, callers): {"": functools.partial(self.run, side, call, callers)}
            for callers in CALLERS for call in CALLS for side in sides if call in self.calls_of(side)
        }  # fmt: skip


def measure(harness: Harness) -> dict:
    options, data = harness.options, {}
    clients = [client for client in CLIENTS if client in (options.client or CLIENTS)]
    baseline = pathlib.Path(options.baseline).absolute().parents[1] if harness.selected("baseline") else None
    setup = {"nodes": options.nodes, "rounds": options.rounds or ROUNDS, "seconds": harness.seconds(SECONDS),
             "baseline": baseline and version_of(options.baseline)}  # fmt: skip
    for client in clients:
        call_timer.build(client, baseline)
    with contextlib.ExitStack() as stack:
        servers = {"loquet": stack.enter_context(harness.fresh("loquet" if options.nodes == 3 else "loquet-durable"))}
        if baseline:
            servers["baseline"] = servers["loquet"]
        if harness.selected("redis"):
            servers |= {side: stack.enter_context(harness.fresh(side)) for side in ("redis", "redis-durable")}
        for client in clients:
            with Sides(harness, client, servers, baseline) as sides:
                for key, series in harness.alternate(sides.plan(), ROUNDS).items():
                    data[key] = {**series, **setup, "rival": call_timer.rival_of(client)}
    return data


def times(ours: list[dict], theirs: list[dict]) -> float:
    return median(ours, rate) / median(theirs, rate)


def cases(data: dict, call: str) -> Iterator[tuple[str, int, str]]:
    """Yields a client, a number of callers, and the key of Loquet's series."""
    return ((client, n, key) for client in CLIENTS for n in CALLERS if (key := "loquet/%s/%s/%d" % (client, call, n)) in data)


def render_call(data: dict, call: str) -> str:
    def compared(ours: list[dict], theirs: list[dict]) -> str:
        if not ours:
            return figure(theirs, rate)
        each = ratios(ours, theirs, rate)
        return "%s: **%.2f×** (%.2f–%.2f)" % (figure(theirs, rate), times(ours, theirs), min(each), max(each))

    their_call = "lock" if call == "scheduled" else call
    return table([CALLS[call], "Callers", "Loquet", *REDIS.values(), "Redis library"], [
        [CLIENTS[client], str(n), cell(data, key, lambda runs: figure(runs, rate)),
         *(cell(data, "%s/%s/%s/%d" % (side, client, their_call, n), functools.partial(compared, runs_of(data, key))) for side in REDIS),
         data[key]["rival"]]
        for client, n, key in cases(data, call)
    ])  # fmt: skip


def render(data: dict) -> str:
    if not data:
        return ""
    setup = next(iter(data.values()))
    tables = (render_call(data, call) for call in ("lock", "set", "scheduled"))
    return "\n\n".join((METHOD % (LOQUET[setup["nodes"]], setup["rounds"], setup["seconds"]), *tables))


def judge(data: dict, goals: Goals) -> None:
    """Sets no requirements, because one process serves all rounds of a side, so they are not independent."""
    for call, title in (("lock", "plain locks"), ("set", "sets")):
        for client, callers, key in cases(data, call):
            ours, what = runs_of(data, key), "%s, %d at once: %s over " % (CLIENTS[client], callers, title)
            if ours and (theirs := runs_of(data, key.replace("loquet", "baseline", 1))):
                goals.at_least(what + data[key]["baseline"], times(ours, theirs), LEAST_RATIO, "%.3f")
            if ours and call == "lock" and callers > 1 and (theirs := runs_of(data, key.replace("loquet", "redis-durable", 1))):
                goals.at_least(what + "durable Redis", times(ours, theirs), GOAL_TIMES, "%.2f")
