"""Runs conda-forge's Windows build of Python under Debian's Wine, with the client from the source tree."""

import os
import subprocess
import tempfile
import textwrap
from pathlib import Path

from tests.support import lqprograms

WINE, WINESERVER = "/usr/lib/wine/wine64", "/usr/lib/wine/wineserver64"
PYTHON = lqprograms.BUILD / "tools/python-windows/python.exe"
SECONDS = 60


def windows_path(path):
    return "Z:" + str(path).replace("/", "\\")


class Wine:
    """A new Windows installation in a temporary folder. Leaving the block ends all its processes."""

    def __init__(self):
        lqprograms.require(WINE, "deploy/install-deps.sh wine")
        lqprograms.require(PYTHON, "tests/support/conda_tool.sh python-windows")
        self._folder = tempfile.TemporaryDirectory(prefix="lqwine-")
        self._environment = {
            "PATH": os.defpath, "HOME": self._folder.name, "TMPDIR": self._folder.name, "LC_ALL": "C.UTF-8",
            "WINEPREFIX": f"{self._folder.name}/prefix", "WINEDEBUG": "-all",
            "WINEDLLOVERRIDES": "mscoree,mshtml,explorer.exe=",  # no downloads of .NET and Gecko, and no desktop
            "WINEPATH": windows_path(PYTHON.parent / "Library/bin"),
            "PYTHONPATH": windows_path(lqprograms.ROOT / "client/python/src"),
            "PYTHONPYCACHEPREFIX": windows_path(Path(self._folder.name, "bytecode")),
        }

    def __enter__(self):
        os.mkdir(self._environment["WINEPREFIX"])
        self._run(WINESERVER, "--persistent")
        try:
            self._run(WINE, "wineboot", "--init")
            self._run(WINE, "winecfg", "-v", "win10")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *unused):
        with self._folder:
            self._run(WINESERVER, "--kill")
            self._run(WINESERVER, "--wait")

    def _run(self, *command):
        # Wine's services inherit the output and outlive the command, so a pipe would never end.
        with tempfile.TemporaryFile("w+") as log:
            done = subprocess.run(command, env=self._environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=SECONDS)
            log.seek(0)
            assert done.returncode == 0, f"{command} exited with {done.returncode}: {log.read()}"

    def start(self, code, variables):
        """Under Wine 8, Python works only with pipes as its standard streams."""
        return subprocess.Popen([WINE, PYTHON, "-uc", textwrap.dedent(code)], env=self._environment | variables, text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
