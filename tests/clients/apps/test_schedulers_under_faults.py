"""Three replicas of each scheduler in the manual, with and without take-over, against one cluster.

Every period has one fault, which hits all ten services at once. The period is 30 s, so that the default waits outlast an outage of
10 s, an election and a lease.

A false success is a run that never finished, although no call in its period reported an error. A false error is a run that finished,
although a replica reported an error, and not for an attempt of its own that was cut short.
"""

import contextlib
import signal
import time
from collections import Counter

from tests.clients.apps.schedulercase import CeleryService, Job, SchedulerCase, Service, apscheduler, gocron, node_cron, spring
from tests.support import lqcase
from tests.support.lqcluster import Cluster
from tests.support.lqwait import poll

REPLICAS, PERIOD, OUTAGE = 3, 30, 10
DELAY = 12  # seconds of a catch-up: over a quarter of the period, so that only its due time tells it from the next run
STARTUP = 120  # seconds that all replicas may take to start
COLUMNS = ("runs", "missed", "started twice", "finished twice", "false successes", "false errors")


def sleep_until(moment):
    time.sleep(max(moment - time.time(), 0))


def count(service, ticks):
    counts = Counter()
    for tick in ticks:
        starts, finishes = (Counter(each["pid"] for each in service.events(name, tick)) for name in ("start", "finish"))
        errors, is_done = service.errors(tick), bool(finishes)
        facts = (True, not is_done, starts.total() > 1, finishes.total() > 1, not is_done and not errors,
                 is_done and bool(errors - set(starts - finishes)))
        counts.update(dict(zip(COLUMNS, map(int, facts))))
    return counts


class Faults(SchedulerCase):
    starts_server = False
    seconds = 600

    def connect_servers(self):
        self.cluster = self.enterContext(Cluster())
        return [node.client for node in self.cluster.running()]

    def test_runs_are_not_repeated_or_missed_in_silence(self):
        self.clock, self.services = Job("", PERIOD), []
        for suffix, takes_over in (("", False), ("-take-over", True)):
            self.services.append(CeleryService(self, Job("celery" + suffix, PERIOD, takes_over=takes_over)))
            self.services += [Service(self, build, Job(build.__name__ + suffix, PERIOD, takes_over=takes_over))
                              for build in (apscheduler, node_cron, gocron, spring)]
        faults = {}
        for fault in (self.killed_replica, self.deployment, self.catch_up, self.outage_during_the_run, self.outage_at_the_start,
                      self.killed_leaders):
            self.add_replicas()
            tick = self.clock.tick_at(time.time() + 3) + 1
            sleep_until(self.clock.due_at(tick) - 2)
            fault(tick)
            faults[tick] = fault.__name__
        self.judge(faults)

    def judge(self, faults):
        ticks = range(min(faults), max(faults) + 1)  # If replicas are slow to start, some periods have no fault.
        counts = {service: count(service, ticks) for service in self.services}
        rows = [("scheduler", *COLUMNS), *((service.job.key, *(each[name] for name in COLUMNS)) for service, each in counts.items())]
        lqcase.notes.append("scheduled jobs under faults" + "".join(("\n{:22}" + "{:>17}" * 6).format(*row) for row in rows))
        for service, each in counts.items():
            story = f"{faults}\n{service.story()}"
            self.assertEqual((each["finished twice"], each["false successes"], each["false errors"]), (0, 0, 0), story)
            if service.job.takes_over:
                self.assertEqual(each["missed"], 0, story)
                self.assertGreaterEqual(each["started twice"], 2, f"the faults did not hit the job\n{story}")
            else:
                self.assertEqual(each["started twice"], 0, story)
                self.assertGreaterEqual(each["missed"], 2, f"the faults did not hit the job\n{story}")

    # Steps

    def wait_for(self, what, holds, seconds=PERIOD):
        def laggards():
            return [each for each in self.services if not holds(each)]

        poll(lambda: not laggards(), seconds, 0.1)
        self.assertFalse(late := laggards(), f"timed out waiting until {what}\n" + "".join(each.story() for each in late))

    def add_replicas(self, total=REPLICAS):
        for service in self.services:
            for _ in range(total - len(service.replicas)):
                service.add_replica()
        self.wait_for("the replicas have started", Service.is_ready, STARTUP)

    def wait_for_finish(self, tick):
        self.wait_for("the run has finished", lambda each: each.events("finish", tick))

    def wait_for_outcome(self, tick):
        self.wait_for("the run has finished, or without take-over has been reported",
                      lambda each: each.events("finish", tick) or not each.job.takes_over and each.errors(tick))

    def wait_for_start(self, tick):
        """Also lets the other replicas see the run. Without take-over they then watch it for a lease."""
        self.wait_for("the run has started", lambda each: each.events("start", tick))
        time.sleep(1.5)

    @contextlib.contextmanager
    def busy(self):
        """No job finishes inside this block."""
        (self.folder / "busy").touch()
        yield
        (self.folder / "busy").unlink()

    def outage(self):
        for node in self.cluster.running():
            node.kill()
        time.sleep(OUTAGE)
        self.cluster.start()

    def kill_leader(self):
        leader = self.cluster.wait_for_leader()
        leader.kill()
        self.cluster.wait_for_leader(other_than=leader)
        leader.start()
        self.cluster.wait_ready()

    def stop_runners(self, tick, stop):
        with self.busy():
            self.wait_for_start(tick)
            for service in self.services:
                stop(service, service.runner(tick))
            time.sleep(0.5)  # for the signal to arrive before the job may finish
        self.wait_for_outcome(tick)

    def signal_replicas(self, number):
        for service in self.services:
            for replica in service.replicas:
                replica.send_signal(number)

    # Faults. Each begins 2 s before its run is due.

    def killed_replica(self, tick):
        self.stop_runners(tick, lambda service, runner: service.kill_job(runner))

    def deployment(self, tick):
        """Stops the replica that has the job, and replaces the others after the run, when their successors have started."""
        self.stop_runners(tick, lambda service, runner: service.remove_replica(runner, signal.SIGTERM))
        old = [(service, replica) for service in self.services for replica in service.replicas]
        self.add_replicas(2 * REPLICAS - 1)
        if (latest := self.clock.tick_at(time.time() + 1)) > tick:
            self.wait_for_finish(latest)
        for service, replica in old:
            service.remove_replica(replica, signal.SIGTERM)

    def catch_up(self, tick):
        """All replicas are suspended when the run is due, and call late. The next run is on time."""
        self.signal_replicas(signal.SIGSTOP)
        sleep_until(self.clock.due_at(tick) + DELAY)
        self.signal_replicas(signal.SIGCONT)
        self.wait_for_finish(tick)
        self.wait_for_finish(tick + 1)

    def outage_during_the_run(self, tick):
        """The job outlasts its lease."""
        with self.busy():
            self.wait_for_start(tick)
            self.outage()
        self.wait_for_outcome(tick)

    def outage_at_the_start(self, tick):
        self.outage()
        self.wait_for_finish(tick)

    def killed_leaders(self, tick):
        """One leader dies as the calls arrive, and the next during the job. No replica may see an error."""
        with self.busy():
            sleep_until(self.clock.due_at(tick))
            self.kill_leader()
            self.wait_for_start(tick)
            self.kill_leader()
        self.wait_for_finish(tick)
        time.sleep(2)  # for a second start, or an error, to show
        for service in self.services:
            self.assertFalse(service.errors(tick), service.story())
