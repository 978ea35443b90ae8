"""Runs the manual's CronJob against the default chart, and compares the work that was done with what its Jobs report."""

import os
import pathlib
import re
import signal

from tests.clients.cli.clicase import due_now
from tests.clients.jobs.jobcase import changed
from tests.deploy.containers.kubernetes_case import LOQUET, PAGE, KubernetesCase
from tests.deploy.containers.runtime import Image
from tests.deploy.site.lqshell import isolated, run, until
from tests.support import lqmanual
from tests.support.lqmanual import covers

MANIFEST = lqmanual.block(PAGE, "Lock a CronJob", "apiVersion").text
# Works until it is stopped if the name of its Job begins with "long". Like many programs, it exits with 0 on TERM.
WORK = r"""#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
static void stop(int number) { _exit(0); }
int main(void) {
    char pod[64];
    signal(SIGTERM, stop);
    gethostname(pod, sizeof pod);
    fputs("work began\n", stderr);
    if (strncmp(pod, "long", 4) == 0) pause();
    fputs("work finished\n", stderr);
}"""


class CronJobCase(KubernetesCase):
    def install(self):
        self.begin(("job",))
        self.shell.section("Install with existing secrets")
        self.shell.type("kubectl create namespace finance")
        self.shell.section("Add a client to existing secrets")
        for command in lqmanual.commands_under(PAGE, "Install with cert-manager")[1:]:
            self.shell.type(command)
        self.refresh_files()
        for number in range(3):
            self.shell.type(f"kubectl -n locks exec loquet-{number} -- loquetd --reload 1")
        dockerfile = lqmanual.block(PAGE, "Lock a CronJob", "COPY").text
        image = self.kubelet.images["registry.example.org/billing"] = Image().copied_by(dockerfile)
        (image.root / "srv/app").mkdir(parents=True)
        run("gcc", "-static", "-o", image.root / "srv/app/nightly", "-xc", "-", input=WORK)

    def apply(self, recipe):
        recipe = due_now(changed(recipe, " run,", " run, --lease, 10s,"))
        run("kubectl", "--warnings-as-errors", "-n", "finance", "apply", "-f", "-", input=recipe)

    def start(self, job):
        self.shell.type(f"kubectl -n finance create job {job} --from=cronjob/nightly")

    def work(self, job):
        return [step for log in pathlib.Path().glob(f"{job}-*.log") for step in re.findall(r"^work (\w+)", log.read_text(), re.M)]

    def outcome(self, job):
        def ending():
            conditions = self.api.get(f"/apis/batch/v1/namespaces/finance/jobs/{job}")["status"].get("conditions", ())
            return {each["type"] for each in conditions} & {"Complete", "Failed"}

        return [*until(f"the Job {job} has ended", ending), *self.work(job)]

    def forget(self):
        self.shell.type(f"{LOQUET} forget billing/nightly")


class CronJob(CronJobCase):
    def interrupt(self, job, how):
        self.start(job)
        until("the work has begun", lambda: self.work(job))
        (pod,) = [pod for name, pod in list(self.kubelet.pods.items()) if name.startswith(job)]
        until("its container is known", lambda: pod.container)
        how(pod)
        self.assertEqual(self.outcome(job), ["Failed", "began"])
        self.start(f"after-{job}")
        self.assertEqual(self.outcome(f"after-{job}"), ["Failed"])
        self.assertIn("is unfinished", next(pathlib.Path().glob(f"after-{job}-*.log")).read_text())
        self.forget()

    def evict(self, pod):
        self.api.do("POST", f"{pod.path}/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod.name}})

    @covers(PAGE, "Add a client to existing secrets", "Lock a CronJob")
    @isolated
    def test_jobs_report_what_was_done(self):
        self.install()
        self.assertNotRegex(self.shell.attempt(f"{LOQUET} status")[1], r"\.timer|systemctl|journalctl")
        pathlib.Path("nightly.yaml").write_text(MANIFEST)
        self.assertIn(lqmanual.span(PAGE, "Lock a CronJob", "job.batch/"), self.follow(PAGE, "Lock a CronJob"))
        self.forget()
        self.apply(MANIFEST)
        self.interrupt("long-killed", lambda pod: os.kill(pod.container.pid, signal.SIGKILL))
        self.interrupt("long-evicted", self.evict)
        for job in "abc":  # as three clusters would
            self.start(job)
        self.assertEqual(sorted(map(self.outcome, "abc")), [["Complete"], ["Complete"], ["Complete", "began", "finished"]])
