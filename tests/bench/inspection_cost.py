"""Measures the cost of inspecting a million locks once per second: all web UI requests, a listing, a search with no
matches, and the metrics. Prints a table, and exits with 1 if a goal is missed.

    python3 -m tests.bench.inspection_cost [--mode single|cluster] [--seconds S] [--queues N]

CPU usage is that of the queried server minus its idle usage. Event loop iteration times come from the server's
histogram, so only an upper bound of the longest one is known. LOQUETD and LQ_BENCH select the binaries.
"""

import argparse
import re
import sys
import time
import urllib.request

from tests.bench import lqbench, servers
from tests.bench.goals import Goals
from tests.bench.servers import lqwire

SEARCH = "/v1/locks?prefix=none"
PATHS = (
    "/", "/metrics", "/v1/status", "/v1/activity", "/v1/locks", "/v1/locks?sort=waiters", SEARCH,
    "/v1/lock?key=queue-0", "/v1/history?key=queue-0",
)  # fmt: skip


def get(admin: str, path: str) -> str:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{admin}{path}") as answer:
        return answer.read().decode()


def turns(admin: str) -> dict[float, int]:
    """Returns the cumulative count of event loop iterations for each histogram bound, in seconds."""
    found = re.findall(r'loquet_turn_seconds_bucket\{le="(.*)"\} (\d+)', get(admin, "/metrics"))
    return {float(bound): int(count) for bound, count in found}


def cpu_percent(server: servers.Server, admin: str, paths: tuple[str, ...], seconds: int) -> float:
    begin, before_us = time.monotonic(), servers.cpu_us([server])
    for second in range(1, seconds + 1):
        for path in paths:
            get(admin, path)
        time.sleep(max(0.0, begin + second - time.monotonic()))
    return (servers.cpu_us([server]) - before_us) / (time.monotonic() - begin) / 1e4


def look(goals: Goals, mode: str, server: servers.Server, seconds: int) -> None:
    admin = server.wait_for_log(lambda pairs: pairs.get("msg") == "listening for admin", 10)["address"]
    cpu_percent(server, admin, (), 3)  # Idle for 3 s, so that a snapshot in progress can finish.
    idle = cpu_percent(server, admin, (), 5)
    before, begin, before_us = turns(admin), time.monotonic(), servers.cpu_us([server])
    get(admin, SEARCH)
    used_ms = (servers.cpu_us([server]) - before_us) / 1000
    print(f"{mode}: a first search through all locks takes {time.monotonic() - begin:.2f} s, {used_ms:.0f} ms of CPU")
    busy = cpu_percent(server, admin, PATHS, seconds)
    new = {bound: count - before[bound] for bound, count in turns(admin).items()}
    longest = min(bound for bound, count in new.items() if count == max(new.values()))
    goals.at_most(f"{mode}: % of a processor", busy - idle, 2, "%.2f")
    goals.at_most(f"{mode}: upper bound of the longest event loop iteration, CPU ms", 1000 * longest, 10, "%.1f")


def measure(goals: Goals, mode: str, options: argparse.Namespace) -> None:
    with servers.started(mode, ["--turn-stats", *(["--admin=127.0.0.1:0"] if mode == "single" else [])]) as nodes:
        lqbench.run("--target", servers.target(nodes[0]), "--hold", 1_000_000, "--lease", 255, "--key-bytes", 32,
                    "--connections", 4, "--depth", 64, "--wait", 0)  # fmt: skip
        with lqwire.Connection(nodes[0].address) as c:
            keys = [b"queue-%d" % i for i in range(options.queues)]
            c.send(b"".join(lqwire.acquire_frame(key, owner, 255, 255) for key in keys for owner in range(3)))
            c.receive_many(len(keys))
            look(goals, mode, nodes[0], options.seconds)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mode", choices=servers.MODES, action="append", help="only this one")
    parser.add_argument("--seconds", type=int, default=15, help="duration of the measurement (15)")
    parser.add_argument("--queues", type=int, default=10_000, help="further keys, with two waiters each (10000)")
    options = parser.parse_args()
    goals = Goals()
    try:
        for mode in options.mode or servers.MODES:
            measure(goals, mode, options)
    except (*servers.TROUBLE, OSError) as trouble:
        sys.exit(f"inspection_cost: {trouble}")
    return 0 if goals.show() else 1


if __name__ == "__main__":
    sys.exit(main())
