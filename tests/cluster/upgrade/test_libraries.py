"""Tests that a binary linked against the last release's libloquet and libloquet_uv runs unchanged with the current libraries."""

import tempfile
import unittest
from pathlib import Path

from tests.cluster.upgrade.client_workloads import library_path
from tests.cluster.upgrade.upgradecase import HERE, RELEASE, TODAY
from tests.support import lqserver
from tests.support.lqprocess import run


class Libraries(unittest.TestCase):
    def test_released_binaries_run_with_todays_libraries(self):
        program = Path(self.enterContext(tempfile.TemporaryDirectory()), "released_program")
        endpoint = "%s:%d" % self.enterContext(lqserver.Server()).address
        run("cc", "-I", RELEASE.lib.parent / "include", Path(HERE, "released_program.c"), "-o", program,
            "-L", RELEASE.lib, "-lloquet_uv", "-lloquet", "-luv")
        for library in (RELEASE, TODAY):
            with self.subTest(library=library.name):
                environment = {"LD_LIBRARY_PATH": library_path(library), "LD_BIND_NOW": "1"}
                loaded = run("ldd", program, env=environment)
                for name in ("libloquet.so.0", "libloquet_uv.so.0"):
                    self.assertIn(str(library.lib / name), loaded)
                run(program, endpoint, library.name, env=environment)
