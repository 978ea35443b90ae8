"""A Debian machine under qemu's software emulation, without a network. See README.md."""

import base64
import os
import pathlib
import re
import select
import shutil
import subprocess
import tempfile
import time
import unittest
from collections.abc import Sequence

from tests.deploy.site import lqshell
from tests.deploy.site.lqshell import LOQUET, LOQUETD, run
from tests.support import lqprograms
from tests.support.lqmanual import ROOT
from tests.support.lqwait import wait_until

BASE = lqprograms.BUILD / "guest"
PATIENCE_S = 600  # Only a hang takes this long: a boot needs about a minute.
HOUR_S = 3600
STATUS = r"@@(\d+)\n"


class Guest(lqshell.Shell):
    """A root shell in the guest. It starts in /src, which every boot() fills from the host's folder `self.source`.

    The programs are in /src/image/usr/bin, and not in PATH until install().
    """

    def __init__(self, folder: pathlib.Path) -> None:
        self.page, self.filled = None, {}
        self.folder, self.source = folder, folder / "src"
        self.qemu: subprocess.Popen[bytes] | None = None
        self.unread = ""
        self.clock_s = time.time() + 12 * HOUR_S  # so that no boot precedes the files from the host
        base = lqprograms.require(BASE / "stamp", "tests/parts.sh guest_image").with_name("root.img")
        run("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", base, folder / "root.qcow2")
        shutil.copytree(ROOT / "deploy", self.source / "deploy", symlinks=True)
        run(ROOT / "deploy/container/rootfs.sh", self.source / "image", LOQUETD, LOQUET)

    def boot(self, disks: Sequence[str] = ()) -> None:
        """Turns the power on. `disks` become /dev/vdc and so on.

        The clock starts an hour earlier each time, so that it cannot make up for fencing tokens that a server forgot.
        """
        self.clock_s -= HOUR_S
        run("mke2fs", "-F", "-t", "ext4", "-O", "^has_journal", "-d", self.source, self.folder / "src.img", "512M")
        words = "qemu-system-x86_64 -accel tcg -smp 2 -m 3G -nodefaults -nic none -display none -device virtio-rng".split()
        words += ["-kernel", f"{BASE}/kernel", "-initrd", f"{BASE}/initrd"]
        words += ["-rtc", time.strftime("base=%Y-%m-%dT%H:%M:%S", time.gmtime(self.clock_s))]
        words += ["-append", "root=/dev/vda rw console=ttyS0 quiet mitigations=off"]
        words += ["-serial", f"file:{self.folder}/console", "-serial", "stdio"]  # Kernel messages must not tear our lines.
        for disk in ["root.qcow2,format=qcow2", *(f"{name},format=raw" for name in ["src.img", *disks])]:
            words += ["-drive", f"if=virtio,file={disk}"]
        self.qemu = subprocess.Popen(words, cwd=self.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        complaint = self.expect(STATUS)[1]
        assert not complaint, complaint

    def reboot(self) -> None:
        self.send("systemctl reboot; sleep infinity")
        self.expect(r"@@0\n")

    def cut_power(self) -> str:
        """Returns the output that has not been read yet."""
        if self.qemu:
            self.qemu.kill()
            self.unread += self.qemu.communicate()[0].decode(errors="replace")
        unread, self.unread, self.qemu = self.unread, "", None
        return unread

    def install(self) -> None:
        """Installs the programs, and those of their libraries that the guest lacks."""
        self.type("cp image/usr/bin/loquet{,d} /usr/local/bin")
        self.type("find image -name '*.so*' -exec cp --no-clobber -t /usr/lib/x86_64-linux-gnu {} + && sync")

    def send(self, command: str) -> None:
        assert self.qemu and self.qemu.stdin
        self.qemu.stdin.write(base64.b64encode(command.encode()) + b"\n")

    def expect(self, pattern: str, seconds: float = PATIENCE_S) -> re.Match[str]:
        """Reads up to the end of `pattern`. Group 1 of the result is the output before it."""
        assert self.qemu and self.qemu.stdout
        deadline = time.monotonic() + seconds
        while not (found := re.match(f"(?s)(.*?){pattern}", self.unread)):
            is_readable = select.select([self.qemu.stdout], [], [], max(0, deadline - time.monotonic()))[0]
            more = os.read(self.qemu.stdout.fileno(), 1 << 16) if is_readable else b""
            assert more, f"the guest ended or fell silent before {pattern!r}:\n{self.unread[-2000:]}"
            self.unread += more.decode(errors="replace")
            time.sleep(0.02)  # The port delivers single bytes.
        self.unread = self.unread[found.end():]
        return found

    def attempt(self, command: str, seconds: float = PATIENCE_S) -> tuple[int, str]:
        for example, value in self.filled.items():
            command = command.replace(example, value)
        print(time.strftime("%T"), command, flush=True)
        self.send(command)
        said, status = self.expect(STATUS, seconds).groups()
        print(said, end="")
        return int(status), said

    def type(self, command: str, status: int = 0, seconds: float = PATIENCE_S) -> str:
        return str(super().type(command, status, seconds))

    def until(self, command: str) -> None:
        wait_until(command, lambda: self.attempt(command)[0] == 0, PATIENCE_S, 2)


class GuestCase(unittest.TestCase):
    """Each test gets a new `self.guest`, which is still turned off. Only one guest should run at a time."""

    alone = True
    seconds = 1800

    def setUp(self) -> None:
        self.guest = Guest(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())))
        self.addCleanup(self.turn_off)

    def turn_off(self) -> None:
        self.guest.cut_power()
        if (console := self.guest.folder / "console").exists():
            print("---- console", console.read_text(errors="replace")[-3000:], sep="\n")
