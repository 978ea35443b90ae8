"""Writes fixtures/VERSION.tar.xz with the programs of a release. It runs in namespaces of its own.

usage: python3 -m tests.cluster.upgrade.write_fixture FOLDER
  FOLDER    the release, with its programs in bin/ and its source tree in source/
"""

import contextlib
import ctypes
import json
import os
import re
import shutil
import socket
import sys
import tarfile
import tempfile
import threading
import time
from pathlib import Path

from tests.cluster.upgrade import fixture
from tests.cluster.upgrade.fixture import SETUP_HOME, SETUP_HOSTS, STANDBY
from tests.cluster.upgrade.setupcluster import SetupCluster
from tests.server.integration.test_data_directory import FAKETIME
from tests.support import lqadmin, lqnamespaces, lqpki, lqprograms, lqruns, lqwire
from tests.support.lqcluster import NO_CREATE_DELAY, Cluster
from tests.support.lqprocess import run
from tests.support.lqwait import wait_until

CLONE_NEWUTS = 0x04000000
LEASE_MS = 1 << 20  # 17 minutes
SMALL_FILES = "--segment-bytes=64K"
PATIENT = (SMALL_FILES, "--election-ms=2000", "--origin-timeout-ms=60000")  # A leader without followers has time to write its tail.
SNAPSHOTS = ("--snapshot-entries=20", "--trailing-entries=5")
# Tokens follow the wall clock. After a server with this clock, only the stored data can make them rise.
IN_2100 = ("env", f"LD_PRELOAD={FAKETIME}", "FAKETIME=@2100-01-01 00:00:00", "FAKETIME_DONT_FAKE_MONOTONIC=1")
CHANGING_FIELDS = {"as_of", "waiters", "queue", "node", "held_ms", "left_ms", "renewed_ago_ms", "ago_ms"}


class Release:
    def __init__(self, folder, scratch):
        self.bin, self.source = folder / "bin", folder / "source"
        self.loquetd = str(self.bin / "loquetd")
        self.version = re.search(r"\d+\.\d+\.\d+", run(self.loquetd, "--version"))[0]
        self.options = set(re.findall(r"^  (--[a-z-]+)", run(self.loquetd, "--help"), re.MULTILINE))
        self.server_flags, self.client_flags, self.tls = [], [], None
        if self.since("0.4.0"):  # Only a server with a CA takes revocations. The data also opens without one.
            valid = (-lqpki.DAY, 36500 * lqpki.DAY)
            ca = lqpki.Authority(scratch, valid=valid)
            client = ca.client("ops", valid=valid)
            self.server_flags, self.client_flags, self.tls = ca.node(valid=valid).flags(), client.flags(), client.context()

    def since(self, version):
        return fixture.number(self.version) >= fixture.number(version)

    def prepare(self, node):
        fixture.fix_peer_address(node)
        node.program, node.tls = self.loquetd, self.tls
        node.extra += self.server_flags + ([] if self.since("0.3.0") else ["--bootstrap"])  # which have no init
        node.unknown_options = [] if "--create-delay-ms" in self.options else [NO_CREATE_DELAY]

    def command(self, node, *words):
        run(self.bin / "loquet", *words, *self.client_flags, "--admin", "%s:%d" % node.admin, env={"LOQUET_CONFIG": os.devnull})


def level_of(node, which="active"):
    return node.see("status").get("level", {which: 1})[which]


def lasting(value):
    """Returns a response of the admin API without the fields that a restart or the time changes."""
    if isinstance(value, dict):
        return {name: lasting(each) for name, each in value.items() if name not in CHANGING_FIELDS}
    return [lasting(each) for each in value] if isinstance(value, list) else value


class Work(contextlib.ExitStack):
    """Stores everything that a feature level can. Its waiters stay queued until it is closed."""

    def __init__(self, locks=()):
        super().__init__()
        self.locks = dict(locks)  # {key: what /v1/lock has to say}

    def connect(self, node, name):
        c = self.enter_context(lqwire.Connection(node.address, patience=60, tls=node.tls))
        if level_of(node) >= 2:
            c.probe()
            c.send(lqwire.name_frame(name.encode()))
        return c

    def keep(self, answer):
        assert answer.op in "AGJ", answer
        self.locks[answer.key.decode()] = {"holding": [{"token": str(answer.token), "lease_ms": 255_000}]}

    def at(self, node, prefix):
        level, c, waiter = level_of(node), self.connect(node, "wörker " + prefix), self.connect(node, "waiter")
        steps = (self.exclusive, self.shared, self.values, self.claims, self.lists, self.runs, self.links)
        for step in steps[:level]:
            step(node, c, waiter, f"{prefix}/{step.__name__}".encode())

    def exclusive(self, node, c, waiter, key):
        """Also leaves releases, a renewal, an expiry, a handover and a waiter in the log."""
        for owner in range(4):
            assert c.release(key, c.acquire(key, owner).token).op == "R"
        grant = c.acquire(key, 1)
        assert c.renew(key, grant.token, 255).op == "K"
        self.keep(grant)
        waiter.send(lqwire.acquire_frame(key, 2, wait=255))
        c.acquire(key + b"/expired", 1, lease=1)
        self.keep(c.acquire(key + b"/expired", 2, wait=30, lease=255))

    def shared(self, node, c, waiter, key):
        c.share(key, 9, lease_ms=100, limit=3)
        for owner in range(3):
            self.keep(c.share(key, owner, wait_ms=30_000, lease_ms=LEASE_MS, limit=3))
        self.keep(c.share(key + b"/readers", 1, lease_ms=LEASE_MS // 2, limit=65535))
        assert node.force(key.decode() + "/forced", c.share(key + b"/forced", 1).token)[0] == 200

    def values(self, node, c, waiter, key):
        self.keep(c.acquire_with(key, 1, b"value of " + key, lease_ms=LEASE_MS))

    def claims(self, node, c, waiter, key):
        pool = {"lease_ms": LEASE_MS, "limit": 2, "pool": lqwire.pool_digest(2)}
        for owner in range(2):
            self.keep(c.claim(key, owner, os.urandom(16), **pool))
        waiter.send(lqwire.claim_frame(key, 3, os.urandom(16), wait_ms=LEASE_MS, **pool))
        if node.see("status")["role"] == "leader":
            revoke(node, key.decode().replace("/", "-"))

    def lists(self, node, c, waiter, key):
        assert node.reserve(key.decode(), item="b", pool=list("abcd"), reason="fan")[0] == 200
        self.keep(c.take(key, 1, os.urandom(16), [b"a", b"b", b"c", b"d"], count=2, lease_ms=LEASE_MS, value=b"job"))
        assert node.reserve(key.decode() + "/frozen", reason="no deployments")[0] == 200
        self.locks[key.decode() + "/frozen"] = {}

    def runs(self, node, c, waiter, key):
        host = self.enter_context(lqruns.Host(node.address, "scheduler", tls=node.tls))
        for outcome, status in (("done", 0), ("failed", 3), ("lost", None)):
            host.run(f"{key.decode()}/{outcome}", status)
            self.locks[f"{key.decode()}/{outcome}"] = {}

    def links(self, node, c, waiter, key):
        """Also leaves a link in the log that was refused."""
        for grant in c.chain([key + b"/a", key + b"/b"], 1, os.urandom(16), lease_ms=LEASE_MS):
            self.keep(grant)
        grant, refusal = c.chain([key, key + b"/b"], 2, os.urandom(16), lease_ms=LEASE_MS)
        assert refusal.op == "F", refusal
        self.keep(grant)

    def facts(self, node):
        """Returns what the release says of its state. At level 1 it says nothing of a lock, so the grant has to do."""
        status, level = node.see("status"), level_of(node)
        return {
            "level": level,
            "instance_id": status.get("instance_id") or status["cluster_id"],
            "last_token": int(status["table"]["last_token"]),
            "locks": {key: lasting(node.see("lock", key=key)) for key in self.locks} if level >= 2 else self.locks,
            "revocations": lasting(node.see("revocations")["revocations"]) if level >= 4 else [],
        }


def revoke(node, name):
    wait_until("it is revoked", lambda: node.ask("POST", "/v1/revocations", {"subject": name, "reason": "stolen"})[0] == 200)


def save_facts(folder, facts):
    folder.mkdir(exist_ok=True)
    (folder / "facts.json").write_text(json.dumps(facts))


def append(leader, action):
    """Returns when the entry that `action` causes is on the leader's disk."""
    before = leader.see("status")["log"]["last_index"]
    threading.Thread(target=action, daemon=True).start()
    wait_until("the entry is durable", lambda: leader.see("status")["log"]["durable_index"] > before)


def crash(release, cluster, work, has_standby=False):
    """Kills the nodes with three different logs, and returns the facts. "short" lags far behind, "middle" has every
    acknowledged entry, and "long" also has an uncommitted tail: a grant, and the removal of the standby."""
    long = cluster.wait_for_leader()
    middle, short = cluster.followers()
    if has_standby:
        standby = {"node": STANDBY, "address": "127.0.0.1:7342"}
        wait_until("the standby is added", lambda: long.ask("POST", "/v1/members", standby)[0] == 200)
    work.at(middle, release.version + "/a")
    short.kill()
    work.at(long, release.version + "/b")
    facts = work.facts(long) | {"long": long.id, "middle": middle.id, "short": short.id, "tail": release.version + "/tail"}
    if release.since("0.2.0"):
        release.command(long, "snapshot", "save", Path(cluster.folder, "backup"))
    c = work.connect(long, "late")
    wait_until("both have every entry", lambda: middle.status()["log"]["durable_index"] == long.status()["log"]["last_index"])
    middle.freeze()
    append(long, lambda: c.send(lqwire.acquire_frame(facts["tail"].encode(), 1, lease=255)))
    if has_standby:
        append(long, lambda: long.ask("DELETE", f"/v1/members/{STANDBY}"))
    long.kill()
    middle.kill()
    return facts | {"has_standby": has_standby}


def save_cluster(cluster, folder, facts):
    for node in cluster.nodes.values():
        shutil.copytree(node.data_dir, folder / Path(node.data_dir).name)
    save_facts(folder, facts)


def wait_for_highest_level(cluster):
    wait_until("the level is the highest", lambda: all(level_of(node) == level_of(node, "highest") for node in cluster.running()))


def write_log_and_backup(release, out):
    with Cluster(3, PATIENT, release.prepare) as cluster, Work() as work:
        wait_for_highest_level(cluster)
        facts = crash(release, cluster, work)
        save_cluster(cluster, out / "log", facts)
        if release.since("0.2.0"):
            save_facts(out / "backup", facts)
            shutil.copy(Path(cluster.folder, "backup"), out / "backup")


def write_snapshot(release, out):
    def prepare(node):
        release.prepare(node)
        node.prefix = list(IN_2100)

    with Cluster(3, PATIENT + SNAPSHOTS, prepare) as cluster, Work() as work:
        wait_for_highest_level(cluster)
        work.at(cluster.wait_for_leader(), "early")
        save_cluster(cluster, out / "snapshot", crash(release, cluster, work, has_standby=True))
    assert all(any(folder.glob("snapshot-*")) for folder in out.glob("snapshot/data*")), "a node has no snapshot"


def write_upgraded(release, out):
    """A release with a new feature level continues the latest such cluster, whose log thus has the entries of every level."""
    if release.version not in fixture.FIRST_OF_LEVEL[1:]:
        return
    earlier = fixture.FIRST_OF_LEVEL[fixture.FIRST_OF_LEVEL.index(release.version) - 1]
    cluster = Cluster(3, PATIENT, release.prepare)
    before = fixture.unpack(earlier, "log" if earlier == "0.1.0" else "upgraded", cluster.folder)
    with cluster, Work(before["locks"]) as work:
        leader = cluster.wait_for_leader()
        wait_until("all nodes are linked", lambda: not leader.see("status")["level"]["not_ready"])
        release.command(leader, "cluster", "raise")
        wait_for_highest_level(cluster)
        facts = crash(release, cluster, work)
        for key, lock in before["locks"].items():
            assert [each["token"] for each in facts["locks"][key]["holding"]] == [each["token"] for each in lock["holding"]], key
        save_cluster(cluster, out / "upgraded", facts)


@contextlib.contextmanager
def single_server(release, folder, *options, **more):
    folder.mkdir()
    server = lqadmin.Single("--data-dir", folder / "data1", *options, *release.server_flags, **more)
    server.program, server.tls = release.loquetd, release.tls
    with server:
        yield server


def write_durable(release, out):
    if "--durable" in release.options:
        with single_server(release, out / "durable", "--durable", SMALL_FILES) as server, Work() as work:
            wait_until("it is ready", lambda: server.ask("GET", "/readyz")[0] == 200)
            work.at(server, release.version)
            save_facts(out / "durable", work.facts(server))
            server.kill()


def write_standalone(release, out):
    """From 0.2.0 to 0.12.0, a server that kept its locks in memory stored its tokens and revocations."""
    if not release.since("0.2.0") or release.since("0.12.1"):
        return
    with single_server(release, out / "standalone", prefix=IN_2100) as server, Work() as work:
        facts = {"last_token": work.connect(server, "worker").acquire(b"key", 1).token, "revocations": []}
        if release.since("0.4.0"):
            revoke(server, "thief")
            facts["revocations"] = [each["subject"] for each in server.see("revocations")["revocations"]]
        save_facts(out / "standalone", facts)


def write_samples(release, out):
    samples = {"-".join(path.relative_to(release.source).parts): path for path in release.source.glob("deploy/**/loquetd.conf")}
    save_facts(out / "samples", {"files": sorted(samples)})
    for name, path in samples.items():
        shutil.copy(path, out / "samples" / name)


def write_setup(release, out):
    """The operator's directory, and the nodes on which its bundles are installed, after a cluster has run and access was revoked."""
    if not release.since("0.3.0"):
        return
    facts = {"written_at": int(time.time())}
    access = ["--client", "worker=jobs/*", "--client", "stolen=jobs/*", "--viewer", "monitor", "--lock-quota", "777"]
    changes = ["--revoke", "stolen"]
    if release.since("0.4.0"):
        access += ["--token", "hook=hooks/*", "--client", "leaver=jobs/*"]
        changes += ["--offboard", "leaver"]
    if release.since("0.12.0"):
        access += ["--dns-name", "locks.example"]
    with SetupCluster(release.bin, release.source, fixture.make_setup_home()) as cluster:
        cluster.setup(*SETUP_HOSTS, *access)
        cluster.install()
        cluster.start()
        cluster.loquet("cluster", "init")
        cluster.wait_healthy()
        facts["token"] = cluster.loquet("acquire", "--lease=1h", "--wait=30", "jobs/held").strip()
        for name in ("worker", "stolen"):  # what the clients were given
            shutil.copytree(SETUP_HOME / "loquet-cluster/certificates" / name, SETUP_HOME / "clients" / name)
        cluster.setup(*changes)
        cluster.install()
    shutil.copytree(SETUP_HOME, out / "setup", symlinks=True)
    save_facts(out / "setup", facts)


def pack(out, path):
    def without_owner(member):
        member.uid, member.gid, member.uname, member.gname, member.mtime = 0, 0, "", "", int(member.mtime)
        return member

    with tarfile.open(path, "w:xz", format=tarfile.GNU_FORMAT) as archive:
        for part in sorted(out.iterdir()):
            archive.add(part, part.name, filter=without_owner)


def hide_host_name():
    """The command line tells the server its machine's name, which then goes into the log."""
    if ctypes.CDLL(None).unshare(CLONE_NEWUTS) != 0:
        sys.exit("write_fixture: cannot get a host name of its own")
    socket.sethostname("localhost")


def main():
    if len(sys.argv) != 2 or not os.path.isdir(sys.argv[1]):
        sys.exit(__doc__)
    if FAKETIME is None:
        sys.exit("write_fixture: there is no libfaketime (package libfaketime)")
    if not lqnamespaces.is_inside():
        os.environ["PYTHONPATH"] = str(lqprograms.ROOT)
        lqnamespaces.enter(sys.argv[1:])
        sys.exit("write_fixture: there are no namespaces to be had here")
    run("ip", "link", "set", "lo", "up")
    hide_host_name()
    fixture.separate_faketime()
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryDirectory() as scratch:
        release = Release(Path(sys.argv[1]).resolve(), scratch)
        for write in (write_log_and_backup, write_snapshot, write_upgraded, write_durable, write_standalone, write_samples, write_setup):
            write(release, Path(folder))
        pack(Path(folder), fixture.FOLDER / f"{release.version}.tar.xz")


if __name__ == "__main__":
    main()
