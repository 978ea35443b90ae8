"""Tests what the Helm chart renders, and that it does not drift from the Kustomize files. Needs no API server."""

import json
import os
import pathlib
import re
import tempfile
import unittest

import yaml

import lqmemory
from doc_blocks import ROOT
from lqshell import LOQUETD, run
from runtime import HAS_TOOLS

CHART, MANIFESTS = ROOT / "deploy/helm/loquet", ROOT / "deploy/kubernetes"
IMAGE = {"image": {"repository": "loquet", "tag": "local"}}
TOKEN = "billing sha256:" + 64 * "a"
ON = {"enabled": True}
# The lists whose order has no meaning, and which Kustomize reorders when it patches them.
UNORDERED = ("env", "ports", "volumes", "volumeMounts")


def normalized(value, key=None):
    if isinstance(value, dict):
        return {name: normalized(each, name) for name, each in value.items()}
    if isinstance(value, list):
        return sorted(map(normalized, value), key=lambda item: json.dumps(item, sort_keys=True) if key in UNORDERED else "")
    return value


def by_name(text):
    objects = [each for each in yaml.load_all(text, yaml.CSafeLoader) if each]
    found = {f"{each['kind']}/{each['metadata']['name']}": normalized(each) for each in objects}
    assert len(found) == len(objects), "an object is defined twice"
    return found


def pod_of(workload):
    return workload["spec"].get("jobTemplate", workload)["spec"]["template"]


def container_of(workload):
    return pod_of(workload)["spec"]["containers"][0]


def environment_of(workload):
    return {entry["name"]: entry.get("value") for entry in container_of(workload)["env"]}


@unittest.skipUnless(HAS_TOOLS, "needs micromamba in PATH")
class Chart(unittest.TestCase):
    maxDiff = None

    def helm(self, values, status=0, namespace="locks"):
        return run("helm", "template", "-n", namespace, "release", CHART, "-f", "-", input=json.dumps(IMAGE | values), status=status)

    def render(self, **values):
        return by_name(self.helm(values))

    def kustomize(self, resources, components=()):
        with tempfile.TemporaryDirectory() as folder:
            paths = {key: [os.path.relpath(MANIFESTS / name, folder) for name in names]
                     for key, names in (("resources", resources), ("components", components))}  # fmt: skip
            pathlib.Path(folder, "kustomization.yaml").write_text(json.dumps({"namespace": "locks", **paths}))
            return by_name(run("kubectl", "kustomize", "--load-restrictor=LoadRestrictionsNone", folder))

    def assertSame(self, chart, manifests):
        """Compares all objects, after undoing what the chart does to keep some of them and to scope its guard."""
        text = yaml.dump_all(chart.values(), Dumper=yaml.CSafeDumper).replace(".locks.release", "")
        chart = by_name(text)
        for name, each in chart.items():
            if name.startswith(("ValidatingAdmission", "PersistentVolumeClaim")):
                self.assertEqual(each["metadata"].pop("annotations"), {"helm.sh/resource-policy": "keep"})
            if name.startswith("ValidatingAdmissionPolicyBinding"):
                selector = each["spec"].pop("matchResources")["namespaceSelector"]
                self.assertEqual(selector, {"matchLabels": {"kubernetes.io/metadata.name": "locks"}})
        for name, each in manifests.items():
            if name.startswith("ValidatingAdmission"):
                each["metadata"].pop("namespace", None)  # Kustomize does not know that these have none.
        self.assertEqual(sorted(chart), sorted(manifests))
        for name in chart:
            self.assertEqual(chart[name], manifests[name], name)

    def test_the_defaults_equal_the_base(self):
        self.assertSame(self.render(), self.kustomize(["base", "permanent-guard/check.yaml"]))

    def test_the_options_equal_the_components(self):
        chart = self.render(http=ON, backup=ON, serviceMonitor=ON, rolloutGuard="none")
        del chart["ConfigMap/loquet-tokens"]
        self.assertSame(chart, self.kustomize(["base", "monitoring", "backup/claim.yaml"], ["http", "backup", "manual-rollout"]))

    def test_cert_manager_equals_its_overlay(self):
        chart = self.render(tls={"source": "cert-manager"}, backup=ON | {"existingClaim": "loquet-backups"})
        self.assertSame(chart, self.kustomize(["cert-manager", "permanent-guard/check.yaml"], ["cert-manager/backup"]))

    def test_every_manifest_is_compared(self):
        self.assertEqual(sorted(os.listdir(MANIFESTS)),
                         ["backup", "base", "cert-manager", "http", "idle.yaml", "manual-rollout", "monitoring", "permanent-guard"])

    def test_the_idle_mode_equals_its_patch(self):
        expected = self.render()["StatefulSet/loquet"]
        for name, value in container_of(yaml.safe_load((MANIFESTS / "idle.yaml").read_text())).items():
            container_of(expected)[name] = value
            if value is None:
                del container_of(expected)[name]
        self.assertEqual(self.render(mode="idle")["StatefulSet/loquet"], expected)

    def test_the_chart_has_the_version_of_the_server(self):
        chart, version = yaml.safe_load((CHART / "Chart.yaml").read_text()), run(LOQUETD, "--version").split()[1]
        self.assertEqual((chart["version"], chart["appVersion"]), (version, version))
        run("helm", "lint", "--strict", CHART, "--set", "image.repository=loquet")

    def test_the_manual_certifies_the_same_names(self):
        (command,) = re.findall(r"^    (hosts=.*)", (ROOT / "docs/containers.md").read_text(), re.M)
        nodes = self.render(tls={"source": "cert-manager"})["Certificate/loquet-nodes"]
        self.assertEqual(nodes["spec"]["dnsNames"], run("bash", "-c", command + "; echo $hosts").split())

    def test_another_issuer_namespace_and_domain(self):
        issuer = {"name": "company", "kind": "ClusterIssuer"}
        options = {"issuerRef": issuer, "clusterDomain": "k8s.example", "extraNames": ["*.example.org"], "clients": ["007"]}
        objects = by_name(self.helm({"tls": {"source": "cert-manager", "certManager": options}}, namespace="123"))
        self.assertEqual({each["metadata"].get("namespace") for each in objects.values()}, {"123", None})
        issued = {each["spec"]["commonName"]: each["spec"] for each in objects.values() if each["apiVersion"].startswith("cert-manager")}
        self.assertEqual({name: spec["issuerRef"] for name, spec in issued.items()},
                         dict.fromkeys(("loquet", "operator", "prometheus", "007"), issuer))
        self.assertLessEqual({"loquet.123.svc.k8s.example", "*.example.org"}, set(issued["loquet"]["dnsNames"]))

    def test_values_for_all_pods(self):
        shared = {"nodeSelector": {"disk": "ssd"}, "tolerations": [{"operator": "Exists"}], "priorityClassName": "high"}
        image = {"repository": "localhost:5000/loquet", "pullSecrets": ["registry"]}
        secrets = {"nodes": "a", "admin": "b", "backup": "c"}
        objects = self.render(**shared, image=image, podAnnotations={"x": "1"}, backup=ON, tls={"source": "secrets", "secrets": secrets})
        for name, secret in zip(("StatefulSet/loquet", "StatefulSet/loquet-admin", "CronJob/loquet-backup"), "abc"):
            pod = pod_of(objects[name])
            self.assertEqual({key: pod["spec"][key] for key in shared}, shared)
            self.assertEqual((pod["metadata"]["annotations"], pod["spec"]["imagePullSecrets"]), ({"x": "1"}, [{"name": "registry"}]))
            self.assertEqual([volume["secret"]["secretName"] for volume in pod["spec"]["volumes"] if "secret" in volume], [secret])
            self.assertIn("/etc/loquet/tls/tls.crt", environment_of(objects[name]).values())
        self.assertFalse([name for name in objects if name.startswith(("Certificate", "Issuer"))])

    def test_the_server_accepts_the_settings(self):
        values = {"settings": {"max_keys": 5_000_000, "max_lease": "2h", "turn_stats": False, "disk_thread": True},
                  "quotas": {"locks": 2_000_000, "connections": "10,batch=unlimited"},
                  "limits": {"stateMiB": 1_000_000, "unreadTotalMiB": 64, "snapshotMiB": 1, "historyMiB": 0, "connections": 1_000_000}}
        found = environment_of(self.render(**values)["StatefulSet/loquet"])
        self.assertEqual((found["LOQUETD_MAX_KEYS"], found["LOQUETD_TURN_STATS"]), ("5000000", "false"))
        options = {name: value for name, value in found.items() if re.search("MAX|BYTES|QUOTA|STATS|THREAD", name)}
        run(LOQUETD, "--check-config", "--node-id=1", "--peer=127.0.0.1:7312", "--initial-cluster=1=127.0.0.1:7312",
            "--data-dir", self.enterContext(tempfile.TemporaryDirectory()), env=options)  # fmt: skip

    def test_the_memory_limit_follows_the_sizing_guide(self):
        for limits in ({}, *({name: 1000} for name in ("stateMiB", "unreadTotalMiB", "snapshotMiB", "historyMiB", "connections"))):
            nodes = self.render(limits=limits)["StatefulSet/loquet"]
            peak = lqmemory.peak({name.removeprefix("LOQUETD_").lower(): value for name, value in environment_of(nodes).items()})
            limit = lqmemory.size(container_of(nodes)["resources"]["limits"]["memory"])
            self.assertIn(limit - peak, range(256 * lqmemory.MIB), limits)

    def test_invalid_values_are_named(self):
        for values, said in (
            ({"image": {}}, "set image.repository"), ({"image": {"repository": "loquet:1"}}, "repository"), ({"nodes": 4}, "nodes"),
            ({"replicas": 5}, "replicas"), ({"http": {"enable": True}}, "enable"), ({"http": {"tokens": [TOKEN]}}, "http.enabled"),
            ({"http": ON | {"tokens": ["a-token-itself"]}}, "tokens"), ({"backup": {"schedule": "hourly"}}, "schedule"),
            ({"backup": {"keep": 0}}, "keep"), ({"tls": {"rights": ["lock a b"]}}, "tls.source=script"),
            ({"tls": {"source": "secrets", "rights": ["lock billing"]}}, "rights"),
            ({"tls": {"source": "secrets", "rights": ["backup a b/*"]}}, "rights"),
            ({"tls": {"certManager": {"clients": ["a"]}}}, "tls.source=cert-manager"),
            ({"tls": {"source": "cert-manager", "certManager": {"clients": ["operator"]}}}, "clients"),
            ({"tls": {"secrets": {"backup": "loquet-admin"}}}, "own secret"), ({"quotas": {"locks": "many"}}, "locks"),
            ({"settings": {"bootstrap": True}}, "bootstrap"), ({"settings": {"max_state_bytes": "8G"}}, "max_state_bytes"),
        ):  # fmt: skip
            with self.subTest(values):
                self.assertIn(said, self.helm(values, status=1))

    def test_secrets_are_not_repeated(self):
        key = "-----BEGIN PRIVATE KEY-----\n5ec2e7\n"
        for values in ({"http": ON | {"tokens": ["lqt_5ec2e7"]}}, {"tls": {"source": "secrets", "revoked": key}}):
            self.assertNotIn("5ec2e7", self.helm(values, status=1))
