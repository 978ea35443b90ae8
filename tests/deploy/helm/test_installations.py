"""Runs clusters from the Helm chart and the Kustomize components, with the commands of the manual."""

import base64
import concurrent.futures
import json
import pathlib
import shutil
import socket

import yaml

from tests.deploy.containers import recovery_drill
from tests.deploy.containers.cert_manager import CertManager
from tests.deploy.containers.kubernetes_case import HOME, IS_LONG, KUSTOMIZE, LOQUET, OVERLAY, PAGE, KubernetesCase
from tests.deploy.site.lqshell import Shell, isolated, run, until
from tests.deploy.site.shown_output import assert_transcript
from tests.support import lqmanual
from tests.support.lqmanual import covers

VALUES = pathlib.Path("my-loquet.yaml")


class Installations(KubernetesCase):
    seconds = 800

    def change_values(self, **changes):
        self.values |= changes
        VALUES.write_text(json.dumps(self.values))

    def await_voters(self, count):
        self.shell.until(f"{LOQUET} status")
        members = json.loads(self.shell.type(f"{LOQUET} member list --json"))["members"]
        self.assertEqual({member["node"]: member["role"] for member in members}, dict.fromkeys(range(1, count + 1), "voter"))
        self.shell.until(f"{LOQUET} ping")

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
        self.follow(PAGE, "Fetch a scheduled backup")
        self.assertIn("locks: ", self.shell.type("loquet snapshot inspect loquet.snapshot"))
        nodes = json.loads(self.shell.type(f"{LOQUET} status --json"))["nodes"]
        self.assertTrue([node for node in nodes if node["status"]["backup_ago_ms"] is not None])

    def lock_from_a_pod(self):
        start, delete = lqmanual.section(PAGE, "Take a lock from a pod").blocks
        shutil.copy("deploy/examples/kubernetes/lock-test.yaml", ".")
        assert_transcript(start, "".join(map(self.shell.type, start.commands)))
        self.assertIn("one at a time", next(pathlib.Path().glob("lock-test*.log")).read_text())
        self.shell.type(*delete.commands)

    @covers(PAGE, "Install with cert-manager", "Take a lock from a pod", "Change values", "Grow to five nodes", "Fetch a scheduled backup",
            "Uninstall")
    @isolated
    def test_the_chart_with_cert_manager(self):
        self.begin(("job", "garbagecollector"))
        issuer = CertManager(self.api, "locks")
        self.api.define("monitoring.coreos.com", "ServiceMonitor")
        self.api.define("monitoring.coreos.com", "PrometheusRule")
        self.values = yaml.safe_load(lqmanual.block(PAGE, "Install with cert-manager", "image:").text)
        self.change_values(**{} if IS_LONG else {"stopDelaySeconds": 2})
        install, *commands = lqmanual.commands_under(PAGE, "Install with cert-manager")
        self.assertIn("loquet cluster init", self.shell.type(install))
        issuer.issue()
        for command in commands:
            self.shell.type(command)
        self.check_names()
        self.scrape()
        self.lock_from_a_pod()
        renew = f"{LOQUET} renew --lease 1h kept " + self.shell.type(f"{LOQUET} acquire --wait 60 --lease 1h kept")
        self.change_access()
        self.change_a_setting()
        self.shell.until(renew)
        self.fetch_a_backup()
        self.grow()

        self.follow(PAGE, "Uninstall")
        until("no node is left", lambda: not self.api.get(f"{HOME}/pods?labelSelector=statefulset.kubernetes.io/pod-name")["items"])
        self.shell.type(install)
        self.await_voters(5)
        self.shell.until(renew)
        Shell(PAGE).section("Check the rollout guard")  # in a shell whose kubectl accepts warnings
        self.assertIn(".snapshot", self.shell.type("kubectl -n locks exec loquet-admin-0 -- ls /var/lib/loquet-backups"))

        for command in recovery_drill.HELM.stop + recovery_drill.HELM.restore + recovery_drill.HELM.join:
            self.shell.type(command, seconds=300)
        self.shell.type(f"{LOQUET} cluster end-quarantine")
        self.await_voters(5)
        self.shell.until(renew)
        self.shrink()
        self.shell.until(renew)

    def change_access(self):
        token, line = run("loquet", "token", "billing").splitlines()[-2:]
        generation, tls = self.generation(), self.values["tls"]
        self.assertEqual(self.acquire_over_http("billing/a", token), 401)
        for tokens, rights, status in (([line], tls["rights"], 200), ([line], [], 403), ([], tls["rights"], 401)):
            self.change_values(http={"enabled": True, "tokens": tokens}, tls=tls | {"rights": rights})
            self.follow(PAGE, "Change values")
            self.refresh_files()
            until(f"the status is {status}", lambda: self.acquire_over_http("billing/a", token) == status)
        self.assertEqual(self.generation(), generation)

    def generation(self):
        return self.api.get("/apis/apps/v1/namespaces/locks/statefulsets/loquet")["metadata"]["generation"]

    def change_a_setting(self):
        """The restarted nodes also have to survive the revocation of their own CA."""
        authority = base64.b64decode(self.api.get(f"{HOME}/secrets/loquet-tls")["data"]["ca.crt"]).decode()
        self.change_values(settings={"max_lease": "2h"}, tls=self.values["tls"] | {"revoked": authority})
        self.follow(PAGE, "Change values")
        self.shell.until(f"{LOQUET} run --lease 2h long -- sleep 0")
        self.assertIn("is revoked", self.shell.attempt(f"{LOQUET} status")[1])
        self.change_values(tls=self.values["tls"] | {"revoked": ""})
        self.follow(PAGE, "Change values")
        self.refresh_files()
        self.await_voters(3)

    def grow(self):
        self.change_values(nodes=5)
        self.follow(PAGE, "Grow to five nodes")
        self.await_voters(5)
        self.shell.type("kubectl -n locks exec loquet-0 -- loquetd --reload 1")

    def shrink(self):
        self.change_values(nodes=3)
        upgrade = lqmanual.commands_under(PAGE, "Change values")[0]
        self.shell.type("kubectl -n locks rollout status statefulset/loquet")
        self.assertIn("loquet member remove", self.shell.type(upgrade, status=1))
        self.shell.type(f"{upgrade} --set nodes=5 && kubectl -n locks rollout status statefulset/loquet-admin")
        for number in (4, 3):
            self.kubelet.pods[f"loquet-{number}"].may_end = True
            self.shell.type(f"{LOQUET} member remove {number + 1}")
        self.shell.until(upgrade)
        self.follow(PAGE, "Change values")
        until("two pods are gone", lambda: all(self.api.ask("GET", f"{HOME}/pods/loquet-{number}")[0] == 404 for number in (3, 4)))
        self.await_voters(3)

    @covers(PAGE, "Install with existing secrets")
    @isolated
    def test_the_chart_with_existing_secrets_on_ipv6(self):
        self.begin(family=socket.AF_INET6)
        self.shell.block("Install with existing secrets", "hosts=")
        install = lqmanual.commands_under(PAGE, "Install with existing secrets")[-1]
        waiting = Shell()
        waiting.filled = {install: install + ",nodes=5,ipv6=true,runAsUser=1234 --wait"}
        installation = self.enterContext(concurrent.futures.ThreadPoolExecutor()).submit(waiting.type, install)
        self.shell.until("kubectl -n locks get statefulset/loquet-admin")
        for command in lqmanual.commands_under(PAGE, "Install with cert-manager")[1:]:
            self.shell.type(command)
        installation.result()
        self.await_voters(5)
        self.shell.type(f"{LOQUET} run --wait 60 key -- sleep 0")

    @covers(KUSTOMIZE, "Bearer tokens", "Scheduled backups")
    @isolated
    def test_the_kustomize_components(self):
        self.begin(("job",))
        self.start_before_names_resolve()
        self.follow(KUSTOMIZE, "Bearer tokens")
        self.follow(KUSTOMIZE, "Scheduled backups")
        self.shell.block("Add a client to existing secrets", "deploy/certificates.sh --client")
        OVERLAY.write_text(OVERLAY.read_text() + "components: [../deploy/kubernetes/http, ../deploy/kubernetes/backup]\n")
        self.shell.type("kubectl apply -k my-loquet && kubectl -n locks rollout status statefulset", seconds=300)
        self.await_voters(3)
        token = pathlib.Path("billing.token").read_text().split()[0]
        self.assertEqual([self.acquire_over_http(key, token) for key in ("billing/a", "other")], [200, 403])
        self.fetch_a_backup()
