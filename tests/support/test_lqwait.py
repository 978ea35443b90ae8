"""Tests the pauses of lqwait.py on a fake clock."""

import types

import pytest

from tests.support import lqwait


def test_the_pause_grows_unless_the_caller_fixes_it(monkeypatch):
    pauses = []
    monkeypatch.setattr(lqwait, "time", types.SimpleNamespace(monotonic=lambda: sum(pauses), sleep=pauses.append))
    assert lqwait.poll(lambda: 0, 2) == 0
    assert (pauses[0], max(pauses), sum(pauses)) == (0.005, 0.05, pytest.approx(2, abs=0.005))
    pauses.clear()
    assert lqwait.poll(lambda: len(pauses) == 9, 20, every=0.2) and set(pauses) == {0.2}
