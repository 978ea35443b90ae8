"""The Celery example of docs/programs/python.md with a real broker, and the alert of docs/jobs/scheduled.md in a real Prometheus."""

import json
import shutil
import signal
import time
import urllib.parse
import urllib.request

import yaml

from tests.clients.apps.appcase import BIN
from tests.clients.apps.schedulercase import Job, SchedulerCase, Service, apscheduler, changed
from tests.support import lqadmin, lqmanual, lqprograms
from tests.support.lqports import free_port

(RULE,) = yaml.safe_load(lqmanual.block("docs/jobs/scheduled.md", "Get alerts").text)["groups"][0]["rules"]
PERIOD, THRESHOLD, FOR = 2, 10, 2  # seconds


class Celery(SchedulerCase):
    def test_duplicates_are_skipped(self):
        """The beat sends the daily task every second. It is due now, so that no other period begins during the test."""
        example = lqmanual.block("docs/programs/python.md", "Celery").text
        due = time.strftime("%H:%M", time.gmtime())
        (self.folder / "tasks.py").write_text(changed(example, {"crontab(hour=2, minute=0)": "1", "02:00": due}))
        broker = self.folder / "redis"
        self.start(shutil.which("redis-server"), "--port", 0, "--unixsocket", broker, "--save", "")
        self.until("the broker listens", broker.exists)
        self.environment.update(CELERY_BROKER_URL=f"redis+socket://{broker}", C_FORCE_ROOT="1", JOB="nightly")
        worker = self.start(BIN / "celery", "--app", "tasks", "worker", "--concurrency", 3, "--loglevel", "info", "--without-mingle")
        beat = self.start(BIN / "celery", "--app", "tasks", "beat")
        self.until("five tasks have ended", lambda: self.output().count("] succeeded in") >= 5)
        self.finish(beat, signal.SIGTERM)
        self.finish(worker, signal.SIGTERM)
        self.assertEqual([each["event"] for each in self.events("start", "finish")], ["start", "finish"])
        self.assertIn("'nightly' is skipped", self.output())


class Alert(SchedulerCase):
    starts_server = False

    def connect_servers(self):
        self.single = self.enterContext(lqadmin.Single())
        return [self.single.address]

    def start_prometheus(self, *keys):
        rules = [{**RULE, "alert": key, "for": f"{FOR}s",
                  "expr": changed(RULE["expr"], {"[31h]": f"[{THRESHOLD}s]", "31 * 3600": str(THRESHOLD), '"nightly"': f'"{key}"'})}
                 for key in keys]
        (self.folder / "job-alerts.yml").write_text(json.dumps({"groups": [{"name": "jobs", "rules": rules}]}))
        (self.folder / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["job-alerts.yml"],
            "scrape_configs": [{"job_name": "loquet", "static_configs": [
                {"targets": ["%s:%d" % self.single.admin], "labels": {"cluster": "loquet-cluster"}}]}]}))
        self.address = f"127.0.0.1:{free_port()}"
        self.start(lqprograms.require("/usr/bin/prometheus", "deploy/install-deps.sh recipes"), "--config.file=prometheus.yml",
                   "--storage.tsdb.path=series", f"--web.listen-address={self.address}", "--log.level=warn")

    def query(self, expression, label):
        """Returns this label's values in the result, or None while Prometheus is starting."""
        url = f"http://{self.address}/api/v1/query?" + urllib.parse.urlencode({"query": expression})
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=10) as response:
                return {each["metric"][label] for each in json.load(response)["data"]["result"]}
        except OSError:
            return None

    def test_it_fires_only_for_the_job_that_fails(self):
        keys = {"healthy", "failing"}
        for key in keys:
            Service(self, apscheduler, Job(key, PERIOD)).add_replica()
        self.start_prometheus(*keys)
        self.until("Prometheus has both successes", lambda: self.query("loquet_run_success_time_seconds > 0", "key") == keys)
        self.until("the rules have seen them", lambda: self.query("ALERTS", "alertname") == set())
        (self.folder / "failing").touch()
        began = time.time()
        self.until("the alert fires", lambda: self.query('ALERTS{alertstate="firing"}', "alertname") == {"failing"})
        self.assertEqual(self.query(f"max_over_time(ALERTS[{int(time.time() - began)}s])", "alertname"), {"failing"})
        self.assertGreater(len(self.events("start", key="failing")), len(self.events("finish", key="failing")) + 1)
        (self.folder / "failing").unlink()
        self.until("a success clears the alert", lambda: self.query("ALERTS", "alertname") == set())
