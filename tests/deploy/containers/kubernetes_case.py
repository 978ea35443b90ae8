"""The base class for tests that run a cluster's pods under a real control plane."""

import base64
import concurrent.futures
import math
import os
import pathlib
import socket
import sys
import threading
import unittest

from tests.deploy.containers.control_plane import ControlPlane
from tests.deploy.containers.kubelet import KUBECTL, Kubelet
from tests.deploy.containers.runtime import HAS_TOOLS, Image, show_logs
from tests.deploy.site.lqshell import Case, Shell, run, until
from tests.support import lqmanual

PAGE, KUSTOMIZE = "docs/install/kubernetes.md", "deploy/kubernetes/README.md"
HOME = "/api/v1/namespaces/locks"
LOQUET = "kubectl -n locks exec loquet-admin-0 -- loquet"
NODES = ("loquet-0", "loquet-1", "loquet-2")
OVERLAY = pathlib.Path("my-loquet/kustomization.yaml")
IS_LONG = bool(os.environ.get("LQ_LONG"))
# Shortens the stop delay, because the emulated DNS updates faster than a real one.
SHORT_DELAY = """transformers:
  - |
    apiVersion: builtin
    kind: PatchTransformer
    metadata: {name: delay}
    patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: loquet, namespace: locks}
      spec: {template: {spec: {containers: [{name: loquetd, env: [{name: STOP_DELAY_SECONDS, value: "2"}]}]}}}
"""


def fail_at_once(fault):
    show_logs()
    threading.__excepthook__(fault)
    sys.stdout.flush()
    os._exit(1)


@unittest.skipUnless(HAS_TOOLS, "needs micromamba in PATH")
class KubernetesCase(Case):
    def begin(self, more_controllers=(), family=socket.AF_INET):
        threading.excepthook = fail_at_once
        self.addCleanup(show_logs)
        self.kubelet = Kubelet({"registry.example.org/loquet:0.15.0": Image()}, family)
        self.api, self.shell = ControlPlane(more_controllers, family), Shell(PAGE)
        # Python can crash if it exits while one of the kubelet's threads is inside OpenSSL.
        self.addCleanup(self.api.busy.acquire)
        self.kubelet.join(self.api)
        self.shell.type(KUBECTL)

    def follow(self, page, heading):
        return "".join(self.shell.type(command, seconds=300) for command in lqmanual.commands_under(page, heading))

    def refresh_files(self):
        for name in NODES:
            self.kubelet.pods[name].refresh()

    def start_before_names_resolve(self):
        self.kubelet.lag_s = math.inf
        self.shell.block("Install with existing secrets", "hosts=")
        OVERLAY.parent.mkdir()
        OVERLAY.write_text(lqmanual.block(KUSTOMIZE, "Start", "namespace:").text + ("" if IS_LONG else SHORT_DELAY))
        guard, apply, wait_for_admin, init, *commands = lqmanual.block(KUSTOMIZE, "Start", "kubectl apply").commands
        for command in (guard, apply, wait_for_admin):
            self.shell.type(command)
        creation = self.enterContext(concurrent.futures.ThreadPoolExecutor()).submit(self.shell.type, init)
        names = {f"{name}.loquet-peers.locks.svc.cluster.local" for name in NODES}
        until("questions for all names", lambda: names <= self.kubelet.network.unknown)
        for name in NODES:
            until(name, lambda: (pod := self.kubelet.pods.get(name)) and pod.container and pod.probe("livenessProbe"))
            self.assertFalse(self.kubelet.pods[name].probe("readinessProbe"))
        self.kubelet.lag_s = 30 if IS_LONG else 1
        creation.result()
        self.assertRegex("".join(map(self.shell.type, commands)), r"cluster \w{16}")
        self.check_names()

    def check_names(self):
        for host in ("loquet", "loquet-peers", "loquet-0.loquet-peers"):
            for suffix in ("", ".locks", ".locks.svc", ".locks.svc.cluster.local", ".locks.svc.cluster.local."):
                self.shell.until(f"{LOQUET} ping --endpoints {host}{suffix}")

    def secret_file(self, reference):
        text = self.api.get(f"{HOME}/secrets/{reference['name']}")["data"][reference["key"]]
        pathlib.Path(reference["key"]).write_bytes(base64.b64decode(text))
        return reference["key"]

    def scrape(self):
        """Scrapes the metrics as Prometheus does: by IP address, also in the Host header, with a separate TLS server name."""
        monitor = self.api.get("/apis/monitoring.coreos.com/v1/namespaces/locks/servicemonitors/loquet")["spec"]
        selector = ",".join(map("=".join, monitor["selector"]["matchLabels"].items()))
        (service,), (endpoint,) = self.api.get(f"{HOME}/services?labelSelector={selector}")["items"], monitor["endpoints"]
        self.assertEqual(service["metadata"]["labels"][monitor["jobLabel"]], "loquet")
        port, tls = {each["name"]: each["targetPort"] for each in service["spec"]["ports"]}[endpoint["port"]], endpoint["tlsConfig"]
        ca, cert, key = map(self.secret_file, (tls["ca"]["secret"], tls["cert"]["secret"], tls["keySecret"]))
        addresses = self.kubelet.zone()[service["metadata"]["name"] + ".locks.svc.cluster.local"]
        self.assertEqual(len(addresses), 3)
        for address in addresses:
            metrics = run("curl", "-sS", "--cacert", ca, "--cert", cert, "--key", key, "--connect-to", f"::{address}:{port}",
                          "-H", f"Host: {address}:{port}", f"{endpoint['scheme']}://{tls['serverName']}{endpoint['path']}")  # fmt: skip
            self.assertIn("\nloquet_ready ", metrics)
