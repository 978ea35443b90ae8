"""Tests that a server keeps the files in its data directory that it did not write."""

import shutil

from tests.cluster.scenarios import test_durable
from tests.support import lqpki

TEXT = "# an operator's file\n"  # as long as the first line of the file `revocations`


class ForeignFiles(test_durable.DurableCase):
    def write(self, *names):
        self.data.mkdir(exist_ok=True)
        for name in names:
            (self.data / name).write_text(TEXT)
        return names

    def assertKept(self, names):
        self.assertEqual([name for name in names if (self.data / name).read_text() != TEXT], [])

    def test_placeholders_leave_a_directory_empty(self):
        for server in (self.standalone(), self.node):
            names = self.write(".gitkeep", ".DS_Store")
            server.start().stop()
            self.assertKept(names)
            shutil.rmtree(self.data)
        self.write(".profile")
        self.assertIn("unknown files (.profile)", self.refusal(self.node))

    def test_a_start_keeps_files_with_names_like_its_own(self):
        self.restart().stop()
        names = self.write("tokens", "lock", "revocations", "revocations.subjects", "spare-keys.tmp", "segment-1.tmp",
                           test_durable.SNAPSHOT + ".tmp")
        self.assertNotIn("damaged", self.restart().story())
        self.assertKept(names)
        self.node.stop()
        self.node.configure_durable(*lqpki.Authority(self.cluster.folder).node().flags(), f"--revoked={self.data}/revocations")
        self.node.start().logged("cannot record the revocations in the data directory")
        self.assertKept(names)

    def test_a_failed_restore_removes_only_its_own_files(self):
        backup = self.save(self.restart())["file"]
        self.node.stop()
        for obstacle in ("creation", "rejoin"):
            shutil.rmtree(self.data)
            names = self.write(obstacle, "revocations.pem", ".gitkeep")
            self.assertIn(f"{self.data}/{obstacle}", self.run_offline("--restore", backup, "--to", self.data, "--durable")[1])
            self.assertKept(names)
