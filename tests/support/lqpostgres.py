"""A private PostgreSQL server on a free loopback port. Needs Debian's postgresql."""

import contextlib
import glob
import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from tests.support.lqports import free_port
from tests.support.lqwait import wait_until

TIMEOUT = 120


class Postgres(contextlib.ExitStack):
    """Enter it, and call `create`. Clients find the server through the variables in `environment`."""

    def create(self) -> "Postgres":
        initdb = shutil.which("initdb") or max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default=None)
        assert initdb, "PostgreSQL is not installed (Debian package postgresql)"
        self.tools = Path(initdb).resolve().parent
        self.data = self.enter_context(tempfile.TemporaryDirectory(prefix="loquet-pg-", dir="/tmp"))  # accessible to "nobody"
        self.port = free_port()
        self.environment = {"PGHOST": "127.0.0.1", "PGPORT": str(self.port), "PGUSER": "postgres"}
        self.how: dict[str, Any] = {"cwd": "/", "env": {"LC_ALL": "C", **self.environment}, "stdout": subprocess.PIPE, "text": True}
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root.
            shutil.chown(self.data, "nobody")
            self.how["user"] = "nobody"
        subprocess.run([initdb, "--no-sync", "-E", "UTF8", "-A", "trust", "-U", "postgres", self.data], check=True, **self.how)
        self.start()
        return self

    def start(self) -> None:
        command = [str(self.tools / "postgres"), "-F", "-D", self.data, "-k", self.data, "-h", "127.0.0.1", "--log_min_messages=panic"]
        self.server = self.enter_context(subprocess.Popen(command, **self.how))
        self.callback(self.server.send_signal, signal.SIGINT)
        wait_until("PostgreSQL is ready", lambda: subprocess.run([self.tools / "pg_isready"], **self.how).returncode == 0, TIMEOUT, 0.05)

    def crash(self) -> None:
        self.server.send_signal(signal.SIGQUIT)
        self.server.wait(TIMEOUT)

    def query(self, sql: str) -> str:
        return subprocess.run([self.tools / "psql", "-qAt", "-c", sql], check=True, **self.how).stdout.strip()
