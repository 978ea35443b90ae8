"""Runs the same outages and deployments with Loquet and with JDBC on PostgreSQL. Loquet must get every good outcome.

A scenario yields (description, whether the outcome was good). The outcomes of both backends are printed as notes.
"""

import time
from concurrent.futures import ThreadPoolExecutor

from tests.clients.spring.springcase import TIMEOUT, Jdbc, Loquet
from tests.support import lqcase


def outages(backend):
    app = backend.start()
    group = app.submit("aggregated")
    app.expect(f"{group} over")
    running = app.begin("first", 2)
    with backend.outage(20):
        due, waiting = app.submit("second"), app.submit("registered")
    yield "a job that falls due in a 20 s outage runs", app.ran(due)
    yield "tryLock(30 s) waits through the outage", app.ran(waiting)
    yield "an aggregator releases a group that times out in the outage", app.says(f"{group} began", within=15)
    yield "a job that ends in the outage frees its lock", app.ran(running) and app.runs("first", within=10)
    backend.crash()
    time.sleep(1)
    due = app.submit("second")
    time.sleep(3)
    backend.restart()
    yield "a job that falls due in a crash of all servers runs", app.ran(due)


def node_failures(backend):
    app = backend.start()

    def always_runs(job):
        outcomes = []
        while not rolling.done():
            outcomes.append(app.runs(job))
        return outcomes != [] and all(outcomes)

    with ThreadPoolExecutor(4) as pool:
        rolling = pool.submit(backend.roll)
        jobs, timed, untimed = pool.map(always_runs, ("first", "registered", "tried"))
    rolling.result()
    yield "no job fails or is skipped while each server crashes in turn", jobs
    yield "nor does tryLock(30 s)", timed
    yield "nor does tryLock()", untimed


def keep_alive(backend):
    app = backend.start()
    app.begin("keptAlive", 100)
    time.sleep(13)
    with backend.outage(7):
        pass
    time.sleep(13)
    yield "KeepAliveLockProvider keeps its lock through a 7 s outage", not app.runs("keptAlive")


def deployments(backend):
    old = backend.start("--spring.lifecycle.timeout-per-shutdown-phase=1s", profiles=["leader"])
    assert old.runs("ifLeader", within=TIMEOUT)
    new = backend.start("--spring.task.scheduling.shutdown.await-termination=true",
                        "--spring.task.scheduling.shutdown.await-termination-period=30s", profiles=["leader"])
    yield "a job with durations of 23 h runs", old.runs("daily")
    assert old.runs("quarterly")
    old.begin("stubborn", 0)
    old.begin("first", 100)
    old.begin("registered", 100)
    old.stop()
    yield "the leadership passes within 5 s of the exit", new.runs("ifLeader", within=5)
    yield "a job that the shutdown interrupts frees its lock", new.runs("first")
    began = time.monotonic()
    yield "so does the holder of a registry lock", new.runs("registered") and time.monotonic() < began + 5
    yield "lockAtLeastFor outlives the process", not new.runs("daily")
    yield "lockAtLeastFor of 895 s ends before the next run after 900 s", 880 <= backend.locked_for("quarterly") < 897
    yield "a job that outlasts the shutdown keeps its lock", not new.runs("stubborn")
    yield "the log warns of that job", "lock 'shedlock/stubborn' is no longer held" in old.log.read_text()
    new.begin("second", 3)
    new.begin("paced", 3)
    with backend.outage(12):
        new.process.terminate()
    new.process.wait(TIMEOUT)
    yield "a job that ends in a shutdown and a 12 s outage frees its lock", backend.start().runs("second")
    yield "or keeps it only for its lockAtLeastFor", 119 <= backend.locked_for("paced") < 123


class Boot3(lqcase.LoquetCase):
    boot, starts_server, spread, seconds = 3, False, True, 400

    def compare(self, scenario):
        def outcomes(kind):
            with kind(self.boot) as backend:
                backend.open()
                return dict(scenario(backend))

        with ThreadPoolExecutor() as pool:
            loquet, jdbc = pool.map(outcomes, (Loquet, Jdbc))
        lqcase.notes.extend(f"Boot {self.boot}: {what}: Loquet {good}, JDBC {jdbc[what]}" for what, good in loquet.items())
        self.assertEqual([what for what, good in loquet.items() if not good], [])

    def test_outages(self):
        self.compare(outages)

    def test_node_failures(self):
        self.compare(node_failures)

    def test_keep_alive(self):
        self.compare(keep_alive)

    def test_deployments(self):
        self.compare(deployments)


class Boot4(Boot3):
    boot = 4
