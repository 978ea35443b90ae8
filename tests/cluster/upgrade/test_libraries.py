"""Tests that a binary linked against a release's libloquet and libloquet_uv runs unchanged with the current libraries."""

import tempfile
import unittest
from pathlib import Path

from tests.cluster.upgrade.client_workloads import library_path
from tests.cluster.upgrade.upgradecase import HERE, RELEASES, TODAY
from tests.support import lqserver
from tests.support.lqprocess import run


class Libraries(unittest.TestCase):
    def test_released_binaries_run_with_todays_libraries(self):
        program = Path(self.enterContext(tempfile.TemporaryDirectory()), "released_program")
        endpoint = "%s:%d" % self.enterContext(lqserver.Server()).address
        for release in RELEASES:
            run("cc", "-I", release.lib.parent / "include", Path(HERE, "released_program.c"), "-o", program,
                "-L", release.lib, "-lloquet_uv", "-lloquet", "-luv")
            for library in (release, TODAY):
                with self.subTest(release=release.name, library=library.name):
                    environment = {"LD_LIBRARY_PATH": library_path(library), "LD_BIND_NOW": "1"}
                    loaded = run("ldd", program, env=environment)
                    for name in ("libloquet.so.0", "libloquet_uv.so.0"):
                        self.assertIn(str(library.lib / name), loaded)
                    run(program, endpoint, release.name + library.name, env=environment)
