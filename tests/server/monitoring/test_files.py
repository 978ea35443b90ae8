"""The files of deploy/prometheus fit Prometheus, the metrics and the server's options."""

import re
import unittest

from tests.server.monitoring import metrics, promtool
from tests.support import lqmanual, lqserver


def line(title, legend):
    (panel,) = [panel for panel in promtool.DASHBOARD["panels"] if panel["title"] == title]
    (target,) = [target for target in panel["targets"] if target["legendFormat"] == legend]
    return target["expr"].replace("$cluster", "main")


class Files(unittest.TestCase):
    def test_configuration_and_rules_are_valid(self):
        promtool.run("check", "config", "--lint-fatal", promtool.FILES / "prometheus.yml")

    def test_expressions_use_metrics_that_exist(self):
        known = {"up", *metrics.documented()}
        for expression in [rule["expr"] for rule in promtool.RULES.values()] + promtool.PANEL_EXPRESSIONS:
            self.assertTrue(metrics.used_by(expression), expression)
            self.assertEqual(metrics.used_by(expression) - known, set(), expression)

    def test_the_reference_has_every_metric_of_the_source(self):
        source = "".join(path.read_text() for path in promtool.ROOT.glob("server/admin/*.c"))
        self.assertEqual(set(re.findall(r'"((?:loquet|process)_\w+)"', source)),
                         {re.sub("_(bucket|sum|count)$", "", name) for name in metrics.documented()})

    def test_advice_names_options_and_headings_that_exist(self):
        usage = lqserver.run_to_exit("--help")[1]
        for name, rule in promtool.RULES.items():
            advice = rule["annotations"]["description"]
            for option in re.findall(r"`(\w+_\w+)`", advice):
                self.assertIn("--" + option.replace("_", "-"), usage, name)
            for heading, page in re.findall(r'"([^"]+)" in (docs/\S+\.md)', advice):
                lqmanual.section(page, heading)

    def test_panels_have_ids_and_places_of_their_own(self):
        panels = promtool.DASHBOARD["panels"]
        places = [panel["gridPos"] for panel in panels]
        cells = [(at["x"] + x, at["y"] + y) for at in places for x in range(at["w"]) for y in range(at["h"])]
        self.assertEqual(len(set(cells)), len(cells))
        self.assertEqual(len({panel["id"] for panel in panels}), len(panels))

    def test_every_panel_says_what_it_means(self):
        panels = [panel for panel in promtool.DASHBOARD["panels"] if panel["type"] != "row"]
        self.assertEqual([panel["title"] for panel in panels if not panel.get("description")], [])

    def test_a_node_that_catches_up_shows_no_burst(self):
        series = {promtool.scraped("loquet_grants_total", node): "0+150x8" if node < 3 else "0x7 1200" for node in (1, 2, 3)}
        expression = line("Throughput", "grants").replace("$__rate_interval", "2m")
        promtool.replay(series, 30, 9, [{"expr": expression, "exp_samples": [{"labels": "{}", "value": 5}]}])

    def test_the_lag_omits_a_node_that_the_new_leader_has_not_heard_from(self):
        values = {'loquet_log_index{kind="first"}': 1, 'loquet_log_index{kind="last"}': 9000, 'loquet_peer_lag_entries{peer="2"}': 9000,
                  'loquet_peer_lag_entries{peer="3"}': 0, 'loquet_peer_lag_entries{peer="4"}': 8999}  # fmt: skip
        series = {promtool.scraped(name, 1): str(value) for name, value in values.items()}
        series[promtool.scraped('loquet_log_index{kind="last"}', 3)] = "9005"  # a follower that was scraped later
        shown = [{"labels": '{peer="3"}', "value": 0}, {"labels": '{peer="4"}', "value": 8999}]
        promtool.replay(series, 30, 1, [{"expr": line("Replication lag (entries)", "node {{peer}}"), "exp_samples": shown}])
