"""Runs the step of docs/jobs/ci.md that deploys in order, on runners that keep no files, with deploy/examples/deploy-in-order.sh."""

import os
import pathlib
import re
import subprocess

from tests.clients.jobs.jobcase import Host, JobCase, read, script
from tests.deploy.site.lqshell import isolated, run, until
from tests.support import lqmanual
from tests.support.lqprograms import ROOT

STEP = lqmanual.block("docs/jobs/ci.md", "Keep an older pipeline from deploying last").text
SCRIPT = (ROOT / "deploy/examples/deploy-in-order.sh").read_text()
(CREATE,) = re.findall(r"(?m)^# +(loquet fence .*)", SCRIPT)
KEY = "deploy/production"
# As with ssh, the command runs outside the runner, gets none of its signals, and outlives it.
SSH = """#!/bin/sh
shift; echo "$* 2>&1; echo \\$? >$HOST.remote" | socat -t 300 - UNIX-CONNECT:sshd; exit $(cat $HOST.remote)"""
# Deploys the version $1, but stays in the middle of that while its gate exists.
DEPLOY = """#!/bin/sh
echo "begin $1" >>ledger
for i in $(seq 3000); do [ -e "gate-$1" ] || break; sleep 0.1; done
[ "$1" != broken ] && echo "$1" >deployed; status=$?
echo "end $1" >>ledger; exit $status"""


def pipeline(build, version):
    return Host("env", f"GITHUB_RUN_NUMBER={build}", f"GITHUB_SHA={version}", "sh", "-c", STEP)


class DeployOrder(JobCase):
    def begin(self):
        super().begin()
        os.unlink("deploy")  # the link to the source tree's folder
        script("deploy", DEPLOY)
        script("bin/deploy-in-order.sh", SCRIPT)
        script("bin/ssh", SSH)
        self.sshd = subprocess.Popen(["socat", "-t", "300", "UNIX-LISTEN:sshd,fork", "EXEC:sh"])
        until("the host listens", lambda: os.path.exists("sshd"))

    def hold(self, build, version):
        """Returns a pipeline that is in the middle of its deployment, and the gate that keeps it there."""
        gate = pathlib.Path(f"gate-{version}")
        gate.touch()
        host = pipeline(build, version)
        until("the deployment has begun", lambda: f"begin {version}" in read("ledger"))
        return host, gate

    def check_deployments(self, *versions):
        self.assertEqual(read("ledger").splitlines(), [f"{event} {each}" for each in versions for event in ("begin", "end")])
        self.assertEqual(read("deployed").strip(), versions[-1])

    @isolated
    def test_late_builds_reruns_and_a_rollback(self):
        self.begin()
        status, output = pipeline(40, "a").outcome()
        self.assertEqual((status, "is missing" in output), (73, True))
        run("sh", "-c", CREATE)
        self.assertEqual(pipeline(42, "c").outcome()[0], 0)
        status, output = pipeline(41, "b").outcome()
        self.assertEqual(status, 76)
        self.assertIn(lqmanual.span("docs/jobs/ci.md", "Keep an older pipeline from deploying last", "token 41"), output)
        for what, build, version, status in (("a rerun", 42, "c", 0), ("a rollback", 43, "a", 0), ("a rerun after that", 42, "c", 76),
                                             ("a failure", 44, "broken", 1), ("a rerun after a failure", 43, "a", 76),
                                             ("no number", "", "d", 64), ("a longer number", 100, "e", 0)):
            self.assertEqual(pipeline(build, version).outcome()[0], status, what)
        self.check_deployments("c", "c", "a", "broken", "e")

    @isolated
    def test_a_queue_in_the_wrong_order_and_a_killed_leader(self):
        self.begin()
        run("sh", "-c", CREATE)
        first, gate = self.hold(40, "v40")
        hosts = [first]
        for build in (42, 41, 44, 43):
            hosts.append(pipeline(build, f"v{build}"))
            self.until_waiting(KEY, len(hosts) - 1)
        leader = self.cluster.wait_for_leader()
        leader.kill()
        self.cluster.wait_for_leader(other_than=leader)
        self.until_waiting(KEY, 4)
        gate.unlink()
        self.assertEqual([host.outcome()[0] for host in hosts], [0, 0, 76, 0, 76])
        self.check_deployments("v40", "v42", "v44")

    @isolated
    def test_the_deployment_of_a_killed_runner_ends_before_the_next(self):
        self.begin()
        run("sh", "-c", CREATE)
        killed, gate = self.hold(41, "v41")
        newer = pipeline(42, "v42")
        self.until_waiting(KEY, 1)
        killed.crash()
        until("the next deployment waits on the host", lambda: "production.fence 42" in run("ps", "-eww", "-o", "args"))
        gate.unlink()
        self.assertEqual((newer.outcome()[0], pipeline(41, "v41").outcome()[0]), (0, 76))
        self.check_deployments("v41", "v42")
