"""What the blocking client costs: its pairs of acquire and release per second, from one thread, beside those of the
raw load generator on one connection, one request at a time, in turns on the same server. Prints both medians and the
median of the ratios; exits with 1 if that is below the goal. With --pool, it compares the client's pool of 256 named items with its
semaphore of 256.

    LOQUETD=path/to/loquetd python3 -m tests.bench.compare_client [--rounds N] [--duration S] [--threads N] [--pool]

LOQUETD and LQ_BENCH name the programs (bench_client is beside lq_bench); the defaults are those of the release build.
"""

import argparse
import pathlib
import statistics
import subprocess
import sys

from tests.bench import lqbench
from tests.support import lqserver

GOAL = 0.8
POOL_GOAL = 0.9


def client_pairs(endpoint, options, *kind):
    program = pathlib.Path(lqbench.find_bench()).with_name("bench_client")
    command = [str(program), endpoint, str(options.duration), str(options.threads), *kind]
    return int(subprocess.run(command, check=True, capture_output=True, text=True, timeout=600).stdout)


def raw_pairs(endpoint, options):
    shape = ("--connections", options.threads, "--wait", 0, "--warmup", 0.2, "--duration", options.duration)
    return lqbench.run("--target", endpoint, *shape, *lqbench.claim_options(endpoint))["pairs_per_s"]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--duration", type=int, default=2, metavar="S")
    parser.add_argument("--threads", type=int, default=1, metavar="N")
    parser.add_argument("--pool", action="store_true")
    options = parser.parse_args()
    first, second, goal = ("semaphore", "pool", POOL_GOAL) if options.pool else ("raw", "client", GOAL)
    results: dict[str, list[float]] = {first: [], second: []}
    with lqserver.Server() as server:
        endpoint = "%s:%d" % server.address
        for number in range(options.rounds):
            for name in (first, second)[:: -1 if number % 2 else 1]:
                kind = [name] if options.pool else []
                results[name].append(raw_pairs(endpoint, options) if name == "raw" else client_pairs(endpoint, options, *kind))
        server.stop()
    ratio = statistics.median(a / b for a, b in zip(results[second], results[first]))
    print("%s %.0f pairs/s, %s %.0f pairs/s, ratio %.2f (goal %.2f)" % (
        first, statistics.median(results[first]), second, statistics.median(results[second]), ratio, goal))  # fmt: skip
    return 0 if ratio >= goal else 1


if __name__ == "__main__":
    sys.exit(main())
