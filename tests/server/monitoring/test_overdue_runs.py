"""LoquetRunOverdue in a real Prometheus, for jobs that the command runs."""

import subprocess

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.server.monitoring.prometheuscase import PrometheusCase
from tests.support import lqprocess, lqprograms, lqruns
from tests.support.lqwait import wait_until

ALERT, OVERDUE, SUCCESS = "LoquetRunOverdue", "loquet_run_overdue_time_seconds", "loquet_run_success_time_seconds"
FIRING = f'ALERTS{{alertname="{ALERT}",alertstate="firing"}}'
FREQUENT = ("--once-per=5s", "--at=00:00 UTC")
HEALTHY = {
    "daily": ("--once-per=1d", "--at=02:00 UTC"),
    "interval": ("--once-per=7m", "--at=any"),
    "monthly": ("--once-per=1d", "--at=1st 02:00 UTC"),
    "weekdays": ("--once-per=1d", "--at=Mon-Fri 02:00 UTC"),
}
BROKEN = ["hung", "removed"]
WEEK_MS = 7 * 86_400_000


class InPrometheus(PrometheusCase, OperatorCase):
    def command(self, key: str, *options: str) -> list[str]:
        endpoints = ",".join("%s:%d" % node.client for node in self.cluster.running())
        return [lqprograms.find("LOQUET"), "--config=/dev/null", "--endpoints", endpoints, "run", *options, key, "--"]

    def run_job(self, key: str, *options: str) -> None:
        lqprocess.run(*self.command(key, *options), "true")

    def start_jobs(self) -> subprocess.Popen[bytes]:
        """Runs each job once. Returns the job that hangs until its input ends."""
        for key, options in HEALTHY.items():
            self.run_job(key, *options)
        self.run_job("irregular", *FREQUENT, "--overdue-after=never")
        with lqruns.Host(self.cluster.wait_for_leader().client, "web1 (ShedLock)") as host:
            host.launched_ms -= WEEK_MS
            host.run("shedlock", None)
        self.run_job("removed", *FREQUENT, "--overdue-after=1s")
        hung = self.enterContext(subprocess.Popen([*self.command("hung", *FREQUENT, "--overdue-after=1s"), "cat"], stdin=subprocess.PIPE))
        self.addCleanup(hung.kill)
        return hung

    def test_it_fires_only_for_a_job_that_hangs_or_no_longer_starts(self) -> None:
        self.start_prometheus(ALERT)
        hung = self.start_jobs()
        wait_until("the alerts fire", lambda: self.keys(FIRING) == BROKEN, 60)
        self.assertEqual(self.keys(f"max by (key) ({OVERDUE})"), sorted([*HEALTHY, *BROKEN]))

        for node in self.cluster.running():
            node.stop()
            self.wait_for_scrapes()
            node.start().wait_ready()
        wait_until("the alerts go on", lambda: self.keys(FIRING) == BROKEN, 60)
        self.assertIsNone(hung.poll())

        hung.communicate()
        self.run_job("hung", *FREQUENT)
        wait_until("the next run ends an alert", lambda: self.keys(FIRING) == ["removed"], 60)

        self.restore_in_place()
        wait_until("the restored records are scraped", lambda: "removed" in self.keys(SUCCESS), 60)
        wait_until("the restore ends the other alert", lambda: not self.keys(FIRING), 60)
        self.assertEqual(self.keys(OVERDUE), [])
        self.assertEqual(self.keys(f"max_over_time({FIRING}[1h])"), BROKEN)

    def restore_in_place(self) -> None:
        """Replaces the cluster with one node, which has the first node's admin address."""
        saved = self.save(*self.cluster.running())
        self.cluster.stop()
        wait_until("the old records are gone", lambda: not self.query(SUCCESS), 60)
        node, _ = self.restore(saved, 4)
        node.admin = self.cluster[1].admin
        self.wait_for_quarantine(node.configure().start())
        self.end_quarantine(node)
