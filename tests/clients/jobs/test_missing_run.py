"""Runs docs/job-alerts.md with cron, a Pushgateway and Prometheus. The page's ports are free in the test's own network."""

import json
import pathlib

import yaml

from tests.clients.jobs.jobcase import TAKEOVER, Host, JobCase, script
from tests.deploy.site.lqshell import isolated, run, until
from tests.support import lqmanual

PAGE = "docs/job-alerts.md"
REPORT, PLAIN_LINE, TAKEOVER_LINE = lqmanual.recipes(PAGE, "Report each success")
CONFIGURATION, RULES = lqmanual.recipes(PAGE, "Add the alert")
METRIC = "job_last_success_timestamp_seconds"


def get(url):
    return run("curl", "-fs", url, status=None)


def pushed():
    return get("http://127.0.0.1:9091/metrics")


def start_gateway():
    Host("prometheus-pushgateway", "--web.listen-address=127.0.0.1:9091", "--persistence.file=pushed")
    until("the Pushgateway responds", pushed)


class MissingRun(JobCase):
    def test_the_lines_are_those_of_the_other_pages(self):
        lines = [line.strip().replace("./report-success nightly ", "") for line in (PLAIN_LINE, TAKEOVER_LINE)]
        self.assertEqual(lines, [lqmanual.block("docs/jobs.md", "cron").text.splitlines()[-1], TAKEOVER])

    @isolated
    def test_only_a_success_clears_the_alert(self):
        self.begin()
        script("report-success", REPORT)
        start_gateway()
        pathlib.Path("job-alerts.yml").write_text(RULES)
        pathlib.Path("prometheus.yml").write_text(CONFIGURATION + "global: {scrape_interval: 1s, evaluation_interval: 1s}\n")
        Host("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=series", "--web.listen-address=127.0.0.1:9090")
        crashing = self.attempt(1, [self.cron(PLAIN_LINE)])
        crashing.crash()
        self.assertEqual(self.cron(PLAIN_LINE).outcome(), (0, ""))
        alerts = "http://127.0.0.1:9090/api/v1/alerts"
        until("the alert is pending", lambda: "NightlyRunMissing" in get(alerts))
        for status in (3, 0):
            self.assertNotIn(METRIC, pushed())
            run("loquet", "force-release", "--yes", "nightly")
            host = self.cron(PLAIN_LINE)
            host.end_work(status)
            self.assertEqual(host.outcome(), (status, ""))
        until("the alert has cleared", lambda: not json.loads(get(alerts))["data"]["alerts"])

    @isolated
    def test_a_failed_report_does_not_repeat_the_work(self):
        self.begin_with_database()
        script("report-success", REPORT)
        first = self.cron(TAKEOVER_LINE)
        first.end_work(0)
        self.assertEqual(first.outcome()[0], 7)
        start_gateway()
        self.assertEqual((self.cron(TAKEOVER_LINE).outcome(), self.began()), ((0, ""), [first.name]))
        self.assertIn(METRIC, pushed())

    @isolated
    def test_when_the_alert_fires(self):
        (rule,) = yaml.safe_load(RULES)["groups"][0]["rules"]
        firing = [{"exp_labels": {"job": "nightly"}, "exp_annotations": rule["annotations"]}]

        def case(series, before, after):
            checks = [{"alertname": rule["alert"], "eval_time": at, "exp_alerts": alerts} for at, alerts in ((before, []), (after, firing))]
            return {"interval": "1m", "input_series": series, "alert_rule_test": checks}

        cases = [case([], "9m", "11m"), case([{"series": METRIC + '{job="nightly"}', "values": "0+0x2000"}], "31h9m", "31h11m")]
        pathlib.Path("job-alerts.yml").write_text(RULES)
        pathlib.Path("cases.yml").write_text(json.dumps({"rule_files": ["job-alerts.yml"], "tests": cases}))
        run("promtool", "test", "rules", "cases.yml")
