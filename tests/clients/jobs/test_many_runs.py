"""Three hosts schedule many runs with --once-per, while hosts and servers are killed and jobs fail.

The checks use only what a user has: the job's own records, and the hosts' exit codes and output.
"""

import collections
import dataclasses
import random
import sched
import time

from tests.clients.jobs.jobcase import Host, JobCase, read, script
from tests.deploy.site.lqshell import isolated
from tests.support.lqseed import SEED

KEYS, HOSTS, PERIOD_S, LEASE_S = 24, 3, 15, 3
# What happens to the cluster in each period.
FAULTS = ["none"] * 2 + ["failover"] * 4 + ["outage"] * 3 + ["long outage"] + ["reboot"] * 2
# A reboot is an outage of over a minute. It takes up several periods, and hits daily jobs, whose hosts wait for its end.
REBOOT_S, REBOOT_PERIODS = 70, 6
# What happens to a host, and how often. One host of each run is always healthy.
FATES = {"healthy": 35, "fails": 25, "crashes at any time": 20, "crashes in the work": 15, "crashes after the work": 5}
LAST_LAUNCH_S = 9  # A later call could reach the next period, so a host that a slow machine has delayed this long counts as down.
JOB = """#!/bin/sh
records=$1 fate=$2
await_crash() { echo yes >$HOST.due; exec sleep 60; }
echo $HOST >>$records.began
sleep $3
[ "$fate" != fails ] || { echo the job failed >&2; exit 3; }
[ "$fate" != "crashes in the work" ] || await_crash
echo $HOST >>$records.finished
[ "$fate" != "crashes after the work" ] || await_crash"""


@dataclasses.dataclass
class Run:
    key: str
    period: int
    fault: str
    survivors: list = dataclasses.field(default_factory=list)

    @property
    def records(self):
        return f"{self.key}-{self.period}"

    def conclude(self):
        self.outcomes = {host.name: host.outcome() for host in self.survivors}
        self.began, self.finished = (read(f"{self.records}.{event}").split() for event in ("began", "finished"))

    def __repr__(self):
        return f"{self.records} ({self.fault}): began on {self.began}, finished on {self.finished}, outcomes {self.outcomes}"

    def misleads(self):
        return not self.finished and any(status == 0 for status, _ in self.outcomes.values())

    def is_missed_silently(self):
        return not self.finished and self.outcomes and not any(status != 0 and output for status, output in self.outcomes.values())

    def repeats_a_recorded_success(self):
        """A host that could not record its success prints a warning."""
        return any(self.outcomes.get(name) == (0, "") for name in self.began[:-1])

    def drops_a_success(self):
        return any(status == 0 and "no server confirmed" in output for status, output in self.outcomes.values())


class ManyRuns(JobCase):
    def launch(self, run, start, command, crash_after_s):
        if time.time() < start + LAST_LAUNCH_S:
            host = Host(*command)
            run.survivors.append(host)
            self.events.enter(0, 0, self.watch, (run, host, time.time() + crash_after_s))

    def watch(self, run, host, crash_at):
        if host.poll() is not None:
            return
        if time.time() >= crash_at or read(f"{host.name}.due"):
            host.crash()
            host.wait()
            run.survivors.remove(host)
        else:
            self.events.enter(0.1, 0, self.watch, (run, host, crash_at))

    def take_down(self, choose_nodes, seconds):
        for node in choose_nodes():
            node.kill()
            self.events.enter(seconds, 0, node.start)

    def plan_fault(self, fault, start):
        at = start + self.random.uniform(0, 3)
        if fault == "failover":
            self.events.enterabs(at, 0, self.take_down, (lambda: [self.cluster.wait_for_leader()], 3))
        elif fault == "outage":
            self.events.enterabs(at, 0, self.take_down, (self.cluster.running, self.random.uniform(0.5, 2) * LEASE_S))
        elif fault == "long outage":  # It ends at about the time at which the hosts give up.
            self.events.enterabs(start - 0.5, 0, self.take_down, (self.cluster.running, PERIOD_S))
        elif fault == "reboot":  # It begins while most jobs work.
            self.events.enterabs(start + self.random.uniform(0.5, 1.5), 0, self.take_down, (self.cluster.running, REBOOT_S))

    def plan_run(self, run, start, options):
        for fate in ("healthy", *self.random.choices(list(FATES), FATES.values(), k=HOSTS - 1)):
            command = ["loquet", "run", *options, "--lease", f"{LEASE_S}s", run.key, "--", "./job", run.records, fate]
            command.append(f"{self.random.uniform(0, 1.5):.2f}")
            delay_s = self.random.uniform(0, self.random.choice((0.5, 0.5, 0.5, 4)))
            crash_after_s = self.random.uniform(0, 2) if fate == "crashes at any time" else float("inf")
            self.events.enterabs(start + delay_s, 0, self.launch, (run, start, command, crash_after_s))

    def experiment(self, *options):
        """Returns the runs, after the checks that apply with and without --take-over."""
        print(f"LQ_SEED={SEED}")
        self.begin()
        script("job", JOB)
        self.random, self.events = random.Random(SEED), sched.scheduler(time.time, time.sleep)
        start, runs = ((time.time() + 1) // PERIOD_S + 1) * PERIOD_S, []
        for period, fault in enumerate(self.random.sample(FAULTS, len(FAULTS))):
            is_daily = fault == "reboot"
            self.plan_fault(fault, start)
            for key in range(KEYS):
                runs.append(Run(f"daily{period}-{key}" if is_daily else f"job{key}", period, fault))
                self.plan_run(runs[-1], start, ("--once-per", "1d" if is_daily else f"{PERIOD_S}s", "--at", "02:00", *options))
            start += (REBOOT_PERIODS if is_daily else 1) * PERIOD_S
        while (pause_s := self.events.run(blocking=False)) is not None:
            self.assertLess(time.time(), start + 7 * PERIOD_S, "a host does not end")
            time.sleep(pause_s)
        for run in runs:
            run.conclude()
        self.print_figures(runs)
        self.assertEqual([run for run in runs if run.misleads()], [], "a host exited with 0 for an unfinished run")
        self.assertEqual([run for run in runs if run.is_missed_silently()], [], "no host reported a missed run")
        self.assertEqual([run for run in runs if run.fault == "reboot" and run.drops_a_success()], [], "a success was not recorded")
        self.assertTrue([run for run in runs if run.finished and len(run.outcomes) == HOSTS], "no run was completed")
        self.assertTrue([run for run in runs if not run.finished and run.outcomes], "the faults prevented no run")
        return runs

    @staticmethod
    def print_figures(runs):
        for title, holds in (("Never finished", lambda run: not run.finished),
                             ("Unfinished, although some host exited with 0", Run.misleads),
                             ("Missed, and no host reported it", Run.is_missed_silently),
                             ("Finished twice", lambda run: len(run.finished) > 1)):
            faults = collections.Counter(run.fault for run in runs if holds(run))
            print(f"{title}: {sum(faults.values())} of {len(runs)}", dict(faults))
        print("Calls:", next(Host.numbers) - 1, "of", HOSTS * len(runs))
        print("Exit codes:", dict(collections.Counter(status for run in runs for status, _ in run.outcomes.values())))

    @isolated
    def test_no_run_starts_twice(self):
        runs = self.experiment()
        self.assertEqual([run for run in runs if len(run.began) > 1], [])

    @isolated
    def test_hosts_take_over_until_a_success_is_recorded(self):
        runs = self.experiment("--take-over")
        print(*(run for run in runs if not run.finished), sep="\n")
        self.assertEqual([run for run in runs if run.repeats_a_recorded_success()], [])
        self.assertTrue([run for run in runs if run.finished and len(run.began) > 1], "no host took over")
