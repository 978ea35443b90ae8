"""Emulates the scheduler, kubelet and DNS for a real control plane, and runs the pods that its controllers create."""

import base64
import os
import pathlib
import re
import shlex
import tempfile
import threading
import time
import urllib.error
import urllib.request

from tests.deploy.containers.network import Host, Network, in_background
from tests.deploy.containers.runtime import Container, Spec, give
from tests.deploy.site.lqshell import PATIENCE_S, run, until

# Emulates `kubectl -n NAMESPACE exec [-i] POD -- COMMAND`, which needs a real kubelet's streaming API. All other
# commands go to the real kubectl.
KUBECTL = (
    'kubectl() { if [ "$3 $5" = "exec --" ]; then sh "exec.$2.$4" "${@:6}" </dev/null; '
    'elif [ "$3 $4 $6" = "exec -i --" ]; then cat | sh "exec.$2.$5" "${@:7}"; '
    'else command kubectl --warnings-as-errors "$@"; fi; }'
)


def expand(text, environment):
    return re.sub(r"\$\((\w+)\)", lambda match: environment.get(match[1], match[0]), text)


def project(folder, files, mode, group):
    """Writes the files of a Secret or ConfigMap as a kubelet does: owned by root, and linked through `..data`, which
    is switched to a new directory atomically."""
    version = pathlib.Path(tempfile.mkdtemp(prefix="..", dir=folder))
    version.chmod(0o755)
    for name, content in files.items():
        (version / name).write_bytes(content)
        (version / name).chmod(mode)
        give(version / name, 0, group)
        if not (folder / name).is_symlink():
            (folder / name).symlink_to(f"..data/{name}")
    (folder / "..new").symlink_to(version.name)
    (folder / "..new").rename(folder / "..data")


class Pod:
    def __init__(self, kubelet, pod, predecessor):
        self.kubelet, self.api, self.metadata, self.spec = kubelet, kubelet.api, pod["metadata"], pod["spec"]
        (self.wanted,) = self.spec["containers"]
        self.name, self.namespace = self.metadata["name"], self.metadata["namespace"]
        self.home = f"/api/v1/namespaces/{self.namespace}"
        self.path = f"{self.home}/pods/{self.name}"
        self.is_deleted, self.is_ready, self.container, self.claims = False, None, None, {}
        self.may_end, self.predecessor, self.has_ended = False, predecessor, threading.Event()

    def field(self, path):
        label = re.fullmatch(r"metadata\.labels\['(.+)'\]", path)
        return self.metadata["labels"][label[1]] if label else self.metadata[path.removeprefix("metadata.")]

    def environment(self):
        found = {}
        for source in self.wanted.get("envFrom", ()):
            data = self.api.get(f"{self.home}/secrets/{source['secretRef']['name']}")["data"]
            found.update((name, base64.b64decode(text).decode()) for name, text in data.items())
        for entry in self.wanted["env"]:
            if "valueFrom" in entry:
                found[entry["name"]] = self.field(entry["valueFrom"]["fieldRef"]["fieldPath"])
            else:
                found[entry["name"]] = expand(entry["value"], found)
        return found

    def claim(self, name):
        """Waits until the volume claim exists and is not being deleted, then returns its directory."""
        path = f"{self.home}/persistentvolumeclaims?fieldSelector=metadata.name={name}"
        while not (claims := self.api.get(path)["items"]) or "deletionTimestamp" in claims[0]["metadata"]:
            time.sleep(0.2)
        folder = pathlib.Path(claims[0]["metadata"]["uid"])
        (folder / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
        return folder

    def volume(self, volume):
        group = self.spec["securityContext"].get("fsGroup", 0)
        folder = pathlib.Path(f"{self.metadata['uid']}.{volume['name']}")
        folder.mkdir(exist_ok=True)
        if source := volume.get("secret"):
            path = f"{self.home}/secrets/{source['secretName']}"
            until(path, lambda: self.api.ask("GET", path)[0] == 200)
            data = self.api.get(path)["data"]
            project(folder, {name: base64.b64decode(text) for name, text in data.items()}, source["defaultMode"], group)
        elif source := volume.get("configMap"):
            data = self.api.get(f"{self.home}/configmaps/{source['name']}")["data"]
            project(folder, {name: text.encode() for name, text in data.items()}, source["defaultMode"], group)
        else:
            folder = self.claims.get(volume["name"], folder)  # A service account's volume stays empty.
            give(folder, 0, group)
            run("chmod", "-R", "g+rwX", folder)  # Kubernetes does the same for fsGroup whenever a pod starts.
            folder.chmod(0o2775)
        return folder

    def refresh(self):
        for volume in self.spec["volumes"]:
            if "secret" in volume or "configMap" in volume:
                self.volume(volume)

    def update(self, method, subresource, body):
        """Returns False if this pod is gone. `body` must have its UID, because a new pod may have its name."""
        status, text = self.api.ask(method, self.path + subresource, body)
        is_gone = status in (404, 409) or status == 422 and "metadata.uid" in text
        assert status < 300 or is_gone, f"{method} {self.path}{subresource}: {text}"
        return not is_gone

    def set_status(self, status):
        self.update("PATCH", "/status", {"metadata": {"uid": self.metadata["uid"]}, "status": status})

    def bind(self):
        """Schedules the pod once its claims exist. Returns False if it was deleted first."""
        for volume in self.spec["volumes"]:
            if source := volume.get("persistentVolumeClaim"):
                self.claims[volume["name"]] = self.claim(source["claimName"])
        binding = {"metadata": {"name": self.name, "uid": self.metadata["uid"]}, "target": {"name": "host"}}
        return self.update("POST", "/binding", binding)

    def start(self):
        folders = {volume["name"]: self.volume(volume) for volume in self.spec["volumes"]}
        environment, security = self.environment(), self.spec["securityContext"]
        spec = Spec(
            name=self.name,
            command=[expand(word, environment) for word in self.wanted["command"] + self.wanted.get("args", [])],
            user=(security["runAsUser"], security["runAsGroup"]),
            environment=environment,
            mounts=[(folders[mount["name"]], mount["mountPath"], mount.get("readOnly")) for mount in self.wanted["volumeMounts"]],
            resolver=f"search {self.namespace}.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n",
        )
        self.container = Container(self.kubelet.images[self.wanted["image"]], Host(self.kubelet.network), spec)
        pathlib.Path(f"exec.{self.namespace}.{self.name}").write_text(f'exec {shlex.join(self.container.inside([]))} "$@"\n')

    def probe_status(self, kind):
        """Returns the HTTP status of a probe, or None if there is no response. A probe that is not defined succeeds."""
        if kind not in self.wanted:
            return 200
        get = self.wanted[kind]["httpGet"]
        port = {each["name"]: each["containerPort"] for each in self.wanted["ports"]}[get["port"]]
        host = f"[{address}]" if ":" in (address := self.container.host.address) else address
        try:
            with urllib.request.urlopen(f"{get['scheme']}://{host}:{port}{get['path']}", timeout=PATIENCE_S):
                return 200
        except urllib.error.HTTPError as response:
            return response.code
        except OSError:
            return None

    def probe(self, kind):
        return self.probe_status(kind) == 200

    def check_liveness(self):
        """Fails on any error response, or if the pod does not respond for as long as its liveness probe allows.

        A node that restarts in place under a new node ID closes its admin port for a moment.
        """
        began = time.monotonic()
        while (status := self.probe_status("livenessProbe")) is None and self.container.runs():
            probe = self.wanted["livenessProbe"]
            if time.monotonic() - began >= (probe["failureThreshold"] - 1) * probe["periodSeconds"]:
                break
            time.sleep(0.1)
        assert status == 200, f"{self.name} failed its liveness probe: {status or 'no response'}"

    def report(self, is_ready):
        if is_ready != self.is_ready:
            address, now = self.container.host.address, time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            status = {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}]}
            status["conditions"] = [{"type": "Ready", "status": str(is_ready), "lastTransitionTime": now}]
            self.set_status(status)
            self.is_ready = is_ready

    def watch(self):
        """Runs the pod's probes. Unlike a real kubelet, fails the test instead of restarting the container."""
        has_started, failures = False, 0
        while not self.is_deleted:
            assert self.container.runs() or self.may_end, f"{self.name} has ended {self.container.ending()}"
            has_started = has_started or self.probe("startupProbe")
            if has_started and not self.may_end:
                self.check_liveness()
            failures = 0 if has_started and self.probe("readinessProbe") else failures + 1
            probe = self.wanted.get("readinessProbe", {"failureThreshold": 1, "periodSeconds": 1})
            self.report(failures < (probe["failureThreshold"] if self.is_ready else 1))
            time.sleep(probe["periodSeconds"] if self.is_ready and failures else 0.3)

    def stop(self):
        end = time.monotonic() + self.spec["terminationGracePeriodSeconds"]
        if (hooks := self.wanted.get("lifecycle")) and not self.may_end:
            run(*self.container.inside(hooks["preStop"]["exec"]["command"]))
        assert self.container.stop(end - time.monotonic()) == 0 or self.may_end, f"{self.name} has stopped {self.container.ending()}"
        self.container.host.close()
        os.remove(f"exec.{self.namespace}.{self.name}")
        self.update("DELETE", "", {"gracePeriodSeconds": 0, "preconditions": {"uid": self.metadata["uid"]}})

    def finish_job(self):
        self.report(True)
        until(f"{self.name} has ended or is deleted", lambda: self.is_deleted or not self.container.runs())
        phase = "Failed" if self.container.stop(self.spec["terminationGracePeriodSeconds"]) else "Succeeded"
        self.set_status({"phase": phase, "conditions": None})

    def live(self):
        if self.predecessor:
            self.predecessor.has_ended.wait()  # It may still use the volume.
        if self.bind():
            self.start()
            if self.spec["restartPolicy"] == "Never":
                self.finish_job()
            else:
                self.watch()
                self.stop()
        self.has_ended.set()


class Kubelet:
    """Runs pods and serves DNS from the endpoints that the real controller publishes. The DNS records of pods are
    updated after a delay of `lag_s`. To emulate a cluster IP, a Service name resolves directly to its pods, without
    delay.
    """

    def __init__(self, images, family):
        self.images, self.pods, self.zones, self.lag_s = images, {}, [], 1
        self.network = Network(self.look_up, family)

    def join(self, api):
        self.api = api
        api.do("POST", "/api/v1/nodes", {"metadata": {"name": "host"}})
        in_background(self.follow)

    def look_up(self, name):
        is_service = re.fullmatch(r"[^.]+\.[^.]+\.svc\.cluster\.local", name)
        as_of = time.monotonic() - (0 if is_service else self.lag_s)
        return next((zone.get(name, []) for since, zone in reversed(self.zones) if since <= as_of), [])

    def zone(self):
        names = {}
        for part in self.api.get("/apis/discovery.k8s.io/v1/endpointslices")["items"]:
            service = f"{part['metadata']['labels']['kubernetes.io/service-name']}.{part['metadata']['namespace']}.svc.cluster.local"
            for endpoint in part["endpoints"] or ():
                if endpoint["conditions"]["ready"]:
                    names.setdefault(service, []).extend(endpoint["addresses"])
                    if "hostname" in endpoint:
                        names[f"{endpoint['hostname']}.{service}"] = endpoint["addresses"]
        return names

    def follow(self):
        while True:
            listed = self.api.get("/api/v1/pods")["items"]
            # A pod that is deleted while it is being bound vanishes at once, although its binding succeeds.
            wanted = {pod["metadata"]["uid"] for pod in listed if "deletionTimestamp" not in pod["metadata"]}
            for running in self.pods.values():
                running.is_deleted = running.metadata["uid"] not in wanted
            for pod in listed:
                name = pod["metadata"]["name"]
                if name not in self.pods or self.pods[name].metadata["uid"] != pod["metadata"]["uid"]:
                    self.pods[name] = Pod(self, pod, self.pods.get(name))
                    in_background(self.pods[name].live)
            self.zones.append((time.monotonic(), self.zone()))
            time.sleep(0.25)
