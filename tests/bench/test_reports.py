#!/usr/bin/python3
"""Tests the verdicts and output of the benchmark reports on synthetic results."""

import io
import pathlib
import shutil
import tempfile
import unittest
from contextlib import redirect_stdout
from xml.etree import ElementTree

import cluster_report
import compare_report
import lqbench
import stall_probe
import tail_latency


def run(rate=1, p95=2000, cpu=10, kernel=0, **changes):
    latency = {"p50": 500, "p95": p95, "p99": 9000, "max": 10000}
    return {
        "shape": {"connections": 64}, "errors": 0, "timeouts": 0, "busy": 0, "not_held": 0, "pairs": 1, "pairs_per_s": rate,
        "acquire_us": latency, "hand_over_us": latency, "slices_us": [latency, None, latency, latency], "others_busy": 0, "io_uring": True,
        "server_cpu_us_per_pair": cpu, "client_cpu_us_per_pair": 50, "machine_cpu_us_per_pair": cpu + kernel + 50, **changes,
    }  # fmt: skip


def results(*rounds):
    about = {"versions": ["etcd 9.9"], "duration": 1, "waiters": 16, "tail_duration": 2, "tail_connections": 64, "held": 100}
    return {"about": about, "probe": stall_probe.summary([[0, 1]]), "rounds": rounds}


def show(shapes, docs=None):
    with redirect_stdout(io.StringIO()) as out:
        return cluster_report.show(results(shapes), docs), out.getvalue()


class Goals(unittest.TestCase):
    def missed(self, *rounds):
        return [what for good, what, *_ in cluster_report.judge(results(*rounds)).rows if not good]

    def test_speed(self):
        for n, theirs, least in (("1", "floor-relay", 100), ("16", "floor-relay", 100), ("64", "floor-relay", 85),
                                 ("256", "floor-relay", 85), ("64", "etcd-spread", 800), ("256", "etcd-spread", 800)):
            self.assertEqual(show({n: {"loquet-spread": run(least), theirs: run(100)}})[0], 0)
            self.assertEqual(show({n: {"loquet-spread": run(least - 1), theirs: run(100)}})[0], 1)

    def test_work_that_moved_to_the_kernel_is_no_gain(self):
        for cpu, kernel, missed in ((15, 0, 0), (10, 6, 1), (16, 0, 2)):
            self.assertEqual(len(self.missed({"256": {"loquet-leader": run(cpu=cpu, kernel=kernel), "floor-leader": run()}})), missed)

    def test_hand_over(self):
        self.assertFalse(self.missed({"contended": {"loquet-spread": run()}}))
        self.assertTrue(self.missed({"contended": {"loquet-spread": run(hand_over_us={"p50": 601})}}))

    def test_tail_latency_fails_unless_the_baseline_has_it_too(self):
        for ours, floor, missed in ((4000, 1000, 0), (4001, 1000, 1), (6000, 3000, 0), (6001, 3000, 1)):
            cases = {"loquet": run(), "floor": run(p95=floor), "members": run(p95=ours, events=1)}
            self.assertEqual(len(self.missed({"tails": cases})), missed)

    def test_a_case_must_happen_in_every_round(self):
        rounds = [{"tails": {"loquet": run(), "members": run(events=n)}} for n in (3, 0, 3)]
        self.assertEqual(self.missed(*rounds), ["members: rounds in which it happened"])

    def test_events_outside_the_measured_time_do_not_count(self):
        report, spans = {"began_s": 10, "seconds": 2}, ((8, 9), (9, 11), (10.5, 11), (11, 13), (13, 14))
        self.assertEqual([s for s in spans if tail_latency.inside(report, s)], [spans[2]])
        self.assertEqual([s for s in spans if tail_latency.overlaps(report, s)], list(spans[1:4]))

    def test_a_stall_stops_all_writers(self):
        stalled = [0, 0.001, 0.011, 0.012]
        self.assertEqual([round(ms) for ms in stall_probe.summary([stalled] * 3)["stalls_ms"]], [10])
        self.assertEqual(stall_probe.summary([stalled, stalled, [0, 0.004, 0.008, 0.012]])["stalls_ms"], [])

    def test_cpu_beside_echo(self):
        for depth, cpu, good in ((1, 11, True), (1, 12, False), (16, 13, True), (16, 14, False)):
            with redirect_stdout(io.StringIO()):
                self.assertEqual(compare_report.judge(depth, {"loquet": [run(3, cpu=cpu)], "redis": [run(cpu=99)], "echo": [run()]}), good)

    def test_a_run_with_refusals_is_not_compared(self):
        with self.assertRaises(SystemExit):
            show({"1": {"etcd-spread": run(timeouts=1)}})

    def test_a_disturbed_run_is_reported(self):
        self.assertIn("in 1 of 1 runs", show({"1": {"etcd-spread": run(others_busy=0.3)}})[1])


class Docs(unittest.TestCase):
    SHAPES = {"1": {"loquet-leader": run(), "floor-leader": run(2)}, "tails": {"loquet": run(), "floor": run(), "etcd": run()}}

    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.page = pathlib.Path(shutil.copy(pathlib.Path(lqbench.ROOT, "docs", "benchmarks.md"), self.folder))

    def test_only_the_figures_are_replaced(self):
        old = self.page.read_text()
        for _ in range(2):
            _, printed = show(self.SHAPES, self.folder)
        new = self.page.read_text()
        self.assertEqual(new.count("etcd 9.9"), 1)
        self.assertRegex(new, r"Loquet, leader over floor, leader *\| 0.50")
        self.assertRegex(printed, r"pairs/s over floor-leader.* 0.50")
        self.assertNotIn("pairs/s over floor-leader", new, "goals are printed, but not written to the page")
        self.assertEqual(new.split(cluster_report.BEGIN)[0], old.split(cluster_report.BEGIN)[0])
        self.assertEqual(new.split(cluster_report.END)[1:], old.split(cluster_report.END)[1:])
        lines = ElementTree.parse(self.page.with_name(cluster_report.PICTURE)).findall("{*}g/{*}path[@class='p95']")
        self.assertEqual([line.get("d").count("M") for line in lines], [2, 2, 2], "three lines with a gap each")

    def test_a_page_without_marks_is_left_alone(self):
        self.page.write_text("mine")
        with self.assertRaisesRegex(ValueError, "lacks the lines"):
            show(self.SHAPES, self.folder)
        self.assertEqual(self.page.read_text(), "mine")


if __name__ == "__main__":
    unittest.main()
