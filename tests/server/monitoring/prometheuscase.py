"""A cluster, and a real Prometheus that scrapes it and evaluates one of the supplied rules."""

import json
import pathlib
import subprocess
import tempfile
import time
import urllib.parse
import urllib.request

from tests.server.monitoring import promtool
from tests.support.clustercase import ClusterCase
from tests.support.lqports import free_port
from tests.support.lqwait import wait_until


class PrometheusCase(ClusterCase):
    options = ("--election-ms=1000",)  # a busy machine is to cause no elections

    def start_prometheus(self, alert: str) -> None:
        """The rule has no `for` here, so one wrong sample would make it fire."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.address = f"127.0.0.1:{free_port()}"
        targets = {"targets": ["%s:%d" % node.admin for node in self.cluster.running()], "labels": {"cluster": "main"}}
        (folder / "rules.yml").write_text(json.dumps({"groups": [{"name": "jobs", "rules": [promtool.RULES[alert] | {"for": "0s"}]}]}))
        (folder / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "500ms", "evaluation_interval": "500ms"}, "rule_files": ["rules.yml"],
            "scrape_configs": [{"job_name": "loquet", "static_configs": [targets]}]}))  # fmt: skip
        process = self.enterContext(subprocess.Popen(
            ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=series", f"--web.listen-address={self.address}",
             "--log.level=warn"], cwd=folder))  # fmt: skip
        self.addCleanup(process.kill)

    def query(self, expression: str) -> list[dict[str, str]]:
        """Returns the labels of each result, and nothing while Prometheus is starting."""
        try:
            with urllib.request.urlopen(f"http://{self.address}/api/v1/query?query={urllib.parse.quote(expression)}", timeout=10) as answer:
                return [each["metric"] for each in json.load(answer)["data"]["result"]]
        except OSError:
            return []

    def keys(self, expression: str) -> list[str]:
        return sorted(labels["key"] for labels in self.query(expression))

    def wait_for_scrapes(self) -> None:
        expression = f"timestamp(loquet_ready) > {time.time()}"
        wait_until("every running node was scraped", lambda: len(self.query(expression)) == len(self.cluster.running()), 60)
