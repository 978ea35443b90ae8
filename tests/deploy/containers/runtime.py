"""Builds the image from the last stage of the Dockerfile, and runs containers from it with bubblewrap."""

import copy
import dataclasses
import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile

from tests.deploy.containers.network import GATEWAY
from tests.deploy.site.lqshell import run, until
from tests.support import lqprograms
from tests.support.lqmanual import ROOT

TOOLS = lqprograms.BUILD / "tools/containers"  # see prepare.sh
HAS_TOOLS = (TOOLS / "stamp").exists()
# Whether a container can run as a user other than the one who runs the tests. That requires root. Otherwise the
# container's user is mapped to the user who runs the tests, and can access the same files.
HAS_USERS = int(pathlib.Path("/proc/self/uid_map").read_text().split()[2]) > 65535


def give(path, user, group):
    if HAS_USERS:
        os.chown(path, user, group)


class Image:
    def __init__(self, dockerfile=ROOT / "deploy/container/Dockerfile"):
        build, last = pathlib.Path(dockerfile).read_text().split("\nFROM scratch\n")
        self.root = pathlib.Path(tempfile.mkdtemp(dir=".")).resolve()
        self.user, self.environment, self.volume = (0, 0), {}, None
        for instruction, rest in re.findall(r"^([A-Z]+) (.*)", last, re.M):
            if instruction == "COPY":
                self.copy(build, rest)
            elif instruction == "USER":
                self.user = tuple(map(int, rest.split(":")))
            elif instruction == "ENV":
                self.environment.update(pair.split("=", 1) for pair in rest.split())
            elif instruction == "VOLUME":
                self.volume = rest
            elif instruction == "CMD":
                self.command = json.loads(rest)
            elif instruction == "HEALTHCHECK":
                self.health = json.loads(rest.partition(" CMD ")[2])
            else:
                assert instruction == "EXPOSE", f"the image build emulation does not support {instruction}"

    def copy(self, build, words):
        user, group, source, target = re.fullmatch(r"--from=build (?:--chown=(\d+):(\d+) )?(\S+) /(\S*)", words).groups("0")
        if f"RUN deploy/container/rootfs.sh {source} " in build:
            run("cp", "-aT", lqprograms.find("LQ_IMAGE"), self.root / target)
        else:
            assert f"RUN mkdir {source}\n" in build, f"the first build stage does not create {source}"
            (self.root / target).mkdir()
        give(self.root / target, int(user), int(group))

    def copied_by(self, line):
        """Returns the image that results from `FROM scratch` and a line that copies from this image."""
        source, target = re.fullmatch(r"COPY --from=loquet:local /(\S+) /(\S+)\n", line).groups()
        image = copy.copy(self)
        image.root, image.environment = pathlib.Path(tempfile.mkdtemp(dir=".")).resolve(), {}
        run("install", "-d", ".", "dev", "etc", "proc", target, cwd=image.root)
        run("cp", "-aT", self.root / source, image.root / target)
        return image


@dataclasses.dataclass
class Spec:
    name: str
    command: list
    user: tuple
    groups: list = ()
    environment: dict = dataclasses.field(default_factory=dict)
    mounts: list = ()  # (source directory, mount point, read-only)
    resolver: str = ""


class Container:
    """Runs a command as PID 1, without capabilities, on a read-only root. Its output is appended to NAME.log."""

    def __init__(self, image, host, spec):
        self.host, self.spec, self.log = host, spec, pathlib.Path(spec.name + ".log")
        self.become = list(host.enter)
        if HAS_USERS:
            groups = ",".join(map(str, [spec.user[1], *spec.groups]))
            self.become += ["/usr/bin/setpriv", "--reuid=%d" % spec.user[0], "--regid=%d" % spec.user[1], f"--groups={groups}"]
        self.become += ["/usr/bin/env", "-i", *(f"{name}={value}" for name, value in (image.environment | spec.environment).items())]
        words = "/usr/bin/bwrap --unshare-user --unshare-pid --as-pid-1 --unshare-uts --cap-drop ALL --uid %d --gid %d" % spec.user
        words = [*words.split(), "--hostname", spec.name, "--ro-bind", self.make_root(image), "/", "--chdir", "/"]
        words += "--proc /proc --tmpfs /dev --dev-bind /dev/null /dev/null --dev-bind /dev/urandom /dev/urandom".split()
        for folder, where, is_read_only in spec.mounts:
            words += ["--ro-bind" if is_read_only else "--bind", os.path.abspath(folder), where]
        if (image.root / "bin/sh").exists():
            self.start(words)
        else:
            self.start_without_shell(words)

    def make_root(self, image):
        root = pathlib.Path(tempfile.mkdtemp(dir=".")).resolve()
        run("cp", "-alT", image.root, root)
        (root / "etc/hosts").write_text(f"127.0.0.1 localhost\n{self.host.address} {self.spec.name}\n")
        (root / "etc/resolv.conf").write_text(f"nameserver {GATEWAY}\n{self.spec.resolver}")
        for _, where, _ in self.spec.mounts:
            (root / where[1:]).mkdir(parents=True, exist_ok=True)
        return root

    def start(self, words):
        """Starts the container and returns once its root is mounted. A shell inside the container reports the mount,
        then execs the command.
        """
        with self.log.open("a") as log:
            command = [*self.become, *words, "sh", "-c", 'echo; exec "$@" >&2', "-", *self.spec.command]
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log)
        assert self.process.stdout.readline(), self.log.read_text()
        self.find_pid()

    def start_without_shell(self, words):
        with self.log.open("a") as log:
            self.process = subprocess.Popen([*self.become, *words, *self.spec.command], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        until("the container has started", lambda: self.find_pid() or not self.runs())

    def find_pid(self):
        children = subprocess.run(["pgrep", "-P", str(self.process.pid)], capture_output=True, check=False).stdout
        self.pid = int(children) if children else None
        return self.pid

    def inside(self, command):
        """Returns the argument list that runs `command` inside the container."""
        spaces = "--user --mount --pid --uts --root --wd --preserve-credentials".split()
        return [*self.become, "/usr/bin/nsenter", f"--target={self.pid}", *spaces, *command]

    def succeeds(self, command):
        return subprocess.run(self.inside(command), capture_output=True, check=False).returncode == 0

    def runs(self):
        return self.process.poll() is None

    def ending(self):
        """Describes how the container ended, in one line, because a test report may show no more than that."""
        return f"with status {self.process.returncode}: " + " | ".join(self.log.read_text().splitlines()[-2:])

    def stop(self, grace_s, number=signal.SIGTERM):
        if self.runs():
            os.kill(self.pid, number)
        return self.process.wait(grace_s)


def show_logs():
    """Prints the end of each log file, to help diagnose a failed test."""
    for log in sorted(pathlib.Path().glob("*.log")):
        print(f"---- {log}", *(line[:300] for line in log.read_text().splitlines()[-12:]), sep="\n")
