"""Runs eslint and the TypeScript checker on the web UI, flake8 on all Python, and mypy on the Python outside tests/
and client/. Each client has its own check.sh.

usage: python3 -m tests.static.check_lint CACHE_FOLDER
"""

import os
import subprocess
import sys

from tests.static import tree
from tests.support import junit

PAGE = "server/admin/page"
# Debian installs eslint's modules here. A Node.js from another source does not search these paths by default.
NODE_PATH = "/usr/share/nodejs:/usr/lib/nodejs"


def faults(command):
    environment = {**os.environ, "NODE_PATH": NODE_PATH}
    done = subprocess.run(command, cwd=tree.ROOT, env=environment, capture_output=True, text=True, check=False)
    return [*(done.stdout + done.stderr).splitlines(), f"status {done.returncode}"] if done.returncode else []


def main(cache):
    python = tree.with_suffix(".py")
    commands = {
        "eslint": ["/usr/bin/eslint", "--format=unix", PAGE],
        "tsc": ["/usr/bin/tsc", "--project", PAGE],
        "flake8": ["/usr/bin/flake8", *python],
        "mypy": ["/usr/bin/mypy", "--cache-dir", cache, *(path for path in python if path.parts[0] not in ("tests", "client"))],
        "mypy (runner)": ["/usr/bin/mypy", "--cache-dir", cache, "--module", "tests.support.runner.main"],
    }
    tally = junit.Report("lint")
    for name, command in commands.items():
        tally.add(name, faults(command))
    if not tally.counts["failed"]:
        for path in (*python, *(path for path in tree.with_suffix(".js") if path.is_relative_to(PAGE))):
            tally.add(path)
    return tally.close()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
