"""Tests that the runner reports every failure and counts only the test cases that passed."""

import contextlib
import io
import os
import pathlib
import tempfile
import unittest

import failures
import main
import plan
import results

ONE = "1 passed, 0 failed"
CHECK_ERROR = "/src/test_a.c:54:E:client tls:forks:0: (after this point) Test timeout expired"
CHECK_NAME = "forks[0] at test_a.c:54: (after this point) Test timeout expired"


def part(name, script="", kind="timed", counts="tests", needs=(), limit_s=60):
    return plan.Part(name, "all", kind, limit_s, counts, needs, ("-c", script))


def counts(log):
    result = results.read_log(log)
    return result.passed, result.failed, len(result.skipped), len(result.retried)


class Plan(unittest.TestCase):
    def test_selection_includes_indirect_needs(self):
        parts = plan.parse("a long batch 1 - - x\nb long batch 1 - a x\nc all timed 1 tests b x\nd long timed 1 tests - x")
        for run, patterns, names in (("all", [], "abc"), ("long", [], "abcd"), ("quick", ["[bd]"], "abd")):
            self.assertEqual("".join(each.name for each in plan.select(parts, run, patterns)), names)
        self.assertRaisesRegex(ValueError, "no part", plan.select, parts, "all", ["a", "e"])

    def test_a_mistyped_row_is_refused(self):
        for row in ("a al batch 1 - - x", "a all bach 1 - - x", "a all batch 1 test - x", "a all batch 1 - a x", "a all batch 1 - -"):
            self.assertRaises(ValueError, plan.parse, row)

    def test_only_a_timed_and_a_batch_part_overlap(self):
        pairs = {(a, b) for a in plan.KINDS for b in plan.KINDS if plan.next_part([part("a", kind=a)], [part("b", kind=b)])}
        self.assertEqual(pairs, {("timed", "batch"), ("batch", "timed")})

    def test_a_part_waits_for_its_needs(self):
        self.assertEqual(plan.next_part([part("a", needs=("b",)), part("c")], [part("b", kind="batch")]).name, "c")


class Counting(unittest.TestCase):
    def test_check_under_ctest(self):
        self.assertEqual(counts("12: 70%: Checks: 10, Failures: 2, Errors: 1\n| 70%: Checks: 10, Failures: 2, Errors: 1"), (7, 3, 0, 0))

    def test_a_required_part_may_not_be_skipped(self):
        for log, status in (("needs root\n", 77), ("skipped a: b\n0 passed, 0 failed\n", 0)):
            done = {part(name): results.evaluate(part(name), log, status) for name in "ab"}
            results.require(done, {"a"})
            self.assertEqual([result.failed for result in done.values()], [1, 0])

    def test_only_tests_count_as_passed(self):
        parts = {part(unit, counts=unit): f"{10 ** i} passed, 0 failed" for i, unit in enumerate(plan.UNITS)}
        parts[part("flaky")] = "skipped a: b\nretried c: d\n1 passed, 0 failed, 1 skipped, 1 retried"
        self.assertEqual(results.summary({each: results.evaluate(each, log, 0) for each, log in parts.items()}), [
            "skipped flaky: a: b", "retried flaky: c: d",
            "Not counted as passed: 1 skipped, 1 retried, 10 reruns in other configurations, 100 simulator seeds, 1000 static file checks",
            "2 passed, 0 failed"])


class Failures(unittest.TestCase):
    def summary(self, log, status=1, problem=""):
        return results.summary({part("p"): results.evaluate(part("p"), log, status, problem)})[:-2]

    def test_ctest_failures_are_named_and_shown(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "report").write_text(f"{CHECK_ERROR}\n")
        scripts = {"hangs": "echo waiting; exec sleep 60", "crashes": "seq 100; echo last words; kill -KILL $$",
                   "check": "cat report; exit 1", **{f"good{i}": "echo fine" for i in range(70)}}
        (folder / "CTestTestfile.cmake").write_text(
            "".join(f'add_test(unit.{name} /bin/sh -c "{script}")\n' for name, script in scripts.items())
            + "set_tests_properties(unit.hangs PROPERTIES TIMEOUT 2)\n")
        with contextlib.redirect_stdout(io.StringIO()) as output:
            done = main.run([part("p", f"ctest --test-dir {folder} --verbose --parallel 2")], pathlib.Path("/bin/sh"), folder)
        check, crashes, hangs = sorted(results.summary(done)[:-2])
        self.assertEqual(check, f"FAILED p: exit status 8: unit.check: {CHECK_NAME}")
        self.assertRegex(crashes, r"^FAILED p: exit status 8: unit.crashes: \w")
        self.assertEqual(hangs, "FAILED p: exit status 8: unit.hangs: Timeout")
        for text in ("| waiting", "| last words", f"| {CHECK_ERROR}"):
            self.assertIn(text, output.getvalue())
        self.assertNotRegex(output.getvalue(), "good|fine")

    def test_a_ctest_run_that_was_killed_names_the_unfinished_tests(self):
        log = "    Start 1: unit.a\n    Start 2: unit.b\n1/3 Test #1: unit.a ....   Passed    0.01 sec\n"
        self.assertEqual(self.summary(log, -15, "ran longer"), ["FAILED p: ran longer: unit.b: did not finish"])

    def test_the_list_of_passed_tests_is_never_shown(self):
        self.assertEqual(failures.excerpt("a\nThe following tests passed:\n\tunit.a\n\tunit.b\nb\n"), ["a", "b"])

    def test_other_test_programs(self):
        for log, name in ((CHECK_ERROR, CHECK_NAME), ("FAILED test_a (m.C.test_a)\nTraceback", "test_a (m.C.test_a)"),
                          ("FAILED: two holders\n\nWhat failed:\nFAILED: two holders", "two holders"),
                          ("=" * 70 + "\nERROR: test_a (m.C.test_a)\n\nFAILED (errors=1)", "test_a (m.C.test_a)"),
                          ("--- FAIL: TestA (0.01s)", "TestA (0.01s)"), ("ok 1 - a\nnot ok 2 - b", "b")):
            self.assertEqual(self.summary(log), [f"FAILED p: exit status 1: {name}"])
        self.assertEqual(self.summary("no name"), ["FAILED p: exit status 1"])
        self.assertEqual(self.summary(f"{CHECK_ERROR}\n{ONE}", 0), [])

    def test_the_last_exception_of_a_test_is_named(self):
        log = "FAILED a\n    AssertionError: outer\n    a log line\n    AssertionError: inner\n    \n\nFAILED b\n\n    OSError: unrelated"
        self.assertEqual(self.summary(log), ["FAILED p: exit status 1: a: AssertionError: inner", "FAILED p: exit status 1: b"])

    def test_the_summary_stays_short(self):
        lines = self.summary("".join(f"FAILED {i}{'x' * 1000}\n" for i in range(100)))
        self.assertEqual(lines[5:], ["FAILED p: exit status 1: and 95 more"])
        self.assertLess(max(map(len, lines)), 400)


class Running(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_parts(self, *parts):
        with contextlib.redirect_stdout(io.StringIO()):
            done = main.run(list(parts), pathlib.Path("/bin/sh"), self.folder)
        return [done[each] for each in parts]

    def test_each_way_to_fail(self):
        for script, problem in ((f"echo {ONE}; exit 3", "status 3"), ("echo 1 passed, 1 failed", "tests failed"), ("true", "no test"),
                                ("echo 0 passed, 1 failed; echo needs x; exit 77", "status 77"), ("echo degraded; exit 77", "status 77"),
                                (f"echo {ONE}; setsid -f sleep 60", "sleep 60")):
            first, second = self.run_parts(part("a", script), part("b", f"echo {ONE}", needs=("a",)))
            self.assertIn(problem, first.problem)
            self.assertEqual((first.failed, second.failed, second.passed), (1, 1, 0))

    def test_the_time_limit(self):
        for result in self.run_parts(*(part(kind, "sleep 60", kind, limit_s=0.2) for kind in plan.KINDS)):
            self.assertIn("ran longer", result.problem)

    def test_a_skipped_part_skips_its_dependents(self):
        self.assertEqual(self.run_parts(part("a", "echo needs root; exit 77"), part("b", f"echo {ONE}", needs=("a",))),
                         [results.skipped_part("needs root"), results.skipped_part("it needs a")])

    def test_parts_really_overlap(self):
        pipe = self.folder / "pipe"
        os.mkfifo(pipe)
        reader, _ = self.run_parts(part("a", f"cat {pipe}"), part("b", f"echo {ONE} >{pipe}", "batch", "-"))
        self.assertEqual(reader, results.Result(passed=1))
