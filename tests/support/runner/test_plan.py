"""Tests which parts the runner selects, and which it lets run together."""

import dataclasses
import subprocess

import pytest

from tests.support.runner import main, plan

TABLE = """
a release batch 1 - - x
b release batch 1 - a x
c all timed 1 tests b x
d release timed 1 tests - x
e soak timed 1 seeds a x
both: c d
slow: d
"""
REAL = plan.parse((main.ROOT / "tests/parts.txt").read_text())


def part(name, kind="timed", needs=()):
    return plan.Part(name, "all", kind, 60, "tests", needs, ("x",))


@pytest.mark.parametrize("run, only, names", [
    ("all", [], "abc"), ("release", [], "abcd"), ("soak", [], "ae"), ("quick", ["[bd]"], "abd"), ("quick", ["?"], "abcd"),
    ("quick", ["both"], "abc"), ("release", ["both"], "abcd"), ("soak", ["e"], "ae")])
def test_selection_includes_indirect_needs(run, only, names):
    assert "".join(each.name for each in plan.select(plan.parse(TABLE), run, only)) == names


@pytest.mark.parametrize("run, name", [("all", "f"), ("all", "bth"), ("all", "slow"), ("all", "e"), ("soak", "c")])
def test_a_name_that_selects_nothing_is_refused_beside_a_valid_one(run, name):
    with pytest.raises(ValueError, match=f"'{name}'"):
        plan.select(plan.parse(TABLE), run, ["e" if run == "soak" else "a", name])


@pytest.mark.parametrize("row", ["z al batch 1 - - x", "z all bach 1 - - x", "z all batch 1 test - x", "z all batch 1 - z x",
                                 "z all batch 1 - -", "a all batch 1 - - x", "z: a f", "a: b", "both all batch 1 - - x"])
def test_a_mistyped_row_is_refused(row):
    with pytest.raises(ValueError):
        plan.parse(TABLE + row)


@pytest.mark.parametrize("words", ["--only statik", "--soak 0", "--soak nan", "--soak 1 --all", "--platforms --all",
                                   "--long --only soak-sim"])
def test_a_mistyped_command_line_is_refused(words):
    assert subprocess.run([main.ROOT / "tests/run.sh", *words.split()], capture_output=True).returncode == 64


def test_every_test_part_is_in_a_group():
    grouped = {name for names in REAL.groups.values() for name in names}
    tests = [each.name for each in REAL.parts.values() if each.run not in ("quick", "soak") and each.counts != "-"]
    assert [name for name in tests if name not in grouped] == []


def test_every_command_exists():
    functions = (main.ROOT / "tests/parts.sh").read_text()
    assert [each.name for each in REAL.parts.values() if f"\n{each.command[0]}() {{" not in functions] == []


def test_which_kinds_overlap():
    pairs = {(a, b) for a in plan.BESIDE for b in plan.BESIDE if plan.next_part([part("a", a)], [part("b", b)])}
    expected = {("light", "light"), ("light", "timed"), ("batch", "light"), ("batch", "timed"), ("batch", "heavy"), ("batch", "batch")}
    assert pairs == expected | {(b, a) for a, b in expected}


def test_two_batch_parts_and_two_others_run_at_most():
    light, batch = part("a", "light"), part("b", "batch")
    assert plan.next_part([light, batch], [part("c", "light"), part("d")]) == batch
    assert plan.next_part([batch, light], [part("c", "batch"), part("d", "batch")]) == light


def test_a_batch_part_is_charged_only_for_the_time_that_it_can_use():
    timed, batch = part("a"), part("b", "batch")
    assert [plan.cpu_share(batch, [batch, *others]) for others in ([], [batch], [timed])] == [1, 0.5, 0]
    assert plan.cpu_share(timed, [timed, batch]) == 1


def test_a_part_waits_for_its_needs():
    assert plan.next_part([part("a", needs=("b",)), part("c")], [part("b", "batch")]).name == "c"


def test_a_soak_part_gets_its_share_of_the_time_that_is_left():
    first, second = (dataclasses.replace(part("a"), run="soak", limit_s=share) for share in (10, 30))
    assert plan.soak_share(first, [part("build"), second], 100) == 25
    assert plan.soak_share(second, [], 60) == 60
    assert plan.soak_share(second, [], -5) == 0
