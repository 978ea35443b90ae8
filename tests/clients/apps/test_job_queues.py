"""Runs the workers of deploy/examples/queues on Redis and a cluster. Two workers run three jobs each."""

import collections
import contextlib
import json
import os
import shutil
import signal
import time

from tests.clients.apps.appcase import BIN, PYTHON, ROOT, TIMEOUT, state_of
from tests.clients.apps.clustercase import ClusterCase, listens
from tests.clients.cli.clicase import children
from tests.support.lqcase import SLACK
from tests.support.lqports import free_port
from tests.support.lqwait import poll

LEASE, LONGEST_DELAY, JOBS_PER_TENANT, PLACES = 10, 1.5, 2, 6


class Scenarios:
    """A subclass names its `example`, its commands, and the replacement that makes the example wait."""

    def begin(self, *replacement):
        text = (ROOT / "deploy/examples/queues" / self.example).read_text()
        (self.folder / self.example).write_text(text.replace(*replacement) if replacement else text)
        port = free_port()
        self.start(shutil.which("redis-server"), "--bind", "127.0.0.1", "--port", port, "--save", "")
        self.until("the broker listens", lambda: listens(port))
        self.environment.update(dict.fromkeys(("CELERY_BROKER_URL", "REDIS_URL"), f"redis://127.0.0.1:{port}"), C_FORCE_ROOT="1")
        self.workers = [self.start(*self.worker) for _ in range(2)]
        self.producer, self.submitted = self.start(*self.submitter), []
        with contextlib.ExitStack() as all_places_work:
            for place in range(PLACES):
                all_places_work.enter_context(self.working(f"first{place}", 1))
        self.until_all_done()

    # Steps

    def submit(self, tenant, customer, seconds=0.1):
        number = len(self.submitted)
        self.submitted.append(time.time())
        print(json.dumps({"number": number, "tenant": tenant, "customer": customer, "seconds": seconds}),
              file=self.producer.stdin, flush=True)
        return number

    def entry(self, number):
        return self.until(f"job {number} begins", lambda: [each for each in self.events("enter") if each["number"] == number])[0]

    @contextlib.contextmanager
    def working(self, tenant, customer):
        """Keeps a job in the middle of its work, and yields its entry in the ledger."""
        gate = self.folder / f"gate{len(self.submitted)}"
        gate.touch()
        yield self.entry(self.submit(tenant, customer))
        gate.unlink()

    def kill(self, entry, pids):
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        self.until("they are dead", lambda: all(state_of(pid) == "Z" for pid in pids))  # or Redis could still hand them a job
        with self.ledger.open("a") as ledger:
            print(json.dumps({**entry, "event": "leave"}), file=ledger)

    def kill_worker(self, entry):
        [worker] = [each for each in self.workers if entry["pid"] in (each.pid, *children(each.pid))]
        self.workers.remove(worker)
        self.processes.remove(worker)
        self.kill(entry, [worker.pid, *children(worker.pid)])

    # What a user counts

    def done(self):
        return sorted(each["number"] for each in self.events("done"))

    def until_all_done(self):
        self.until("no job is left", lambda: len(set(self.done())) == len(self.submitted))

    def delay_of(self, number):
        return self.entry(number)["time"] - self.submitted[number]

    def peak(self, *fields):
        """Returns the most jobs that ran at once with the same values in those fields."""
        running, most = collections.Counter(), 0
        for each in self.events("enter", "leave"):
            running[tuple(each[field] for field in fields)] += 1 if each["event"] == "enter" else -1
            most = max(most, *running.values())
        return most

    def check_totals(self, interrupted=0):
        self.until_all_done()
        for worker in self.workers:
            self.finish(worker, signal.SIGTERM)
        self.assertEqual(self.done(), list(range(len(self.submitted))), "a job was done twice")
        self.assertEqual(len(self.events("enter")), len(self.submitted) + interrupted)
        self.assertEqual(self.peak("tenant", "customer"), 1)
        self.assertLessEqual(self.peak("tenant"), JOBS_PER_TENANT)

    # Scenarios

    def test_retrying_serves_others_beside_a_busy_customer(self):
        self.begin()
        with self.working("acme", 1):
            for _ in range(2 * PLACES):
                self.submit("acme", 1)
            delays = [self.delay_of(self.submit(tenant, 2)) for tenant in ("acme", "other")]
        print("other customers waited for", delays)
        self.check_totals()

    def test_waiting_fills_the_workers_but_not_the_tenant(self):
        self.begin(*self.waiting)
        with self.working("acme", 1) as first:
            for waiters in range(1, PLACES):
                self.entry(self.submit("acme", 2))
                self.until("the other customer is done", lambda: not self.look_at(b"customers/acme/2").holders)
                self.submit("acme", 1)
                self.until("the job waits", lambda: self.look_at(b"customers/acme/1").waiters == waiters)
            other = self.submit("other", 1)
            self.assertEqual(self.look_at(b"tenants/acme").holders, 1)
        self.check_totals()
        order = [(each["event"], each["number"]) for each in self.events("enter", "done")]
        self.assertGreater(order.index(("enter", other)), order.index(("done", first["number"])))

    def test_killed_leader(self):
        self.begin()
        leader = self.elect_busiest_node()
        with self.working("acme", 0), self.working("acme", 1):
            for at in range(36):
                self.submit(("acme", "other", "third")[at % 3], at % 4)
            self.until("jobs are being done", lambda: len(self.events("enter")) > PLACES + 2)
            leader.kill()
            self.cluster.wait_for_leader(other_than=leader)
            self.until("the locks have outlasted a lease", lambda: self.look_at(b"customers/acme/0").held > 1000 * (LEASE + SLACK))
        self.check_totals()
        self.assertEqual(self.peak("tenant"), JOBS_PER_TENANT)

    def test_killed_worker(self):
        self.begin()
        with self.working("acme", 1) as entry:
            self.kill_worker(entry)
        same, other = self.submit("acme", 1), self.submit("acme", 2)
        print("after the kill, its customer and another waited for", self.delay_of(same), self.delay_of(other))
        self.assertLess(self.delay_of(other), self.delay_of(same))
        self.assertLess(self.delay_of(same), LEASE + LONGEST_DELAY + SLACK)
        self.until("only the killed job is left", lambda: len(self.done()) >= len(self.submitted) - 1)
        self.recover_jobs()
        self.check_totals(interrupted=1)

    def test_a_job_that_loses_its_lock_runs_again(self):
        self.begin()
        with self.working("acme", 1):
            self.force_release("customers/acme/1")
            self.until("the job begins again", lambda: len(self.events("enter")) > len(self.submitted))
        self.check_totals(interrupted=1)

    def test_jobs_outlast_an_outage(self):
        self.begin()
        for node in self.cluster.running():
            node.kill()
        for at in range(2 * PLACES):
            self.submit("acme", at % 3)
        time.sleep(7)  # An attempt gives up after 5 s.
        self.assertEqual(len(self.events("enter")), PLACES)
        self.cluster.start()
        self.check_totals()


class Celery(Scenarios, ClusterCase):
    example, waiting = "tasks.py", ("WAIT = 0", "WAIT = 60")
    worker = BIN / "celery", "--app", "tasks", "worker", "--concurrency", 3, "--without-mingle", "--without-gossip"
    submitter = PYTHON, "invoices.py"

    def recover_jobs(self):
        """Starts a worker for which the visibility timeout has passed."""
        with open(self.folder / self.example, "a") as tasks:
            print("app.conf.broker_transport_options = {'visibility_timeout': 5, 'unacked_restore_throttle': 1}", file=tasks)
        self.workers.append(self.start(*self.worker))

    def test_killed_process_of_the_pool(self):
        self.begin()
        with self.working("acme", 1) as entry:
            self.kill(entry, [entry["pid"]])
        self.check(poll(lambda: "billiard.exceptions.WorkerLostError" in self.output(), TIMEOUT, 0.05), "Celery did not notice the kill")
        self.log.truncate(0)  # That traceback is expected.
        self.check_totals(interrupted=1)


class BullMq(Scenarios, ClusterCase):
    example, waiting = "worker.mjs", ("wait = 0", "wait = 60_000")
    worker, submitter = ("node", "worker.mjs"), ("node", "invoices.mjs")

    def recover_jobs(self):
        """By default, BullMQ takes a minute or more to find a stalled job."""
        poll(lambda: len(self.done()) == len(self.submitted), 90, 0.5)
