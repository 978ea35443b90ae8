"""The manual's examples in Celery, APScheduler and gocron, and the alert of docs/jobs/scheduled.md in a real Prometheus."""

import calendar
import json
import shutil
import signal
import time
import urllib.parse
import urllib.request
from datetime import datetime

import yaml

from tests.clients.apps.appcase import BIN
from tests.clients.apps.schedulercase import ERROR, Job, SchedulerCase, Service, apscheduler, build_go, changed, interval_timer
from tests.cluster.jepsen import clocks
from tests.support import lqadmin, lqmanual, lqprograms
from tests.support.lqports import free_port

(RULE,) = yaml.safe_load(lqmanual.block("docs/jobs/scheduled.md", "Get alerts").text)["groups"][0]["rules"]
MONTHLY = lqmanual.block("docs/programs/python.md", "Celery").text
PERIOD, THRESHOLD, FOR = 2, 10, 2  # seconds


def moment(month, day, hour):
    return calendar.timegm((2024, month, day, hour, 0, 0))


class Celery(SchedulerCase):
    def start_worker(self, example, **variables):
        (self.folder / "tasks.py").write_text(example)
        broker = self.folder / "redis"
        self.start(shutil.which("redis-server"), "--port", 0, "--unixsocket", broker, "--save", "")
        self.until("the broker listens", broker.exists)
        self.environment.update(CELERY_BROKER_URL=f"redis+socket://{broker}", C_FORCE_ROOT="1", JOB="monthly", **variables)
        return self.start(BIN / "celery", "--app", "tasks", "worker", "--concurrency", 3, "--loglevel", "info", "--without-mingle")

    def test_duplicates_are_skipped(self):
        """The beat sends the task every second. It is due now, so that no other period begins during the test."""
        due = time.strftime("%a %H:%M", time.gmtime())
        worker = self.start_worker(changed(MONTHLY, {"crontab(day_of_month=1, hour=2, minute=0)": "1", "1st 02:00": due}))
        beat = self.start(BIN / "celery", "--app", "tasks", "beat")
        self.until("five tasks have ended", lambda: self.output().count("] succeeded in") >= 5)
        self.finish(beat, signal.SIGTERM)
        self.finish(worker, signal.SIGTERM)
        self.assertEqual([each["event"] for each in self.events("start", "finish")], ["start", "finish"])
        self.assertIn("'monthly' is skipped", self.output())

    def test_a_beat_that_moves_to_another_host_does_not_repeat_the_month(self):
        """The example runs unchanged. Each host has its own schedule file, and both last ran the beat in April."""
        def run_beat(host, now, tasks):
            clock.jump(now - time.time())
            naps = self.output().count("Waking up")
            # Under libfaketime, the beat's time.sleep fails unless the monotonic clock is faked too.
            beat = self.start(BIN / "celery", "--app", "tasks", "beat", "--schedule", f"{host}/schedule", "--loglevel", "debug",
                              FAKETIME_DONT_FAKE_MONOTONIC="0", DONT_FAKE_MONOTONIC="0")
            self.until("the beat has sent what is due", lambda: self.output().count("Waking up") > naps)
            self.until(f"{tasks} tasks have ended", lambda: self.output().count("] succeeded in") == tasks)
            self.finish(beat, signal.SIGTERM)

        clock = clocks.WallClock(self.folder, 0)
        clock.jump(moment(4, 20, 12) - time.time())
        self.start_worker(MONTHLY, **clock.environment())
        (self.folder / "one").mkdir()
        run_beat("one", moment(4, 20, 12), 0)
        shutil.copytree(self.folder / "one", self.folder / "two")
        run_beat("one", moment(5, 1, 2) + 1, 1)
        run_beat("two", moment(5, 10, 11), 2)
        run_beat("two", moment(6, 1, 2) + 1, 3)
        self.assertEqual([each["due_ms"] / 1000 for each in self.events("start")], [moment(5, 1, 2), moment(6, 1, 2)])
        self.assertEqual(self.output().count("'monthly' is skipped"), 1)


class APScheduler(SchedulerCase):
    def test_interval_timers_that_start_at_different_times_share_their_runs(self):
        service = Service(self, interval_timer, Job("refresh", PERIOD))
        for _ in range(3):
            service.add_replica()
            self.until("the replica has started", service.is_ready)
            time.sleep(PERIOD / 4)  # so that the timers differ
        before = len(self.events("start"))
        self.until("three more runs have started", lambda: len(self.events("start")) >= before + 3)
        launches = [each["due_ms"] for each in self.events("start")]
        self.assertGreater(min(later - earlier for earlier, later in zip(launches, launches[1:])), 750 * PERIOD, service.story())
        self.assertEqual([line for _, _, line in service.lines if ERROR.search(line) or "'refresh'" in line], [])


class Gocron(SchedulerCase):
    starts_server = False

    def connect_servers(self):
        return []

    def test_the_night_on_which_the_clocks_go_forward_has_its_run(self):
        """New York's clocks jumped from 02:00 to 03:00 on April 2, 2000. The second replica starts after that midnight."""
        example = changed(lqmanual.block("docs/programs/go.md", "Schedule a job with gocron").text,
                          {"time.UTC": "newYork", "02:00 UTC": "02:00 America/New_York"})
        (module := self.folder / "nights").mkdir()
        shutil.copy(self.folder / "nights_test.go.in", module / "nights_test.go")
        program = build_go(module, (self.folder / "main.go.in").read_text() + example, "test", "-c", "-vet=off")
        nights = [datetime.fromisoformat(f"2000-04-{each}").timestamp() for each in ("01T02:00-05:00", "02T03:00-04:00", "03T02:00-04:00")]
        for start, expected in (("2000-03-31T12:00:00-05:00", nights), ("2000-04-02T00:30:00-05:00", nights[1:])):
            self.ledger.write_text("")
            self.finish(self.start(program, JOB="nightly", FROM=start, UNTIL="2000-04-03T12:00:00-04:00"))
            self.assertEqual([each["ms"] // 1000 for each in self.events("start")], expected, self.output())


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
