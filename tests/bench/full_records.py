"""Measures the longest event loop iteration of a three-node cluster with 4,096 full run records. Prints a table, and exits
with 1 if the goal is missed.

    python3 -m tests.bench.full_records [--rounds N] [--key-bytes N]

The phases are: making the records, writing snapshots while jobs run, sending a snapshot to a follower that has fallen behind,
scraping the metrics, listing the records in each way, and beginning all jobs at once. A phase's figure is the longest iteration of any
node up to its end, in CPU time. LOQUETD selects the binary.
"""

import argparse
import contextlib
import json
import statistics
import sys
import time
import urllib.parse
from collections.abc import Callable, Iterator

from tests.bench import servers
from tests.bench.goals import Goals
from tests.bench.inspection_cost import get
from tests.support import lqcluster, lqruns, lqwire

GOAL_TURN_US = 10_000
HOSTS = 64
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
        for key in lqruns.keys_of_fill(key_bytes)[:500]:
            host.launched_ms += 1
            host.run(key.decode())


def begin_all(node: lqcluster.Node, key_bytes: int) -> None:
    keys, launched_ms = lqruns.keys_of_fill(key_bytes), int(1000 * time.time()) + 60_000
    with contextlib.ExitStack() as stack:
        hosts, begins = [stack.enter_context(lqwire.Connection(node.address)) for _ in range(HOSTS)], []
        for first, host in enumerate(hosts):
            host.send(b"".join(lqwire.acquire_frame(key, n, lease=255) for n, key in enumerate(keys[first::HOSTS])))
            grants = host.receive_many(len(keys) // HOSTS)
            begins.append(b"".join(lqwire.begin_run_frame(each.key, each.token, each.owner, launched_ms) for each in grants))
        for host, frames in zip(hosts, begins):
            host.send(frames)
        for host in hosts:
            assert {(answer.op, answer.code) for answer in host.receive_many(len(keys) // HOSTS)} == {("r", 0)}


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
            "snapshots": lambda: run_jobs(leader, key_bytes),
            "a follower catches up": lambda: catch_up(leader, cluster.followers()[0], key_bytes),
            "metrics": lambda: get(admin, "/metrics"),
            "listings": lambda: list_all(admin),
            "all jobs begin": lambda: begin_all(leader, key_bytes),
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
