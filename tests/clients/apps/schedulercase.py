"""Builds and runs the manual's examples of `scheduled`. The work that they call is in scheduled/.

An example gets other times, a key of its own, and perhaps the option for take-over from the manual. Nothing else is changed.
"""

import os
import re
import shutil
import subprocess
import threading
import time
from dataclasses import dataclass

from tests.clients.apps.appcase import HERE, INSTALLED, PYTHON, ROOT, AppCase
from tests.support import lqmanual, lqprograms
from tests.support.lqprocess import run

PAGE = "docs/programs/libraries.md"
TAKE_OVER = {language: lqmanual.spans_in(option)[0] for language, option, _ in lqmanual.rows(PAGE, "Take over a failed run")}
# How the four schedulers, or the examples, log a call's error.
ERROR = re.compile(r"raised an exception|\[NODE-CRON\].*ERROR|the nightly job failed|Unexpected error occurred in scheduled task")
PREVIOUS_RUN_LOST = re.compile(r"(reported|recorded) no result")


@dataclass(frozen=True)
class Job:
    """Its times are in seconds. The period divides a minute, and the job is due `offset` after each multiple of it."""

    key: str
    period: int
    offset: int = 0
    lease: int = 6
    takes_over: bool = False

    @property
    def seconds(self):
        return ",".join(map(str, range(self.offset, 60, self.period)))

    def tick_at(self, moment):
        """Returns the number of the period. A timer may fire slightly early."""
        return int((moment + 0.5 - self.offset) // self.period)

    def due_at(self, tick):
        return tick * self.period + self.offset

    def options(self, language, *others):
        return ", ".join([*others, TAKE_OVER[language]] if self.takes_over else others)


def changed(text, changes):
    for old, new in changes.items():
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    return text


# Each of these builds an example in the folder, and returns its command.


def apscheduler(folder, job):
    (folder / f"{job.key}.main.py").write_text(changed(lqmanual.block("docs/programs/python.md", "APScheduler").text, {
        '"nightly"': f'"{job.key}"', "hour=2": f'second="{job.seconds}"', "=3600": f"={job.period // 4 or 1}",
        "timedelta(days=1)": job.options("Python", f"timedelta(seconds={job.period})", f"lease={job.lease}")}))
    return [PYTHON, f"{job.key}.main.py"]


def node_cron(folder, job):
    (folder / f"{job.key}.mjs").write_text(changed(lqmanual.block("docs/programs/node.md", "Schedule a job with node-cron").text, {
        "'nightly'": f"'{job.key}'", "0 2 * * *": f"{job.seconds} * * * * *",
        "86_400_000": job.options("Node.js", f"{job.period}_000", f"lease: {job.lease}_000")}))
    return ["node", f"{job.key}.mjs"]


def gocron(folder, job):
    example = lqmanual.block("docs/programs/go.md", "Schedule a job with gocron").text
    module = shutil.copytree(HERE / "go", folder / f"{job.key}.build")
    (module / "main.go").write_text((folder / "main.go.in").read_text() + changed(example, {
        '"nightly"': f'"{job.key}"', '"0 2 * * *", false': f'"{job.seconds} * * * * *", true', "24*time.Hour": f"{job.period}*time.Second",
        "sendReport": job.options("Go", "sendReport", f"loquet.Lease({job.lease}*time.Second)")}))
    run("go", "mod", "edit", "-require=loquet@v0.0.0", f"-replace=loquet={ROOT}/client/go", cwd=module)
    run("env", "GOPROXY=off", f"GOMODCACHE={INSTALLED}/go/modules", "go", "build", "-buildvcs=false", "-o", "replica",
        cwd=module, timeout=None)
    return [module / "replica"]


def spring(folder, job):
    version = re.search("<revision>(.*)</revision>", (ROOT / "client/java/pom.xml").read_text())[1]
    jars = [lqprograms.require(lqprograms.BUILD / f"maven/loquet/{name}/{version}/{name}-{version}.jar", "client/java/check.sh build")
            for name in ("loquet-client", "loquet-shedlock", "loquet-spring", "loquet-spring-boot-starter")]
    classes = folder / f"{job.key}.build"
    path = os.pathsep.join(map(str, [classes, *jars, INSTALLED / "spring/jars/*"]))
    options = f"{TAKE_OVER['Java'] if job.takes_over else 'ScheduleOptions.defaults()'}.withLease(Duration.ofSeconds({job.lease}))"
    example = lqmanual.block("docs/programs/java.md", "Schedule a job", "@").text
    classes.mkdir()
    (classes / "application.yml").write_text(lqmanual.block("docs/programs/java.md", "Schedule a job", "spring.").text)
    (classes / "Replica.java").write_text((folder / "Replica.java.in").read_text() + changed(example, {
        '"nightly"': f'"{job.key}"', "0 0 2 * * *": f"{job.seconds} * * * * *", "ofDays(1)": f"ofSeconds({job.period}), {options}"}))
    small = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]
    run("javac", *(f"-J{each}" for each in small), "-proc:none", "-cp", path, "-d", classes, classes / "Replica.java", timeout=None)
    return ["java", *small, "-Xmx128m", "-cp", path, "example.Replica"]


class Service:
    """The replicas that run one job, and what they have logged."""

    def __init__(self, case, build, job):
        self.case, self.job, self.command = case, job, [str(word) for word in build(case.folder, job)]
        self.replicas, self.lines = [], []

    def add_replica(self):
        process = subprocess.Popen(self.command, cwd=self.case.folder, env={**self.case.environment, "JOB": self.job.key}, text=True,
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        reader = threading.Thread(target=self.read, args=[process])
        reader.start()
        for step in (process.wait, reader.join, process.kill):
            self.case.addCleanup(step)
        self.replicas.append(process)
        return process

    def read(self, process):
        with process.stdout:
            for line in process.stdout:
                self.lines.append((time.time(), process.pid, line))

    def remove_replica(self, process, number):
        self.replicas.remove(process)
        process.send_signal(number)

    def is_ready(self):
        self.case.assertTrue(all(each.poll() is None for each in self.replicas), f"a replica has exited\n{self.story()}")
        return {each.pid for each in self.replicas} <= {each["pid"] for each in self.case.events("ready", key=self.job.key)}

    def events(self, name, tick):
        return [each for each in self.case.events(name, key=self.job.key) if self.job.tick_at(each["ms"] / 1000) == tick]

    def runner(self, tick):
        """Returns the replica that started this tick's run."""
        return next(each for each in self.replicas if each.pid == self.events("start", tick)[0]["pid"])

    def has_logged(self, pattern, tick):
        return any(self.job.tick_at(moment) == tick and pattern.search(line) for moment, _, line in self.lines)

    def story(self):
        """Returns the ledger and the logs in the order of time, without stack traces."""
        events = [(each["ms"] / 1000, each["pid"], each["event"]) for each in self.case.events("start", "finish", key=self.job.key)]
        return f"{self.job.key}:\n" + "".join(
            f"tick {self.job.tick_at(moment)} +{moment - self.job.due_at(self.job.tick_at(moment)):4.1f} s [{pid}] {line.rstrip()[:300]}\n"
            for moment, pid, line in sorted(events + self.lines) if not line[0].isspace())


class SchedulerCase(AppCase):
    def setUp(self):
        super().setUp()
        shutil.copytree(HERE / "scheduled", self.folder, dirs_exist_ok=True)
