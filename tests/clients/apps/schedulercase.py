"""Builds and runs the manual's examples of `scheduled`. The work that they call is in scheduled/.

An example gets other times, a key of its own, and perhaps the option for take-over from the manual. It keeps the time in `at`. Its function
below explains any other change.
"""

import os
import re
import shutil
import signal
import subprocess
import threading
import time
from dataclasses import dataclass
from pathlib import Path

from tests.clients.apps.appcase import BIN, HERE, INSTALLED, PYTHON, ROOT, AppCase
from tests.support import lqmanual, lqprograms
from tests.support.lqprocess import run

PAGE = "docs/programs/libraries.md"
TAKE_OVER = {language: lqmanual.spans_in(option)[0] for language, option, _ in lqmanual.rows(PAGE, "Take over a failed run")}
# How the schedulers, or the examples, log a call's error.
ERROR = re.compile(r"raised an exception|\[NODE-CRON\].*ERROR|the nightly job failed|Unexpected error occurred in scheduled task"
                   r"|raised unexpected|Task handler raised error|\] retry: ")


@dataclass(frozen=True)
class Job:
    """Its times are in seconds. The period divides a minute, and the job is due at each multiple of it."""

    key: str
    period: int
    lease: int = 6
    takes_over: bool = False

    @property
    def seconds(self):
        return ",".join(map(str, range(0, 60, self.period)))

    def tick_at(self, moment):
        """Returns the number of the period. A timer may fire slightly early."""
        return int((moment + 0.5) // self.period)

    def due_at(self, tick):
        return tick * self.period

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
        '"nightly"': f'"{job.key}"', "hour=2": f'second="{job.seconds}"', "days=1": f"seconds={job.period}",
        '"02:00 UTC"': job.options("Python", '"02:00 UTC"', f"lease={job.lease}")}))
    return [PYTHON, f"{job.key}.main.py"]


def interval_timer(folder, job):
    """The example takes the place of the job in that of APScheduler."""
    program, timer = (lqmanual.block("docs/programs/python.md", heading).text for heading in ("APScheduler", "An interval timer"))
    timer = changed(timer, {'"refresh"': f'"{job.key}"'}).replace("minutes=20", f"seconds={job.period}")
    (folder / f"{job.key}.main.py").write_text(program[:program.index("@")] + timer + program[program.index("scheduler.start"):])
    return [PYTHON, f"{job.key}.main.py"]


def celery(folder, job):
    """The example always has take-over. That repeats a run only if Celery delivers the task again, so `takes_over` turns that on."""
    again = ", acks_late=True, reject_on_worker_lost=True, autoretry_for=[loquet.Lost], default_retry_delay=1" * job.takes_over
    (folder / f"{job.key}-tasks.py").write_text(changed(lqmanual.block("docs/programs/python.md", "Celery").text, {
        '("monthly"': f'("{job.key}"', "celery.schedules import crontab": "ticks import Every", "1st ": "",
        "crontab(day_of_month=1, hour=2, minute=0)": f"Every({job.period})", "days=1)": f"seconds={job.period}), lease={job.lease}",
        'name="monthly"': 'name="monthly"' + again}))
    return [BIN / "celery", "--app", f"{job.key}-tasks", "--broker", f"redis+socket://{folder}/{job.key}.broker",
            "worker", "--concurrency", 1, "--loglevel", "info", "--without-mingle", "--without-gossip"]


def node_cron(folder, job):
    (folder / f"{job.key}.mjs").write_text(changed(lqmanual.block("docs/programs/node.md", "Schedule a job with node-cron").text, {
        "'nightly'": f"'{job.key}'", "0 2 * * *": f"{job.seconds} * * * * *",
        "86_400_000": job.options("Node.js", f"{job.period}_000", f"lease: {job.lease}_000")}))
    return ["node", f"{job.key}.mjs"]


def build_go(module, main, *verb):
    """Makes the folder a module with gocron, the client and this main.go, and builds it."""
    shutil.copytree(HERE / "go", module, dirs_exist_ok=True)
    (module / "main.go").write_text(main)
    run("go", "mod", "edit", "-require=loquet@v0.0.0", f"-replace=loquet={ROOT}/client/go", cwd=module)
    run("env", "GOPROXY=off", f"GOMODCACHE={INSTALLED}/go/modules", "go", *verb, "-buildvcs=false", "-o", "replica",
        cwd=module, timeout=None)
    return module / "replica"


def gocron(folder, job):
    example = changed(lqmanual.block("docs/programs/go.md", "Schedule a job with gocron").text, {
        '"nightly"': f'"{job.key}"', "24*time.Hour": f"{job.period}*time.Second",
        "DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(2, 0, 0)))": f'CronJob("{job.seconds} * * * * *", true)',
        "sendReport": job.options("Go", "sendReport", f"loquet.Lease({job.lease}*time.Second)")})
    return [build_go(folder / f"{job.key}.build", (folder / "main.go.in").read_text() + example, "build")]


def spring(folder, job):
    options = f".withLease(Duration.ofSeconds({job.lease}))" + f".{TAKE_OVER['Java']}" * job.takes_over
    return spring_with(folder, job, {"0 0 2 * * *": f"{job.seconds} * * * * *", "ofDays(1)": f"ofSeconds({job.period})",
                                     ", reports::send": f"{options}, reports::send"})


def spring_with(folder, job, changes):
    version = re.search("<revision>(.*)</revision>", (ROOT / "client/java/pom.xml").read_text())[1]
    jars = [lqprograms.require(lqprograms.BUILD / f"maven/loquet/{name}/{version}/{name}-{version}.jar", "client/java/check.sh build")
            for name in ("loquet-client", "loquet-shedlock", "loquet-spring", "loquet-spring-boot-starter")]
    classes = folder / f"{job.key}.build"
    path = os.pathsep.join(map(str, [classes, *jars, INSTALLED / "spring/jars/*"]))
    example = lqmanual.block("docs/programs/java.md", "Schedule a job", "@").text
    classes.mkdir()
    (classes / "application.yml").write_text(lqmanual.block("docs/programs/java.md", "Schedule a job", "spring.").text)
    (classes / "Replica.java").write_text((folder / "Replica.java.in").read_text()
                                          + changed(example, {'"nightly"': f'"{job.key}"', **changes}))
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

    def kill_job(self, replica):
        self.remove_replica(replica, signal.SIGKILL)

    def is_ready(self):
        self.case.assertTrue(all(each.poll() is None for each in self.replicas), f"a replica has exited\n{self.story()}")
        return {each.pid for each in self.replicas} <= {each["pid"] for each in self.case.events("ready", key=self.job.key)}

    def events(self, name, tick):
        return [each for each in self.case.events(name, key=self.job.key) if self.job.tick_at(each["ms"] / 1000) == tick]

    def runner(self, tick):
        """Returns the replica that started this tick's run."""
        return next(each for each in self.replicas if each.pid == self.events("start", tick)[0]["pid"])

    def errors(self, tick):
        """Returns the replicas, by pid, that have logged the error of a call."""
        return {pid for moment, pid, line in self.lines if self.job.tick_at(moment) == tick and ERROR.search(line)}

    def story(self):
        """Returns the ledger and the logs in the order of time, without stack traces."""
        events = [(each["ms"] / 1000, each["pid"], each["event"]) for each in self.case.events("start", "finish", key=self.job.key)]
        return f"{self.job.key}:\n" + "".join(
            f"tick {self.job.tick_at(moment)} +{moment - self.job.due_at(self.job.tick_at(moment)):4.1f} s [{pid}] {line.rstrip()[:300]}\n"
            for moment, pid, line in sorted(events + self.lines) if not line[0].isspace())


class CeleryService(Service):
    """Its replicas are workers, which share a broker and one beat."""

    def __init__(self, case, job):
        super().__init__(case, celery, job)
        broker = case.folder / f"{job.key}.broker"
        case.start(shutil.which("redis-server"), "--port", 0, "--unixsocket", broker, "--save", "")
        case.until("the broker listens", broker.exists)
        case.start(*self.command[:self.command.index("worker")], "beat", "--schedule", f"{job.key}.beat", JOB=job.key)
        case.until("the beat has started", lambda: any(case.folder.glob(f"{job.key}.beat*")))

    def kill_job(self, replica):
        """Kills the worker's pool process, as a lack of memory would. The worker replaces it."""
        os.kill(int(Path(f"/proc/{replica.pid}/task/{replica.pid}/children").read_text()), signal.SIGKILL)


class SchedulerCase(AppCase):
    def setUp(self):
        super().setUp()
        shutil.copytree(HERE / "scheduled", self.folder, dirs_exist_ok=True)
