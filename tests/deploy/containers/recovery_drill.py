"""Runs one platform's commands for disaster recovery, and checks the cluster after each procedure."""

import json
import time
from typing import NamedTuple

from tests.deploy.site.lqshell import until
from tests.deploy.site.shown_output import assert_transcript
from tests.support import lqmanual

PAGE = "docs/install/kubernetes.md"
CREATE_DELAY_S = 2


class Steps(NamedTuple):
    """The commands of each step, in the order of the manual. A recovery takes one of `recover`, `restore` and `start_over`."""

    stop: list[str]
    recover: list[str]
    restore: list[str]
    start_over: list[str]
    join: list[str]
    check: list[str]


BLOCKS = lqmanual.section(PAGE, "Disaster recovery").blocks
HELM = Steps(*(block.commands for block in BLOCKS))
COMPOSE = Steps(
    stop=[],  # each of the three ways begins by stopping the cluster
    recover=[
        "docker compose down",
        "docker compose run --rm -v loquet-old:/tmp node1 sh -c 'mkdir /tmp/data && mv /var/lib/loquet/* /tmp/data'",
        "docker compose run --rm -v loquet-old:/tmp node1 loquetd --recover /tmp/data --to /var/lib/loquet --node-id 1 --peer node1:7312",
        "docker volume rm -f loquet_node2 loquet_node3",
    ],
    restore=[
        "docker compose down --volumes",
        "docker compose run --rm -T node1 loquetd --restore - --to /var/lib/loquet --node-id 1 --peer node1:7312 <backup.snapshot",
    ],
    start_over=[
        "docker compose down --volumes",
        "docker compose up --wait",
        "docker compose exec node1 loquet cluster init --quarantine 3636s",
    ],
    join=["docker compose up --wait", "docker compose exec node1 loquet cluster join"],
    check=['docker compose exec node1 loquet run --wait 60 recovery-test -- echo "locks work"', "docker compose exec node1 loquet status"],
)
covers_helm = lqmanual.covers(PAGE, "Disaster recovery")


class Drill:
    """A disaster recovery drill. `loquet` is the command that runs the CLI on this platform."""

    def __init__(self, case, shell, steps, loquet):
        self.case, self.shell, self.steps, self.loquet = case, shell, steps, loquet
        self.held, self.last_token = {}, 0
        self.instances = {self.nodes()[0]["instance_id"]}

    def follow(self, *steps):
        return "".join(self.shell.type(command) for step in steps for command in step)

    def nodes(self):
        """Returns the status of each node that responds."""
        report = json.loads(self.shell.attempt(f"{self.loquet} status --json")[1])
        return [node["status"] for node in report.get("nodes", ()) if node.get("status")]

    def wait_for_all(self, what, holds):
        return until(what, lambda: len(nodes := self.nodes()) == 3 and all(map(holds, nodes)) and nodes)

    def hold(self, key):
        """Acquires `key` and waits until all nodes have the grant on disk."""
        token = int(self.shell.type(f"{self.loquet} acquire --wait 60 --lease 1h {key}"))
        self.case.assertGreater(token, self.last_token)
        self.held[key] = self.last_token = token
        self.wait_for_all("the grant", lambda node: int(node["table"]["last_token"]) >= token)

    def check_that_empty_nodes_wait(self):
        self.wait_for_all("empty nodes", lambda node: node["cluster_id"] is None)
        time.sleep(CREATE_DELAY_S)
        self.shell.type(f"{self.loquet} acquire --lease 30 --wait 1 saved", status=69)
        self.case.assertEqual([node["creation"]["state"] for node in self.nodes()], 3 * ["awaits_init"])

    def rebuild(self, step):
        self.follow(self.steps.stop, step, self.steps.join)
        self.check_new_cluster()

    def start_over(self):
        self.follow(self.steps.stop, self.steps.start_over)
        self.held.clear()
        self.check_new_cluster()
        self.hold("saved")

    def check_new_cluster(self):
        def is_whole(node):
            return [(member["node"], member["role"]) for member in node["members"]] == [(number, "voter") for number in (1, 2, 3)]

        nodes = self.wait_for_all("three voters in quarantine", lambda node: is_whole(node) and node["quarantine"]["active"])
        (instance,) = {node["instance_id"] for node in nodes}
        self.case.assertNotIn(instance, self.instances)
        self.instances.add(instance)
        self.case.assertGreater(nodes[0]["quarantine"]["left_ms"], 3000_000)
        self.case.assertIn("done: the cluster is not in quarantine", self.shell.type(f"{self.loquet} cluster end-quarantine"))
        self.shell.until(f"{self.loquet} status")
        # Retry, because a Kubernetes Service starts routing to a pod some time after it is ready.
        self.shell.until(f"{self.loquet} ping")
        assert_transcript(BLOCKS[-1], self.follow(self.steps.check))  # the output is the same on both platforms
        for key, token in self.held.items():
            self.shell.until(f"{self.loquet} renew --lease 1h {key} {token}")
