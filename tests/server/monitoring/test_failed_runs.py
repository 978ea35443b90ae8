"""LoquetRunFailed in a real Prometheus, and over days in promtool."""

import json
import tempfile
import time
import unittest

from tests.server.monitoring import promtool
from tests.server.monitoring.prometheuscase import PrometheusCase
from tests.support import lqruns
from tests.support.lqwait import wait_until

ALERT, FAILURE, SUCCESS = "LoquetRunFailed", "loquet_run_failure_time_seconds", "loquet_run_success_time_seconds"
FIRING = f'ALERTS{{alertname="{ALERT}",alertstate="firing"}}'
MINUTE_MS, DAY_MS = 60_000, 86_400_000


class InPrometheus(PrometheusCase):
    def host(self, name, launched_ms):
        host = self.enterContext(lqruns.Host(self.cluster.wait_for_leader().client, name))
        host.launched_ms = launched_ms
        return host

    def test_it_fires_once_for_each_failed_or_lost_job_until_that_succeeds(self):
        self.start_prometheus(ALERT)
        now_ms = int(1000 * time.time())
        host = self.host("web1", now_ms)
        host.run("succeeded")
        host.begin("running")
        host.run("failed", 3)
        host.begin("lost", lease_ms=1000)
        self.host("web2", now_ms + 4 * MINUTE_MS).run("early", 1)
        self.host("web3", now_ms - 6 * DAY_MS).run("late", 1)
        self.host("web4 (ShedLock)", now_ms).run("shedlock", None)
        broken = ["early", "failed", "late", "lost"]
        wait_until("the alerts fire", lambda: self.keys(FIRING) == broken, 60)

        for node in (self.cluster.wait_for_leader(), self.cluster.followers()[0]):  # a failover, and then an outage
            node.kill()
            self.wait_for_scrapes()
        (survivor,) = self.cluster.running()
        wait_until("the survivor has noticed", lambda: not survivor.is_ready())
        self.assertNotIn(FAILURE + '{key="failed"}', survivor.samples())
        self.wait_for_scrapes()
        self.assertEqual(self.keys(FIRING), broken)
        for node in self.cluster.nodes.values():
            if node is not survivor:
                node.start()
        self.cluster.wait_ready()

        host, later = self.host("web1", now_ms), self.host("web2", now_ms + MINUTE_MS)
        host.run("lost", 0, lqruns.TAKE_OVER)
        later.run("late")
        later.begin("failed")
        wait_until("only a success ends an alert", lambda: self.keys(FIRING) == ["early", "failed"], 60)
        self.wait_for_scrapes()
        self.assertEqual(self.keys(f"max by (key) (max_over_time({FAILURE}[1h]))"), broken)
        self.assertEqual(self.keys(f"max_over_time({FIRING}[1h])"), broken)


class OverTime(unittest.TestCase):
    def check(self, step_s, steps, nodes, firing):
        """`nodes` has the values of both metrics for each node. `firing` has the first and last step with the alert."""
        series = {promtool.scraped(name + '{key="job"}', node): values
                  for node, both in enumerate(nodes) for name, values in zip((FAILURE, SUCCESS), both)}
        checks = [promtool.alerts([ALERT] if firing else [], among=ALERT)]
        if firing:
            times = f"timestamp({FIRING})[{steps * step_s}s:{step_s}s]"
            checks += [{"expr": f"sum({expression})", "exp_samples": [{"labels": "{}", "value": value}]} for expression, value in (
                (f"min_over_time({times}) / {step_s}", firing[0]), (f"max_over_time({times}) / {step_s}", firing[1]),
                (f"count_over_time({times})", firing[1] - firing[0] + 1))]
        with tempfile.NamedTemporaryFile("w", suffix=".yml") as rules:
            json.dump({"groups": [{"name": "jobs", "rules": [promtool.RULES[ALERT]]}]}, rules)
            rules.flush()
            promtool.replay(series, step_s, steps, checks, rules.name)

    def test_it_ends_a_day_after_the_failure_however_old_the_launch_is(self):
        """The run of hour 1 fails at hour 50. An outage on the next day does not bring the alert back."""
        self.check(3600, 150, [("_x50 3600x29 _x5 3600x65", "0+0x79 _x5 0+0x65")], (51, 73))

    def test_it_lasts_while_a_job_fails_every_minute(self):
        """Most scrapes find the job running."""
        failures = " ".join(f"{60 * (step // 2 + 1)}" if step % 6 == 1 else "stale" for step in range(60))
        self.check(30, 60, [(failures, "0+0x59")], (21, 59))

    def test_a_loss_that_a_late_success_corrects_is_silent_even_if_a_node_lags(self):
        self.check(60, 40, [("60x4 stale", "0+0x4 60x34"), ("60x39", "0+0x39")], None)
