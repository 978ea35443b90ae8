"""A shell that emulates the `docker` commands used in the documentation. Any unsupported feature is an error."""

import argparse
import json
import pathlib
import re
import shlex
import shutil
import signal
import uuid

import yaml

from tests.deploy.containers.network import Host, Network
from tests.deploy.containers.runtime import HAS_TOOLS, Container, Image, Spec
from tests.deploy.site import lqshell
from tests.deploy.site.lqshell import run, until

KNOWN = """image pull_policy restart read_only cap_drop security_opt stop_grace_period environment healthcheck command volumes ports
           networks group_add mem_limit profiles""".split()

PROJECT = "loquet"


def remove_volumes(names):
    for name in names:
        if pathlib.Path(name).exists():
            shutil.rmtree(name)


def mount(image, source, target):
    """Returns the mount for a volume. A new volume starts as a copy of the image's directory at `target`."""
    if not pathlib.Path(source).exists():
        run("cp", "-a", image.root / target[1:], source)
    return source, target, False


class Engine(lqshell.Shell):
    def __init__(self):
        super().__init__("docs/install/packages.md")
        self.images, self.containers = {}, {}
        self.network = Network(lambda name: [found.host.address] if (found := self.containers.get(name)) else [])

    def attempt(self, command, seconds=lqshell.PATIENCE_S):
        if not (parts := re.fullmatch(r"(?:(\w+)=(\w+) )?docker (.*?)( <\S+)?", command.replace("\\\n", ""))):
            return super().attempt(command, seconds)
        lqshell.typed[command] += 1
        variable, value, line, redirection = parts.groups("")
        match shlex.split(line):
            case ["exec", name, *words] | ["compose", "exec", name, *words]:
                return super().attempt(shlex.join(self.containers[name].inside(words)), seconds)
            case ["build", "-f", dockerfile, "-t", tag, "."]:
                self.images[tag] = Image(dockerfile)
            case ["run", "-d", *words]:
                self.run(words)
            case ["stop", name]:
                self.stop(name, 10)
            case ["rm", "-f", name]:
                self.containers[name].stop(10, signal.SIGKILL)
                self.containers.pop(name).host.close()
            case ["compose", "up", "--wait"]:
                self.up({variable: self.filled.get(value, value)})
            case ["compose", "run", "--rm", *words]:
                return self.run_once(words, redirection)
            case ["compose", "down"]:
                self.down()
            case ["compose", "down", "--volumes"]:
                self.down()
                remove_volumes(f"{PROJECT}_{name}" for name in self.services())
            case ["volume", "rm", "-f", *names]:
                assert not self.containers, "the volumes are in use"
                remove_volumes(names)
            case _:
                raise AssertionError(f"unsupported by the docker emulation: {command}")
        return 0, ""

    def start(self, image, spec, ports):
        host = Host(self.network)
        for port in ports:
            host.publish(*port)
        self.containers[spec.name] = Container(image, host, spec)

    def wait_until_healthy(self, name, check):
        container = self.containers[name]
        until(f"the health of {name}", lambda: container.succeeds(check) or not container.runs())
        assert container.runs(), container.log.read_text()

    def stop(self, name, grace_s):
        assert self.containers[name].stop(grace_s) == 0, f"{name} did not end well"
        self.containers.pop(name).host.close()

    def run(self, words):
        parser = argparse.ArgumentParser()
        parser.add_argument("--name")
        parser.add_argument("--restart", choices=["unless-stopped"])
        parser.add_argument("-p", action="append", default=[])
        parser.add_argument("-v", action="append", default=[])
        parser.add_argument("-e", action="append", default=[])
        parser.add_argument("image")
        parser.add_argument("command", nargs=argparse.REMAINDER)
        given = parser.parse_args(words)
        image = self.images[given.image]
        if not any(volume.endswith(":" + image.volume) for volume in given.v):
            given.v.append(f"{uuid.uuid4()}:{image.volume}")
        spec = Spec(given.name, given.command or image.command, image.user, environment=dict(pair.split("=", 1) for pair in given.e),
                    mounts=[mount(image, *volume.split(":")) for volume in given.v])
        self.start(image, spec, [port.split(":") for port in given.p])
        self.wait_until_healthy(given.name, image.health)

    def services(self, name=""):
        """Returns the services that `up` starts, or the named one, which may have a profile."""
        if HAS_TOOLS:
            # This also detects warnings from docker-compose, because they would make the output invalid JSON.
            return json.loads(self.type(f"docker-compose config --format json {name}"))["services"]
        return yaml.safe_load(pathlib.Path(self.variables()["COMPOSE_FILE"]).read_text())["services"]

    def spec_of(self, name, service, variables):
        """Returns the container spec of a service. `variables` is the shell's environment, which supplies any
        variable that has no value in the Compose file."""
        assert not (unknown := [key for key in service if service[key] and key not in KNOWN]), f"unsupported Compose keys: {unknown}"
        image, mounts = self.images[service["image"]], []
        for volume in service["volumes"]:
            if volume["type"] == "volume":
                mounts.append(mount(image, f"{PROJECT}_{volume['source']}", volume["target"]))
            else:
                mounts.append((volume["source"], volume["target"], volume.get("read_only")))
        environment = {key: variables.get(key) if value is None else value for key, value in service["environment"].items()}
        environment = {key: value for key, value in environment.items() if value is not None}
        return Spec(name, service["command"], image.user, service.get("group_add", ()), environment, mounts)

    def start_service(self, name, service, variables=None):
        """Starts a service, recreating its container if the configuration has changed."""
        spec = self.spec_of(name, service, variables or {})
        if name in self.containers and self.containers[name].spec != spec:
            self.stop_service(name, service)
        if name not in self.containers:
            ports = [(port["host_ip"], port["published"], port["target"]) for port in service["ports"]]
            self.start(self.images[service["image"]], spec, ports)

    def stop_service(self, name, service):
        self.stop(name, int(service["stop_grace_period"].removesuffix("s")))

    def run_once(self, words, redirection):
        parser = argparse.ArgumentParser()
        parser.add_argument("-T", action="store_true")
        parser.add_argument("-v", action="append", default=[])
        parser.add_argument("service")
        parser.add_argument("command", nargs=argparse.REMAINDER)
        given = parser.parse_args(words)
        assert given.T or not redirection, "a terminal would garble the input"
        service = self.services(given.service)[given.service]
        image, spec = self.images[service["image"]], self.spec_of("once", service, {})
        spec.command = ["sh", "-c", "trap 'exit 0' TERM; sleep 600 & wait"]
        spec.mounts += [mount(image, *volume.split(":")) for volume in given.v]
        self.start(image, spec, [])
        result = super().attempt(f"cat{redirection} | {shlex.join(self.containers['once'].inside(given.command))}")
        self.stop("once", 10)
        return result

    def down(self):
        for name, service in self.services().items():
            if name in self.containers:
                self.stop_service(name, service)

    def up(self, variables):
        services = self.services()
        for name, service in services.items():
            self.start_service(name, service, variables)
        for name, service in services.items():
            kind, *check = service["healthcheck"]["test"]
            assert kind == "CMD"
            self.wait_until_healthy(name, check)
