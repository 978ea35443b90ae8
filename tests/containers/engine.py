"""A shell in which the test plays `docker`, as far as docs/containers.md uses it. What it does not know is an error."""

import argparse
import json
import pathlib
import shlex

import lqshell
import yaml
from lqshell import run, until
from network import Host, Network
from runtime import HAS_TOOLS, Container, Image, Spec

KNOWN = """image pull_policy restart read_only cap_drop security_opt stop_grace_period environment healthcheck command volumes ports
           networks group_add""".split()


class Engine(lqshell.Shell):
    def __init__(self):
        super().__init__("docs/containers.md")
        self.images, self.containers = {}, {}
        self.network = Network(lambda name: [found.host.address] if (found := self.containers.get(name)) else [])

    def attempt(self, command, seconds=lqshell.PATIENCE_S):
        if not command.startswith("docker "):
            return super().attempt(command, seconds)
        lqshell.typed[command] += 1
        match shlex.split(command)[1:]:
            case ["exec", name, *words] | ["compose", "exec", name, *words]:
                return super().attempt(shlex.join(self.containers[name].inside(words)), seconds)
            case ["build", "-f", dockerfile, "-t", tag, "."]:
                self.images[tag] = Image(dockerfile)
            case ["run", "-d", *words]:
                self.run(words)
            case ["stop", name]:
                self.stop(name, 10)
            case ["compose", "up", "--wait"]:
                self.up()
            case ["compose", "down"]:
                for name, service in self.services().items():
                    self.stop(name, int(service["stop_grace_period"].removesuffix("s")))
            case _:
                raise AssertionError(f"the test does not know: {command}")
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
        parser.add_argument("-p", action="append")
        parser.add_argument("image")
        given = parser.parse_args(words)
        image = self.images[given.image]
        self.start(image, Spec(given.name, image.command, image.user), [port.split(":") for port in given.p])
        self.wait_until_healthy(given.name, image.health)

    def services(self):
        if HAS_TOOLS:
            return json.loads(self.type("docker-compose config --format json"))["services"]  # a warning would be no JSON
        return yaml.safe_load(pathlib.Path(self.variables()["COMPOSE_FILE"]).read_text())["services"]

    def start_service(self, name, service):
        assert not (unknown := [key for key in service if service[key] and key not in KNOWN]), f"the test does not know {unknown}"
        image, mounts = self.images[service["image"]], []
        for volume in service["volumes"]:
            if volume["type"] == "volume" and not pathlib.Path(volume["source"]).exists():
                run("cp", "-a", image.root / volume["target"][1:], volume["source"])
            mounts.append((volume["source"], volume["target"], volume.get("read_only")))
        spec = Spec(name, service["command"], image.user, service.get("group_add", ()), service["environment"], mounts)
        self.start(image, spec, [(port["host_ip"], port["published"], port["target"]) for port in service["ports"]])

    def up(self):
        services = self.services()
        for name, service in services.items():
            if name not in self.containers:
                self.start_service(name, service)
        for name, service in services.items():
            kind, *check = service["healthcheck"]["test"]
            assert kind == "CMD"
            self.wait_until_healthy(name, check)
