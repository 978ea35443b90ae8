"""This build against an earlier release: three-node clusters, each client library, and the memory of a lock."""

import contextlib
import pathlib

from tests.bench import libraries
from tests.bench.goals import Goals
from tests.bench.harness import PIPELINED, Harness, Shape, attempt, settle
from tests.bench.many_clients import split
from tests.bench.reports import cell, figure, median, rate, ratio, runs_of, server_cpu, table
from tests.bench.section_capacity import LOCKS, bytes_per_lock

LOADS = {"64 clients": Shape(64), "Pipelined": PIPELINED}
STANDALONE = {"loquet": "standalone", "baseline": "baseline-standalone"}

# A library runs many short rounds, because the scheduler's placement of its threads changes its speed for a while.
LIBRARY_ROUNDS = 41
LIBRARY_S = 0.2
LIBRARY_WARMUP_S = 1.5

GOAL_RATIO = 0.95  # two runs of one build differ by about 5%
GOAL_GROWTH_BYTES = 32


async def alternate_pairs(harness: Harness, sides: dict[str, tuple[libraries.Driver, str]]) -> dict[str, list[dict]]:
    """`sides` has a driver and its server's address for each release."""

    async def pairs(client: libraries.Client, seconds: float) -> dict:
        call = await client.call("pairs", client=client.name, key="k", callers=1, time=harness.seconds(seconds)).gives("ok")
        return {"pairs_per_s": call["pairs"] / (call.ended - call.began)}

    async with contextlib.AsyncExitStack() as stack:
        clients, runs = {}, {system: [] for system in sides}
        for system, (driver, address) in sides.items():
            clients[system] = await libraries.Client(await stack.enter_async_context(libraries.Program(driver))).open([split(address)])
            await pairs(clients[system], LIBRARY_WARMUP_S)
        for number in range(harness.options.rounds or LIBRARY_ROUNDS):
            for system in sorted(sides, reverse=number % 2 == 1):
                runs[system].append(await pairs(clients[system], LIBRARY_S))
        return runs


def compare_library(harness: Harness, name: str) -> dict:
    """Each release's library uses its own standalone server, so that no disk hides a difference."""
    prefix = pathlib.Path(harness.options.baseline).resolve().parents[1]
    source = (harness.options.baseline_source or prefix / "source").resolve()
    drivers = {"baseline": libraries.build_released(name, source, prefix), "loquet": libraries.build(name)}
    servers = {system: harness.shared(STANDALONE[system]) for system in drivers}
    settle([pid for server in servers.values() for pid in server.pids])
    return libraries.run(alternate_pairs(harness, {system: (drivers[system], servers[system].addresses[0]) for system in drivers}))


def hold(harness: Harness, system: str) -> dict:
    with harness.fresh(STANDALONE[system]) as server:
        return {"bytes": bytes_per_lock(server, harness.size(LOCKS))}


def measure(harness: Harness) -> dict:
    systems = harness.selected("loquet", "baseline")
    plan = {"%s/%s" % (system, name): harness.variants(system, [shape], 1) for name, shape in LOADS.items() for system in systems}
    data = harness.alternate(plan, 17)
    harness.stop()
    for name in harness.options.client or libraries.FIVE if "baseline" in systems else ():
        found = attempt(name, lambda: compare_library(harness, name))
        if isinstance(found, str):
            data["baseline/" + name] = {"runs": [], "failures": [found]}
        else:
            data.update({"%s/%s" % (system, name): {"runs": runs, "failures": []} for system, runs in found.items()})
    harness.stop()
    return data | harness.alternate({system + "/memory": {"": lambda system=system: hold(harness, system)} for system in systems}, 1)


def both(data: dict, name: str) -> tuple[list[dict], list[dict]]:
    return runs_of(data, "loquet/" + name), runs_of(data, "baseline/" + name)


def library_rate(run: dict) -> float:
    return run["pairs_per_s"]


def lock_bytes(run: dict) -> float:
    return run["bytes"]


def render(data: dict) -> str:
    """Gives only ratios for this build's throughput, because its own figures are in the throughput table."""

    def row(name: str, title: str, *values) -> list[str]:
        ratios = ["%.2f" % ratio(*both(data, name), value) if all(both(data, name)) else "failed" for value in values]
        return [title, cell(data, "baseline/" + name, lambda runs: figure(runs, values[0])), *ratios]

    rows = [row(name, name, rate, server_cpu) for name in LOADS]
    rows += [[*row(name, title + " library", library_rate), ""] for name, title in libraries.NAMES.items() if "baseline/" + name in data]
    memory = [cell(data, system + "/memory", lambda runs: figure(runs, lock_bytes)) for system in ("baseline", "loquet")]
    return "%s\n\n%s" % (
        table(["", "Previous release, pairs/s", "Throughput ratio", "Ratio of server CPU per pair"], rows),
        table(["", "Previous release", "This release"], [["Bytes per exclusive lock", *memory]]),
    )


def judge(data: dict, goals: Goals) -> None:
    for name, value in (dict.fromkeys(LOADS, rate) | dict.fromkeys(libraries.NAMES, library_rate)).items():
        if all(both(data, name)):
            goals.at_least("%s: pairs/s over the previous release" % name, ratio(*both(data, name), value), GOAL_RATIO, "%.2f")
    if all(both(data, "memory")):
        ours, theirs = (median(runs, lock_bytes) for runs in both(data, "memory"))
        growth = round(ours - theirs)  # a lock has a whole number of bytes, and the rest of the process varies by a fraction
        goals.at_most("growth of an exclusive lock since the previous release, bytes", growth, GOAL_GROWTH_BYTES, "%d")
