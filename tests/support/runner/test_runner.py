"""Tests that the runner reports every failure and counts only the test cases that passed."""

import dataclasses
import os
import pathlib
import re
import sys
import time

import pytest

from tests.support.runner import junit_reader, main, passes, plan, results
from tests.support.runner.junit_reader import Case

ONE = "test_case one true"
ALLOWED = "# why\np  slow.*  no GPU*\n"


def part(name, script="", kind="timed", counts="tests", needs=(), limit_s=60):
    return plan.Part(name, "all", kind, limit_s, counts, needs, ("-c", f". {main.ROOT}/tests/support/reports.sh; {script}"))


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Runs parts whose commands are shell scripts, and returns their results."""
    monkeypatch.chdir(tmp_path)

    def run_parts(*parts, **settings):
        done = main.run(list(parts), main.Settings(pathlib.Path("/bin/bash"), tmp_path, **{"fingerprint": str, **settings}))
        return [done[each] for each in parts]
    return run_parts


def outcomes(result):
    return sorted((case.name, case.outcome) for case in result.cases)


def failure_lines(result):
    return results.summary({part("p"): result})[:-2]


def test_the_report_of_pytest(run):
    pathlib.Path("test_x.py").write_text(
        "import unittest\nclass X(unittest.TestCase):\n def test_a(self): pass\n def test_b(self): self.fail('wrong')\n"
        " def test_c(self): self.skipTest('why')\n @unittest.expectedFailure\n def test_d(self): self.fail()\n")
    (result,) = run(part("p", "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 run_pytest test_x.py"))
    assert [case.outcome for case in result.cases] == ["passed", "failed", "skipped", "skipped"]
    assert failure_lines(result)[::2] == ["skipped p: test_x.X.test_c: why",
                                          "FAILED p: exit status 1: test_x.X.test_b: AssertionError: wrong"]


def test_ctest_failures_are_named_and_shown(run, capsys):
    scripts = {"hangs": "echo waiting; exec sleep 60", "crashes": "seq 1000; echo last words; kill -KILL $$", "good": "echo fine"}
    pathlib.Path("CTestTestfile.cmake").write_text(
        "".join(f'add_test({name} /bin/sh -c "{script}")\n' for name, script in scripts.items())
        + "add_test(missing /missing)\nset_tests_properties(hangs PROPERTIES TIMEOUT 1)\n")
    (result,) = run(part("p", 'ctest --parallel 2 --test-output-truncation head --output-junit "$(new_report ctest)"'))
    assert outcomes(result) == [("crashes", "failed"), ("good", "passed"), ("hangs", "failed"), ("missing", "failed")]
    assert result.passed == 0
    output = capsys.readouterr().out
    assert "| waiting" in output and "| last words" in output and "fine" not in output


def test_a_silent_part_shows_its_progress(run, monkeypatch):
    lines = []

    def show(job, text):
        lines.append(re.sub(r"\d+ s$", "N s", text))
        pathlib.Path(text.split()[0]).touch()

    monkeypatch.setattr(main, "show_progress", show)
    pathlib.Path("CTestTestfile.cmake").write_text(
        'add_test(fast /bin/true)\nadd_test(slow /bin/sh -c "until [ -e 1 ]; do sleep 0.05; done")\n')
    (result,) = run(part("p", "until [ -e still ]; do sleep 0.05; done; ctest", counts="-"), silence_s=0.1)
    assert not result.problem and lines[0] == "still running after N s" and "1 of 2 programs done after N s" in lines


def test_the_report_of_a_python_program(run):
    pathlib.Path("program.py").write_text(
        "from tests.support import junit\nreport = junit.Report('x')\nreport.add('a')\nreport.add('b', ['<bad> \\0', 'more'])\n"
        "report.skip('c', OSError('why'))\nreport.retry('d', 'a stall')\nexit(report.close())\n")
    (result,) = run(part("p", f"{sys.executable} program.py"))
    assert result.passed == 1
    assert failure_lines(result) == ["skipped p: c: why", "retried p: d: a stall", "FAILED p: exit status 1: b: <bad> ?"]


def test_the_reports_of_a_shell_script(run):
    (result,) = run(part("p", r"""test_case --count 7 a true; test_case '"b"' sh -c 'echo first; printf "<&\033>\n"; exit 1'; true"""))
    assert result.passed == 7
    assert failure_lines(result) == ['FAILED p: some of its tests failed: "b": <&>']
    assert results.excerpt(result, "the log") == ['"b":', "first", "<&>"]


@pytest.mark.parametrize("element, case", [
    ('<testcase classname="A" name="a"><error type="E">E: why\n at A</error></testcase>', Case("A.a", "failed", "E: why", "E: why\n at A")),
    ('<testcase name="a"><skipped message="x"/><failure message="y"/></testcase>', Case("a", "failed", "y")),
    ('<testsuite><testcase name="a"><skipped type="todo" message="x"/></testcase></testsuite>', Case("a", "skipped", "x")),
    ('<testcase name="a" status="disabled"/>', Case("a", "skipped", "disabled"))])
def test_other_dialects(element, case):
    assert junit_reader.read("r", f"<testsuites>{element}</testsuites>".encode()) == [case]


@pytest.mark.parametrize("script, problem", [
    (f"{ONE}; exit 3", "status 3"), ("test_case a false; true", "tests failed: a"), ("echo 1 passed, 0 failed", "wrote no report"),
    (f"{ONE}; new_report a", "the report is empty"), (f"{ONE}; echo '<a><testcase/>' >$(new_report a)", "the report is damaged"),
    (f"{ONE}; echo '<testsuite/>' >$(new_report a)", "lists no test"), ("test_case --count 0 a true", "ran no test"),
    ("test_case a false; skip_part x", "status 77"), ("echo degraded; exit 77", "status 77"), (f"{ONE}; setsid -f sleep 60", "sleep 60")])
def test_each_way_to_fail(run, script, problem):
    first, second = run(part("a", script), part("b", ONE, needs=("a",)))
    assert problem in "\n".join(failure_lines(first))
    assert (first.failed, second.failed, second.passed) == (1, 1, 0)


def test_the_reports_of_an_earlier_run_do_not_count(run):
    assert [run(part("a", script))[0].problem for script in (ONE, "true")] == ["", "wrote no report"]


def test_a_resumed_run_repeats_only_what_has_not_passed_on_this_tree(run):
    parts = [part(name, f"printf {name} >>ran; {script}", counts=counts, needs=needs) for name, script, counts, needs in (
        ("a", "", "-", ()), ("b", ONE, "tests", ("a",)), ("c", "test_case c test -e mended", "tests", ("b",)), ("d", "", "-", ()))]

    def ran(**settings):
        pathlib.Path("ran").write_text("")
        passed = sum(result.passed for result in run(*parts, is_serial=True, **{"resumes": True, **settings}))
        return pathlib.Path("ran").read_text(), passed

    assert ran() == ("abcd", 1)
    pathlib.Path("mended").touch()
    assert [ran(), ran(), ran(resumes=False)] == [("ac", 2), ("", 2), ("abcd", 2)]
    edits = iter(["new", "edited", *["new"] * 3])  # The tree is different while the first part runs.
    assert [ran(fingerprint=lambda: next(edits)), ran(fingerprint=lambda: "new")] == [("abcd", 2)] * 2


def test_a_resumed_strict_run_repeats_a_part_with_an_unlisted_skip(run):
    skipping = part("p", f"{ONE}; skip_case a b")
    assert [run(skipping, resumes=True, allowed_skips=allowed)[0].failed for allowed in (None, ALLOWED)] == [0, 1]


def test_the_fingerprint_covers_the_files_and_the_settings(tmp_path, monkeypatch):
    monkeypatch.setattr(passes.tree, "ROOT", tmp_path)
    found = []
    for text, tls, jobs in ("a01", "a02", "b01", "a11"):
        (tmp_path / "file").write_text(text)
        monkeypatch.setenv("LQ_TLS", tls)
        monkeypatch.setenv("LQ_JOBS", jobs)
        found.append(passes.fingerprint())
    assert found[0] == found[1] and len(set(found)) == 3


def test_by_hand_the_report_is_an_ordinary_file(run, tmp_path):
    (result,) = run(part("a", f"LQ_REPORTS= LQ_BUILD={tmp_path} {main.ROOT}/tests/parts.sh {ONE}", counts="-"))
    assert not result.problem and (tmp_path / "test-logs/by-hand/case.xml").is_file()


def test_the_time_limit(run):
    for result in run(*(part(kind, "sleep 60", kind, limit_s=0.2) for kind in plan.BESIDE)):
        assert "ran longer" in result.problem


def test_a_skipped_part_skips_its_dependents(run):
    assert run(part("a", "skip_part 'needs root'", counts="-"), part("b", ONE, needs=("a",))) == [
        results.skipped_part("needs root"), results.skipped_part("it needs a")]


@pytest.mark.parametrize("script", ["skip_part 'needs root'", "skip_case a b"])
def test_a_required_part_may_not_be_skipped(run, script):
    assert [result.failed for result in run(part("a", script), part("b", script), required={"a"})] == [1, 0]


@pytest.mark.parametrize("name, skip, failed", [
    ("p", "slow.a 'no GPU here'", 0), ("q", "slow.a 'no GPU'", 1), ("p", "fast.a 'no GPU'", 1), ("p", "slow.a 'no root'", 1)])
def test_strict_accepts_only_listed_skips(run, name, skip, failed):
    (result,) = run(part(name, f"{ONE}; skip_case {skip}"), allowed_skips=ALLOWED)
    assert (result.passed, result.failed, bool(result.problem)) == (1, failed, bool(failed))


def test_every_listed_skip_names_a_part_a_test_and_a_reason():
    table = plan.parse((main.ROOT / "tests/parts.txt").read_text())
    for row in plan.rows((main.ROOT / "tests/skips.txt").read_text()):
        name, _, reason = row.split(maxsplit=2)
        assert table.matching(name) and reason.strip("*"), row


def test_only_tests_count_as_passed():
    parts = {part(unit, counts=unit): [Case("a", "passed", count=10 ** i)] for i, unit in enumerate(plan.UNITS)}
    parts[part("flaky")] = [Case("a", "skipped", "b"), Case("c", "retried", "d"), Case("e", "passed")]
    assert results.summary({each: results.evaluate(each, cases, 0) for each, cases in parts.items()}) == [
        "skipped flaky: a: b", "retried flaky: c: d",
        "Not counted as passed: 1 skipped, 1 retried, 10 reruns in other configurations, 100 simulator seeds, 1000 static file checks",
        "2 passed, 0 failed"]


def test_the_ten_longest_parts_are_named():
    done = {part(f"p{i}", kind="light"): results.Result(elapsed_s=i, cpu_s=1) for i in range(8)}
    assert results.timings(done) == []
    done |= {part(kind, kind=kind): results.Result(elapsed_s=50, cpu_s=20, idle_s=5)
             for kind in ("batch", "timed", "heavy", "alone")}
    assert results.timings(done) == [
        "Longest parts: timed 50 s, heavy 50 s, alone 50 s, batch 20 s CPU, p7 7 s, p6 6 s, p5 5 s, p4 4 s, p3 3 s, p2 2 s",
        "Parts that exclude each other: 150 s. All parts: 88 s CPU",
        "Idle cores: 20 s, most during batch 5 s, timed 5 s, heavy 5 s, alone 5 s, p0 0 s"]


def test_the_summary_stays_short():
    result = results.evaluate(part("p"), [Case(str(i), "failed", "x" * 1000, "line\n" * 1000) for i in range(100)], 1)
    assert failure_lines(result)[5:] == ["FAILED p: exit status 1: and 95 more"]
    assert max(map(len, failure_lines(result))) < 400
    assert len(results.excerpt(result, "")) < 70


def test_parts_really_overlap(run):
    os.mkfifo("pipe")
    assert [result.problem for result in run(part("a", "test_case a cat pipe"), part("b", "echo >pipe", "batch", "-"))] == ["", ""]


def soak_part(command):
    return dataclasses.replace(part("soak", f"{main.ROOT}/tests/parts.sh soak {command}"), run="soak")


def test_a_soak_part_uses_new_seeds_until_time_is_up(run, capsys):
    (result,) = run(soak_part("'test_case a sleep 0.3' 'test_case b sleep 0.3'"), soak_until=time.monotonic() + 3.9)
    seeds = re.findall(r"LQ_SEED=(\d+)", pathlib.Path("soak.log").read_text())
    assert not result.problem and 1 <= result.passed == len(set(seeds)) <= 11
    assert f" s from seed {seeds[0]}" in capsys.readouterr().out


def test_a_soak_part_stops_at_the_first_failure(run):
    (result,) = run(soak_part("'test_case a true' 'test_case b false'"), soak_until=time.monotonic() + 60)
    assert outcomes(result) == [("a", "passed"), ("b", "failed")]
