"""Tests loquet-restart with a script in place of systemctl. tests/deploy/packages runs it under systemd."""

import os
import pathlib
import subprocess
import tempfile

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.support import lqprograms, lqwire

CONNECTIONS = 16
# Each pause between two attempts to connect counts as ten seconds. Bash imports this function from the environment.
FAST_SLEEP = {"BASH_FUNC_sleep%%": '() { command sleep "$@"; [ "${FUNCNAME[1]}" != await_connection ] || SECONDS=$((SECONDS + 10)); }'}


class FullNodes(OperatorCase):
    options = (f"--max-connections={CONNECTIONS}",)
    seconds = 150

    def test_it_gives_up_and_advises_a_restart_by_hand(self):
        nodes = list(self.cluster.running())
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "loquet").symlink_to(lqprograms.find("LOQUET"))
        for name, text in (("systemctl", f"case $* in *MainPID*) echo {nodes[0].pid} ;; esac"), ("setpriv", 'shift 6; "$@"')):
            (folder / name).write_text(f"#!/bin/sh\n{text}\n")
            (folder / name).chmod(0o755)
        for node in nodes * CONNECTIONS:
            self.to(node).send(lqwire.ping_frame(1))  # A silent connection would be evicted.
        environment = {"PATH": f"{folder}:{os.environ['PATH']}", "LOQUET_CONFIG": os.devnull, **FAST_SLEEP,
                       "LOQUET_ENDPOINTS": ",".join("%s:%d" % node.address for node in nodes),
                       "LOQUET_ADMIN": ",".join("%s:%d" % node.admin for node in nodes)}
        script = 'mount -t tmpfs none /run && mkdir -p /run/systemd/system && exec "$0" loquetd'
        done = subprocess.run(["unshare", "--mount", *(["--map-root-user"] if os.getuid() else []), "bash", "-c", script,
                               lqprograms.ROOT / "deploy/restart.sh"],
                              env=environment, capture_output=True, text=True, timeout=100, check=False)
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        self.assertRegex(done.stderr, "max_connections.*restart this one by hand")
