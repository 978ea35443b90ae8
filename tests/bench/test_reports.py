"""Tests the verdicts and output of measure.py on synthetic results."""

import argparse
import collections
import io
import itertools
import json
import pathlib
import random
import re
import tempfile
import unittest
from contextlib import redirect_stderr, redirect_stdout
from unittest import mock

from tests.bench import docs_writer, harness, lqbench, measure, reports, stall_probe
from tests.bench.goals import Goals


def run(rate=1, p50=500, p95=2000, cpu=10, kernel=0, **changes):
    latency = {"count": rate, "p50": p50, "p95": p95, "p99": 9000, "max": 10000}
    return {
        "shape": {"connections": 64}, "seconds": 1, "pairs": rate, "pairs_per_s": rate, "acquire_us": latency, "hand_over_us": latency,
        "others_busy": 0,
        "server_cpu_us_per_pair": cpu, "client_cpu_us_per_pair": 50, "machine_cpu_us_per_pair": cpu + kernel + 50, **changes,
    }  # fmt: skip


def series(*runs, failures=()):
    return {"runs": list(runs), "failures": list(failures)}


def timed(*rates, **more):
    """Returns a series of the section "calls"."""
    runs = ({"calls": 2 * each, "seconds": 2, "cpu_s": 2, **more} for each in rates)
    return series(*runs) | {"nodes": 3, "rounds": len(rates), "seconds": 2, "baseline": "0.1.0", "rival": "redsync 4"}


def judged_calls(data):
    with redirect_stdout(io.StringIO()):
        measure.SECTIONS["calls"].judge(data, goals := Goals())
    return [(good, value, limit) for good, _, value, limit in goals.rows]


def show(section, data):
    with tempfile.TemporaryDirectory() as folder, redirect_stdout(io.StringIO()) as out, redirect_stderr(out):
        pathlib.Path(folder, section + ".json").write_text(json.dumps({"origin": "a build", "data": data}))
        return measure.report(argparse.Namespace(out=pathlib.Path(folder), write_docs=None), set()), out.getvalue()


def missed(section, data):
    goals = Goals()
    measure.SECTIONS[section].judge(data, goals)
    return [what for good, what, *_ in goals.rows if not good]


class Verdicts(unittest.TestCase):
    def test_work_that_moved_to_the_kernel_is_no_gain(self):
        for cpu, kernel, count in ((15, 0, 0), (10, 6, 1), (16, 0, 2)):
            data = {"loquet/256 connections": series(run(cpu=cpu, kernel=kernel)), "floor/256 connections": series(run())}
            self.assertEqual(len(missed("throughput", data)), count)

    def test_only_a_loss_beyond_the_noise_fails(self):
        for rates, status, row in (
            ([96] * 15, 1, "0.96 | 0.96–0.96"), ([97] * 15, 0, "0.97 | 0.97–0.97"),
            ([90] * 12 + [300] * 3, 1, "0.90 | 0.90–0.90"), ([90] * 11 + [100] * 4, 0, "0.90 | 0.90–1.00"),
            ([50] * 5, 0, "0.50 | too few rounds"),
        ):  # fmt: skip
            drift = range(1, len(rates) + 1)  # the machine's speed in each round, which pairing must cancel
            found = show("release", {
                "loquet/Pipelined": series(*(run(rate * speed, cpu=12) for rate, speed in zip(rates, drift))),
                "baseline/Pipelined": {**series(*(run(100 * speed) for speed in drift)), "version": "0.1.0"},
            })  # fmt: skip
            self.assertEqual((found[0], "warning: too few rounds" in found[1]), (status, len(rates) == 5), found[1])
            self.assertIn("| 0.1.0, pipelined | %s | 1.20 |" % row, found[1])
            self.assertRegex(found[1], r"\n%s +pairs/s over 0.1.0, pipelined " % ("met" if rates[0] == 97 else "missed"))

    def test_a_distant_cluster_is_compared_with_one_client_and_with_etcd(self):
        case = "30 ms, 64 connections, leader"
        for ours, theirs, expected in (
            (run(2, p50=68_000), run(1, p50=80_000), []), (run(2, p50=70_000), run(1, p50=80_000), ["p50 over 1 client"]),
            (run(1, p50=68_000), run(2, p50=67_000), ["p50 over etcd", "pairs/s over etcd"]),
        ):  # fmt: skip
            data = {"loquet/30 ms, 1 client, leader": series(run(p50=60_000)), "loquet/" + case: series(ours),
                    "etcd/" + case: series(theirs)}  # fmt: skip
            self.assertEqual(missed("delay", data), ["%s: %s" % (case, what) for what in expected])

    def test_clients_on_all_distant_nodes_are_compared_with_one_at_a_follower(self):
        case = "30 ms, 500 pairs/s, all nodes"
        for p50, expected in ((68_000, []), (70_000, [case + ": p50 over 1 client"])):
            data = {"loquet/30 ms, 1 client, follower": series(run(p50=60_000)), "loquet/" + case: series(run(p50=p50))}
            self.assertEqual(missed("delay", data), expected)

    def test_the_interval_covers_the_median_of_skewed_noise(self):
        draw = random.Random(1).lognormvariate
        for rounds in (6, 9, 17):
            intervals = [reports.median_interval([draw(0, 1) for _ in range(rounds)]) for _ in range(2000)]
            self.assertTrue(0.94 < sum(low <= 1 <= high for low, high in intervals) / 2000 < 0.98, rounds)

    def test_a_lock_that_loquet_loses_fails_the_run(self):
        disk = {"sync_ms": 10, "slow_ms": 10, "restart_ms": 10, "slow_lost": 0, "restart_lost": 0}
        holding = {"cores": 1, "bytes": 1e6, "lost": 0}  # misses its goals
        fleet = {"locks": 1, "sync_ms": 2000, "calm_connections": 1, "peak_connections": 1, "lost": 0}
        flood = {"calm": {}, "pairs_per_s": 1, "jobs": 1, "elections": 1, "peak_bytes": 1, "lost": 0}
        for section, key, good, field, status in (
            ("disks", "loquet/10", disk, "slow_lost", 1), ("disks", "loquet/2000", disk, "restart_lost", 1),
            ("disks", "etcd/10", disk, "slow_lost", 0), ("holding", "c/kill", holding, "lost", 1),
            ("isolation", "loquet/320", flood, "lost", 1), ("fleet", "loquet", fleet, "lost", 1),
        ):  # fmt: skip
            self.assertEqual([show(section, {key: series(good, {**good, field: lost})})[0] for lost in (0, 1)], [0, status], key)

    def test_progress(self):
        def data(name="go", kills=(1, 100, 999), freezes=(1, 999, 2999), failed=()):
            return {name + "/kill": series(*({"ms": ms, "failed": []} for ms in kills)),
                    name + "/freeze": series(*({"ms": ms, "failed": failed} for ms in freezes))}  # fmt: skip

        self.assertFalse(missed("progress", data()))
        for change in ({"kills": (1, 101, 999)}, {"kills": (1, 100, 1000)}, {"freezes": (1, 1000, 2999)}, {"freezes": (1, 999, 3000)},
                       {"failed": ["release gave unknown"]}):
            self.assertEqual(len(missed("progress", data(**change))), 1)
            self.assertFalse(missed("progress", data("etcd", **change)))

    def test_turns_on_one_key(self):
        turns = measure.SECTIONS["progress"].Turns()
        for token, at in enumerate((0, 9, 11, 12), 1):
            turns.enter(at, token)
            turns.leave()
        self.assertEqual((turns.longest_pause_ms(fault_at=10), turns.violations), (2000, []))
        turns.enter(13, 4)
        turns.enter(14, 5)
        self.assertEqual(turns.violations, ["token 4 followed token 4", "two workers held the key at once"])

    def test_isolation(self):
        good = {"calm": {"quiet": run(p50=100)}, "flooded": {"quiet": run(p50=2500)}, "lost": 0, "elections": 0}
        self.assertFalse(missed("isolation", {"loquet/32": series(good)}))
        for change in ({"flooded": {"quiet": run(p50=2501)}}, {"lost": 1}, {"elections": 1}):
            self.assertEqual(len(missed("isolation", {"loquet/32": series({**good, **change})})), 1)

    def test_tail_latency_fails_unless_the_baseline_has_it_too(self):
        for ours, floor, count in ((4000, 1000, 0), (4001, 1000, 1), (6000, 3000, 0), (6001, 3000, 1)):
            cases = {"loquet": run(), "floor": run(p95=floor), "snapshots": run(p95=ours, events=1)}
            self.assertEqual(len(missed("background", {"loquet": series(cases)})), count)

    def test_a_stall_stops_all_writers(self):
        stalled = [0, 0.001, 0.011, 0.012]
        self.assertEqual([round(ms) for ms in stall_probe.summary([stalled] * 3)["stalls_ms"]], [10])
        self.assertEqual(stall_probe.summary([stalled, stalled, [0, 0.004, 0.008, 0.012]])["stalls_ms"], [])

    def test_only_a_failure_of_loquet_fails_the_run(self):
        for system, status in (("etcd", 0), ("loquet", 2), ("baseline/Pipelined", 2)):
            self.assertEqual(show("release", {system: series(failures=["no"])})[0], status)

    def test_a_disturbed_run_is_reported(self):
        self.assertIn("in 1 of 1 runs", show("connections", {"zookeeper": series(run(others_busy=0.6))})[1])


class Rounds(unittest.TestCase):
    def alternate(self, outcomes):
        """`outcomes` has the rates that each variant of each series reaches in turn. None is a failure."""
        self.order = []

        def step(name, rates):
            self.order.append(name)
            if (rate := rates.pop(0)) is None:
                raise lqbench.BenchTrouble("broken")
            return run(rate)

        plan = {key: {name: lambda n=name, r=rates: step(n, r) for name, rates in each.items()} for key, each in outcomes.items()}
        with redirect_stdout(io.StringIO()):
            return harness.Harness(argparse.Namespace(rounds=None)).alternate(plan, 3, between_rounds=lambda: self.order.append(" "))

    def test_the_best_variant_is_repeated_in_alternating_order(self):
        data = self.alternate({"ours": {"a": [5, 6, 7]}, "theirs": {"b": [1], "c": [3, 4, 2], "d": [None]}})
        self.assertEqual("".join(self.order), "abcd ca ac")
        self.assertEqual((data["theirs"]["variant"], reports.median(data["theirs"]["runs"], reports.rate)), ("c", 3))

    def test_each_system_takes_every_place_and_follows_every_other_equally_often(self):
        for count in range(2, 8):
            keys = ["%d/%s" % (system, case) for case in "ab" for system in range(count)]
            rounds = [harness.order_of(keys, number) for number in range(2 * count)]
            self.assertEqual(rounds[0], keys)
            cases = {"".join(key[-1] for key in order) for order in rounds}
            self.assertEqual(cases, {"a" * count + "b" * count, "b" * count + "a" * count})
            orders = [[key for key in order if key.endswith("a")] for order in rounds]
            places = collections.Counter(pair for order in orders for pair in enumerate(order))
            neighbors = collections.Counter(pair for order in orders for pair in itertools.pairwise(order))
            self.assertEqual((list(places.values()), list(neighbors.values())), ([2] * count**2, [2] * count * (count - 1)))

    def test_all_systems_connect_their_clients_alike(self):
        section = measure.SECTIONS["throughput"]
        for load in section.LOADS.keys() - {"Pipelined"}:
            self.assertEqual(len({shape[:2] for system in section.SYSTEMS for shape in section.shapes_of(system, load)}), 1, load)

    def test_failures_are_shown(self):
        data = self.alternate({"dead": {"a": [None]}, "shaky": {"b": [100, None, 300]}})
        cells = [reports.cell(data, key, lambda runs: reports.figure(runs, reports.rate)) for key in data]
        self.assertEqual(cells, ["failed", "200 (1 of 3 runs failed)"])


class FailingSections(unittest.TestCase):
    def test_the_other_sections_are_written_and_one_can_be_repeated(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / "docs/internals").mkdir(parents=True)
        page, names = root / "docs/internals/benchmarks.md", ("latency", "connections", "failover")
        old = "".join("<!-- measured: %s -->\n\nold\n\n<!-- end -->\n" % name for name in names)
        self.enterContext(mock.patch.dict(measure.PAGES, dict.fromkeys(names, "docs/internals/benchmarks.md")))
        self.enterContext(mock.patch.object(measure, "origin", return_value="a build"))
        good = {"loquet/10": series(run(sustained=True))}
        for name, outcomes in zip(names, ([KeyError("bug"), good], [{"loquet": series({})}], [good])):
            self.enterContext(mock.patch.object(measure.SECTIONS[name], "measure", side_effect=outcomes))

        def kept_after(*only):
            page.write_text(old)
            options, failed = argparse.Namespace(out=root, write_docs=root, only=only), set()
            with redirect_stdout(io.StringIO()) as out, redirect_stderr(out):
                measure.measure(options, failed)
                self.assertEqual(measure.report(options, failed), 2)
            last_line = out.getvalue().splitlines()[-1]
            return [name for name in names if name + " -->\n\nold" in page.read_text()], last_line.partition("failed: ")[2]

        self.assertEqual(kept_after(*names), (["latency", "connections"], "--only latency --only connections"))
        self.assertEqual(kept_after("latency"), (["connections", "failover"], "--only connections"))


class Docs(unittest.TestCase):
    def setUp(self):
        self.page = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "page.md")

    def test_an_unsustained_rate_has_no_latency(self):
        data = {"loquet/10": series(*(run(sustained=s) for s in (True, False, True))), "loquet/20": series(run(sustained=True)),
                "etcd/10": series(*(run(sustained=s) for s in (False, False, True)))}  # fmt: skip
        self.assertEqual(measure.SECTIONS["latency"].render(data).split("\n")[2:],
                         ["| Loquet | 0.50 / 9.00 | 0.50 / 9.00 |", "| etcd | not sustained | not sustained |"])  # fmt: skip

    def test_only_the_marked_block_is_replaced(self):
        text = "a\n<!-- measured: x -->\n\n%s\n\n<!-- end -->\nb\n<!-- measured: y -->\n\nkept\n\n<!-- end -->\n"
        self.page.write_text(text % "old")
        for _ in range(2):
            docs_writer.replace_block(self.page, "x", r"new \1", "A")
        self.assertEqual(self.page.read_text(), text % "new \\1\n\nMeasured with A.")

    def test_every_block_keeps_its_origin_and_the_most_common_is_stated_once(self):
        blocks = {"origin": docs_writer.COMMON + "A.", "x": "x", "y": "y", "z": "z", "empty": ""}
        self.page.write_text("".join("<!-- measured: %s -->%s<!-- end -->" % block for block in blocks.items()))
        for name, expected in (("x", "A. x B. y z"), ("z", "B. x y A. z"), ("y", "B. x y z")):
            docs_writer.replace_block(self.page, name, name, "B")
            self.assertEqual(re.sub(r"<!--.*?-->|Unless.*?with|Measured with", " ", self.page.read_text()).split(), expected.split())

    def test_rows_that_were_not_measured_are_kept_if_they_have_the_same_origin(self):
        text = "<!-- measured: x -->\n\n%s\n\nMeasured with %s.\n\n<!-- end -->"
        for head, origin, kept in (("ms", "A", [["b", "2"]]), ("s", "A", []), ("ms", "B", [])):
            self.page.write_text(text % (reports.table(["", "ms"], [["a", "1"], ["b", "2"]]), "A"))
            docs_writer.replace_block(self.page, "x", reports.table(["", head], [["a", "3"]]), origin, keeps_rows=True)
            self.assertEqual(self.page.read_text(), text % (reports.table(["", head], [["a", "3"], *kept]), origin))

    def test_calls_are_ratios_of_medians_and_show_a_loss(self):
        data = {"loquet/go/scheduled/1": timed(100, 200, 600), "loquet/go/lock/1": timed(800), "redis/go/lock/1": timed(400, 800, 300)}
        text = measure.SECTIONS["calls"].render(data)
        self.assertIn("| Go | 1 | 200 | 5,000 | 0.25× |  | 400: **0.50×** (0.25–2.00) | redsync 4 |", text)
        self.assertIn("Loquet is a cluster of three nodes", text)

    def test_a_call_is_compared_with_a_plain_lock_only_if_the_rival_lacks_it(self):
        rates = {"loquet/java/skip": 100, "loquet/java/wait": 100, "loquet/java/set": 100, "redis/java/skip": 200, "redis/java/lock": 400}
        text = measure.SECTIONS["calls"].render({key + "/1": timed(rate) for key, rate in rates.items()})
        self.assertEqual(re.findall(r"(\d+): \*\*", text), ["400", "200"])

    def test_calls_under_contention_or_in_a_busy_process_are_judged_but_not_published(self):
        data = {"loquet/go/contended/64": timed(777), "baseline/go/contended/64": timed(777),
                "loquet/go/busy/64": timed(777), "baseline/go/busy/64": timed(999)}  # fmt: skip
        self.assertEqual(judged_calls(data), [(True, "1.000", "≥ 0.970"), (False, "0.778", "≥ 0.970")])
        self.assertNotIn("777", measure.SECTIONS["calls"].render(data))

    def test_a_library_may_lose_only_as_much_as_its_identical_sides_differ(self):
        rates = {"node/lock/1": (85, 100, 125), "node/lock/64": (75, 100, 100), "go/lock/1": (85, 100, 90)}
        data = {f"{side}/{case}": timed(rate) for case in rates for side, rate in zip(("loquet", "baseline", "twin"), rates[case])}
        self.assertEqual(judged_calls(data), [(True, "0.850", "≥ 0.800"), (False, "0.750", "≥ 0.800"), (False, "0.850", "≥ 0.900")])

    def test_at_a_fixed_rate_a_longer_latency_is_a_loss(self):
        data = {"loquet/node/open/1000": timed(1000, p50_ms=2, p99_ms=9), "baseline/node/open/1000": timed(1000, p50_ms=1, p99_ms=9)}
        self.assertEqual(judged_calls(data), [(False, "0.500", "≥ 0.970")])

    def test_the_manual_has_every_mark(self):
        for name, path in {**measure.PAGES, "summary": "README.md", "libraries": "README.md"}.items():
            if not path:
                continue
            self.page.write_text(pathlib.Path(lqbench.ROOT, path).read_text())
            docs_writer.replace_block(self.page, name, "REPLACED", "A")
            self.assertEqual(self.page.read_text().count("REPLACED"), 1)

    def test_the_summary_combines_only_sections_of_one_origin(self):
        root, readme = self.page.parent, self.page.with_name("README.md")
        (root / "docs/internals").mkdir(parents=True)
        for page in (readme, root / measure.BENCHMARKS):
            page.write_text("".join("<!-- measured: %s --><!-- end -->" % name for name in ("summary", *measure.SUMMARIZED)))
        keys = {"throughput": "loquet/64 connections", "delay": measure.SECTIONS["delay"].key("loquet", 2, "64 connections", "leader")}
        for name, origin, rate, expected in (
            ("delay", "A", 100, ""), ("throughput", "A", 200, "200 100"), ("delay", "A", 300, "200 300"), ("delay", "B", 400, "200 300"),
            ("throughput", "C", 500, "500"),
        ):  # fmt: skip
            (root / (name + ".json")).write_text(json.dumps({"origin": origin, "data": {keys[name]: series(run(rate))}}))
            with redirect_stdout(io.StringIO()):
                self.assertEqual(measure.report(argparse.Namespace(out=root, write_docs=root, only=[name]), set()), 0)
            self.assertEqual(re.findall(r"\d00", readme.read_text()), expected.split())

    def test_the_summary_has_the_medians_and_their_ratio_at_equal_loads(self):
        def pipelined(depth, *rates):
            return series(*(run(rate, shape={"connections": 16, "depth": depth}) for rate in rates))

        data = {"loquet/Pipelined": pipelined(512, 900, 1000, 500), "etcd/Pipelined": pipelined(64, 100, 120, 130),
                "nats/Pipelined": series(failures=["broken"])}
        connected = {key.replace("Pipelined", "64 connections"): each for key, each in data.items()}
        self.assertIn("| 64 connections | 900 | 120 (7.5×) |  | failed |", docs_writer.summary(connected))
        self.assertNotIn("900", docs_writer.summary(data))
        for nodes, row in ((1, "| Go | 900 | 120 (7.5×) | redsync 4 |"), (3, "")):
            calls = {f"{side}/go/lock/64": series({"calls": n, "seconds": 1}) | {"nodes": nodes, "rival": "redsync 4"}
                     for side, n in (("loquet", 900), ("redis-durable", 120), ("redis", 5000))}
            self.assertEqual(docs_writer.libraries(calls).rpartition("\n")[2], row)
        distant = {measure.SECTIONS["delay"].key("loquet", 30, "64 connections", "leader"): series(run(700))}
        self.assertIn("30 ms round trip between nodes | 700 |", docs_writer.summary(distant))
        self.assertIn("| Loquet |  |  | 900 (500–1,000) |", measure.SECTIONS["throughput"].render(data))

    def test_a_page_without_marks_is_left_alone(self):
        for text in ("mine", "<!-- measured: x -->\nmine\n<!-- measured: y -->\n<!-- end -->"):
            self.page.write_text(text)
            with self.assertRaisesRegex(ValueError, "must contain"):
                docs_writer.replace_block(self.page, "x", "new", "A")
            self.assertEqual(self.page.read_text(), text)
