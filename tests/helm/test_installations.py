"""Runs clusters from the Helm chart and the Kustomize components, with the commands of the manual."""

import base64
import json
import pathlib

import yaml

import doc_blocks
from cert_manager import CertManager
from doc_blocks import covers
from kubernetes_case import HOME, IS_LONG, LOQUET, NODES, OVERLAY, KubernetesCase
from lqshell import Shell, isolated, run, until

PAGE, CONTAINERS = "docs/helm.md", "docs/containers.md"
VALUES = pathlib.Path("my-loquet.yaml")


class Installations(KubernetesCase):
    seconds = 800

    def follow(self, page, heading):
        return "".join(self.shell.type(command, seconds=300) for command in doc_blocks.commands_under(page, heading))

    def change_values(self, **changes):
        self.values |= changes
        VALUES.write_text(json.dumps(self.values))

    def await_voters(self, count):
        self.shell.until(f"{LOQUET} status")
        members = json.loads(self.shell.type(f"{LOQUET} member list --json"))["members"]
        self.assertEqual({member["node"]: member["role"] for member in members}, dict.fromkeys(range(1, count + 1), "voter"))
        self.shell.until(f"{LOQUET} ping")

    def refresh_files(self):
        for name in NODES:
            self.kubelet.pods[name].refresh()

    def acquire_over_http(self, key, token):
        """Returns the HTTP status of a request to the port that the Service `loquet` publishes."""
        (port,) = [each["targetPort"] for each in self.api.get(f"{HOME}/services/loquet")["spec"]["ports"] if each["name"] == "http"]
        files = self.api.get(f"{HOME}/secrets/loquet-admin")["data"]
        pathlib.Path("ca").write_bytes(base64.b64decode(files.get("ca.crt") or files["ca.pem"]))
        address = until("an endpoint", lambda: self.kubelet.zone().get("loquet.locks.svc.cluster.local"))[0]
        return int(run("curl", "-sS", "-o", "/dev/null", "-w", "%{http_code}", "--cacert", "ca", "--connect-to", f"::{address}:{port}",
                       "-H", f"Authorization: Bearer {token}", "https://loquet.locks.svc:7314/v1/acquire",
                       "--json", json.dumps({"key": key, "lease_ms": 1000, "wait_ms": 30000})))  # fmt: skip

    def fetch_a_backup(self):
        self.follow(CONTAINERS, "Fetch a scheduled backup")
        self.assertIn("locks: ", self.shell.type("loquet snapshot inspect loquet.snapshot"))
        nodes = json.loads(self.shell.type(f"{LOQUET} status --json"))["nodes"]
        self.assertTrue([node for node in nodes if node["status"]["backup_ago_ms"] is not None])

    @covers(PAGE, "Install with cert-manager", "Change values", "Grow to five nodes", "Restore a backup", "Uninstall")
    @covers(CONTAINERS, "Fetch a scheduled backup")
    @isolated
    def test_the_chart_with_cert_manager(self):
        self.begin(PAGE, ("job", "garbagecollector"))
        issuer = CertManager(self.api, "locks")
        self.api.define("monitoring.coreos.com", "ServiceMonitor")
        self.values = yaml.safe_load(doc_blocks.block(PAGE, "image:").text)
        self.change_values(**{} if IS_LONG else {"stopDelaySeconds": 2})
        install, *commands = doc_blocks.commands_under(PAGE, "Install with cert-manager")
        self.assertIn("loquet cluster init", self.shell.type(install))
        issuer.issue()
        for command in commands:
            self.shell.type(command)
        self.check_names()
        self.scrape()
        self.api.get(f"{HOME}/secrets/loquet-client-billing")
        renew = f"{LOQUET} renew --lease 1h kept " + self.shell.type(f"{LOQUET} acquire --wait 60 --lease 1h kept")
        self.add_a_token()
        self.change_a_setting()
        self.shell.until(renew)
        self.fetch_a_backup()
        self.grow()

        self.follow(PAGE, "Uninstall")
        until("no node is left", lambda: not self.api.get(f"{HOME}/pods?labelSelector=statefulset.kubernetes.io/pod-name")["items"])
        self.shell.type(install)
        self.await_voters(5)
        self.shell.until(renew)
        Shell(CONTAINERS).section("Check the rollout guard")  # in a shell whose kubectl accepts warnings
        self.assertIn(".snapshot", self.shell.type("kubectl -n locks exec loquet-admin-0 -- ls /var/lib/loquet-backups"))

        self.follow(PAGE, "Restore a backup")
        self.shell.type(f"{LOQUET} cluster end-quarantine")
        self.await_voters(5)
        self.shell.until(renew)

    def add_a_token(self):
        token, line = run("loquet", "token", "billing").splitlines()[-2:]
        upgrade, _, signal = doc_blocks.commands_under(PAGE, "Change values")
        self.assertEqual(self.acquire_over_http("billing/a", token), 401)
        self.change_values(http={"enabled": True, "tokens": [line]})
        generation = self.generation()
        self.assertIn("kill -USR1", self.shell.type(upgrade))
        self.assertEqual(self.generation(), generation)
        self.refresh_files()
        self.shell.type(signal)
        until("the token is accepted", lambda: self.acquire_over_http("billing/a", token) == 200)
        self.assertEqual(self.acquire_over_http("other", token), 403)

    def generation(self):
        return self.api.get("/apis/apps/v1/namespaces/locks/statefulsets/loquet")["metadata"]["generation"]

    def change_a_setting(self):
        self.change_values(settings={"max_lease": "2h"})
        self.follow(PAGE, "Change values")
        self.shell.until(f"{LOQUET} run --lease 2h long -- sleep 0")

    def grow(self):
        self.change_values(nodes=5)
        self.follow(PAGE, "Grow to five nodes")
        self.await_voters(5)
        self.shell.type("kubectl -n locks exec loquet-0 -- loquetd --reload 1")

    @covers(PAGE, "Install with existing secrets")
    @isolated
    def test_the_chart_with_existing_secrets(self):
        self.begin(CONTAINERS)
        self.shell.block("hosts=")
        self.follow(PAGE, "Install with existing secrets")
        for command in doc_blocks.commands_under(PAGE, "Install with cert-manager")[1:]:
            self.shell.type(command)
        self.await_voters(5)
        self.shell.type(f"{LOQUET} run --wait 60 key -- sleep 0")

    @covers(CONTAINERS, "Enable the HTTP API", "Schedule backups")
    @isolated
    def test_the_kustomize_components(self):
        self.begin(CONTAINERS, ("job",))
        self.start_before_names_resolve()
        self.follow(CONTAINERS, "Enable the HTTP API")
        self.follow(CONTAINERS, "Schedule backups")
        self.shell.block("deploy/certificates.sh --client")
        OVERLAY.write_text(OVERLAY.read_text() + "components: [../deploy/kubernetes/http, ../deploy/kubernetes/backup]\n")
        self.shell.type("kubectl apply -k my-loquet && kubectl -n locks rollout status statefulset", seconds=300)
        self.await_voters(3)
        token = pathlib.Path("billing.token").read_text().split()[0]
        self.assertEqual([self.acquire_over_http(key, token) for key in ("billing/a", "other")], [200, 403])
        self.fetch_a_backup()
