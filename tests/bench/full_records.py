"""Measures the longest event loop iteration of a three-node cluster with 4,096 full run records. Prints a table, and exits
with 1 if the goal is missed.

    python3 -m tests.bench.full_records [--rounds N] [--key-bytes N]

The phases are: making the records, listing them in each way, scraping the metrics, writing snapshots while jobs run, and sending
a snapshot to a follower that has fallen behind. A phase's figure is the longest iteration of any node up to its end, in CPU time.
LOQUETD selects the binary.
"""

import argparse
import json
import statistics
import sys
import urllib.parse
from collections.abc import Callable, Iterator

from tests.bench import servers
from tests.bench.goals import Goals
from tests.bench.inspection_cost import get
from tests.support import lqcluster, lqruns

GOAL_TURN_US = 10_000
OPTIONS = ["--turn-stats", "--snapshot-entries=500", "--trailing-entries=0"]


def list_all(admin: str) -> None:
    for query in ("limit=250", "limit=250&past=1"):
        page = {"next": ""}
        while page["next"] is not None:
            page = json.loads(get(admin, f"/v1/runs?{query}&after={urllib.parse.quote(page['next'])}"))
        get(admin, f"/v1/runs?{query}&sort=attention&offset={lqruns.RECORDS - 250}")


def run_jobs(node: lqcluster.Node, key_bytes: int) -> None:
    """Makes enough log entries for several snapshots."""
    with lqruns.Host(node.address) as host:
        for n in range(500):
            host.launched_ms += 1
            host.run(f"jobs/nightly-{n}".ljust(key_bytes, "-"))


def catch_up(leader: lqcluster.Node, follower: lqcluster.Node, key_bytes: int) -> None:
    follower.stop()
    run_jobs(leader, key_bytes)
    follower.start()
    follower.wait_ready()


def longest_turns_us(key_bytes: int) -> Iterator[tuple[str, int]]:
    with lqcluster.Cluster(options=OPTIONS) as cluster:
        leader = cluster.wait_for_leader()
        admin = "%s:%d" % leader.admin
        phases: dict[str, Callable[[], object]] = {
            "making the records": lambda: lqruns.fill(leader.address, key_bytes),
            "listings": lambda: list_all(admin),
            "metrics": lambda: get(admin, "/metrics"),
            "snapshots": lambda: run_jobs(leader, key_bytes),
            "a follower catches up": lambda: catch_up(leader, cluster.followers()[0], key_bytes),
        }
        for name, work in phases.items():
            work()
            yield name, max(map(servers.longest_turn_us, cluster.running()))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5, help="(5)")
    parser.add_argument("--key-bytes", type=int, default=32, help="(32)")
    options = parser.parse_args()
    goals = Goals()
    try:
        rounds = [dict(longest_turns_us(options.key_bytes)) for _ in range(options.rounds)]
    except (*servers.TROUBLE, OSError) as trouble:
        sys.exit(f"full_records: {trouble}")
    for phase in rounds[0]:
        turns_us = [each[phase] for each in rounds]
        print(f"{phase}: {turns_us} µs")
        goals.at_most(f"{phase}: longest turn, CPU µs (median)", statistics.median(turns_us), GOAL_TURN_US, "%d")
    return 0 if goals.show() else 1


if __name__ == "__main__":
    sys.exit(main())
