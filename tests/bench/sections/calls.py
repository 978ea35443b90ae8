"""What users call, in each library and the command, beside the language's usual Redis library.

A series is "SIDE/CLIENT/LOAD/CALLERS". The previous release's library runs too, against this build's server, and that comparison is
only printed. It has two identical sides, "baseline" and "twin", whose ratio shows how far processes differ by chance.
"""

import argparse
import contextlib
import functools
import operator
import os
import pathlib
import time
from collections.abc import Iterator
from typing import NamedTuple

from tests.bench import call_timer, clusters, libraries, lqbench, slow_link
from tests.bench.call_timer import OLD, SCHEDULING, Work
from tests.bench.goals import Goals
from tests.bench.harness import TROUBLE, Harness, settle
from tests.bench.reports import Value, cell, figure, median, ratio, ratios, runs_of, table
from tests.bench.sections.machine import version_of
from tests.bench.sections.release import LEAST_RATIO
from tests.support import lqruns

CLIENTS = {**{name: title for name, title in libraries.NAMES.items() if name != "c"}, "command": "`loquet run`"}
OURS = ("loquet", *OLD)
SIDES = ("redis", "redis-durable", *OURS)
REDIS = {"redis-durable": "Durable Redis", "redis": "Volatile Redis"}
ROUNDS, SECONDS = 10, 0.3  # so many rounds give five sides every order of rotated()
CROWD = 64
ROUND_TRIP_MS = 10
REMOTE_ROUNDS = 3  # one call can take over a second, and the round trips make the rounds agree
WARMUP_S = {"java": 8, "node": 2}  # for the JIT compilers. Each call after the first needs a quarter, because they share most code.
DEFAULT_WARMUP_S = 0.5
GARBAGE_OBJECTS = 500_000
ONCE_PER_S = 1
# Each side schedules keys of its own, so that it need not wait for the next second after another. The calls that skip use the rest.
JOBS_PER_SIDE = (lqruns.RECORDS - CROWD) // len(OURS)


class Load(NamedTuple):
    title: str
    work: Work
    callers: tuple[int, ...] = (1, CROWD)
    sides: tuple[str, ...] = SIDES
    clients: tuple[str, ...] = tuple(CLIENTS)


LIBRARIES = tuple(client for client in CLIENTS if client != "command")
LOADS = {
    "lock": Load("A lock without a wait", Work("lock")),
    "wait": Load("A lock with a wait", Work("wait"), sides=OURS, clients=LIBRARIES),
    "set": Load("A set of 8 keys", Work("set", keys=8)),
    "scheduled": Load("A scheduled job that runs", Work("scheduled")),
    "skip": Load("A scheduled job that skips", Work("skip")),
    "contended": Load("A contended key", Work("contended"), (CROWD,), OURS, LIBRARIES),
    "busy": Load("A lock in a busy process", Work("lock", spinners=len(os.sched_getaffinity(0))), (CROWD,), OURS, LIBRARIES),
    "open": Load("A lock at a fixed rate", Work("open"), (1000, 4000), OURS, ("node",)),
    "remote": Load("A set of 64 keys at %d ms" % ROUND_TRIP_MS, Work("set", keys=64), (1,), ("redis-durable", "loquet", "baseline"),
                   LIBRARIES),
}  # fmt: skip
PUBLISHED = ("lock", "wait", "set", "scheduled", "skip")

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

The callers are threads, tasks or goroutines that share one client, and each repeats the call on keys of its own. The sides take turns in
%d rounds of %g s. The figures are median calls per second. A ratio divides Loquet's median by the other side's, so **Loquet loses where
it is below 1**. Parentheses have the lowest and highest ratio within a round. *CPU* is that of Loquet's client process, in µs per call."""

REMOTE = "Next, Loquet and Redis are each one durable server, at a round trip of %d ms from the client. This table has %d rounds."


def rate(run: dict) -> float:
    return run["calls"] / run["seconds"]


def cpu_us(run: dict) -> float:
    return 1e6 * run["cpu_s"] / run["calls"]


def speed(run: dict) -> float:
    """At a fixed rate, only the latency can differ."""
    return 1 / run["p50_ms"] if "p50_ms" in run else rate(run)


def sides_of(client: str, load: Load) -> list[str]:
    has_rival = client in (call_timer.SCHEDULING_PINS if load.work.call in SCHEDULING else LIBRARIES)
    return [side for side in load.sides if client in load.clients and (has_rival or side not in REDIS)]


class Sides(contextlib.ExitStack):
    """The programs of one client. Each starts, warms up and ages at its first use, and again after a failure."""

    def __init__(self, harness: Harness, client: str, servers: dict[str, clusters.Cluster], loads: list[str]) -> None:
        super().__init__()
        self.harness, self.client, self.servers = harness, client, servers
        self.loads = {name: LOADS[name] for name in loads}
        self.timers: dict[str, call_timer.Timer] = {}
        self.next_ticks = dict.fromkeys(SIDES, time.monotonic() + ONCE_PER_S)  # the client before this one has used the same records

    def time(self, side: str, work: Work, seconds: float) -> dict:
        timer, seconds = self.timers[side], self.harness.seconds(seconds)
        if work.call != "scheduled":  # a failed program may leave locks behind, so each has its own keys, unless they need records
            return timer.time(work, seconds, 10**9, "daily/" if work.call == "skip" else "%d/" % timer.process.pid)
        time.sleep(max(0, self.next_ticks[side] - time.monotonic()))
        try:
            return timer.time(work, seconds, JOBS_PER_SIDE, "jobs/%s/" % side)
        finally:
            self.next_ticks[side] = time.monotonic() + ONCE_PER_S

    def start(self, side: str) -> None:
        """The process ages after the warm-up, so that whatever the library keeps is old too."""
        address, baseline = ",".join(self.servers[side].addresses), baseline_of(self.harness)
        self.timers[side] = self.enter_context(call_timer.started(self.client, side.partition("-")[0], address, baseline))
        calls = {load.work.call for load in self.loads.values() if side in sides_of(self.client, load)}
        first, *others = (LOADS[name].work._replace(callers=CROWD) for name in PUBLISHED if name == "lock" or name in calls)
        warmup_s = WARMUP_S.get(self.client, DEFAULT_WARMUP_S)
        self.time(side, first, warmup_s)
        for work in others:
            self.time(side, work, max(warmup_s / 4, DEFAULT_WARMUP_S))
        self.timers[side].time(Work("age"), 0, self.harness.size(GARBAGE_OBJECTS), "-")
        self.time(side, first, DEFAULT_WARMUP_S)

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
        """The loads with one caller come first, so that like runs next to like."""
        order = sorted(((name, callers) for name, load in self.loads.items() for callers in load.callers), key=lambda case: case[1])
        return {
            "%s/%s/%s/%d" % (side, self.client, name, callers): {"": functools.partial(self.run, side, name, callers)}
            for name, callers in order for side in sides_of(self.client, LOADS[name]) if side in self.servers
        }  # fmt: skip


def clients_of(options: argparse.Namespace) -> list[str]:
    return [client for client in CLIENTS if client in (options.client or CLIENTS)]


def baseline_of(harness: Harness) -> pathlib.Path | None:
    return pathlib.Path(harness.options.baseline).absolute().parents[1] if harness.selected("baseline") else None


def measure_on(harness: Harness, systems: dict[str, str], loads: list[str], rounds: int) -> dict:
    """`systems` has the server of each side, except for the previous release."""
    options, data = harness.options, {}
    setup = {"nodes": options.nodes, "rounds": options.rounds or rounds, "seconds": harness.seconds(SECONDS),
             "baseline": baseline_of(harness) and version_of(options.baseline)}  # fmt: skip
    with contextlib.ExitStack() as stack:
        servers = {side: stack.enter_context(harness.fresh(systems[side])) for side in systems if harness.selected(side.partition("-")[0])}
        if baseline_of(harness):
            servers |= dict.fromkeys(harness.selected(*OLD), servers["loquet"])
        for client in clients_of(options):
            with Sides(harness, client, servers, loads) as sides:
                for key, series in harness.alternate(sides.plan(), rounds).items():
                    data[key] = {**series, **setup, "rival": call_timer.rival_of(client, LOADS[key.split("/")[2]].work.call)}
    return data


def measure_over(link: slow_link.SlowLink, options: argparse.Namespace) -> dict:
    link.delay_s = ROUND_TRIP_MS / 2e3
    return measure_on(Harness(options), {"loquet": "loquet-remote", "redis-durable": "redis-remote"}, ["remote"], REMOTE_ROUNDS)


def measure(harness: Harness) -> dict:
    options = harness.options
    for client in clients_of(options):
        call_timer.build(client, baseline_of(harness))
    loads, remote = [name for name in LOADS if name in (options.load or LOADS)], {}
    if "remote" in loads:  # This part goes first, so that a machine without namespaces fails at once.
        loads.remove("remote")
        with harness.folder() as folder:  # removed from here, because an interrupt kills the other process
            remote = slow_link.call(measure_over, argparse.Namespace(**{**vars(options), "dir": folder}))
    systems = {"loquet": "loquet" if options.nodes == 3 else "loquet-durable", **{side: side for side in REDIS}}
    return measure_on(harness, systems, loads, ROUNDS) | remote


def times(ours: list[dict], theirs: list[dict]) -> float:
    return median(ours, rate) / median(theirs, rate)


def cases(data: dict, name: str) -> Iterator[tuple[str, int, str]]:
    """Yields a client, a number of callers, and the key of Loquet's series."""
    return ((client, n, key) for client in CLIENTS for n in LOADS[name].callers if (key := "loquet/%s/%s/%d" % (client, name, n)) in data)


def rival_key(data: dict, key: str, side: str) -> str:
    """Returns the series of Redis beside Loquet's `key`. A library that lacks the call is represented by its plain lock."""
    _, client, name, callers = key.split("/")
    same = "/".join((side, client, name, callers))
    return same if same in data or name not in ("wait", *SCHEDULING) else "/".join((side, client, "lock", callers))


def render_load(data: dict, name: str) -> str:
    def compared(ours: list[dict], theirs: list[dict]) -> str:
        if not ours:
            return figure(theirs, rate)
        each = ratios(ours, theirs, rate)
        return "%s: **%.2f×** (%.2f–%.2f)" % (figure(theirs, rate), times(ours, theirs), min(each), max(each))

    def row(client: str, callers: int, key: str) -> list[str]:
        ours, lock = runs_of(data, key), runs_of(data, "loquet/%s/lock/%d" % (client, callers))
        own = [cell(data, key, functools.partial(figure, value=value)) for value in (rate, cpu_us)]
        if name in SCHEDULING:
            own.append("%.2f×" % times(ours, lock) if ours and lock else "")
        rivals = (cell(data, rival_key(data, key, side), functools.partial(compared, ours)) for side in sides)
        return [CLIENTS[client], str(callers), *own, *rivals, data[key]["rival"]]

    sides = [side for side in REDIS if name in PUBLISHED or side in LOADS[name].sides]
    head = [LOADS[name].title, "Callers", "Loquet", "CPU", *(["Over a lock"] if name in SCHEDULING else [])]
    return table([*head, *(REDIS[side] for side in sides), "Redis library"], [row(*case) for case in cases(data, name)])


def render(data: dict) -> str:
    if not data:
        return ""
    setup = next(iter(data.values()))
    parts = [METHOD % (LOQUET[setup["nodes"]], setup["rounds"], setup["seconds"])]
    parts += [render_load(data, name) for name in PUBLISHED if any(cases(data, name))]
    if remote := [data[key] for _, _, key in cases(data, "remote")]:
        parts += [REMOTE % (ROUND_TRIP_MS, remote[0]["rounds"]), render_load(data, "remote")]
    return "\n\n".join(parts)


def compare_releases(data: dict, client: str, goals: Goals) -> list[list[str]]:
    """Returns a row for each case. A loss misses the goal only if it exceeds every difference between the client's identical sides."""
    found = [
        (LOADS[name].title, callers, key, *(runs_of(data, key.replace("loquet", side, 1)) for side in OURS))
        for name in LOADS for each, callers, key in cases(data, name) if each == client
    ]  # fmt: skip
    chance = [ratio(twin, old, speed) for *_, old, twin in found if old and twin]
    least, rows = min([LEAST_RATIO, *chance, *(1 / each for each in chance)]), []
    for title, callers, key, ours, old, twin in found:
        if ours and old:
            what = "%s, %d: %s" % (CLIENTS[client], callers, title.removeprefix("A "))
            goals.at_least("%s over %s" % (what, data[key]["baseline"]), ratio(ours, old, speed), least, "%.3f")
            measures = [speed, cpu_us, *([operator.itemgetter("p99_ms")] if "p99_ms" in old[0] else [])]
            cells = [" / ".join(relative(runs, old, value) for runs in (ours, twin) if runs) for value in measures]
            rows.append([what, *cells, ""][:4])
    return rows


def relative(runs: list[dict], old: list[dict], value: Value) -> str:
    """A short run of a command can show no CPU time, which the kernel reports in ticks."""
    return "%.2f" % ratio(runs, old, value) if all(map(value, old)) else "?"


def judge(data: dict, goals: Goals) -> None:
    """Sets no requirements, because one process serves all rounds of a side, so they are not independent."""
    if rows := [row for client in CLIENTS for row in compare_releases(data, client, goals)]:
        print(table(["This build / the twin, over the previous release", "Speed", "CPU per call", "p99"], rows))
    for name, load in LOADS.items():
        for client, callers, key in cases(data, name):
            ours, theirs = runs_of(data, key), runs_of(data, key.replace("loquet", "redis-durable", 1))
            if ours and theirs and (client, name, callers) in GOALS:
                what = "%s, %d: %s over durable Redis" % (CLIENTS[client], callers, load.title.removeprefix("A "))
                goals.at_least(what, times(ours, theirs), GOALS[client, name, callers], "%.2f")
