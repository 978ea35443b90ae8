"""Runs one platform's commands for docs/operate/disaster-recovery.md, and checks the cluster after each procedure."""

import json
import time

from tests.deploy.site.lqshell import until
from tests.deploy.site.shown_output import assert_transcript
from tests.support import lqmanual

COMPOSE, HELM = "deploy/container/README.md", "deploy/helm/README.md"
CREATE_DELAY_S = 2
LAST = "End the quarantine and check the cluster"
covers_compose = lqmanual.covers(COMPOSE, "Restore a backup", "Recover from a volume", "Add the other nodes", "Start over", LAST)
covers_helm = lqmanual.covers(HELM, "Stop the old cluster", "Restore a backup", "Recover from a volume", "Add the other nodes",
                              "Start over", LAST)


class Drill:
    """A disaster recovery drill. `loquet` is the command that runs the CLI on this platform."""

    def __init__(self, case, shell, page, loquet):
        self.case, self.shell, self.page, self.loquet = case, shell, page, loquet
        self.held, self.last_token = {}, 0
        self.instances = {self.nodes()[0]["instance_id"]}

    def follow(self, step):
        return "".join(map(self.shell.type, lqmanual.commands_under(self.page, step)))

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
        self.follow(step)
        self.follow("Add the other nodes")
        self.check_new_cluster()

    def start_over(self):
        self.follow("Start over")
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
        end, check = lqmanual.section(self.page, LAST).blocks
        assert_transcript(end, self.shell.type(*end.commands))
        self.shell.until(f"{self.loquet} status")
        # Retry, because a Kubernetes Service starts routing to a pod some time after it is ready.
        self.shell.until(f"{self.loquet} ping")
        assert_transcript(check, "".join(map(self.shell.type, check.commands)))
        for key, token in self.held.items():
            self.shell.until(f"{self.loquet} renew --lease 1h {key} {token}")
