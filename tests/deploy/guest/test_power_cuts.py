"""Cuts the power of durable servers under load, on real file systems.

Killing qemu loses the guest's page cache. Each server also has a disk of its own, so that no other server's sync covers
its writes, behind a write cache that the cut empties as well.
"""

import dataclasses
import json
import random
import re
import shutil
import subprocess

from tests.deploy.guest.guest import GuestCase
from tests.deploy.site.lqshell import run, until
from tests.support.lqmanual import ROOT
from tests.support.lqseed import SEED

LOAD = "python3 -m tests.deploy.guest.load"
GRANT = r"(\d+) (\S+) (\d+)\n"
# One cut follows each of these. With the small limits, it is likely to interrupt a snapshot or a change of segment.
ROUNDS = 2 * ["", "--segment-bytes 16K --snapshot-entries 20 --trailing-entries 5"]


@dataclasses.dataclass
class Server:
    port: int
    file_system: str
    writer: str  # as the log names it
    option: str = ""
    mount_option: str = "defaults"
    tokens: dict = dataclasses.field(default_factory=dict, repr=False)  # of the acknowledged grants, by key


class PowerCuts(GuestCase):
    def setUp(self):
        super().setUp()
        self.tested = [Server(7401, "ext4", "through io_uring"), Server(7402, "ext4", "by a thread", "--disk-thread"),
                       Server(7403, "xfs", "through io_uring"), Server(7404, "xfs", "by a thread", "--disk-thread"),
                       Server(7405, "btrfs", "by a thread")]  # It never gets io_uring.
        # This file system never flushes the disk's cache.
        self.control = Server(7406, "ext4", "through io_uring", mount_option="nobarrier")
        self.servers = [*self.tested, self.control]
        self.caches = []
        self.addCleanup(self.drop_caches)
        for server in self.servers:
            disk = self.guest.folder / f"{server.port}.img"
            run("truncate", "--size=1G", disk)
            run(f"mkfs.{server.file_system}", disk)
        for folder in ("tests/support", "tests/deploy/guest"):
            shutil.copytree(ROOT / folder, self.guest.source / folder)

    def drop_caches(self):
        while self.caches:
            cache = self.caches.pop()
            cache.kill()
            cache.wait()

    def boot(self):
        (self.guest.source / "grants").write_text(json.dumps({server.port: server.tokens for server in self.servers}))
        for server in self.servers:
            disk = self.guest.folder / f"{server.port}.img"
            socket, ready = disk.with_suffix(".socket"), disk.with_suffix(".pid")
            socket.unlink(missing_ok=True)
            ready.unlink(missing_ok=True)
            self.caches.append(subprocess.Popen(["nbdkit", "--exit-with-parent", "--unix", socket, "--pidfile", ready, "--filter=cache",
                                                 "file", disk, "cache=writeback", "cache-min-block-size=4K"]))
            until("nbdkit", ready.exists)
        self.guest.boot([f"nbd:unix:{server.port}.socket" for server in self.servers])
        self.guest.install()

    def start_servers(self, options):
        for letter, server in zip("cdefgh", self.servers, strict=True):
            port = server.port
            self.guest.type(f"mount --mkdir -o {server.mount_option} /dev/vd{letter} /mnt/{port} && "
                            f"{{ loquetd --data-dir /mnt/{port}/data --listen 127.0.0.1:{port} --admin 127.0.0.1:{port + 100} "
                            f"{server.option} {options} >/run/{port}.log 2>&1 & pid{port}=$!; }}")
        for server in self.servers:
            port = server.port
            log = self.guest.type(f"until curl -sfo /dev/null 127.0.0.1:{port + 100}/readyz; do "
                                  f"kill -0 $pid{port} || {{ cat /run/{port}.log; break; }}; sleep 1; done")
            self.assertFalse(log, f"{server} did not start")

    def load_and_cut(self, prefix, least):
        """Cuts the power once every server has granted `least` locks, and records all grants that left the guest."""
        self.guest.send(f"{LOAD} grant grants {prefix} >/dev/ttyS1 2>&1")
        grants = {server.port: {} for server in self.servers}
        while min(map(len, grants.values())) < least:
            other, port, key, token = self.guest.expect(rf"(?:{GRANT}|@@)").groups()
            self.assertTrue(port and not other, f"the load failed: {other}")
            grants[int(port)][key] = int(token)
        for port, key, token in re.findall(GRANT, self.guest.cut_power()):
            grants[int(port)][key] = int(token)
        self.drop_caches()
        for server in self.servers:
            server.tokens |= grants[server.port]

    def check_grants(self):
        lost = json.loads(self.guest.type(f"{LOAD} check grants"))
        print("acknowledged:", {server.port: len(server.tokens) for server in self.servers})
        self.assertFalse([(server, lost[str(server.port)]) for server in self.tested if lost[str(server.port)]], "lost grants")
        if self.control.tokens:
            self.assertTrue(lost[str(self.control.port)], "the control lost nothing, so the cut kept unflushed writes")
            self.control.tokens.clear()

    def check_new_grant(self, server, key):
        token = int(self.guest.type(f"loquet acquire --endpoints 127.0.0.1:{server.port} --wait 10m --lease 1h {key}").split()[-1])
        self.assertGreater(token, max(server.tokens.values(), default=0), server)
        server.tokens[key] = token
        log = self.guest.type(f"grep 'the journal is written' /run/{server.port}.log")
        self.assertEqual(re.findall(r'is written ([\w ]+)', log), [server.writer], server)

    def test_acknowledged_grants_survive(self):
        chance = random.Random(SEED)
        for number, options in enumerate([*ROUNDS, ""]):
            self.boot()
            self.start_servers(options)
            self.check_grants()
            for server in self.servers:
                self.check_new_grant(server, f"first-{number}")
            if number < len(ROUNDS):
                self.load_and_cut(number, chance.randrange(100, 300))
