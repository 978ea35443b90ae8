"""Time from the loss of the leader to the next grant."""

import os
import random
import signal
import time

from tests.bench import failover_probe
from tests.bench.harness import RIVALS, TROUBLE, Harness, Shape, load, settle
from tests.bench.reports import NAMES, spread_cell, table

SYSTEMS = ("loquet", *RIVALS)

# For each fault: its title, signal and number of rounds. ZooKeeper needs ten seconds to notice a frozen leader.
FAULTS = {"kill": ("Leader killed (SIGKILL)", signal.SIGKILL, 15), "freeze": ("Leader frozen (SIGSTOP)", signal.SIGSTOP, 7)}


def lose_leader(harness: Harness, system: str, signal_number: int) -> dict:
    cluster = harness.shared(system, warmup=None if system == "zookeeper" else ())  # a load would leave leases and a long log
    try:
        cluster.wait_ready()
        failover_probe.first_grant(cluster.name, cluster.addresses[1:])
        time.sleep(harness.seconds(random.uniform(0.3, 0.6)))  # decouples the fault from the phase of the heartbeats
        leader, began = cluster.processes[cluster.leader], time.monotonic()
        leader.send_signal(signal_number)
        os.waitid(os.P_PID, leader.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)  # no attempt may reach the old leader
        granted = failover_probe.first_grant(cluster.name, cluster.addresses[1:])
        cluster.kill(cluster.leader)
        cluster.restart(cluster.leader)
        cluster.wait_ready()
        if system == "zookeeper":  # warms up the restarted JVM for the next round
            load(cluster, Shape(16, 16, "all nodes"), harness.seconds(1.5))
        settle(cluster.pids, 1)
    except TROUBLE:
        harness.stop(system)
        raise
    return {"ms": (granted - began) * 1e3}


def measure(harness: Harness) -> dict:
    harness.stop("loquet", "floor", "etcd")  # etcd still has the leases of earlier sections, which would slow its new leader
    systems = harness.selected(*SYSTEMS)
    data = {}
    for fault, (_, signal_number, rounds) in FAULTS.items():
        plan = {
            "%s/%s" % (system, fault): {"": lambda system=system: lose_leader(harness, system, signal_number)}
            for system in systems
        }
        data.update(harness.alternate(plan, rounds))
    return data


def render(data: dict) -> str:
    rows = [[NAMES[system], *(spread_cell(data, "%s/%s" % (system, fault), "ms") for fault in FAULTS)] for system in SYSTEMS]
    return table(["Median / maximum in ms", *(title for title, *_ in FAULTS.values())], rows)
