"""Runs the black-box tests of simple mode, those that hold for any node, against a cluster of three and a durable server.

    python3 -m tests.cluster.scenarios.matrix [NAME]...

The cluster is tested once through the leader alone, once through a follower alone, and once with the connections of each test
taking turns among all three. What simple mode alone promises is left out (lazy expiry, @simple_mode_only).
"""

import os
import subprocess
import sys

from tests import ROOT
from tests.support.lqadmin import Single
from tests.support.lqcluster import Cluster


def start(name, nodes, arguments):
    return subprocess.Popen(
        [ROOT / "tests/parts.sh", "suite", "server/integration", "6", "--junit-prefix=" + name, *arguments],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        env=dict(os.environ, LOQUET_ADDRESS=",".join("%s:%d" % node.address for node in nodes)),
        text=True,
    )


def main(arguments):
    with Cluster() as cluster, Single("--durable") as durable:
        leader = cluster.wait_for_leader()
        others = cluster.followers()
        ways = {"leader": [leader], "follower": others[:1], "all": [leader, *others], "durable": [durable]}
        runs = {name: start(name, nodes, arguments) for name, nodes in ways.items()}
        for name, process in runs.items():
            print("through %s:\n%s" % (name, process.communicate()[0]))
        cluster.stop()
        durable.stop()
    return any(process.returncode for process in runs.values())


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
