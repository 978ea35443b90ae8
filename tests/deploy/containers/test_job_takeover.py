"""Runs the manual's CronJob with take-over against the default chart and PostgreSQL, and kills its pods."""

import os
import re
import signal

from tests.clients.jobs.billing import TRANSACTION, Billing
from tests.clients.jobs.jobcase import changed, script
from tests.deploy.containers.network import GATEWAY
from tests.deploy.containers.test_kubernetes_cron_job import MANIFEST, CronJobCase
from tests.deploy.site.lqshell import isolated, run, until
from tests.support import lqmanual
from tests.support.lqproxy import Proxy

PAGE, PROTECT_DATA = "docs/install/kubernetes.md", "docs/programs/protect-data.md"
OPTION = lqmanual.span(PAGE, "Repeat a failed run", "--take-over,")
RETRIES = lqmanual.span(PAGE, "Repeat a failed run", "backoffLimit")
COMMAND = ", ".join(lqmanual.block(PROTECT_DATA, "Commit the work exactly once", "PATH").text.split(" 1h ")[-1].split())
ENV = "              env:\n"
RECIPE = changed(changed(MANIFEST, " run,", f" run, {OPTION}"), "backoffLimit: 0", RETRIES)
RECIPE = changed(RECIPE, ENV, f"              envFrom: [{{secretRef: {{name: billing-database}}}}]\n{ENV}")
EXACTLY_ONCE = changed(RECIPE, "/srv/app/nightly", COMMAND)
# Safe to repeat, and waits at the gate.
WORK = "#!/bin/sh\necho work began; psql -qc 'UPDATE accounts SET daily_fee = 1' && echo work finished"


class Takeover(CronJobCase):
    def add_database(self):
        self.database = self.enterContext(Billing()).create()
        self.enterContext(Proxy(("127.0.0.1", self.database.port), (GATEWAY, 5432)))
        settings = (f"PGHOST={GATEWAY}", "PGDATABASE=billing", "PGUSER=postgres", "PGPASSWORD=unused")
        run(*"kubectl -n finance create secret generic billing-database".split(), *(f"--from-literal={each}" for each in settings))
        image = self.kubelet.images["registry.example.org/billing"]
        image.environment["PATH"] = "/bin"
        for program in ("/bin/sh", self.database.tools / "psql"):
            run("install", "-D", "-t", image.root / "bin", program)
            for library in re.findall(r"/(\S+) \(", run("ldd", program)):
                run("install", "-D", f"/{library}", image.root / library)
        for name, text in (("nightly", WORK), ("nightly.sql", TRANSACTION)):
            script(image.root / "srv/app" / name, text)

    def outcome_after_a_kill(self, job):
        self.database.close_gate()
        self.start(job)
        self.database.until_at_gate()
        (pod,) = [pod for name, pod in list(self.kubelet.pods.items()) if name.startswith(job)]
        os.kill(until("its container is known", lambda: pod.container).pid, signal.SIGKILL)
        self.database.until_blocked()
        self.database.open_gate()
        return self.outcome(job)

    @isolated
    def test_the_next_pod_finishes_the_run(self):
        self.install()
        self.add_database()
        self.apply(RECIPE)
        outcome = self.outcome_after_a_kill("first")
        self.assertCountEqual(outcome, ["Complete", "began", "began", "finished"])
        self.shell.type("kubectl -n finance delete job first")
        self.start("first")  # as another cluster would
        self.assertCountEqual(self.outcome("first"), outcome)
        self.forget()
        self.apply(EXACTLY_ONCE)
        self.assertEqual(self.outcome_after_a_kill("second"), ["Complete"])
        self.assertEqual(([name.isdigit() for name in self.database.runs()], self.database.charges()), ([True], 1))
