"""Measures a cluster's tail latency while it also does background work.

Each kind of background work (a `chore`) is a generator that runs in a thread during the load until `over` is set. For
each event, such as a snapshot, it yields two monotonic times between which the event happened. lq_bench reports its
measurement window on the same clock, and the report's "events" is the number of events inside that window.
"""

import concurrent.futures
import glob
import os
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator

from tests.bench import clusters, lqbench

POLL_SECONDS = 0.1
SEGMENT_BYTES = "512K"
SNAPSHOT_ENTRIES = 500

Span = tuple[float, float]
Measure = Callable[[clusters.Cluster], dict]


def inside(report: dict, span: Span) -> bool:
    return report["began_s"] <= span[0] and span[1] <= report["began_s"] + report["seconds"]


def overlaps(report: dict, span: Span) -> bool:
    """Returns whether `span` overlaps the measurement window. Used for background work that runs throughout its
    span, and that counts even if it ends after the window."""
    return report["began_s"] < span[1] and span[0] < report["began_s"] + report["seconds"]


def changes(look: Callable[[], object], over: threading.Event) -> Iterator[Span]:
    since, before = time.monotonic(), look()
    while not over.wait(POLL_SECONDS):
        asked, now = time.monotonic(), look()
        if now != before:
            yield since, time.monotonic()
        since, before = asked, now


def segments(cluster: clusters.Loquet, over: threading.Event) -> Iterator[Span]:
    return changes(lambda: max(glob.glob("segment-*[0-9]", root_dir=cluster.leader_dir)), over)


def snapshots(cluster: clusters.Loquet, over: threading.Event) -> Iterator[Span]:
    return changes(lambda: cluster.status()["log"]["snapshot_index"], over)


def ordered_snapshots(cluster: clusters.Loquet, over: threading.Event) -> Iterator[Span]:
    """Requests snapshots repeatedly. The leader responds once it has taken the snapshot. The response body is
    not read, because downloading it would put more load on this process than on the server."""
    while not over.wait(0.01):
        since, before = time.monotonic(), cluster.status()["log"]["snapshot_index"]
        urllib.request.urlopen("http://%s/v1/snapshot" % cluster.leader_admin, timeout=60).close()
        if cluster.status()["log"]["snapshot_index"] > before:
            yield since, time.monotonic()


def during(cluster: clusters.Loquet, measure: Measure, chore: Callable, counts: Callable = inside) -> dict:
    over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        spans = pool.submit(list, chore(cluster, over))
        try:
            report = measure(cluster)
        finally:
            over.set()
        return {**report, "events": sum(counts(report, span) for span in spans.result())}


def hold(cluster: clusters.Loquet, locks: int) -> None:
    lqbench.run("--target", cluster.addresses[0], "--hold", locks, "--lease", 255, "--connections", 16, "--depth", 256, "--wait", 0)


def still_held(cluster: clusters.Loquet, locks: int) -> int:
    held = cluster.status()["table"]["keys"]
    if held < locks:
        raise clusters.ClusterTrouble("only %d of %d locks were held to the end: use a shorter --time-factor" % (held, locks))
    return held


def run(folder: str, measure: Measure, locks: int) -> Iterator[tuple[str, dict]]:
    """Runs each case and yields its name and report."""
    with clusters.Loquet(os.path.join(folder, "segments"), "--segment-bytes", SEGMENT_BYTES) as cluster:
        yield "segments", during(cluster, measure, segments)
    with clusters.Loquet(os.path.join(folder, "snapshots"), "--snapshot-entries", str(SNAPSHOT_ENTRIES)) as cluster:
        hold(cluster, locks // 10)
        yield "snapshots", during(cluster, measure, snapshots)
        still_held(cluster, locks // 10)
    with clusters.Loquet(os.path.join(folder, "held")) as cluster:
        # Acquiring the locks triggers a snapshot. The "held" case must not overlap any snapshot, so it runs last.
        hold(cluster, locks)
        yield "held-snapshots", during(cluster, measure, ordered_snapshots, overlaps)
        yield "held", {**measure(cluster), "events": still_held(cluster, locks)}
