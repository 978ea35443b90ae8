"""What a node says of damage that it can do without, and how a durable server recovers from any other."""

import glob
import json
import os
import re
import shutil

from tests.cluster.scenarios.test_durable import LEASE_S, SEGMENT, DurableCase
from tests.support import lqwire
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until

SECTOR, PAGE = 512, 4096


class Damage(ClusterCase):
    n_nodes = 1
    options = ("--snapshot-entries=100", "--trailing-entries=100")

    def snapshots(self):
        return sorted(glob.glob(os.path.join(self.cluster[1].data_dir, "snapshot-*[0-9]")))

    def test_the_newest_snapshot(self):
        """An older one and the log do; the log of the node tells which file to look at."""
        node, key = self.cluster[1], self.key()
        token = self.grant(self.to(node), key, lease=120)
        c = self.to(node)

        def has_two():
            self.settle(c)
            return len(self.snapshots()) == 2

        wait_until("two snapshots", has_two)
        node.kill()
        newest = self.snapshots()[-1]
        with open(newest, "r+b") as f:
            f.seek(os.path.getsize(newest) // 2)
            byte = f.read(1)[0]
            f.seek(-1, os.SEEK_CUR)
            f.write(bytes([byte ^ 1]))
        node.start().wait_ready()
        line = node.wait_for_log(lambda pairs: "is damaged" in pairs.get("msg", ""), 5)
        self.assertIsNotNone(line, node.story())
        self.assertIn(os.path.basename(newest), line["what"])
        self.assertReleased(self.to(node), key, token)


def contents(folder):
    return {path.name: path.read_bytes() for path in sorted(folder.iterdir()) if path.name != "lock" and path.suffix != ".tmp"}


def batch_sectors(data):
    return [at for at in range(SECTOR, len(data) - SECTOR, SECTOR) if any(data[at:at + SECTOR])]


class Salvage(DurableCase):
    """Damages each kind of file and sector in turn, and follows the advice of the server that refuses to start."""

    options = ("--segment-bytes=8K", "--snapshot-entries=40", "--trailing-entries=60")

    def fill(self, n_grants):
        self.tokens = {}
        for _ in range(2):
            c = self.to(self.restart())
            for _ in range(n_grants // 2):
                key = b"key-%04d" % len(self.tokens)
                self.tokens[key] = self.grant(c, key, lease=LEASE_S)

    def record(self):
        self.node.stop()
        self.files = contents(self.data)
        self.last_index = json.loads(self.run_offline("--inspect", self.data, "--json")[1])["last_index"]
        self.segments = [name for name in self.files if name.startswith("segment")]
        self.locks_in = {path.name: self.run_cli("snapshot", "inspect", path)["locks"] for path in self.data.glob("snapshot-*[0-9]")}

    def overwrite(self, name, at, size):
        data = self.files[name]
        old = data[at:at + size]
        bit = self.random.randrange(8 * (len(old.rstrip(b"\0")) or size))
        flipped = (int.from_bytes(old, "little") ^ 1 << bit).to_bytes(size, "little")
        for how, new in (("zeros", bytes(size)), ("junk", self.random.randbytes(size)), (f"bit {bit}", flipped)):
            if new != old:
                yield f"{name} at {at}: {how}", self.files | {name: data[:at] + new + data[at + size:]}

    def damages(self):
        for name in dict.fromkeys(["identity", *sorted(self.locks_in), self.segments[0], *self.segments[-2:]]):
            data = self.files[name]
            yield f"{name}: missing", {other: kept for other, kept in self.files.items() if other != name}
            yield f"{name}: truncated", self.files | {name: data[:self.random.randrange(len(data))]}
            yield from self.overwrite(name, 0, len(data))
            if name in self.segments:
                used = batch_sectors(data) or [SECTOR]
                batches = [used[0], self.random.choice(used), used[-1], data.rfind(b"key-") // SECTOR * SECTOR % len(data)]
                for at in sorted({0, *batches, len(data) - 2 * SECTOR, len(data) - SECTOR}):
                    yield from self.overwrite(name, at, SECTOR)
                for at in range(0, len(data), PAGE):
                    yield from self.overwrite(name, at, PAGE)

    def expected(self, files):
        """Returns the fewest and the most locks that may be recovered, or None if no snapshot is intact."""
        intact = [n for name, n in self.locks_in.items() if files.get(name) == self.files[name]]
        if not intact:
            return None
        covered = fewest = most = max(intact)
        is_broken = False
        for name in self.segments:
            for at in batch_sectors(self.files[name]):
                sector = self.files[name][at:at + SECTOR]
                is_broken |= sector != files.get(name, b"")[at:at + SECTOR]
                for number in map(int, re.findall(rb"key-(\d{4})", sector)):
                    is_broken &= number >= covered
                    fewest += number == fewest and not is_broken
        while any(b"key-%04d" % most in files.get(name, b"") for name in self.segments):
            most += 1
        return fewest, most

    def advice(self):
        """Returns the arguments that the server advises for loquetd, or None if it starts."""
        self.node.spawn()
        line = self.node.wait_for_log(lambda pairs: pairs.get("level") == "error" or pairs.get("msg") == "has read its data directory", 60)
        self.node.kill()
        if line["level"] != "error":
            return None
        if first := re.search("make the first line '(.*)'", line["msg"]):
            identity = self.data / "identity"
            identity.write_text(re.sub(".*", first[1], identity.read_text(), count=1))
            return self.advice()
        return re.search("`loquetd (.*?)`", line["msg"])[1].split()

    def check_verdict(self, files, said):
        """A loss may go unreported only if the journal looks as it did at an earlier time."""
        kept = int(re.search(r"up to log index (\d+)", said)[1])
        old, new = (each.get(self.segments[-1], b"") for each in (self.files, files))
        is_traceless = len(new) == len(old) and any(new) and old.startswith(new.rstrip(b"\0")) and new != old
        if kept < self.last_index and not is_traceless:
            self.assertRegex(said, f"Lost: (log entries {kept + 1} to|.* after index {kept} is damaged or missing)")
            self.assertEqual("no change survived" in said, kept == 2, said)
        elif kept == self.last_index and new == old:
            self.assertIn("looks intact", said)

    def check(self, files):
        """Returns the number of salvaged locks, or None if nothing was salvaged."""
        shutil.rmtree(self.data)
        self.data.mkdir()
        for name, data in files.items():
            (self.data / name).write_bytes(data)
        expected, words, new = self.expected(files), self.advice(), self.data.with_name("new")
        if words:
            status, said = self.run_offline(*({"DIR": self.data, "NEW": new}.get(word, word) for word in words), *self.options)
            self.assertEqual(contents(self.data), files)
            self.assertEqual((status, new.exists()), (0, True) if expected else (1, False), said)
            self.assertRegex(said, "Kept: .*\n(Lost|May be lost): " if expected else "Only a backup")
            if not expected:
                return None
            self.check_verdict(files, said)
            shutil.rmtree(self.data)
            new.rename(self.data)
        n_locks = json.loads(self.run_offline("--inspect", self.data, "--json")[1])["held_keys"]
        self.assertIn(n_locks, range(expected[0], expected[1] + 1))
        return n_locks if words else None

    def check_all(self):
        self.record()
        salvaged = {}
        for what, files in self.damages():
            try:
                salvaged[self.check(files)] = files
            except Exception as error:
                raise AssertionError(what) from error
        n_locks = self.check(salvaged[min(filter(None, salvaged))])
        self.assertGreater(self.wait_for_quarantine(self.node.start())["left_ms"], 3_000_000)
        c = self.to(self.end_quarantine(self.node))
        for number, (key, token) in enumerate(self.tokens.items()):
            self.assertEqual(c.renew(key, token), (lqwire.renewed if number < n_locks else lqwire.not_held)(key, token))
        self.assertGreater(self.grant(c, b"next"), max(self.tokens.values()))

    def test_a_new_server(self):
        self.fill(4)
        self.check_all()

    def test_the_first_page_of_the_only_segment(self):
        self.node.options = [option.replace("=8K", "=64K") for option in self.node.options]
        self.fill(50)
        self.record()
        self.assertEqual(self.segments, [SEGMENT])
        self.assertEqual(self.check(self.files | {SEGMENT: bytes(PAGE) + self.files[SEGMENT][PAGE:]}), 50)

    def test_a_server_that_has_deleted_segments(self):
        self.fill(138)
        wait_until("the first segment is deleted", lambda: not (self.data / SEGMENT).exists())
        self.check_all()
