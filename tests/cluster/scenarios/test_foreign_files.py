"""Tests that a server keeps the files in its data directory that it did not write."""

import shutil

from tests.cluster.scenarios import test_durable
from tests.support import lqpki

TEXT = "# an operator's file\n"  # as long as the first line of the file `revocations`
TOKENS = "loquet-tokens 1\nlast 1799155854318737\nclock 1799155855313794\ncheck 25dc128076a5115c\n"  # valid


class ForeignFiles(test_durable.DurableCase):
    def write(self, *names):
        self.data.mkdir(exist_ok=True)
        for name in names:
            (self.data / name).write_text(TEXT)
        return names

    def assertKept(self, names):
        self.assertEqual([name for name in names if (self.data / name).read_text() != TEXT], [])

    def test_placeholders_leave_a_directory_empty(self):
        names = self.write(".gitkeep", ".DS_Store")
        self.node.start().stop()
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
        self.assertRegex(self.node.start().logged("cannot record the revocations in the data directory")["reason"], "`revocations`.* move")
        self.assertKept(names)

    def test_a_zeroed_revocation_record_is_rewritten(self):
        self.write("revocations.pem")
        (self.data / "revocations").write_bytes(bytes(53))
        self.node.configure_durable(*lqpki.Authority(self.cluster.folder).node().flags(), f"--revoked={self.data}/revocations.pem")
        self.node.start().stop()
        self.assertEqual((self.data / "revocations").read_text(), f"{0:020}\n")

    def test_no_token_file_hides_a_missing_identity(self):
        names = self.write("tokens.tmp")
        self.assertIn("(tokens.tmp)", self.refusal(self.node))
        self.assertKept(names)
        shutil.rmtree(self.data)
        self.restart().stop()
        (self.data / "identity").unlink()
        for name in ("tokens.tmp", "tokens"):
            for text in (TEXT, "", TOKENS):
                (self.data / name).write_text(text)
                self.assertIn("the identity file is missing", self.refusal(self.node, 3))

    def test_a_node_refuses_a_directory_with_a_token_file(self):
        self.data.mkdir()
        (self.data / "tokens").write_text(TOKENS)
        self.assertIn("of a single server", self.refusal(self.node.configure(test_durable.initial_cluster(self.node))))

    def test_a_foreign_creation_file_gets_the_advice_for_a_durable_server(self):
        self.restart().stop()
        self.write("creation")
        self.assertIn("restore the server (", self.refusal(self.node, 3))

    def test_a_failed_restore_removes_only_its_own_files(self):
        backup = self.save(self.restart())["file"]
        self.node.stop()
        for obstacle in ("creation", "rejoin"):
            shutil.rmtree(self.data)
            names = self.write(obstacle, "revocations.pem", ".gitkeep")
            self.assertIn(f"{self.data}/{obstacle}", self.run_offline("--restore", backup, "--to", self.data)[1])
            self.assertKept(names)
