"""Tests what the Helm chart renders, and that the Kustomize files build the same objects. Needs no API server."""

import hashlib
import json
import os
import pathlib
import re
import runpy
import tempfile
import unittest

import yaml

from tests.deploy.containers.runtime import HAS_TOOLS
from tests.deploy.site.lqshell import LOQUETD, run
from tests.server.monitoring import promtool
from tests.support import lqmanual, lqmemory, lqpki
from tests.support.lqmanual import ROOT

CHART, MANIFESTS = ROOT / "deploy/helm/loquet", ROOT / "deploy/kubernetes"
IMAGE = {"image": {"repository": "loquet", "tag": "local"}}
TOKEN = "billing sha256:" + 64 * "a"
ON = {"enabled": True}
KEEP = {"helm.sh/resource-policy": "keep", "argocd.argoproj.io/sync-options": "Prune=false,Delete=false"}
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
        del chart["ConfigMap/loquet-tokens"]  # Users of Kustomize create it themselves.
        for name, each in chart.items():
            if name.startswith(("ValidatingAdmission", "PersistentVolumeClaim")):
                self.assertEqual(each["metadata"].pop("annotations"), KEEP)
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
        chart = self.render(http=ON, backup=ON, serviceMonitor=ON, rolloutGuard="none", allowColocation=True)
        components = ["http", "backup", "manual-rollout", "colocation"]
        self.assertSame(chart, self.kustomize(["base", "monitoring", "backup/claim.yaml"], components))

    def test_cert_manager_equals_its_overlay(self):
        chart = self.render(tls={"source": "cert-manager"}, backup=ON | {"existingClaim": "loquet-backups"})
        self.assertSame(chart, self.kustomize(["cert-manager", "permanent-guard/check.yaml"], ["cert-manager/backup"]))

    def test_the_generated_files_are_current(self):
        files = runpy.run_path(MANIFESTS / "generate.py")["files"]()
        self.assertEqual([str(path) for path, text in files.items() if path.read_text() != text], [], "run deploy/kubernetes/generate.py")
        self.assertEqual({path.name for path in MANIFESTS.rglob("*.yaml") if path not in files}, {"kustomization.yaml"})

    def test_values_that_are_not_required_default_when_absent(self):
        """This is what `helm upgrade --reuse-values` renders."""
        schema, values = json.loads((CHART / "values.schema.json").read_text()), yaml.safe_load((CHART / "values.yaml").read_text())
        absent, tls = dict.fromkeys(set(values) - set(schema["required"])), {"source": "cert-manager"}
        self.assertEqual(self.render(**absent, tls=tls | {"certManager": {"clientAnnotations": None}}), self.render(tls=tls))

    def test_the_chart_has_the_version_of_the_server(self):
        chart, version = yaml.safe_load((CHART / "Chart.yaml").read_text()), run(LOQUETD, "--version").split()[1]
        self.assertEqual((chart["version"], chart["appVersion"]), (version, version))
        run("helm", "lint", "--strict", CHART, "--set", "image.repository=loquet")

    def test_the_manual_certifies_the_same_names(self):
        command = lqmanual.block("docs/install/kubernetes.md", "Install with existing secrets", "hosts=").commands[0]
        nodes = self.render(tls={"source": "cert-manager"})["Certificate/loquet-nodes"]
        self.assertEqual(nodes["spec"]["dnsNames"], run("bash", "-c", command + "; echo $hosts").split())

    def test_another_issuer_namespace_and_domain(self):
        issuer = {"name": "company", "kind": "ClusterIssuer"}
        options = {"issuerRef": issuer, "clusterDomain": "k8s.example", "extraNames": ["*.example.org"], "clients": ["007"]}
        objects = by_name(self.helm({"tls": {"source": "cert-manager", "certManager": options}}, namespace="123"))
        self.assertEqual({each["metadata"].get("namespace") for each in objects.values()}, {"123", None})
        issued = {each["spec"]["commonName"]: each["spec"] for each in objects.values() if each["apiVersion"].startswith("cert-manager")}
        self.assertEqual({name: spec["issuerRef"] for name, spec in issued.items()},
                         dict.fromkeys(("loquet", "operator@123", "prometheus@123", "007"), issuer))
        self.assertEqual(objects["ConfigMap/loquet"]["data"]["rights"].split()[1::3], ["operator@123", "prometheus@123", "backup@123"])
        self.assertLessEqual({"loquet.123.svc.k8s.example", "*.example.org"}, set(issued["loquet"]["dnsNames"]))

    def test_only_the_named_secret_is_copied(self):
        values = yaml.safe_load(lqmanual.block("docs/install/kubernetes.md", "Connect clients").text)
        options = values["tls"]["certManager"] | {"clients": ["billing", "search"]}
        objects = self.render(tls={"source": "cert-manager", "certManager": options})
        copied = {name: template for name, each in objects.items() if (template := each.get("spec", {}).get("secretTemplate"))}
        self.assertEqual(copied, {"Certificate/loquet-client-billing": {"annotations": options["clientAnnotations"]["billing"]}})

    def test_the_service_and_the_zones(self):
        objects = self.render(service={"type": "LoadBalancer", "annotations": {"a": "1"}},
                              nodes=5, spreadOver=["kubernetes.io/hostname", "zone"])
        service, spread = objects["Service/loquet"], pod_of(objects["StatefulSet/loquet"])["spec"]["topologySpreadConstraints"]
        self.assertEqual((service["spec"]["type"], service["metadata"]["annotations"]), ("LoadBalancer", {"a": "1"}))
        self.assertEqual([each["minDomains"] for each in spread], [5, 3])

    def test_the_alerts_cover_only_their_release(self):
        groups = self.render(prometheusRule=ON | {"without": ["LoquetNoBackup"]})["PrometheusRule/loquet"]["spec"]["groups"]
        rules = {rule["alert"]: rule for group in groups for rule in group["rules"]}
        self.assertEqual(set(promtool.RULES) - set(rules), {"LoquetNoBackup"})
        for name, rule in rules.items():
            self.assertEqual(rule | {"expr": re.sub(r'{cluster="locks"}|cluster="locks",', "", rule["expr"])}, promtool.RULES[name])
        with tempfile.NamedTemporaryFile("w") as file:
            yaml.safe_dump({"groups": groups}, file)
            file.flush()
            # Another cluster is down, and this one has never had a target.
            promtool.replay({promtool.scraped("up", 1): "0+0x10"}, 60, 11, [promtool.alerts(["LoquetNotScraped"])], file.name)

    def test_values_for_all_pods(self):
        shared = {"nodeSelector": {"disk": "ssd"}, "tolerations": [{"operator": "Exists"}], "priorityClassName": "high"}
        image = {"repository": "localhost:5000/loquet", "pullSecrets": ["registry"]}
        secrets = {"nodes": "a", "admin": "b", "backup": "c"}
        objects = self.render(**shared, image=image, podAnnotations={"x": "1"}, podLabels={"y": "2"}, runAsUser="auto", backup=ON,
                              tls={"source": "secrets", "secrets": secrets})
        for name, secret in zip(("StatefulSet/loquet", "StatefulSet/loquet-admin", "CronJob/loquet-backup"), "abc"):
            pod = pod_of(objects[name])
            self.assertEqual({key: pod["spec"][key] for key in shared}, shared)
            self.assertEqual((pod["metadata"]["annotations"], pod["spec"]["imagePullSecrets"]), ({"x": "1"}, [{"name": "registry"}]))
            self.assertEqual(pod["metadata"]["labels"], {"app.kubernetes.io/name": name.partition("/")[2], "y": "2"})
            self.assertEqual(set(pod["spec"]["securityContext"]), {"runAsNonRoot", "seccompProfile"})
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
            ({"podLabels": {"app.kubernetes.io/name": "a"}}, "podLabels"), ({"runAsUser": 0}, "runAsUser"),
            ({"prometheusRule": ON | {"without": ["Typo"]}}, "Typo"),
            ({"tls": {"source": "secrets", "rights": ["lock a <no value>"]}}, "undefined variable"),
            ({"tls": {"source": "cert-manager", "certManager": {"clientAnnotations": {"a": {}}}}}, "clientAnnotations"),
            ({"tls": {"certManager": {"clients": ["a"]}}}, "tls.source=cert-manager"),
            ({"tls": {"source": "cert-manager", "certManager": {"clients": ["operator"]}}}, "clients"),
            ({"tls": {"secrets": {"backup": "loquet-admin"}}}, "own secret"), ({"quotas": {"locks": "many"}}, "locks"),
            ({"settings": {"bootstrap": True}}, "bootstrap"), ({"settings": {"max_state_bytes": "8G"}}, "max_state_bytes"),
        ):  # fmt: skip
            with self.subTest(values):
                self.assertIn(said, self.helm(values, status=1))

    def test_the_chart_refuses_the_access_rules_that_the_server_refuses(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        authority = lqpki.Authority(folder)
        certificate = pathlib.Path(authority.client().cert).read_text()
        lines = certificate.splitlines(keepends=True)
        check = [LOQUETD, "--check-config", *authority.node().flags(), "--http=127.0.0.1:7314"]

        def values(rights=(), revoked="", tokens=()):
            return {"tls": {"source": "secrets", "rights": rights, "revoked": revoked}, "http": ON | {"tokens": tokens}}

        def server(rights=(), revoked="", tokens=(), status=0):
            for option, text in (("rights", "\n".join(rights)), ("revoked", revoked), ("http-tokens", "\n".join(tokens))):
                pathlib.Path(folder, option).write_text(f"#\n{text}")
            run(*check, *(f"--{option}={folder}/{option}" for option in ("rights", "revoked", "http-tokens")), status=status)

        rules = ["lock a/* monthly  invoices", " see\t* * ", "admin a #1", "lock é,%20f a#b\u200d: 'c'", "backup a *",
                 f"see a {512 * 'é'}*"]
        tokens, key = [TOKEN, f"{75 * 'é'} sha256:{64 * 'b'}"], pathlib.Path(authority.client().key).read_text()
        revoked = f"subject=a\n{certificate}{key}{certificate}".replace("\n", "\r\n")
        server(rules, revoked, tokens)
        objects = self.render(**values(rules, revoked, tokens))
        self.assertEqual(objects["ConfigMap/loquet"]["data"]["rights"].split("\n")[3:-1], rules)
        self.assertEqual(objects["ConfigMap/loquet-tokens"]["data"]["tokens"].split("\n")[1:-1], tokens)
        self.assertEqual(re.findall("BEGIN (.*?)-", objects["ConfigMap/loquet"]["data"]["revoked.pem"]), 2 * ["CERTIFICATE"])

        invalid = [("rights", [rule]) for rule in (
            "lock billing", "fly a b", "lock a b # why", "lock a b\t#", "lock 'a' b", 'lock a "b c"', "lock a*b c", "lock a b*c",
            "lock a **", "backup a b/*", "lock a b\nc", "lock a b\0", f"see a {512 * 'é'}a", "lock a \xa0 b", "lock a b\u2028",
            "lock a b\x01", "lock a “b”", "lock `a` b", "lock a,b c", "lock a;b c",
        )] + [("tokens", tokens) for tokens in (
            [TOKEN, "other" + TOKEN], [76 * "é" + TOKEN[7:]], ["\x7f" + TOKEN], [f"a sha256:{hashlib.sha256().hexdigest()}"], [TOKEN[:-1]],
        )] + [("revoked", "".join(each)) for each in (lines[:-1], lines[1:], lines + lines[:3], lines[:2] + lines[3:], ["none"])]
        for name, value in invalid:
            with self.subTest(value):
                server(**{name: value}, status=64)
                self.assertIn("." + name, self.helm(values(**{name: value}), status=1))

    def test_secrets_are_not_repeated(self):
        key = "-----BEGIN PRIVATE KEY-----\n5ec2e7\n"
        for values in ({"http": ON | {"tokens": ["lqt_5ec2e7"]}}, {"tls": {"source": "secrets", "revoked": key}}):
            self.assertNotIn("5ec2e7", self.helm(values, status=1))
