import os

import pytest

from tests.deploy.containers import runtime


@pytest.fixture(scope="class", autouse=True)
def tools_in_path():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(runtime.TOOLS / "bin"), prepend=os.pathsep)
        yield
