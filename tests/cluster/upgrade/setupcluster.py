"""A cluster that loquet-setup describes, in SETUP_HOME. Each host's files are below hosts/HOST. It needs namespaces of its own."""

import contextlib
import os
import subprocess

from tests.cluster.upgrade.fixture import SETUP_HOME, SETUP_HOSTS
from tests.support import lqprocess
from tests.support.lqwait import wait_until

COMMAND_SECONDS = 120  # The test's own limit would not say which command hangs.


class SetupCluster(contextlib.ExitStack):
    """Runs loquet and loquetd from the folder `programs`, and the scripts of the tree `source`. Closing it kills the nodes."""

    def __init__(self, programs, source, variables):
        super().__init__()
        self.scripts = source / "deploy/setup"
        self.options = {"cwd": SETUP_HOME, "env": {**variables, "PATH": f"{programs}:{os.environ['PATH']}"}}

    def run(self, *words, **options):
        return lqprocess.run(*words, timeout=COMMAND_SECONDS, **self.options, **options)

    def loquet(self, *words, **options):
        return self.run("loquet", *words, **options)

    def setup(self, *words, **options):
        return self.run(self.scripts / "setup.sh", *words, **options)

    def install(self):
        for host in SETUP_HOSTS:
            with open(SETUP_HOME / f"loquet-cluster/bundles/{host}.tar", "rb") as bundle:
                self.run(self.scripts / "install-node.sh", "--prefix", SETUP_HOME / "hosts" / host, stdin=bundle)

    def start(self):
        for host in SETUP_HOSTS:
            config = SETUP_HOME / "hosts" / host / "etc/loquet/loquetd.conf"
            command = ["loquetd", "--config", config, "--segment-bytes=64K", "--create-delay-ms=0", "--election-ms=1000"]
            self.callback(self.enter_context(subprocess.Popen([*command, "--log-level=error"], **self.options)).kill)

    def wait_healthy(self):
        def is_healthy():
            done = subprocess.run(["loquet", "status"], capture_output=True, check=False, timeout=COMMAND_SECONDS, **self.options)
            return done.returncode == 0

        wait_until("the cluster is healthy", is_healthy, 60, 0.2)
