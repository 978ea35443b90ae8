"""Tests `loquet snapshot` with files, directories and failing nodes. tests/cluster/scenarios/test_backup.py tests restoring."""

import os
import pathlib
import resource
import subprocess
import threading

from tests.clients.cli import admins
from tests.clients.cli.clicase import PATIENCE, TERM, CliCase
from tests.support import lqcluster, lqmanual, lqprograms
from tests.support.lqadmin import Single
from tests.support.lqports import free_port
from tests.support.lqproxy import Proxy

BUSY = (503, {"error": "busy", "message": "not yet"})


class SnapshotServers(admins.Cluster):
    """Fake nodes of the snapshot's cluster. They respond to successive snapshot requests with the items of `answers`."""

    def __init__(self, facts, *answers):
        super().__init__(2)
        self.index, self.cluster_id, self.answers, self.paths = facts["index"], facts["cluster_id"], list(answers), []

    def status(self, node):
        return {**super().status(node), "cluster_id": self.cluster_id}

    def get(self, node, path):
        if not path.startswith("/v1/snapshot"):
            return super().get(node, path)
        self.paths.append(path)
        self.index += 1
        answer = self.answers.pop(0)
        return answer() if callable(answer) else answer


class Snapshot(CliCase):
    serverless = True

    def setUp(self):
        super().setUp()
        cluster = lqcluster.Cluster(1)
        self.addCleanup(cluster.kill)
        self.node = cluster.start()[1]
        self.environment.update(LOQUET_ADMIN="%s:%d" % self.node.admin, LOQUET_ENDPOINTS="%s:%d" % self.node.client)
        self.token = int(self.output("acquire", "--lease", 200, "k"))
        self.file = pathlib.Path(self.folder, "backup")
        self.facts = self.ask("snapshot", "save", self.file, umask=0)
        self.good = self.file.read_bytes()

    def save(self, *words, **more):
        return self.loquet("snapshot", "save", self.file, *words, **more)

    def senders(self, *answers):
        senders = SnapshotServers(self.facts, *answers).start(self)
        self.environment["LOQUET_ADMIN"] = senders.admins
        return senders

    def assertAsBefore(self):
        self.assertEqual((os.listdir(self.folder), self.file.read_bytes()), (["backup"], self.good))

    def test_save_and_inspect(self):
        wanted = {
            "locks": 1, "token": self.token, "level": 8, "bytes": len(self.good), "cluster_id": self.node.status()["cluster_id"],
            "checksum": self.good[-8:].hex(), "members": [{"node": 1, "address": self.node.peer_text, "role": "voter"}],
        }  # fmt: skip
        for facts in (self.facts, self.ask("snapshot", "inspect", self.file)):
            self.assertEqual({name: facts[name] for name in wanted}, wanted)
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        token = self.output("acquire", "other")
        self.assertIn(": 2 locks of cluster", self.output("snapshot", "save", self.file))
        self.assertIn("\nlocks: 2\nlast token: " + token, self.output("snapshot", "inspect", self.file))

    def start_durable(self, name):
        server = self.enterContext(Single("--durable", "--data-dir", f"{self.folder}/{name}"))
        self.assertEqual(self.loquet("cluster", "end-quarantine", "--admin", server.admin_text())[0], 0)
        return server

    def test_an_unchecked_save_spares_the_backups_of_another_cluster(self):
        kept = pathlib.Path(self.folder, "kept")
        self.assertEqual(self.shell("$LOQUETD --restore backup --drill --to restored").returncode, 0)
        other, restored = self.start_durable("other"), self.start_durable("restored")

        def save(node, *words):
            return self.loquet("snapshot", "save", *words, "--admin", "%s:%d" % node.admin, "--endpoints", f"127.0.0.1:{free_port()}")

        for node in other, restored:
            self.assertSays(save(node, self.file), 69, "nothing was saved", "--admin")
        self.assertEqual(self.file.read_bytes(), self.good)
        for node, code, n_files in (self.node, 0, 1), (other, 69, 1), (restored, 0, 2), (restored, 0, 2), (self.node, 0, 2):
            self.assertEqual((save(node, "--keep", 1, kept)[0], len(os.listdir(kept))), (code, n_files))
        self.assertIsNone(other.ask("GET", "/v1/status")[1]["backup_failed_ago_ms"])
        self.assertEqual(save(self.node, self.file)[0], 0)
        self.assertEqual(self.save("--admin", other.admin_text())[0], 0)
        self.file.write_bytes(b"")
        self.assertEqual([save(self.node, path)[0] for path in (self.file, self.folder + "/new")], [0, 0])

    def test_a_change_of_members_is_not_mistaken_for_a_restore(self):
        words = "snapshot", "save", "--keep", 1, self.folder + "/kept"
        self.assertEqual(self.loquet(*words)[0], 0)
        other = self.enterContext(lqcluster.Node(1, self.folder + "/other", []).configure_durable()).wait_ready()
        other.stop()
        other.configure("--initial-cluster=1=" + other.peer_text).start().wait_ready()
        admin = "--admin=%s:%d" % other.admin
        self.assertEqual(self.loquet("member", "update", 1, other.peer_text, admin)[0], 0)
        self.assertEqual(self.loquet("acquire", "k", "--endpoints=%s:%d" % other.client)[0], 0)
        self.assertSays(self.loquet(*words, admin, f"--endpoints=127.0.0.1:{free_port()}"), 69, "nothing was saved")

    def test_a_refused_unchecked_save_waits_for_the_endpoints(self):
        other = self.start_durable("other")
        for server, code in (self.node.client, 78), (other.address, 0):
            port = free_port()
            run = self.start("snapshot", "save", self.file, "--wait", PATIENCE, "--admin", other.admin_text(),
                             f"--endpoints=127.0.0.1:{port}")
            self.assertIn("unchecked", run.stderr.readline())
            with Proxy(server, ("127.0.0.1", port)):
                self.assertEqual(run.end()[0], code)
        self.assertEqual(self.ask("snapshot", "inspect", self.file)["cluster_id"], other.ask("GET", "/v1/status")[1]["cluster_id"])

    def test_documented_commands(self):
        for line in lqmanual.commands_under("docs/operate/backup.md", "Save and verify a backup"):
            done = self.shell("umask 022; " + line.replace("loquet", "$LOQUET", 1))
            self.assertEqual(done.returncode, 0, done)
        for name in ("backup.snapshot", "backup.snapshot.gz"):
            self.assertEqual(os.stat(os.path.join(self.folder, name)).st_mode & 0o777, 0o600, name)

    def test_inspect_invalid_files(self):
        flipped = self.good[:120] + bytes([self.good[120] ^ 1]) + self.good[121:]
        for data, said in (
            (b"", "is empty"), (b"text\n" * 30, "not a Loquet snapshot"), (self.good[:-1], "truncated"), (self.good + b"\n", "damaged"),
            (flipped, "damaged"), (b"LQSN\x02" + self.good[5:], "later release"),
        ):  # fmt: skip
            self.file.write_bytes(data)
            self.assertSays(self.loquet("snapshot", "inspect", self.file), 65, said)
        self.assertSays(self.loquet("snapshot", "inspect", self.folder), 73, "loquetd --inspect")
        self.assertSays(self.loquet("snapshot", "inspect", self.folder + "/none"), 73, "No such file")

    def test_invalid_destinations(self):
        self.assertSays(self.save(preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (50, 50))), 73, "File too large")
        self.assertAsBefore()
        os.symlink("backup", self.folder + "/link")
        for words, code, said in (
            (("save", "."), 73, "--keep"), (("save", "link"), 73, "a link"), (("save", "no/file"), 73, "No such file"),
            (("save", "--keep", 1, "backup"), 73, "Not a directory"), (("save", "--keep", 0, "."), 64, "at least 1"),
            (("save", "--keep", 1, "-"), 64, "stream"), (("restore", "backup"), 64, "loquetd --restore FILE --to DIR"),
            (("inspect", "--keep", 1, "backup"), 64, "only to save"),
        ):  # fmt: skip
            self.assertSays(self.loquet("snapshot", *words, cwd=self.folder), code, said)

    def shell(self, line, **more):
        environment = {**self.environment, "LOQUET": lqprograms.find("LOQUET"), "LOQUETD": lqprograms.find("LOQUETD")}
        more = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, **more}
        return subprocess.run(["bash", "-o", "pipefail", "-c", line], cwd=self.folder, env=environment, stderr=subprocess.PIPE,
                              timeout=PATIENCE, check=False, **more)

    def test_a_pipe_gets_only_a_verified_snapshot(self):
        bad = (200, self.good + b"more")
        for option in ("", "--json"):
            self.senders(bad, (200, self.good))
            done = self.shell(f"$LOQUET snapshot save - {option}")
            self.assertEqual((done.returncode, done.stdout), (0, self.good))
            self.assertIn(b"saved", done.stderr)
            self.senders(bad, bad)
            done = self.shell(f"$LOQUET snapshot save - {option}")
            self.assertEqual((done.returncode, done.stdout), (65, b""))

    def test_messages_do_not_damage_a_stream_that_shares_standard_error(self):
        self.senders((200, self.good + b"more"), (200, self.good))
        done = self.shell("$LOQUET snapshot save - 2>&1")
        self.assertEqual((done.returncode, done.stdout), (0, self.good))
        self.senders((200, self.good + b"more"), (200, self.good + b"more"))
        done = self.shell("$LOQUET snapshot save - 2>&1")
        self.assertEqual((done.returncode, done.stdout[:8]), (65, b"loquet: "))

    def test_an_incomplete_stream_fails(self):
        reader, writer = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, writer)
        for done in (self.shell("$LOQUET snapshot save -", stdout=writer), self.shell("$LOQUET snapshot save - >/dev/full")):
            self.assertEqual((done.returncode, b"incomplete" in done.stderr), (73, True), done)
        self.assertNotEqual(self.shell("$LOQUET snapshot save - >&-").returncode, 0)
        self.assertEqual(self.shell("head -c -1 backup | $LOQUET snapshot inspect -").returncode, 65)
        self.assertEqual(self.shell("head -c -1 backup | $LOQUETD --restore - --to new --node-id 1 --peer 127.0.0.1:1").returncode, 1)
        self.assertEqual(os.listdir(self.folder), ["backup"])

    def test_a_huge_file_of_another_kind_is_not_read(self):
        self.shell("truncate -s 100G image")  # above the limit, so that reading it whole would give another message
        for command, code in (("$LOQUET snapshot inspect", 65), ("$LOQUETD --to new --node-id 1 --peer 127.0.0.1:1 --restore", 1)):
            for source in ("image", "- </dev/zero", "<(cat /dev/zero)"):
                done = self.shell(f"{{ {command} {source}; }} 2>&1")
                self.assertEqual(done.returncode, code, done)
                self.assertRegex(done.stdout, b"not a Loquet snapshot|invalid snapshot")

    def test_a_terminal_is_refused(self):
        master, terminal = os.openpty()
        self.addCleanup(os.close, master)
        self.addCleanup(os.close, terminal)
        for line, stream, code in (("$LOQUET snapshot save -", "stdout", 64), ("$LOQUET snapshot inspect -", "stdin", 64),
                                   ("$LOQUETD --restore - --to new --node-id 1 --peer 127.0.0.1:1 >&2", "stdin", 1)):
            done = self.shell(line, **{stream: terminal})
            self.assertEqual((done.returncode, b"is a terminal" in done.stderr), (code, True), done)

    def test_from_a_pipe_onto_a_fresh_volume(self):
        restore = "$LOQUETD --node-id 1 --peer 127.0.0.1:1 --restore"
        for line in ("$LOQUET snapshot save - | gzip | zcat | $LOQUET snapshot inspect -", "$LOQUET snapshot inspect <(cat backup)",
                     f"mkdir -p a/lost+found && $LOQUET snapshot save - | {restore} - --to a", f"{restore} <(cat backup) --to b"):
            done = self.shell(line)
            self.assertEqual(done.returncode, 0, done)
        done = self.shell(f"rm a/identity && {restore} backup --to a")  # what an interrupted restore leaves
        self.assertEqual((done.returncode, b"incomplete" in done.stdout), (1, True), done)

    def test_keep(self):
        shelf = pathlib.Path(self.folder, "shelf")

        def keep(n):
            return os.path.basename(self.ask("snapshot", "save", "--keep", n, shelf)["file"])

        names = [keep(2) for _ in range(4)]
        self.assertEqual(sorted(os.listdir(shelf)), names[2:])
        self.assertEqual(shelf.stat().st_mode & 0o777, 0o700)
        others = {"notes", names[0] + ".gz", "loquet-before-upgrade.snapshot", ".loquet-draft-in_use"}
        for name in (*others, "loquet-29990101T000000.000Z.snapshot", ".loquet-draft-killed"):
            (shelf / name).touch()
        os.utime(shelf / ".loquet-draft-killed", (1, 1))
        self.assertEqual({keep(1), *others}, set(os.listdir(shelf)))
        keep(2)
        before = set(os.listdir(shelf))
        self.node.kill()
        self.assertSays(self.loquet("snapshot", "save", "--keep", 1, shelf), 69, "nothing was saved", "refused")
        self.assertEqual(set(os.listdir(shelf)), before)

    def test_a_damaged_snapshot_replaces_nothing(self):
        bad = (200, self.good + b"more")
        self.senders(bad, bad)
        self.assertSays(self.save(), 65, "nothing was saved", "checksum")
        self.assertAsBefore()
        self.senders((200, self.good), (200, self.good)).index += 1
        self.assertSays(self.save(), 65, "is stale")
        self.senders(bad, (200, self.good))
        self.assertSays(self.save(), 0, "checksum", "another node")
        self.assertAsBefore()

    def test_a_file_that_cannot_be_read(self):
        def failing(injection, *words, only=()):
            prefix = ["strace", "-fqq", "-o", os.devnull, *only, "-e", "inject=" + injection]
            return self.loquet("snapshot", *words, prefix=prefix, env={**self.environment, "ASAN_OPTIONS": "detect_leaks=0"})

        # On a full tmpfs, touching a hole in a mapped file raises SIGBUS, as a read error does.
        script = 'mount -t tmpfs -o size=4k none /mnt && head -c 4k "$0" >/mnt/backup && truncate -s 1M /mnt/backup && exec "$@"'
        full_disk = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, self.file]
        self.assertSays(self.loquet("snapshot", "inspect", "/mnt/backup", prefix=full_disk), 65, "damaged")
        self.assertSays(failing("read:error=EIO", "inspect", self.file, only=["-P", self.file]), 73, "cannot read", "Input/output error")
        self.assertSays(failing("lseek:error=EIO", "save", self.file), 73, "nothing was saved", "Input/output error")
        self.assertAsBefore()
        self.assertIsNotNone(self.node.status()["backup_failed_ago_ms"])
        old = self.file.rename(pathlib.Path(self.folder, "loquet-20000101T000000.000Z.snapshot"))
        self.assertEqual(failing("pread64:error=EIO", "save", "--keep", 1, self.folder, only=["-P", old])[0], 0)
        self.assertTrue(old.exists(), "a backup that may be another cluster's was removed")

    def test_busy_nodes_are_retried_with_the_same_request(self):
        senders = self.senders(BUSY, BUSY, (200, self.good), BUSY, BUSY)
        self.assertEqual(self.save()[0], 0)
        self.assertEqual(senders.paths, ["/v1/snapshot?index=%d" % self.facts["index"]] * 3)
        self.assertSays(self.save("--wait", 0), 75, "not yet")

    def test_servers_without_snapshots(self):
        old, single = admins.Cluster(1).start(self), Single()
        self.addCleanup(single.kill)
        single.start()
        self.assertSays(self.save("--admin", single.admin_text()), 78,
                        "in-memory server, which has no snapshots: start it without --in-memory")
        self.assertSays(self.save("--admin", old.admins), 69, "does not support this request")
        self.assertSays(self.save("--admin", "%s:%d," % self.node.admin + old.admins), 78, "a different cluster")
        old.not_ready = {1: "no leader is known"}
        self.assertSays(self.save("--admin", old.admins, "--wait", 0.3), 69, "no leader is known")
        self.assertAsBefore()

    def test_a_signal_leaves_nothing_behind(self):
        over = threading.Event()
        senders = self.senders(lambda: over.wait(PATIENCE) and BUSY)
        self.addCleanup(over.set)
        run = self.start("snapshot", "save", self.file)
        self.until(lambda: senders.paths, "it asks")
        self.assertEqual(len(os.listdir(self.folder)), 2)
        run.send_signal(TERM)
        self.assertEqual(run.end()[0], 143)
        self.assertAsBefore()
