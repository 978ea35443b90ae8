"""Three replicas of each scheduler in the manual, with and without take-over, against one cluster.

Every period has one fault, which hits all eight services at once. The period is 30 s, so that the default waits outlast an outage of
10 s, an election and a lease.
"""

import contextlib
import signal
import time
from collections import Counter

from tests.clients.apps.schedulercase import ERROR, PREVIOUS_RUN_LOST, Job, SchedulerCase, Service, apscheduler, gocron, node_cron, spring
from tests.support import lqcase
from tests.support.lqcluster import Cluster
from tests.support.lqwait import poll

REPLICAS, PERIOD, OUTAGE = 3, 30, 10
STARTUP = 120  # seconds that all replicas may take to start
COLUMNS = ("runs", "missed", "missed and unreported", "started twice", "finished twice")


def sleep_until(moment):
    time.sleep(max(moment - time.time(), 0))


def count(service, ticks):
    counts = Counter()
    for tick in ticks:
        starts, finishes = (len(service.events(name, tick)) for name in ("start", "finish"))
        is_reported = service.has_logged(ERROR, tick) or service.has_logged(PREVIOUS_RUN_LOST, tick + 1)
        counts.update(dict(zip(COLUMNS, map(int, (1, not finishes, not finishes and not is_reported, starts > 1, finishes > 1)))))
    return counts


class Faults(SchedulerCase):
    starts_server = False
    seconds = 600

    def connect_servers(self):
        self.cluster = self.enterContext(Cluster())
        return [node.client for node in self.cluster.running()]

    def test_runs_are_not_repeated_or_missed_in_silence(self):
        offset = int(time.time() + 25) % PERIOD  # The first run is due when the replicas have usually just started.
        self.clock = Job("", PERIOD, offset)
        self.services = [Service(self, build, Job(build.__name__ + "-take-over" * takes_over, PERIOD, offset, takes_over=takes_over))
                         for takes_over in (False, True) for build in (apscheduler, node_cron, gocron, spring)]
        for service in self.services:
            for _ in range(REPLICAS):
                service.add_replica()
        faults = {}
        # The last faults lose no run, because only the next call would report that.
        for fault in (self.killed_replica, self.deployment, self.outage_during_the_run, self.outage_at_the_start, self.killed_leaders):
            self.wait_for("the replicas have started", Service.is_ready, STARTUP)
            tick = self.clock.tick_at(time.time() + 3) + 1
            sleep_until(self.clock.due_at(tick) - 2)
            fault(tick)
            faults[tick] = fault.__name__
        self.judge(faults)

    def judge(self, faults):
        ticks = range(min(faults), max(faults) + 1)  # If replicas are slow to start, some periods have no fault.
        counts = {service: count(service, ticks) for service in self.services}
        rows = [("scheduler", *COLUMNS), *((service.job.key, *(each[name] for name in COLUMNS)) for service, each in counts.items())]
        lqcase.notes.append("scheduled jobs under faults" + "".join("\n{:22}{:>6}{:>8}{:>23}{:>15}{:>16}".format(*row) for row in rows))
        for service, each in counts.items():
            story = f"{faults}\n{service.story()}"
            self.assertEqual(each["missed and unreported"], 0, story)
            if service.job.takes_over:
                self.assertEqual(each["missed"], 0, story)
                self.assertGreaterEqual(each["started twice"], 2, f"the faults did not hit the job\n{story}")
            else:
                self.assertEqual(each["started twice"], 0, story)
                self.assertGreaterEqual(each["missed"], 2, f"the faults did not hit the job\n{story}")

    # Steps

    def wait_for(self, what, holds, seconds=PERIOD, services=None):
        def laggards():
            return [each for each in services or self.services if not holds(each)]

        poll(lambda: not laggards(), seconds, 0.1)
        self.assertFalse(late := laggards(), f"timed out waiting until {what}\n" + "".join(each.story() for each in late))

    def wait_for_finish(self, tick, services=None):
        self.wait_for("the run has finished", lambda each: each.events("finish", tick), services=services)

    def wait_for_take_over(self, tick):
        self.wait_for_finish(tick, [each for each in self.services if each.job.takes_over])

    def wait_for_start(self, tick):
        """Also lets the other replicas see the run. Without take-over they then return, so that nobody watches it."""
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

    def stop_runners(self, tick, number):
        with self.busy():
            self.wait_for_start(tick)
            for service in self.services:
                service.remove_replica(service.runner(tick), number)
            time.sleep(0.5)  # for the signal to arrive before the job may finish
        self.wait_for_take_over(tick)

    # Faults. Each begins 2 s before its run is due.

    def killed_replica(self, tick):
        self.stop_runners(tick, signal.SIGKILL)
        for service in self.services:
            service.add_replica()

    def deployment(self, tick):
        """Stops the replica that has the job, and replaces the others after the run, when their successors have started."""
        self.stop_runners(tick, signal.SIGTERM)
        old = [(service, replica) for service in self.services for replica in service.replicas]
        for service in self.services:
            for _ in range(REPLICAS):
                service.add_replica()
        self.wait_for("the new replicas have started", Service.is_ready, STARTUP)
        if (latest := self.clock.tick_at(time.time() + 1)) > tick:
            self.wait_for_finish(latest)
        for service, replica in old:
            service.remove_replica(replica, signal.SIGTERM)

    def outage_during_the_run(self, tick):
        """The job outlasts its lease."""
        with self.busy():
            self.wait_for_start(tick)
            self.outage()
        self.wait_for_take_over(tick)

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
            self.assertFalse(service.has_logged(ERROR, tick), service.story())
