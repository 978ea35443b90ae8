"""Runs a real Kubernetes control plane in the test's namespace: etcd, the API server, and the controllers that the
manifests need."""

import json
import pathlib
import secrets
import socket
import ssl
import subprocess
import threading
import urllib.error
import urllib.request

from tests.deploy.containers.network import GATEWAY, GATEWAY_V6
from tests.deploy.site.lqshell import run, until

SERVER = "https://127.0.0.1:6443"
CONTROLLERS = "statefulset,endpointslice,disruption,serviceaccount,pvc-protection"


def launch(line):
    with open(line.split()[0] + ".log", "w") as log:
        subprocess.Popen(line.split(), stdout=log, stderr=log)


class ControlPlane:
    def __init__(self, more_controllers=(), family=socket.AF_INET):
        address, services = (GATEWAY_V6, "fd96::/112") if family == socket.AF_INET6 else (GATEWAY, "10.96.0.0/24")
        self.token, self.busy = secrets.token_hex(), threading.Lock()
        run("deploy/certificates.sh", "--dir", ".kube", "--node", "api=127.0.0.1")
        self.tls = ssl.create_default_context(cafile=".kube/ca.pem")
        self.write_files()
        launch("etcd --data-dir .kube/etcd")
        launch(f"""kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address={address}
            --tls-cert-file=.kube/api/cert.pem --tls-private-key-file=.kube/api/key.pem --token-auth-file=.kube/tokens
            --service-account-key-file=.kube/api/cert.pem --service-account-signing-key-file=.kube/api/key.pem
            --service-account-issuer={SERVER} --service-cluster-ip-range={services} --watch-cache=false
            --admission-control-config-file=.kube/admission""")
        until("the API server", self.is_ready)
        controllers = ",".join((CONTROLLERS, *more_controllers))
        launch(f"kube-controller-manager --kubeconfig=.kube/config --controllers={controllers} --leader-elect=false --secure-port=0")

    def write_files(self):
        config = {
            "clusters": [{"name": "test", "cluster": {"server": SERVER, "certificate-authority": "ca.pem"}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        security = {"apiVersion": "pod-security.admission.config.k8s.io/v1", "kind": "PodSecurityConfiguration"}
        security["defaults"] = {"enforce": "restricted", "warn": "restricted"}
        admission = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration"}
        admission["plugins"] = [{"name": "PodSecurity", "configuration": security}]
        pathlib.Path(".kube/config").write_text(json.dumps(config))
        pathlib.Path(".kube/config").chmod(0o600)
        pathlib.Path(".kube/admission").write_text(json.dumps(admission))
        pathlib.Path(".kube/tokens").write_text(f"{self.token},test,test,system:masters\n")

    def is_ready(self):
        try:
            return self.ask("GET", "/readyz")[0] == 200
        except OSError:
            return False

    def ask(self, method, path, body=None):
        """Sends a request to the API server and returns (status, body)."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": kind}
        request = urllib.request.Request(SERVER + path, body and json.dumps(body).encode(), headers, method=method)
        with self.busy:
            try:
                with urllib.request.urlopen(request, context=self.tls) as answer:
                    return answer.status, answer.read().decode()
            except urllib.error.HTTPError as answer:
                return answer.code, answer.read().decode()

    def do(self, method, path, body=None):
        status, text = self.ask(method, path, body)
        assert status < 300, f"{method} {path}: {text}"
        return json.loads(text)

    def get(self, path):
        return self.do("GET", path)

    def define(self, group, kind):
        """Defines a custom resource whose schema accepts any content."""
        plural, schema = kind.lower() + "s", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}}
        spec["versions"] = [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}]
        self.do("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", dict(metadata={"name": f"{plural}.{group}"}, spec=spec))
