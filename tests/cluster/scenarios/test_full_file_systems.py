"""Tests real file systems that another program fills up. The node must pause, report why, and resume without data loss."""

import ctypes
import errno
import itertools
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from tests.cluster.scenarios.ledger import Ledger
from tests.support import lqcase
from tests.support.lqcluster import Cluster
from tests.support.lqwait import wait_until

CLONE_NEWNS = 0x20000
MEGABYTES = {"btrfs": 32, "ext4": 32, "xfs": 300}  # 300 MB is the minimum size for XFS
MKFS_OPTIONS = {"btrfs": ["--mixed"]}  # make data and metadata run out of space together


def run(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


@unittest.skipUnless(os.geteuid() == 0 and os.path.exists("/dev/loop-control"), "needs root and loop devices")
class Full(lqcase.LoquetCase):
    starts_server = False
    spread = True

    def mount(self, kind):
        """Mounts a new file system in a private mount namespace, so that a killed test leaves no mount behind."""
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
            self.skipTest("needs a mount namespace")
        run("mount", "--make-rprivate", "/")
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        run("mount", "-t", "tmpfs", "tmpfs", folder)
        self.addCleanup(run, "umount", "--lazy", folder)
        image, self.disk = folder / "image", folder / "disk"
        run("truncate", f"--size={MEGABYTES[kind]}M", image)
        run(f"mkfs.{kind}", "-q", *MKFS_OPTIONS.get(kind, ()), image)
        try:
            run("mount", "--mkdir", "-o", "loop", image, self.disk)
        except subprocess.CalledProcessError:
            if kind not in pathlib.Path("/proc/filesystems").read_text().split():
                self.skipTest(f"the kernel has no {kind}")
            raise

    def fill(self):
        with open(self.disk / "filler/file", "ab", buffering=0) as file:
            for size in (1 << 20, 4096):
                try:
                    for block in itertools.repeat(bytes(size), 1000):
                        file.write(block)
                except OSError as error:
                    self.assertEqual(error.errno, errno.ENOSPC)

    def pause(self, node):
        def is_paused():
            self.fill()  # refill each time, because the node deletes old segments
            self.assertTrue(node.running(), node.story(10))
            status, body = node.ask("GET", "/readyz")
            return status == 503 and "disk" in str(body)

        (self.disk / "filler").mkdir()
        wait_until("the node reports a full disk", is_paused, 40)

    def resume(self, node, ledger):
        shutil.rmtree(self.disk / "filler")
        run("sync", "--file-system", self.disk)
        if not node.running():
            node.start()
        before = len(ledger.held)
        wait_until("locks are granted again", lambda: len(ledger.held) > before + 3)

    def check(self, kind, *options):
        self.mount(kind)
        node = self.enterContext(Cluster(1, options, lambda node: setattr(node, "data_dir", str(self.disk / "data"))))[1]
        ledger = Ledger([node], self.random.getrandbits(64))
        self.addCleanup(ledger.end)
        ledger.begin()
        wait_until("a lock is granted", lambda: ledger.held)
        self.pause(node)
        self.resume(node, ledger)
        node.logged("the disk has room again")
        for end in (node.stop, node.kill):
            self.pause(node)
            end()
            self.resume(node, ledger)
        ledger.end()
        self.assertEqual(ledger.faults(node.wait_ready()), [])

    def test_btrfs(self):
        self.check("btrfs", "--segment-bytes=2M")

    def test_btrfs_with_the_disk_thread(self):
        self.check("btrfs", "--segment-bytes=2M", "--disk-thread")

    def test_ext4(self):
        self.check("ext4", "--segment-bytes=64K")

    def test_xfs(self):
        self.check("xfs", "--segment-bytes=64K")
