"""Test machines that run Debian with a real systemd on an isolated network.

A machine's file system is an overlay. The lower layer is a clean Debian root (see prepare.py), and the upper layer is the
machine's own disk, an ext4 image file. Copying that file clones the machine.
A copy of a running machine's disk contains exactly what would survive a power failure.
"""

import atexit
import contextlib
import os
import pathlib
import platform
import shutil
import signal
import subprocess
import tempfile

from tests.support.lqprocess import run
from tests.support.lqprograms import BUILD
from tests.support.lqwait import poll

HERE = pathlib.Path(__file__).resolve().parent
TOP = HERE.parents[2]
RELEASE = os.environ.get("LQ_DEBIAN") or platform.freedesktop_os_release()["VERSION_CODENAME"]
ROOT = BUILD / "roots" / (RELEASE + "-systemd")
ARCHIVE = BUILD / ("archive-" + RELEASE)
NEW = pathlib.Path(os.environ.get("LQ_PACKAGES") or BUILD / "packages")
RELEASED = BUILD / "packages-released"
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive"}


def call(*words, status=0, seconds=1800, **more):
    """Runs a command and returns its output. Fails unless it exits with `status`; None accepts any status."""
    return run(*words, status=status, stderr=subprocess.STDOUT, timeout=seconds, **more).strip()


def eventually(attempt, seconds=90):
    """Calls `attempt` until it raises no AssertionError, for at most `seconds`."""
    def succeeds():
        with contextlib.suppress(AssertionError):
            return [attempt()]

    return (poll(succeeds, seconds, 0.2) or [attempt()])[0]


def own_cgroup():
    mounted = call("findmnt", "--noheadings", "--first-only", "--output=TARGET", "--types=cgroup2")
    return mounted + pathlib.Path("/proc/self/cgroup").read_text().rpartition("0::")[2].strip()


class Namespace:
    """A network namespace that cannot outlive this process."""

    def __init__(self, stack):
        holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo && exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        stack.enter_context(holder)
        assert holder.stdout.readline(), "no network namespace: these tests need root"
        self.pid = holder.pid
        self.enter = ["nsenter", "--net", "--target=%d" % self.pid]

    def ip(self, *commands):
        for command in commands:
            call(*self.enter, "ip", *command.split())


class Network(contextlib.ExitStack):
    """An isolated network. Closing it stops its machines."""

    def __init__(self):
        super().__init__()
        atexit.register(self.close)  # unittest skips cleanups when it is interrupted
        self.machines = []
        self.switch = Namespace(self)
        self.switch.ip("link add switch up type bridge")

    def plug(self, host):
        namespace = Namespace(self)
        self.switch.ip("link add port%d up master switch type veth peer eth0 netns %d" % (namespace.pid, namespace.pid))
        namespace.ip("link set lo up", "link set eth0 up", "address add %s/24 dev eth0" % host)
        return namespace


class Machine:
    """A machine at 10.0.0.NUMBER. It starts with a copy of `disk`, or with an empty disk."""

    root = ROOT
    binds = ["--bind-ro=%s:/srv/%s" % pair for pair in ((ARCHIVE, "archive"), (NEW, "new"), (RELEASED, "released"))]

    def __init__(self, network, number, disk=None):
        self.number, self.host = number, "10.0.0.%d" % number
        self.folder = pathlib.Path(network.enter_context(tempfile.TemporaryDirectory(prefix="lqmachine-")))
        self.disk = self.folder / "disk"
        self.network = network
        self.namespace = network.plug(self.host)
        self.process = self.init = None
        network.machines.append(self)
        network.callback(self.end)
        if disk:
            call("cp", disk, self.disk)
        else:
            call("mkfs.ext4", "-q", "-E", "lazy_journal_init", "-J", "size=16", self.disk, "2G", env=ENVIRONMENT)
        self.boot()
        if not disk:
            self.set_up()

    def set_up(self):
        self.sh("""echo 'deb [trusted=yes] file:/srv/archive ./' >/etc/apt/sources.list
                   echo 'APT::Get::Assume-Yes "true"; Dpkg::Use-Pty "false";' >/etc/apt/apt.conf.d/tests
                   systemctl mask --now apt-daily.timer apt-daily-upgrade.timer
                   apt-get update""")
        self.offer("new")

    def boot(self):
        self.cgroup = pathlib.Path(tempfile.mkdtemp(prefix="lqmachine-", dir=own_cgroup()))
        self.cgroup.chmod(0o755)
        with open(self.folder / "console", "w") as console:
            self.process = subprocess.Popen(
                [*self.namespace.enter, "unshare", "--mount", HERE / "boot.sh", self.root, self.folder, self.cgroup,
                 "--machine=machine%d" % self.number, *self.binds],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, env=ENVIRONMENT)
        eventually(self.find_init)
        self.until("systemctl is-active basic.target dbus")
        self.until("! systemctl is-enabled ssh || systemctl is-active ssh")

    def find_init(self):
        if self.process.poll() is not None:
            raise RuntimeError("the machine failed to boot:\n" + (self.folder / "console").read_text(errors="replace"))
        procs = self.cgroup / "payload/init.scope/cgroup.procs"
        pids = procs.read_text().split() if procs.exists() else []
        assert len(pids) == 1, "systemd does not run"
        self.init = int(pids[0])

    def end(self):
        if self.process is None:
            return
        with contextlib.suppress(ProcessLookupError):
            if self.process.poll() is None:
                os.kill(self.init or self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.process = self.init = None
        eventually(lambda: call("find", self.cgroup, "-type", "d", "-delete"))

    def lose_power(self):
        """Simulates a power failure, which loses all data not yet written to the disk."""
        (self.cgroup / "cgroup.freeze").write_text("1")
        eventually(lambda: call("grep", "frozen 1", self.cgroup / "cgroup.events"))
        written = None
        # Copy again if the kernel wrote to the disk image during the copy.
        while written != (written := self.disk.stat().st_mtime_ns):
            call("cp", self.disk, self.folder / "left")
        # A process that ran again, however briefly, could acknowledge a write that the copy lacks.
        (self.cgroup / "payload/cgroup.kill").write_text("1")
        (self.cgroup / "cgroup.freeze").write_text("0")
        self.end()
        os.replace(self.folder / "left", self.disk)

    def keep_disk(self, path):
        self.sh("sync --file-system /")
        self.lose_power()
        shutil.move(self.disk, path)

    def sh(self, script, status=0):
        return call("nsenter", "--all", "--target=%d" % self.init, "bash", "-e", "-c", "cd\n" + script,
                    status=status, seconds=240, env=ENVIRONMENT)

    def until(self, script):
        return eventually(lambda: self.sh(script))

    def offer(self, which):
        """Copies the "new" or "released" packages to the directory in which commands run."""
        self.sh("rm -f ./*.deb && cp /srv/%s/*.deb ." % which)

    def renumber(self, host):
        self.namespace.ip("address delete %s/24 dev eth0" % self.host, "address add %s/24 dev eth0" % host)
        self.host = host
        # A stale ARP entry can outlast all retransmissions of a SYN.
        for machine in self.network.machines:
            machine.namespace.ip("neighbour flush dev eth0")

    def show(self, name, unit="loquetd"):
        return self.sh("systemctl show --value --property=%s %s" % (name, unit))

    def runs(self, which):
        """Returns whether the server is that of the "new" or "released" package. The two may have the same version number."""
        packaged = self.sh("dpkg-deb --fsys-tarfile /srv/%s/loquetd_*.deb | tar -xO ./usr/bin/loquetd | sha256sum" % which)
        return self.sh("sha256sum </proc/%s/exe" % self.show("MainPID")) == packaged
