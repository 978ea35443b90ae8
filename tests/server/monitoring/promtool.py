"""The files of deploy/prometheus, and Prometheus' own tool to judge them."""

import json
import tempfile

import yaml

from tests.support import lqprocess
from tests.support.lqprograms import ROOT

FILES = ROOT / "deploy/prometheus"
GROUPS = {group["name"]: group["rules"] for group in yaml.safe_load((FILES / "alerts.yml").read_bytes())["groups"]}
RULES = {rule["alert"]: rule for rules in GROUPS.values() for rule in rules}
DASHBOARD = json.loads((FILES / "dashboard.json").read_bytes())
PANEL_EXPRESSIONS = [
    target["expr"].replace("$cluster", "main").replace("$__rate_interval", "2m")
    for panel in DASHBOARD["panels"]
    for target in panel.get("targets", [])
]


def run(*arguments, text=""):
    lqprocess.run("promtool", *arguments, input=text)


def scraped(series, node):
    """The series with the labels that prometheus.yml gives it."""
    name, _, labels = series.rstrip("}").partition("{")
    cluster = "" if "cluster=" in labels else 'cluster="main",'
    return f'{name}{{job="loquet",{cluster}instance="n{node}",{labels}}}'


def alerts(names, state="firing", among=".+", within="1y"):
    """A check: exactly these alerts were in that state at some time."""
    selector = f'ALERTS{{alertstate="{state}",alertname=~"{among}"}}'
    return {
        "expr": f"max by (alertname) (max_over_time({selector}[{within}]))",
        "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in names],
    }


def first_fires(name, step_s, step):
    """A check: the alert fired first at that step."""
    times = f'timestamp(ALERTS{{alertstate="firing",alertname="{name}"}})[{100 * step_s}s:{step_s}s]'
    return {"expr": f"min(min_over_time({times})) / {step_s}", "exp_samples": [{"labels": "{}", "value": step}]}


def has_data(expression):
    """A check: the expression has a result."""
    return {"expr": f"group({expression})", "exp_samples": [{"labels": "{}", "value": 1}]}


def replay(series, step_s, steps, checks, rules=FILES / "alerts.yml"):
    """Evaluates all rules at each step of {series: values in promtool's notation}, and the checks at the last one."""
    test = {
        "interval": f"{step_s}s",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [{**check, "eval_time": f"{step_s * (steps - 1)}s"} for check in checks],
    }
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        yaml.safe_dump({"rule_files": [str(rules)], "evaluation_interval": f"{step_s}s", "tests": [test]}, file)
        file.flush()
        run("test", "rules", file.name)
