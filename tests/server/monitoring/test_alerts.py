"""Each rule fires, alone, on the series of cases.yml that are meant to, and none does on those that come close."""

import pathlib
import unittest

import yaml

from tests.server.monitoring import promtool

CASES = yaml.safe_load(pathlib.Path(__file__).with_name("cases.yml").read_bytes())
STEPS = 41
HEALTHY = {"1 up": "1x40", "2 up": "1x40", "1 loquet_ready": "1x40", "2 loquet_ready": "1x40"}


def replay(case, kind, expected):
    series = {}
    for name, values in {**HEALTHY, **case.get("given", {}), **case[kind]}.items():
        node, _, metric = name.partition(" ")
        series[promtool.scraped(metric, node)] = values
    step_s = case.get("step_s", 60)
    onsets = [promtool.first_fires(name, step_s, case["fires_at"]) for name in expected]
    promtool.replay(series, step_s, STEPS, [promtool.alerts(expected), *onsets])


class Rules(unittest.TestCase):
    seconds = 300

    def test_each_fires(self):
        for name in promtool.RULES:
            with self.subTest(name):
                replay(CASES[name], "fires", [name])

    def test_one_voter_alerts_unless_it_was_set_up_alone(self):
        case = {"given": {'1 loquet_members{role="voter"}': "1x40"}, "alone": {"1 loquet_alone": "1x40"}, "earlier release": {}}
        replay(case, "alone", [])
        replay({**case, "fires_at": 30}, "earlier release", ["LoquetFewVoters"])

    def test_a_connection_alerts_if_its_warning_period_is_a_day(self):
        series = {f'1 loquet_certificate_{time}_time_seconds{{which="client_connection"}}': values
                  for time, values in (("end", "86400x40"), ("warning", "0x40"))}
        replay({"fires": series, "fires_at": 1}, "fires", ["LoquetCertificateEnds"])

    def test_the_other_causes_of_an_alert(self):
        for name, series, bad, step in (("LoquetPeerBehind", 'loquet_peer_healthy{peer="2"}', 0, 10),
                                        ("LoquetDiskSlow", "loquet_disk_slow", 1, 10),
                                        ("LoquetBackupFailed", "loquet_backup_failed", 1, 15)):
            case = {"given": {'1 loquet_peer_up{peer="2"}': "1x40"}, "fires_at": step,
                    "fires": {f"1 {series}": f"{bad}x40"}, "silent": {f"1 {series}": f"{1 - bad}x40"}}
            with self.subTest(name):
                replay(case, "fires", [name])
                replay(case, "silent", [])

    def check_with_scrapes(self, step_s, metric, nodes, expected, among):
        """`nodes` has a list of values for each node."""
        series = {promtool.scraped(metric, node): " ".join(map(str, values)) for node, values in enumerate(nodes)}
        promtool.replay(series, step_s, len(nodes[0]), [promtool.alerts(expected, among=among)])

    def test_only_lasting_flapping_alerts_at_the_usual_scrape_interval(self):
        for minutes, expected in ((2, []), (20, ["LoquetNodeFlapping"])):
            self.check_with_scrapes(15, "loquet_ready", [[1, 0] * 2 * minutes + [1] * 80], expected, "LoquetNodeFlapping")

    def test_unrelated_losses_and_a_node_that_catches_up_are_not_hourly(self):
        three_a_day = [sum(step >= 6 * hour for hour in (1, 3, 5, 25, 27, 29)) for step in range(6 * 32)]
        catching_up = [min(step // 6, 6) for step in range(6 * 32)]
        self.check_with_scrapes(600, "loquet_lost_locks_total", [three_a_day, three_a_day, catching_up], [], "LoquetLocksLostHourly")

    def test_losses_on_both_sides_of_the_full_hour_are_hourly(self):
        losses = [sum(step >= 6 * hour + hour % 2 for hour in range(1, 12)) for step in range(6 * 12)]
        self.check_with_scrapes(600, "loquet_lost_locks_total", [losses], ["LoquetLocksLostHourly"], "LoquetLocksLostHourly")

    def test_a_job_that_is_denied_every_ten_minutes_alerts_unless_it_stops(self):
        for runs, expected in ((3, []), (8, ["LoquetLocksDenied"])):
            denials = [min((minute + 5) // 10, runs) for minute in range(80)]
            self.check_with_scrapes(60, 'loquet_denied_requests_total{right="lock"}', [denials], expected, "LoquetLocksDenied")

    def test_each_stays_silent(self):
        for name in promtool.RULES:
            with self.subTest(name):
                replay(CASES[name], "silent", CASES[name].get("fires_instead", []))
