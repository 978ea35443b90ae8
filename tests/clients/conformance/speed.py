"""Measures acquire/release pairs per second for each client, relative to the C client, over one connection to the
leader of a three-node cluster.

    python3 -m tests.clients.conformance.speed [DRIVER...] [--callers 1] [--seconds 1] [--rounds 9] [--no-goals]

The clients alternate, so a change in machine load affects them all alike. The reported share is the median over the
rounds. The test fails if the share is below `speed` in the client's driver.json. The nodes write to TMPDIR; the faster
that disk, the more the result depends on the client.
"""

import argparse
import asyncio
import contextlib
import statistics
import sys

from tests.clients.conformance import suite_paths
from tests.clients.conformance.driver_process import Client, Program, Failure, drivers, need
from tests.support import junit
from tests.support.lqcluster import Cluster


async def rate(client, options):
    key = f"{client.program.driver.name}-"
    call = await client.call("pairs", client=client.name, key=key, callers=options.callers, time=options.seconds).gives("ok")
    need(call["pairs"] > 0, f"{client.program.driver.name} completed no acquire/release pair")
    return call["pairs"] / (call.ended - call.began)


async def measure(address, chosen, options):
    """Returns {driver name: rate of each round}. An extra first round warms up connections and JIT compilers."""
    async with contextlib.AsyncExitStack() as stack:
        clients, rates = {}, {driver.name: [] for driver in chosen}
        for driver in chosen:
            program = await stack.enter_async_context(Program(driver, {"LQ_DEFAULT_GC": "1"}))
            clients[driver.name] = await Client(program).open([address], **suite_paths.tls_files())
        for number in range(1 + options.rounds):
            for name in sorted(clients, reverse=number % 2 == 1):
                rates[name].append(await rate(clients[name], options))
        return {name: each[1:] for name, each in rates.items()}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="DRIVER")
    parser.add_argument("--callers", type=int, default=1, help="threads or tasks that share the connection")
    parser.add_argument("--seconds", type=float, default=1, help="duration of each client's run in each round")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--no-goals", action="store_true", help="only measure, as on a busy machine; counts as one smoke test")
    options = parser.parse_args()
    if min(options.callers, options.seconds, options.rounds) <= 0:
        parser.error("callers, seconds and rounds must be positive")
    chosen = drivers(options.names and sorted({"c", *options.names}))
    report = junit.Report("speed")
    try:
        with Cluster() as cluster:
            rates = asyncio.run(measure(cluster.wait_for_leader().client, chosen, options))
    except Failure as failure:
        report.add("the measurement", [str(failure)])
        return report.close()
    report.add("the measurement")
    print("| client | pairs per second | share of C | range over the rounds | goal |\n| --- | --- | --- | --- | --- |")
    for driver in chosen:
        shares = [its / of_c for its, of_c in zip(rates[driver.name], rates["c"])]
        share, goal = statistics.median(shares), driver.entry.get("speed", 0)
        print(f"| {driver.name} | {statistics.median(rates[driver.name]):,.0f} | {share:.2f} | {min(shares):.2f} to {max(shares):.2f} "
              f"| {goal or ''}{', missed' if share < goal else ''} |")
        if not options.no_goals:
            report.add(driver.name, ["it missed its goal"] if share < goal else [])
    return report.close()


if __name__ == "__main__":
    sys.exit(main())
