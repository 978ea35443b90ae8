import os

import pytest

from tests.deploy.packages import machines
from tests.support import lqprograms


@pytest.fixture(scope="module", autouse=True)
def prepared():
    assert os.geteuid() == 0, "the package tests need root"
    lqprograms.require(machines.ARCHIVE, "tests/parts.sh debian_packages")
    umask = os.umask(0o022)
    yield
    os.umask(umask)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    """test_manual.py needs all other tests to have run before it, in the same process."""
    ours = [item for item in items if item.path.parent == machines.HERE]
    last = [item for item in ours if item.path.name == "test_manual.py"]
    is_whole = {item.path for item in ours} == set(machines.HERE.glob("test_*.py")) and not config.option.keyword
    items[:] = [item for item in items if item not in last] + (last if is_whole else [])
