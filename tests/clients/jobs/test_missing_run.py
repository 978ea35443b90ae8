"""Runs the rule of docs/jobs/scheduled.md in a real Prometheus. Its port is free in the test's own network."""

import json
import os
import pathlib
import signal
import subprocess
import time

import yaml

from tests.deploy.site.lqshell import Case, isolated, run, until
from tests.support import lqadmin, lqcluster, lqmanual, lqprograms, lqruns

PAGE = "docs/jobs/scheduled.md"
QUERY = 'loquet_run_success_time_seconds{key="nightly"}'
(RULES,) = lqmanual.recipes(PAGE, "Get alerts")
(RULE,) = yaml.safe_load(RULES)["groups"][0]["rules"]
THRESHOLD_S, FOR_S = 40, 2
ODD_KEY = 'a"b\\n\r\x1b\u2028'.ljust(1000, "\\")


def scaled(key):
    """The page's rule for another key, with seconds instead of hours."""
    expression = RULE["expr"]
    for old, new in (("[31h]", f"[{THRESHOLD_S}s]"), ("31 * 3600", str(THRESHOLD_S)), ('"nightly"', f'"{key}"')):
        assert expression.count(old) == 1, old
        expression = expression.replace(old, new)
    return {**RULE, "alert": key, "expr": expression, "for": f"{FOR_S}s"}


def query(expression):
    """Returns [(labels, value)], which is empty while Prometheus is starting."""
    text = run("curl", "-fs", "http://127.0.0.1:9090/api/v1/query", "--data-urlencode", f"query={expression}", status=None)
    return [(each["metric"], float(each["value"][1])) for each in json.loads(text)["data"]["result"]] if text else []


def alerts(expression='ALERTS{alertstate="firing"}'):
    return {labels["alertname"] for labels, _ in query(expression)}


def job(key, servers, command="true", status=0):
    endpoints = ",".join("%s:%d" % server.address for server in servers)
    run("loquet", "run", "--endpoints", endpoints, "--once-per", "5s", "--at", "00:00 UTC", key, "--", command, status=status)


def admin(nodes):
    return "--admin=" + ",".join("%s:%d" % node.admin for node in nodes)


class MissingRun(Case):
    def start_prometheus(self, targets):
        """`targets` has the servers of each cluster. The rules are added later."""
        lqprograms.require("/usr/bin/prometheus", "deploy/install-deps.sh recipes")
        groups = [{"targets": ["%s:%d" % each.admin for each in servers], "labels": {"cluster": name}} for name, servers in targets.items()]
        pathlib.Path("prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["job-alerts*.yml"],
            "scrape_configs": [{"job_name": "loquet", "static_configs": groups}]}))  # fmt: skip
        self.prometheus = self.enterContext(subprocess.Popen(
            ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=series", "--web.listen-address=127.0.0.1:9090",
             "--log.level=warn"]))  # fmt: skip
        self.addCleanup(self.prometheus.kill)

    def succeed(self, nodes):
        """Runs the healthy job, and waits until Prometheus has its success from all these nodes."""
        job("nightly", nodes)
        launched_s = json.loads(run("loquet", "show", "--json", "nightly", admin(nodes)))["run"]["success_ms"] / 1000
        until("Prometheus has the success", lambda: [value for _, value in query(QUERY)] == [launched_s] * len(nodes))
        return launched_s

    def let_rules_run(self):
        """The alert `never` gets a sample from every evaluation."""
        end_s = time.time() + FOR_S + 1
        until("the rules were evaluated", lambda: query(f'timestamp(ALERTS{{alertname="never"}}) > {end_s}'))

    @isolated
    def test_it_fires_for_missing_runs_but_not_for_a_failover_or_a_restore(self):
        cluster, staging = self.enterContext(lqcluster.Cluster(parent=os.getcwd())), self.enterContext(lqadmin.Single())
        nodes, restored = cluster.running(), cluster.add_node(4).configure()
        self.enterContext(lqruns.Host(staging.address)).run(ODD_KEY)
        self.start_prometheus({"loquet-cluster": [*nodes, restored], "staging": [staging]})
        until("an odd key is scraped", lambda: [each["key"] for each, _ in query(QUERY.partition("{")[0])] == [ODD_KEY])
        began_s = time.time()
        for key in ("stopped", "failing"):
            job(key, nodes)
        job("broken", nodes, "false", 1)
        backed_up_s = self.succeed(nodes)
        run("loquet", "snapshot", "save", "backup", admin(nodes))
        rules = [scaled(key) for key in ("nightly", "stopped", "failing", "broken", "never")]
        pathlib.Path("job-alerts.yml").write_text(json.dumps({"groups": [{"name": "jobs", "rules": rules}]}))
        self.prometheus.send_signal(signal.SIGHUP)

        def has_missed_runs():
            job("nightly", nodes)
            job("failing", nodes, "false", None)
            job("stopped", [staging])
            return alerts() == {"stopped", "failing", "broken", "never"} and time.time() > backed_up_s + THRESHOLD_S

        until("only the healthy job has no alert", has_missed_runs)
        self.assertEqual(alerts(f"ALERTS_FOR_STATE < {int(began_s) + THRESHOLD_S}"), {"broken", "never"})

        leader = cluster.wait_for_leader()
        leader.kill()
        cluster.wait_for_leader(other_than=leader)
        self.let_rules_run()
        self.succeed(cluster.running())

        for node in cluster.running():
            node.kill()
        run("loquetd", "--restore", "backup", "--to", restored.data_dir, "--node-id=4", f"--peer={restored.peer_text}")
        restored.start()
        until("only the backup's old success is exported", lambda: [value for _, value in query(QUERY)] == [backed_up_s])
        self.let_rules_run()
        self.assertEqual(alerts(), {"stopped", "failing", "broken", "never"})
        self.assertEqual(query('max_over_time(ALERTS{alertname="nightly"}[1h])'), [])

        run("loquet", "cluster", "end-quarantine", admin([restored]))
        job("stopped", [restored.wait_ready()])
        until("a success clears the alert", lambda: "stopped" not in alerts())

    @isolated
    def test_the_threshold_on_the_page(self):
        """Monday's run is launched at time 0, and Tuesday's takes almost seven hours, or never succeeds."""
        firing = [{"exp_labels": {}}]
        series = 'loquet_run_success_time_seconds{cluster="loquet-cluster",key="nightly"}'

        def case(values, *expected):
            checks = [{"alertname": RULE["alert"], "eval_time": at, "exp_alerts": fired} for at, fired in expected]
            return {"interval": "1m", "input_series": [{"series": series, "values": values}] if values else [], "alert_rule_test": checks}

        cases = [case(None, ("9m", []), ("10m", firing)), case("0+0x2000", ("31h9m", []), ("31h10m", firing)),
                 case("0+0x1859 86400+0x140", ("31h10m", []))]
        pathlib.Path("job-alerts.yml").write_text(RULES)
        pathlib.Path("cases.yml").write_text(json.dumps({"rule_files": ["job-alerts.yml"], "tests": cases}))
        run("promtool", "test", "rules", "cases.yml")
