"""Tests where the real scheduler puts the chart's pods, and that the advice for stuck pods works. No container runs."""

import pathlib
import re
import unittest

from tests.deploy.containers.control_plane import ControlPlane, launch
from tests.deploy.containers.kubernetes_case import HOME, NODES, PAGE
from tests.deploy.containers.runtime import HAS_TOOLS
from tests.deploy.site.lqshell import Case, Shell, isolated, until
from tests.support import lqmanual
from tests.support.lqmanual import covers

ADMIN, HOSTNAME = "loquet-admin-0", "kubernetes.io/hostname"


@unittest.skipUnless(HAS_TOOLS, "needs micromamba in PATH")
class Scheduling(Case):
    def begin(self, hosts, is_local=False):
        self.api, self.shell, self.has_cluster = ControlPlane(["persistentvolume-binder"]), Shell(PAGE), True
        # These commands would wait for a kubelet. running() does its work afterward.
        self.shell.filled = {" delete ": " delete --wait=false ", "rollout status": "rollout status --watch=false"}
        launch("kube-scheduler --kubeconfig=.kube/config --leader-elect=false --secure-port=0")
        metadata = {"name": "disks", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
        self.api.do("POST", "/apis/storage.k8s.io/v1/storageclasses",
                    {"metadata": metadata, "provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"})
        for name in hosts:
            self.add_host(name, is_local)

    def add_host(self, name, is_local):
        room = {"cpu": "8", "memory": "32Gi", "pods": "110"}
        self.api.do("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": {HOSTNAME: name}}, "status": {"allocatable": room}})
        self.api.do("PATCH", f"/api/v1/nodes/{name}", {"spec": {"taints": None}})
        volume = {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "disks"}
        volume["nfs"] = {"server": "storage.invalid", "path": "/"}
        if is_local:
            here = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [name]}]}
            volume["nodeAffinity"] = {"required": {"nodeSelectorTerms": [here]}}
        for number in range(3):
            self.api.do("POST", "/api/v1/persistentvolumes", {"metadata": {"name": f"{name}-{number}"}, "spec": volume})

    def helm(self, values="", tag="first"):
        pathlib.Path("my-loquet.yaml").write_text(f"image: {{repository: loquet, tag: {tag}}}\n{values}")
        return self.shell.type("helm -n locks upgrade --install --create-namespace loquet deploy/helm/loquet -f my-loquet.yaml")

    def pods(self):
        return {pod["metadata"]["name"]: pod for pod in self.api.get(f"{HOME}/pods")["items"]}

    def images(self):
        return [pod["spec"]["containers"][0]["image"] for pod in self.pods().values()]

    def running(self):
        """Does the kubelets' work once, and returns the host of each running pod. No node is ready before the cluster exists."""
        hosts = {}
        for name, pod in self.pods().items():
            path, uid = f"{HOME}/pods/{name}", {"uid": pod["metadata"]["uid"]}
            if "deletionTimestamp" in pod["metadata"]:
                self.api.ask("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": uid})
            elif pod["status"]["phase"] == "Running":
                hosts[name] = pod["spec"]["nodeName"]
            elif "nodeName" in pod["spec"] and pod["spec"]["containers"][0]["image"] != "loquet:typo":
                ready = {"type": "Ready", "status": str(self.has_cluster or name == ADMIN), "lastTransitionTime": "2020-01-01T00:00:00Z"}
                self.api.ask("PATCH", f"{path}/status", {"metadata": uid, "status": {"phase": "Running", "conditions": [ready]}})
        return hosts

    def await_running(self, count=4):
        return until(f"{count} pods run", lambda: len(hosts := self.running()) == count and hosts)

    def await_refusal(self, name, reason):
        until(f"{name} is Pending", lambda: self.running() and reason in str(self.pods().get(name, {}).get("status")))

    def correct(self, values, tag):
        notes = self.helm(values, tag)
        self.assertEqual(re.findall(r"kubectl .* delete .*", notes), commands := lqmanual.commands_under(PAGE, "If a rollout waits"))
        for command in commands:
            self.shell.type(command)

    def displace(self, command):
        """Takes the host of loquet-2 out of use with a kubectl command, and checks that the pod finds no other."""
        hosts = self.await_running()
        self.assertEqual(len({hosts[name] for name in NODES}), 3)
        self.shell.type(f"kubectl {command.format(hosts['loquet-2'])} && kubectl -n locks delete pod/loquet-2")
        self.await_refusal("loquet-2", "topology spread constraints")
        return hosts["loquet-2"]

    @isolated
    def test_a_displaced_pod_waits_for_a_host_of_its_own(self):
        self.begin("abc")
        self.helm()
        host = self.displace("taint node {} drained:NoSchedule")
        self.shell.type(f"kubectl taint node {host} drained-")
        self.displace("delete node {}")
        self.helm("allowColocation: true")
        self.assertEqual(len(set(map(self.await_running().get, NODES))), 2)

    @covers(PAGE, "If a rollout waits")
    @isolated
    def test_a_first_installation_on_one_host(self):
        self.begin("a")
        self.has_cluster = False
        self.assertIn("allowColocation=true", self.helm())
        self.await_running(2)
        self.correct("allowColocation: true", "first")
        self.await_running()

    @isolated
    def test_a_corrected_image(self):
        self.begin("abc")
        self.helm()
        self.await_running()
        self.helm(tag="typo")
        until("two pods cannot start", lambda: self.running() and self.images().count("loquet:typo") == 2)
        self.correct("", "second")
        self.assertLessEqual({"loquet-0", "loquet-1"}, set(self.running()))
        until("all run the new image", lambda: len(self.running()) == 4 and self.images() == 4 * ["loquet:second"])

    @covers(PAGE, "Replace a lost volume")
    @isolated
    def test_a_lost_host_with_the_backups(self):
        self.begin("abc", is_local=True)
        self.helm("backup: {enabled: true}")
        hosts = self.await_running()
        (node,) = [name for name in NODES if hosts[name] == hosts[ADMIN]]
        # The garbage collector would delete the pods after a minute.
        self.shell.type(f"kubectl delete node {hosts[ADMIN]} && kubectl -n locks delete pod {node} {ADMIN}")
        for name in (node, ADMIN):
            self.await_refusal(name, "node affinity")
        self.add_host("new", is_local=True)
        del self.shell.filled[" delete "]  # Pending pods need no kubelet.
        self.shell.filled |= {"loquet-1": node, "kubectl -n locks exec": ":"}  # test_life replaces a real member.
        self.shell.section("Replace a lost volume")
        self.await_running()
