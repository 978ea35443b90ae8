"""Lets the tests run on the source tree, as `pytest` does, or on the installed package, as check.sh does."""

import os

import pytest

import support  # noqa: F401 (puts the package `tests` on the path)
from tests.support import lqprograms


def pytest_configure(config):
    if source := config.getini("pythonpath"):
        os.environ["PYTHONPATH"] = os.pathsep.join(map(str, source))  # for the programs that tests start


def pytest_runtest_setup(item):
    if item.name == "test_package" and item.config.getini("pythonpath"):
        pytest.skip("needs the installed package: run check.sh")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """A missing server ends the run with one message."""
    report = (yield).get_result()
    if call.excinfo and call.excinfo.errisinstance(lqprograms.NotBuilt):
        report.longrepr = item.session.shouldfail = str(call.excinfo.value)
