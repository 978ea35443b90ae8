"""Starts and stops the systems that the benchmarks compare, on loopback: Loquet, etcd, ZooKeeper, NATS and the durable floor with
three nodes each, and the single servers Loquet, etcd and Redis.

Each is a context manager with `pids` and with the client `addresses`, the leader's first. It writes only below `folder/<name>`.
"""

import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import struct
import subprocess
import threading
import time
import urllib.request

from tests.bench import lqbench, slow_link
from tests.support import lqcluster, lqprograms, lqruns
from tests.support.lqports import free_port
from tests.support.lqwait import poll

READY_SECONDS = 30
STOP_SECONDS = 10
NODES = 3
HTTP = ("--http", "127.0.0.1:0")
ZOOKEEPER_JAR = "/usr/share/java/zookeeper.jar"


class ClusterTrouble(Exception):
    """A cluster does not start; the message says why."""


def environment():
    """Our environment, without variables that would set options of the servers."""
    return {k: v for k, v in os.environ.items() if not k.startswith("ETCD_")}


def fetch(url, body=None):
    """The body of the answer as bytes, or None if there is no good answer."""
    request = urllib.request.Request(url, data=body, headers={"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(request, timeout=2) as answer:
            return answer.read()
    except OSError:
        return None


def converse(address, request):
    """Sends `request` and returns what the server sends until it closes the connection, or b"" on an error."""
    host, port = address.split(":")
    try:
        with socket.create_connection((host, int(port)), timeout=2) as connection, connection.makefile("rb") as stream:
            connection.sendall(request)
            return stream.read()
    except OSError:
        return b""


class Cluster:
    """The base class: processes with a log each, and a wait until they are ready."""

    name = None  # also the --protocol of lq_bench
    stop_signal = signal.SIGKILL  # the data is thrown away, and a leader that stops in order waits for a successor

    def __init__(self, folder):
        self.folder = os.path.join(folder, self.name)
        self.processes = []
        self.clients = []  # the client addresses, in the order of `processes`
        self.addresses = []
        self.leader = 0  # index into `processes`

    @property
    def pids(self):
        return [process.pid for process in self.processes[:NODES]]

    def __enter__(self):
        os.makedirs(self.folder)
        try:
            self.start(self.folder)
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *unused):
        self.stop()

    def start(self, folder):
        raise NotImplementedError

    def spawn(self, log, command):
        """Starts a process whose output goes to the file `log`."""
        with open(log, "ab") as f:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=f, stderr=f, env=environment())
        self.processes.append(process)
        process.log = log

    def kill(self, index):
        self.processes[index].kill()
        self.processes[index].wait()

    def restart(self, index):
        """Starts a killed node again, with its data."""
        old = self.processes[index]
        self.spawn(old.log, old.args)
        self.processes[index] = self.processes.pop()

    def wait_ready(self):
        """Waits until every node serves, and updates `leader` and `addresses`."""

    def wait_for(self, what, is_true):
        """Waits until is_true() holds and returns what it returned."""

        def look():
            if not (found := is_true()):
                for index, process in enumerate(self.processes):
                    if process.poll() is not None:
                        self.give_up("a node of %s ended" % self.name, index)
            return found

        return poll(look, READY_SECONDS, 0.02) or self.give_up("%s is not ready after %d s: no %s" % (self.name, READY_SECONDS, what), 0)

    def give_up(self, why, index):
        raise ClusterTrouble("%s\n%s" % (why, self.log_of(index)[-3000:]))

    def log_of(self, index):
        return pathlib.Path(self.processes[index].log).read_text(encoding="utf-8", errors="replace")

    def set_leader(self, leader):
        self.leader = leader
        self.addresses = [self.clients[leader]] + [a for i, a in enumerate(self.clients) if i != leader]

    def wait_for_line(self, pattern):
        """Waits until the log of the first process matches `pattern`, and returns the match."""
        return self.wait_for("address", lambda: re.search(pattern, self.log_of(0)))

    def stop(self):
        for process in self.processes:
            if process.poll() is None:
                process.send_signal(self.stop_signal)
        for process in self.processes:
            try:
                process.wait(STOP_SECONDS)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        self.processes = []


class Etcd(Cluster):
    """etcd with its default settings."""

    name = "etcd"
    peer_hosts = ("127.0.0.1", "127.0.0.1")  # where a node listens for its peers, and where they dial it

    def __init__(self, folder, program="etcd", size=NODES):
        super().__init__(folder)
        self.program, self.size = program, size

    def start(self, folder):
        clients = self.clients = ["127.0.0.1:%d" % free_port() for _ in range(self.size)]
        ports = [free_port() for _ in range(self.size)]
        listeners, peers = (["http://%s:%d" % (host, port) for port in ports] for host in self.peer_hosts)
        for i in range(self.size):
            self.spawn(os.path.join(folder, "n%d.log" % i), [
                self.program, "--name", "n%d" % i, "--data-dir", os.path.join(folder, "n%d" % i),
                "--listen-client-urls", "http://" + clients[i], "--advertise-client-urls", "http://" + clients[i],
                "--listen-peer-urls", listeners[i], "--initial-advertise-peer-urls", peers[i],
                "--initial-cluster", ",".join("n%d=%s" % (j, peer) for j, peer in enumerate(peers)),
                "--initial-cluster-state", "new",
            ])  # fmt: skip
        self.wait_ready()

    def wait_ready(self):
        self.wait_for("health", lambda: all(self.is_healthy(client) for client in self.clients))
        self.set_leader(self.wait_for("leader", lambda: self.leaders(self.clients))[0])

    @staticmethod
    def is_healthy(client):
        body = fetch("http://%s/health" % client)
        return body is not None and json.loads(body).get("health") == "true"

    @staticmethod
    def leaders(clients):
        """The nodes that say they lead, as numbers from 0."""
        bodies = [fetch("http://%s/v3/maintenance/status" % client, b"{}") for client in clients]
        states = [json.loads(body) if body is not None else None for body in bodies]
        return [i for i, s in enumerate(states) if s is not None and s.get("leader") == s["header"]["member_id"]]


class EtcdGateway(Etcd):
    """etcd, for clients of its JSON gateway, which shares the gRPC port."""

    name = "etcd-http"


class DistantEtcd(Etcd):
    """Only for use within slow_link.call()."""

    peer_hosts = (slow_link.NEAR, slow_link.FAR)


class ZooKeeper(Cluster):
    """ZooKeeper with the timing of its sample configuration. It syncs every write, which is its default. Only the limits on
    connections and session timeouts are raised."""

    name = "zookeeper"
    SETTINGS = {
        "tickTime": 2000, "initLimit": 10, "syncLimit": 5, "forceSync": "yes", "admin.enableServer": "false",
        "maxClientCnxns": 0, "clientPortListenBacklog": 4096, "maxSessionTimeout": 600_000, "clientPortAddress": "127.0.0.1",
    }  # fmt: skip

    def start(self, folder):
        if not os.path.exists(ZOOKEEPER_JAR):
            raise ClusterTrouble("ZooKeeper is not installed: run deploy/install-deps.sh zookeeper")
        ports = [free_port() for _ in range(3 * NODES)]
        self.clients = ["127.0.0.1:%d" % port for port in ports[:NODES]]
        members = {"server.%d" % (i + 1): "127.0.0.1:%d:%d" % (ports[NODES + i], ports[2 * NODES + i]) for i in range(NODES)}
        for i in range(NODES):
            data = pathlib.Path(folder, "n%d" % i)
            data.mkdir(parents=True)
            settings = {**self.SETTINGS, **members, "dataDir": data, "clientPort": ports[i]}
            (data / "myid").write_text("%d\n" % (i + 1))
            (data / "zoo.cfg").write_text("".join("%s=%s\n" % setting for setting in settings.items()))
            self.spawn("%s.log" % data, [
                "java", "-cp", ZOOKEEPER_JAR + ":/usr/share/java/slf4j-simple.jar", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
                "-Dzookeeper.jmx.log4j.disable=true", "org.apache.zookeeper.server.quorum.QuorumPeerMain", str(data / "zoo.cfg"),
            ])  # fmt: skip
        self.wait_ready()
        for client in self.clients:
            threading.Thread(target=self.keep_awake, args=(client,), daemon=True).start()

    def keep_awake(self, client):
        """Pings a node every second until the cluster stops. ZooKeeper 3.8.0 can overlook a commit until the next request arrives
        (ZOOKEEPER-4537). The pings of its own clients end such a stall, but lq_bench sends none."""
        host, port = client.split(":")
        while self.processes:  # an election closes every connection
            with contextlib.suppress(OSError), socket.create_connection((host, int(port))) as connection:
                connection.sendall(struct.pack(">iiqiqi17x", 45, 0, 0, 30_000, 0, 16))  # a new session; see zookeeper_wire.c
                while connection.recv(4096):
                    time.sleep(1)
                    connection.sendall(struct.pack(">iii", 8, -2, 11))
            time.sleep(1)

    def wait_ready(self):
        def modes():
            found = [self.describe(client).get("Mode") for client in self.clients]
            return found if found.count("leader") == 1 and found.count("follower") == NODES - 1 else None

        self.set_leader(self.wait_for("leader with two followers", modes).index("leader"))

    @staticmethod
    def describe(client):
        """Returns the fields of the node's response to `srvr`, or an empty dict if it does not serve."""
        return dict(re.findall(r"(?m)^([\w ]+): (.*)$", converse(client, b"srvr").decode()))


class Nats(Cluster):
    """NATS with JetStream, which syncs every write, and a key-value bucket on all three nodes. The leader is the bucket's."""

    name = "nats"

    # The stream that the official clients create for a bucket whose TTL is the lease of lq_bench.
    BUCKET = {
        "name": "KV_locks", "subjects": ["$KV.locks.>"], "storage": "file", "num_replicas": NODES, "max_msgs_per_subject": 1,
        "max_age": 60 * 10**9, "discard": "new", "allow_rollup_hdrs": True, "deny_delete": True, "allow_direct": True,
    }  # fmt: skip

    def __init__(self, folder, program):
        super().__init__(folder)
        self.program = program

    def start(self, folder):
        self.clients, peers = (["127.0.0.1:%d" % free_port() for _ in range(NODES)] for _ in range(2))
        for i in range(NODES):
            data = os.path.join(folder, "n%d" % i)
            pathlib.Path(data + ".conf").write_text(json.dumps({
                "server_name": "n%d" % i, "listen": self.clients[i], "jetstream": {"store_dir": data, "sync_interval": "always"},
                "cluster": {"name": "bench", "listen": peers[i], "routes": ["nats://" + peer for peer in peers]},
            }))  # fmt: skip
            self.spawn(data + ".log", [self.program, "--config", data + ".conf"])
        self.wait_for("bucket", lambda: self.call("CREATE", json.dumps(self.BUCKET)))
        self.wait_ready()

    def wait_ready(self):
        """Also empties the bucket, as the driver requires."""

        def leader():
            state = self.call("INFO").get("cluster", {})
            return sum(replica["current"] for replica in state.get("replicas", ())) == NODES - 1 and state.get("leader")

        self.wait_for("empty bucket", lambda: self.call("PURGE"))
        self.set_leader(int(self.wait_for("leader with two followers", leader).removeprefix("n")))

    def call(self, verb, body=""):
        """Returns the response to a request about the bucket's stream, or an empty dict on an error."""
        request = 'CONNECT {"verbose":false}\r\nSUB api 1\r\nPUB $JS.API.STREAM.%s.KV_locks api %d\r\n%s\r\n' % (verb, len(body), body)
        host, port = self.clients[0].split(":")
        try:
            with socket.create_connection((host, int(port)), timeout=2) as connection, connection.makefile("rb") as stream:
                connection.sendall(request.encode())
                response = next((json.loads(line) for line in stream if line.startswith(b"{")), {})
        except OSError:
            return {}
        return {} if "error" in response else response


class Floor(Cluster):
    """The durable floor: one process starts the three nodes and says which they are."""

    name = "floor"
    stop_signal = signal.SIGTERM  # it has to end its nodes

    def start(self, folder):
        self.spawn(os.path.join(folder, "log"), [lqbench.find_bench(), "--floor", folder])
        found = self.wait_for_line(r"msg=listening address=(\S+) pids=(\S+)\n")
        self.addresses = found.group(1).split(",")
        self.nodes = [int(pid) for pid in found.group(2).split(",")]

    @property
    def pids(self):
        return self.nodes


class Loquet(Cluster):
    """The harness's cluster of loquetd, behind the interface of its rivals. `program` defaults to LOQUETD."""

    name = "loquet"

    def __init__(self, folder, *options, program=None):
        super().__init__(folder)
        self.options, self.nodes = options, []
        self.program = program or lqprograms.find("LOQUETD")

    def start(self, folder):
        self.cluster = lqcluster.Cluster(NODES, self.options, self.prepare, folder)
        self.launch(*self.cluster.nodes.values())
        self.cluster.init()
        self.wait_ready()

    def prepare(self, node):
        node.program = self.program

    def launch(self, *nodes):
        for node in nodes:
            node.spawn()
            self.nodes.append(node)
            self.processes.append(node.process)
        self.clients, self.admins = (["%s:%d" % getattr(node, port) for node in self.nodes[:NODES]] for port in ("client", "admin"))

    def restart(self, index):
        self.nodes[index].kill()
        self.nodes[index].spawn()
        self.processes[index] = self.nodes[index].process

    def stop(self):
        for node in self.nodes:
            node.kill()

    def log_of(self, index):
        return "".join(line + "\n" for line in self.nodes[index].lines[:])

    def wait_ready(self):
        self.wait_for("readiness", lambda: all(node.is_ready() for node in self.nodes[:NODES]))
        self.set_leader(self.wait_for("leader", lambda: self.leaders(self.admins))[0])
        self.leader_admin, self.leader_dir = self.admins[self.leader], self.nodes[self.leader].data_dir

    def status(self):
        """That of the leader."""
        return self.nodes[self.leader].see("status")

    def metrics(self, index):
        return self.nodes[index].samples()

    def logged(self, index, pattern):
        """Returns all matches of `pattern` in the log of one node."""
        return re.findall(pattern, self.log_of(index))

    def http_address(self, index):
        """Requires the options in HTTP."""
        return self.wait_for("HTTP address", lambda: self.logged(index, r'msg="serving the HTTP lock API" address=(\S+)\s'))[-1]

    def longest_iteration_ms(self):
        """Returns the CPU time of the longest event loop iteration of any node since its start. Requires --turn-stats."""

        def of_node(index):
            pattern = r"msg=turns longest_us=(\d+) "
            seen = len(self.logged(index, pattern))
            self.processes[index].send_signal(signal.SIGUSR1)
            return int(self.wait_for("loop statistics", lambda: self.logged(index, pattern)[seen:])[-1]) / 1e3

        return max(map(of_node, range(len(self.processes))))

    def wait_for_metric(self, index, name, value):
        self.wait_for("%s of %d" % (name, value), lambda: self.metrics(index)[name] == value)

    @property
    def entry(self):
        """The index of the node with the longest path for a request: a follower, if there is one."""
        return (self.leader + 1) % len(self.processes)

    def uses_io_uring(self):
        logs = "".join(map(self.log_of, range(NODES)))
        return "written through io_uring" in logs and "written by a thread" not in logs

    @staticmethod
    def leaders(admins):
        """The nodes that say they lead, as numbers from 0."""
        bodies = [fetch("http://%s/v1/status" % admin) for admin in admins]
        return [i for i, body in enumerate(bodies) if body is not None and json.loads(body)["role"] == "leader"]


class LoquetWithRuns(Loquet):
    """Has as many full records of runs as it can keep."""

    def start(self, folder):
        super().start(folder)
        lqruns.fill(self.nodes[self.leader].client)


class DistantLoquet(Loquet):
    """Only for use within slow_link.call()."""

    def prepare(self, node):
        super().prepare(node)
        with open(node.data_dir + ".conf", "w", encoding="utf-8") as config:
            config.write('ca = "";')  # Unlike --insecure, this also works with an earlier release.
        node.extra += ["--config=" + config.name, "--peer-listen=%s:%d" % (slow_link.NEAR, node.peer[1])]
        node.peer = (slow_link.FAR, node.peer[1])


class LoquetHttp(Loquet):
    """A cluster whose `addresses` are those of the HTTP API."""

    name = "http"

    def __init__(self, folder):
        super().__init__(folder, *HTTP)

    def set_leader(self, leader):
        self.clients = [self.http_address(index) for index in range(NODES)]
        super().set_leader(leader)


class Standalone(Loquet):
    """One loquetd, which runs in memory unless it has a data directory."""

    host = "127.0.0.1"

    def start(self, folder):
        node = lqcluster.Node(1, None)
        node.client = (self.host, node.client[1])
        node.program, node.options = self.program, ["--listen=%s:%d" % node.client, "--admin=%s:%d" % node.admin, *self.options]
        if not any(option.startswith("--data-dir") for option in self.options):
            node.options.append("--in-memory")
        self.launch(node)
        self.wait_ready()

    def wait_ready(self):
        self.wait_for("readiness", self.nodes[0].is_ready)
        self.addresses, self.leader_admin = self.clients, self.admins[0]


class RemoteLoquet(Standalone):
    """One durable server whose clients are at the other end of the link. Only for use within slow_link.call()."""

    host = slow_link.NEAR

    def __init__(self, folder):
        super().__init__(folder, "--data-dir=%s/loquet/data" % folder, "--insecure")

    def wait_ready(self):
        super().wait_ready()
        self.addresses = [self.clients[0].replace(slow_link.NEAR, slow_link.FAR)]


class Redis(Cluster):
    """One Redis server without persistence."""

    name = "redis"
    hosts = ("127.0.0.1", "127.0.0.1")  # where it listens, and where its clients dial it
    options = ["--appendonly", "no"]

    def start(self, folder):
        port = free_port()
        self.addresses = ["%s:%d" % (self.hosts[1], port)]
        self.spawn(os.path.join(folder, "log"),
                   ["redis-server", "--port", str(port), "--bind", self.hosts[0], "--save", "", *self.options, "--dir", folder])
        self.wait_for_line("Ready to accept connections")


class DurableRedis(Redis):
    """One Redis server that syncs every write before it responds."""

    options = ["--appendonly", "yes", "--appendfsync", "always"]


class RemoteRedis(DurableRedis):
    """Its clients are at the other end of the link. Only for use within slow_link.call()."""

    hosts = (slow_link.NEAR, slow_link.FAR)
    options = [*DurableRedis.options, "--protected-mode", "no"]
