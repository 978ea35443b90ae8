"""Tests the warnings about the file system of a data directory."""

import pathlib
import subprocess

from tests.cluster.scenarios import test_durable
from tests.support import lqnamespaces
from tests.support.lqwait import wait_until


@lqnamespaces.inside
class Volume(test_durable.DurableCase):
    def notes(self):
        return str(self.loquet([self.node], "status")["notes"])

    def test_an_idle_server_warns_of_tmpfs_and_of_a_nearly_full_disk(self):
        self.data.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=10m", "tmpfs", self.data], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.data], check=True)
        self.restart().logged("the data directory is in memory (tmpfs), so a reboot erases it")
        self.assertIn("warning: the data directory of node 1 is in memory", self.notes())
        self.assertNotIn("nearly full", self.notes())
        (self.data / "filler").write_bytes(bytes(9 << 20))
        self.node.logged("the disk is nearly full", lacks="space")
        self.assertIn("warning: the disk of node 1 is nearly full (0 MiB free)", self.notes())
        (self.data / "filler").unlink()
        wait_until("the warning ends", lambda: "nearly full" not in self.notes())

    def test_a_container_without_its_volume_warns(self):
        layers = pathlib.Path(self.cluster.folder, "layers")
        for folder in (layers, self.data):
            folder.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", layers], check=True)  # an overlay cannot write to another
        self.addCleanup(subprocess.run, ["umount", "--lazy", layers], check=True)
        script = 'mkdir lower upper work && mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay "$0"'
        subprocess.run(["sh", "-c", script, self.data], cwd=layers, check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.data], check=True)
        self.restart().logged("the data directory is on overlayfs, so replacing the container erases it")
        self.assertIn("warning: the data directory of node 1 is on overlayfs", self.notes())
