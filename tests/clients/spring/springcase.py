"""Instances of the Spring Boot application, and its two backends. Each backend is behind relays, which stand for the network."""

import contextlib
import itertools
import os
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from tests.support import lqprograms, lqwire
from tests.support.lqcluster import Cluster
from tests.support.lqpostgres import Postgres
from tests.support.lqproxy import Proxy
from tests.support.lqwait import poll

JARS = lqprograms.BUILD / "spring"
TIMEOUT = 120  # seconds to wait for any expected event
SCHEMA = """CREATE TABLE shedlock (name text PRIMARY KEY, lock_until timestamp, locked_at timestamp, locked_by text);
CREATE TABLE int_lock (lock_key char(36), region text, client_id char(36), created_date timestamp, expired_after timestamp,
                       PRIMARY KEY (lock_key, region))"""


class Instance:
    def __init__(self, backend, *options):
        self.log = Path(backend.enter_context(tempfile.TemporaryDirectory(prefix="lqspring-"))) / "log"
        self.tags = itertools.count()
        command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", f"-Djava.io.tmpdir={self.log.parent}",
                   "-jar", lqprograms.require(JARS / f"boot{backend.boot}.jar", "tests/clients/spring/build.sh"), *options]
        with self.log.open("w") as log:
            self.process = backend.enter_context(subprocess.Popen(command, env={"PATH": os.environ["PATH"], **backend.environment},
                                                                  text=True, stdin=subprocess.PIPE, stdout=log, stderr=log))
        backend.callback(self.process.kill)

    def said(self, text):
        return f"> {text}\n" in self.log.read_text()

    def expect(self, text):
        poll(lambda: time.sleep(0.05) or self.said(text) or self.process.poll() is not None, TIMEOUT)
        assert self.said(text), f"no '{text}' in:\n{self.log.read_text()[-4000:]}"

    def says(self, text, within):
        return poll(lambda: self.said(text), within, 0.05)

    def submit(self, job, seconds=0):
        tag = next(self.tags)
        # One write, so that threads cannot mix their lines.
        os.write(self.process.stdin.fileno(), f"{tag} {job} {seconds}\n".encode())
        return tag

    def begin(self, job, seconds):
        tag = self.submit(job, seconds)
        self.expect(f"{tag} began")
        return tag

    def ran(self, tag):
        self.expect(f"{tag} over")
        return self.said(f"{tag} began")

    def runs(self, job, within=0):
        """Returns whether the job runs now, or in one of the attempts of the next seconds."""
        return poll(lambda: self.ran(self.submit(job)), within, 0.2)

    def stop(self):
        self.process.terminate()
        self.process.wait(TIMEOUT)


class Backend(contextlib.ExitStack):
    profiles, environment = (), {}

    def __init__(self, boot):
        super().__init__()
        self.boot = boot

    def relay(self, addresses):
        self.relays = [self.enter_context(Proxy(address)) for address in addresses]
        return [relay.endpoint for relay in self.relays]

    def start(self, *options, profiles=(), web=False):
        instance = Instance(self, *self.options, *options, "--spring.profiles.active=" + ",".join(("default", *self.profiles, *profiles)),
                            "--spring.main.web-application-type=" + ("servlet" if web else "none"))
        instance.expect("application began")
        return instance

    @contextlib.contextmanager
    def outage(self, seconds):
        """Breaks all connections, and refuses new ones until the block and then `seconds` have passed."""
        targets = [relay.target for relay in self.relays]
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            for relay in self.relays:
                relay.target = closed.getsockname()
                relay.cut()
            time.sleep(0.6)  # HikariCP does not check a connection that was used in the last 0.5 s.
            yield
            time.sleep(seconds)
            for relay, target in zip(self.relays, targets):
                relay.target = target


class Loquet(Backend):
    def open(self):
        self.cluster = self.enter_context(Cluster())
        self.options = ["--loquet.endpoints=" + ",".join(self.relay(node.client for node in self.cluster.running()))]

    def crash(self):
        for node in self.cluster.running():
            node.kill()

    def restart(self):
        self.cluster.start()

    def roll(self):
        """Crashes and restarts each server in turn."""
        for node in self.cluster.running():
            node.kill()
            time.sleep(2)
            node.start()
            self.cluster.wait_ready()

    def locked_for(self, job):
        """Returns the seconds from the grant of a job's lock to its end."""
        with lqwire.Connection(self.cluster.wait_for_leader().client) as observer:
            holder = observer.look(b"shedlock/" + job.encode())
        return (holder.held + holder.left) / 1000


class Jdbc(Backend):
    profiles = ("jdbc",)

    def open(self):
        self.database = self.enter_context(Postgres()).create()
        self.database.query(SCHEMA)
        self.options = [f"--spring.datasource.url=jdbc:postgresql://{self.relay([('127.0.0.1', self.database.port)])[0]}/postgres"]

    def locked_for(self, job):
        return float(self.database.query(f"SELECT extract(epoch FROM lock_until - locked_at) FROM shedlock WHERE name = '{job}'"))

    def roll(self):
        self.crash()
        time.sleep(2)
        self.restart()

    def crash(self):
        self.database.crash()

    def restart(self):
        self.database.start()
