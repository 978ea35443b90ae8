"""Tests how loquet-reset-node reads the configuration, chooses a backup and salvages."""

import os
import pathlib
import shutil
import subprocess

from tests.cluster.scenarios.test_durable import LEASE_S, SEGMENT, DurableCase
from tests.support import lqprograms
from tests.support.faults import lqfaults

SCRIPT = pathlib.Path(__file__).parents[3] / "deploy/setup/reset-node.sh"


class Reset(DurableCase):
    def setUp(self):
        super().setUp()
        self.root = pathlib.Path(self.cluster.folder, "a root")
        self.etc, self.backups = self.root / "etc/loquet", self.root / "backups"
        for folder in (self.etc, self.backups, self.root / "var/lib", self.data):
            folder.mkdir(parents=True)
        (self.root / "var/lib/loquet").symlink_to(self.data)
        self.head = f'data_dir\t: "{self.root}" /**/ "/var/lib/loquet/", segment_bytes = "64K"\n'
        self.configure("durable = TRUE")

    def configure(self, text):
        (self.etc / "loquetd.conf").write_text("\ufeff" + self.head + text)

    def reset(self, *words, status=0, path=None):
        self.node.kill()
        path = path or os.pathsep.join([*(os.path.dirname(lqprograms.find(name)) for name in ("LOQUETD", "LOQUET")), os.environ["PATH"]])
        done = subprocess.run([SCRIPT, "--prefix", self.root, *words], env=os.environ | {"PATH": path}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def test_it_sees_a_quarantine_exactly_if_the_server_does(self):
        (self.etc / "more").write_text("quarantine = 60")
        for text in ("// quarantine = 60;", "/* *\nquarantine = 60;\n**/", r'name = "\" quarantine = 60;";', '# @include "more"',
                     'quarantine = /* 1 */ "0s"', "quarantine = 0x0L", 'name = "#//"; quarantine = 60', "# a\rquarantine\xa0:\r\n0xA",
                     '/* a */ quarantine = "0h " "1m" /* b */', '@include "more"', r'quarantine = "\x30"'):
            with self.subTest(text):
                self.configure("durable = true\n" + text)
                shutil.rmtree(self.data)
                self.node.configure_durable("--config", str(self.etc / "loquetd.conf")).start()
                created = self.node.logged("created a durable server, which knows no earlier locks")
                has_quarantine = created["quarantine_ms"] != "0"
                self.assertIn("moved the old data" if has_quarantine else "still held", self.reset(status=0 if has_quarantine else 1))

    def test_an_unreadable_configuration_is_refused(self):
        for text, why in (("/* open", "never closed"), ('@include "none"', "No such file"), ('@include "loquetd.conf"', "includes itself")):
            self.configure("durable = true; quarantine = 60;\n" + text)
            self.assertIn(why, self.reset(status=1))

    def test_a_quarantine_that_the_server_rejects_moves_nothing(self):
        self.configure("durable = true; quarantine = 1h;")
        (self.data / "identity").touch()
        self.assertIn("loquetd.conf:2", self.reset(status=1))
        self.assertEqual(os.listdir(self.data), ["identity"])

    def test_a_durable_server_may_have_leftover_creation_settings(self):
        self.save(self.restart(), name=self.backups / "a")
        self.configure('cluster_id = "0123456789abcdef"\n@include "more"\n# the end')
        (self.etc / "more").write_text('\ufeffdurable = true;')
        self.assertRestores("a")

    def test_only_the_creation_settings_are_removed(self):
        kept = 'initial_cluster = "1=a:1," // durable = true\r\nname = "cluster_id = 1;"\n@include "more"\n'
        self.configure(kept + 'cluster_id\t=\n"0123456789abcdef";\r\n')
        (self.etc / "more").write_text('node_id = 1; cluster_id = "01234567" "89abcdef"; # why\n')
        self.assertIn("waits for loquet-reset-node --restore", self.reset())
        self.assertEqual((self.etc / "loquetd.conf").read_bytes().decode("utf-8-sig"), self.head + kept)
        self.assertEqual((self.etc / "more").read_text(), "node_id = 1;  # why\n")

    def assertRestores(self, name, **how):
        said = self.reset("--restore", self.backups, **how)
        self.assertIn(f" from {self.backups / name}: ", said)
        return said

    def test_the_contents_decide_which_backup_is_newest(self):
        self.assertIn("no usable backup", self.reset("--restore", self.backups, status=1))
        c = self.to(self.restart())
        token = self.grant(c, b"k", lease=LEASE_S)
        self.save(self.node, name=self.backups / "z old")
        for _ in range(20):
            c.renew(b"k", token)
        self.save(self.node, name=self.root / "m.snapshot")
        self.assertRestores("z old")
        shutil.move(self.root / "m.snapshot", self.backups)
        self.wait_for_quarantine(self.node.start())
        self.save(self.end_quarantine(self.node), name=self.root / "a.snapshot")  # newest, but its index is lower
        (self.backups / "z old").touch()
        (self.backups / "zz.snapshot").write_text("?")
        self.assertRegex(self.assertRestores("m.snapshot"), "WARNING: skipped .*zz.snapshot")
        shutil.move(self.root / "a.snapshot", self.backups)
        self.assertIn("several clusters", self.assertRestores("a.snapshot"))
        own = self.run_cli("snapshot", "inspect", self.backups / "z old")["cluster_id"]
        (self.data / "identity").write_text(f"loquet-data 1\ncluster {own}\nnode 1\n")
        self.assertIn("name a file", self.reset("--restore", self.backups, status=1))

    def test_a_cluster_that_was_created_empty_is_not_preferred(self):
        self.grant(self.to(self.restart()), b"k", lease=LEASE_S)
        self.save(self.node, name=self.backups / "a")
        self.node.kill()
        shutil.rmtree(self.data)
        self.save(self.restart(), name=self.backups / "b")
        self.assertRegex(self.reset("--restore", self.backups, status=1), "/a: .*index .* 1 locks\n.*/b: .* 0 locks\n.*created empty")
        (self.backups / "b").rename(self.backups / "b.snapshot")
        self.assertRegex(self.reset("--restore", self.backups, status=1), "created empty.*: name a file")
        self.assertIn("b.snapshot: ", self.reset("--restore", self.backups / "b.snapshot"))

    def test_its_own_backup_is_preferred_to_those_of_unrelated_clusters(self):
        identities = {}
        for name in ("z.snapshot", "a.snapshot", "m.snapshot"):
            self.node.kill()
            shutil.rmtree(self.data)
            self.save(self.restart(), name=self.backups / name)
            identities[name] = (self.data / "identity").read_text()
        (self.data / "identity").write_text(identities["z.snapshot"])
        self.assertRestores("z.snapshot")
        for name in ("a.snapshot", "m.snapshot"):  # Each may have started on a lost disk of an earlier cluster.
            (self.data / "identity").write_text(identities[name])
            self.assertRegex(self.reset("--restore", self.backups, status=1), "created empty.*: name a file")
        self.reset("--restore", self.backups / "m.snapshot")
        self.wait_for_quarantine(self.node.start())
        self.save(self.end_quarantine(self.node), name=self.backups / "successor.snapshot")
        (self.data / "identity").write_text(identities["m.snapshot"])
        self.assertRegex(self.reset("--restore", self.backups, status=1), "the newest is not of this node's cluster.*: name a file")

    def test_the_directories_of_the_file_system_stay(self):
        self.restart()
        names = {".snapshot", ".zfs", "lost+found"}
        for name in names:
            (self.data / name).mkdir()
        self.reset("--recover")
        self.assertLess(names, set(os.listdir(self.data)))

    def test_it_needs_loquet_only_to_compare_backups_and_never_jq(self):
        tools = self.root / "bin"
        tools.mkdir()
        for name in "cat date dirname env find mkdir mktemp mv paste realpath rm sed sort sync tr xargs".split():
            (tools / name).symlink_to(shutil.which(name))
        (tools / "loquetd").symlink_to(lqprograms.find("LOQUETD"))
        self.save(self.restart(), name=self.backups / ".hidden")
        self.assertRestores(".hidden", path=tools)
        for name in ("a.snapshot", "b.snapshot"):
            shutil.copy(self.backups / ".hidden", self.backups / name)
        self.assertRegex(self.reset("--restore", self.backups, status=1, path=tools), "cannot be compared.* name a file")
        self.assertIn("b.snapshot: ", self.reset("--restore", self.backups / "b.snapshot", path=tools))
        (tools / "loquet").symlink_to(lqprograms.find("LOQUET"))
        (self.backups / "b.snapshot").write_text("?")
        self.assertRestores("a.snapshot", path=tools)

    def test_salvage(self):
        self.loquet([self.restart()], "reserve", "gpu", "--reason=broken")
        self.node.stop()
        lqfaults.flip_bit(self.data / SEGMENT, 60000, 2)
        self.assertIn("requires --recover", self.reset("--salvage", status=64))
        self.assertEqual(self.run_offline("--salvage", "--check-config"), (64, "loquetd: --salvage requires --recover\n"))
        self.assertIn("add --salvage", self.reset("--recover", status=1))
        (self.data / "unfinished-loquet-reset-node").mkdir()
        self.assertIn("interrupted", self.reset("--recover", "--salvage", status=1))
        (self.data / "unfinished-loquet-reset-node").rmdir()
        self.assertRegex(self.reset("--recover", "--salvage"), "(?s)^Kept: .*Reservations in the recovered state: 1")
        self.wait_for_quarantine(self.node.start())
