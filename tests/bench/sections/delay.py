"""Three-node clusters of Loquet and etcd with a delay between their nodes. Clients reach every node without one.

The previous release runs beside them, and appears only in the goals.
"""

import argparse
import functools
import itertools
from collections.abc import Iterable

from tests.bench import lqbench, slow_link
from tests.bench.goals import Goals
from tests.bench.harness import PLACES, Harness, Shape
from tests.bench.reports import Value, cell, figure, rate, ratio, runs_of, table
from tests.bench.sections.release import LEAST_RATIO

ROUND_TRIPS_MS = (2, 10, 30)
SYSTEMS = ("loquet", "etcd")
LOADS = {
    "1 client": (Shape(1), ()),
    "64 connections": (Shape(64), ()),
    "500 pairs/s": (Shape(16, 64), ("--rate", 500)),
    "Contended": (Shape(16), ("--keys", "shared", "--wait", 60)),
}
BY_RATE = list(itertools.product(("64 connections", "Contended"), PLACES))
# 64 connections on all nodes have no useful median: the slower the followers are, the more samples come from the leader.
BY_LATENCY = [*itertools.product(["1 client"], PLACES), ("64 connections", "leader"), *itertools.product(["500 pairs/s"], PLACES)]
LEAST_ROUND_TRIPS = 15  # per run, so that pairs complete with any --time-factor
MOST_TIMES_ONE_CLIENT = {10: 1.15, 30: 1.15}  # at 2 ms, the CPU limits 64 connections
LEAST_SHARE_OF_LEADER = {30: 0.95}  # for the pairs per second of clients on all nodes


def title(load: str, place: str) -> str:
    return "%s, %s" % (load, "follower" if load == "1 client" and place != "leader" else place)


def key(system: str, rtt_ms: int, load: str, place: str) -> str:
    return "%s/%d ms, %s" % (system, rtt_ms, title(load, place))


def p50_ms(report: dict) -> float:
    return report["acquire_us"]["p50"] / 1e3


def run(harness: Harness, system: str, rtt_ms: int, load: str, place: str) -> dict:
    shape, options = LOADS[load]
    seconds = max(2, LEAST_ROUND_TRIPS * rtt_ms / 1e3 / harness.options.time_factor)
    report = harness.run(system + "-distant", shape._replace(place=place), seconds, *options)
    if p50_ms(report) < rtt_ms:
        raise lqbench.BenchTrouble("acquires took %.2f ms, less than a round trip" % p50_ms(report))
    return report


def measure_over(link: slow_link.SlowLink, options: argparse.Namespace) -> dict:
    harness, data = Harness(options), {}
    for rtt_ms in ROUND_TRIPS_MS:
        link.delay_s = rtt_ms / 2e3
        cases = [(system, rtt_ms, load, place) for load in LOADS for place in PLACES for system in harness.selected("baseline", *SYSTEMS)]
        data |= harness.alternate({key(*case): {"": functools.partial(run, harness, *case)} for case in cases}, 3)
        harness.stop()
    return data


def measure(harness: Harness) -> dict:
    with harness.folder() as folder:  # removed from here, because an interrupt kills the other process
        return slow_link.call(measure_over, argparse.Namespace(**{**vars(harness.options), "dir": folder}))


def render(data: dict) -> str:
    def compare(what: str, cases: Iterable[tuple[str, str]], value: Value) -> str:
        def both(rtt_ms: int, load: str, place: str) -> str:
            return " / ".join(cell(data, key(each, rtt_ms, load, place), lambda runs: figure(runs, value)) or "–" for each in SYSTEMS)

        rows = [[title(*case), *(both(rtt_ms, *case) for rtt_ms in ROUND_TRIPS_MS)] for case in cases]
        return table([what + ", Loquet / etcd", *("%d ms" % rtt_ms for rtt_ms in ROUND_TRIPS_MS)], rows)

    return compare("Median acquire in ms", BY_LATENCY, p50_ms) + "\n\n" + compare("Pairs/s", BY_RATE, rate)


def judge(data: dict, goals: Goals) -> None:
    for rtt_ms, load, place in itertools.product(ROUND_TRIPS_MS, LOADS, PLACES):
        ours, theirs = (runs_of(data, key(system, rtt_ms, load, place)) for system in SYSTEMS)
        alone, what = runs_of(data, key("loquet", rtt_ms, "1 client", place)), "%d ms, %s: " % (rtt_ms, title(load, place))
        if ours and alone and (load, place) in BY_LATENCY and load != "1 client" and rtt_ms in MOST_TIMES_ONE_CLIENT:
            goals.at_most(what + "p50 over 1 client", ratio(ours, alone, p50_ms), MOST_TIMES_ONE_CLIENT[rtt_ms], "%.2f")
        if ours and theirs and (load, place) in BY_LATENCY:
            goals.below(what + "p50 over etcd", ratio(ours, theirs, p50_ms), 1, "%.2f")
        if ours and theirs and (load, place) in BY_RATE:
            goals.at_least(what + "pairs/s over etcd", ratio(ours, theirs), 1, "%.2f")
        if ours and (before := runs_of(data, key("baseline", rtt_ms, load, place))):
            goals.at_least(what + "pairs/s over the previous release", ratio(ours, before), LEAST_RATIO, "%.2f")
        at_leader = runs_of(data, key("loquet", rtt_ms, load, "leader"))
        if ours and at_leader and place != "leader" and rtt_ms in LEAST_SHARE_OF_LEADER:
            goals.at_least(what + "pairs/s over the leader's", ratio(ours, at_leader), LEAST_SHARE_OF_LEADER[rtt_ms], "%.2f")
