"""Tests a cluster's life cycle in Kubernetes with the commands from the manual and the Kustomize files. There are only a few
long tests, because the control plane is slow to start."""

import json
import pathlib
import re

from tests.deploy.containers import recovery_drill
from tests.deploy.containers.cert_manager import CertManager
from tests.deploy.containers.kubernetes_case import HOME, KUSTOMIZE, LOQUET, NODES, OVERLAY, PAGE, KubernetesCase
from tests.deploy.site.lqshell import isolated, until
from tests.support import lqmanual
from tests.support.lqmanual import covers


class Kubernetes(KubernetesCase):
    @recovery_drill.covers_helm
    @isolated
    def test_disasters(self):
        self.begin()
        self.start_before_names_resolve()
        modes = [[cell.strip("`") for cell in row] for row in lqmanual.rows(KUSTOMIZE, "Disaster recovery")]
        upgrade = lqmanual.commands_under(PAGE, "Change values")[0]
        self.shell.filled = {f"{upgrade} --set mode={mode}": command for mode, command in modes}
        drill = recovery_drill.Drill(self, self.shell, recovery_drill.HELM, LOQUET)
        drill.hold("saved")
        self.shell.section("Backup")
        self.shell.type("kubectl -n locks delete persistentvolumeclaim,pod -l app.kubernetes.io/name=loquet")
        drill.check_that_empty_nodes_wait()
        drill.rebuild(drill.steps.restore)
        drill.hold("later")
        drill.rebuild(drill.steps.recover)
        drill.start_over()
        self.shell.type("kubectl -n locks rollout status statefulset/loquet && kubectl diff -k my-loquet")

    @covers(KUSTOMIZE, "Start", "Prometheus")
    @covers(PAGE, "Backup")
    @isolated
    def test_life(self):
        self.begin()
        self.start_before_names_resolve()
        self.api.define("monitoring.coreos.com", "ServiceMonitor")
        token = self.shell.type(f"{LOQUET} acquire --wait 60 --lease 1h kept")
        self.add_a_client()
        self.restart_under_load()
        self.replace_a_volume()
        self.shell.section("Backup")
        self.follow(KUSTOMIZE, "Prometheus")
        self.scrape()
        self.evict()
        self.shell.type(f"{LOQUET} release kept {token}")

    @isolated
    def test_cert_manager(self):
        self.begin()
        issuer = CertManager(self.api, "locks")
        OVERLAY.parent.mkdir()
        OVERLAY.write_text(lqmanual.block(KUSTOMIZE, "Start", "namespace:").text.replace("kubernetes/base", "kubernetes/cert-manager"))
        self.shell.type("kubectl create namespace locks")
        self.shell.until("kubectl -n locks apply -f deploy/kubernetes/cert-manager/issuer.yaml"
                         " -f deploy/kubernetes/cert-manager/certificates.yaml")  # fmt: skip
        issuer.issue(days=100)
        for command in lqmanual.block(KUSTOMIZE, "Start", "kubectl apply").commands[:4]:
            self.shell.type(command)
        self.shell.until(f"{LOQUET} status")
        self.shell.until(f"{LOQUET} ping")
        token = self.shell.type(f"{LOQUET} acquire --wait 60 --lease 1h kept")
        issuer.issue(days=200)
        for pod in self.kubelet.pods.values():
            pod.refresh()

        def is_renewed():
            nodes = json.loads(self.shell.attempt(f"{LOQUET} status --json")[1]).get("nodes", ())
            return [node["status"]["security"]["certificate_days"] > 100 for node in nodes if "status" in node] == 3 * [True]

        until("the nodes use the renewed certificate", is_renewed)
        self.shell.until(f"{LOQUET} renew --lease 1h kept {token}")

    def add_a_client(self):
        self.shell.block("Add a client to existing secrets", "deploy/certificates.sh --client")
        self.shell.type("tar -C certificates -c billing | kubectl -n locks exec -i loquet-admin-0 -- tar -C /tmp -x")
        acquire = f"{LOQUET} acquire --lease 30 --cert /tmp/billing/cert.pem --key /tmp/billing/key.pem --endpoints"
        self.assertIn("lacks the right", self.shell.type(f"! {acquire} loquet billing/first"))
        self.refresh_files()
        for name in NODES:
            self.shell.until(f"{acquire} {name}.loquet-peers billing/{name}")
        self.assertIn("lacks the right", self.shell.type(f"! {acquire} loquet other"))

    def restart_under_load(self):
        before = dict(self.kubelet.pods)
        self.shell.type(f"(until [ -e enough ]; do {LOQUET} run --wait 10 work -- sh -c 'echo $LOQUET_TOKEN; sleep 0.5' || exit; done"
                        " >tokens 2>client.log) &")  # fmt: skip
        self.shell.type("kubectl -n locks rollout restart statefulset/loquet")
        self.shell.type("kubectl -n locks rollout status statefulset/loquet", seconds=300)
        self.shell.type("touch enough; wait $!")
        tokens = [int(line) for line in pathlib.Path("tokens").read_text().split()]
        self.assertGreater(len(tokens), 1)
        self.assertEqual(tokens, sorted(set(tokens)))
        self.assertEqual([name for name in NODES if self.kubelet.pods[name] is before[name]], [])
        logs = "".join(before[name].container.log.read_text() for name in NODES)
        self.assertIn("follows a leader", "".join(re.findall(r"(?s)msg=stopping.*?msg=stopped", logs)), "no leader handed over")
        self.shell.until(f"{LOQUET} status")

    def replace_a_volume(self):
        before = dict(self.kubelet.pods)
        self.shell.block("Replace a lost volume", "kubectl -n locks delete --timeout=3m persistentvolumeclaim/data")
        self.shell.until(f"{LOQUET} status")
        members = json.loads(self.shell.type(f"{LOQUET} member list --json"))["members"]
        self.assertEqual({member["node"]: member["role"] for member in members}, {1: "voter", 3: "voter", 4: "voter"})
        self.assertEqual([name for name in before if self.kubelet.pods[name] is not before[name]], ["loquet-1"])

    def evict(self):
        def eviction(name):
            body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
            return self.api.ask("POST", f"{HOME}/pods/{name}/eviction", body)[0]

        until("leave for one to go", lambda: eviction("loquet-0") == 201)
        self.assertEqual(eviction("loquet-2"), 429)
        self.shell.type(f"{LOQUET} run --wait 60 work -- sleep 0")
