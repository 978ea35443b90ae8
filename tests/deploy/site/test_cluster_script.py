"""Tests deploy/cluster.sh, including its port and option handling."""

import contextlib
import os
import socket

from deploy.site import readme_screenshot
from tests.deploy.site.lqshell import LOQUET, LOQUETD, Case, Shell, isolated, own_cluster_configured
from tests.support.lqprograms import ROOT

CLUSTER = "deploy/cluster.sh --dir 'my cluster'"


class ClusterScript(Case):
    @isolated
    def test_ports(self):
        shell = Shell()
        said = shell.type(f"{CLUSTER} start --port=7311")
        self.assertIn("http://127.0.0.1:7313/", said)
        shell.type(said.splitlines()[0].partition(": ")[2])
        self.assertEqual(shell.variables()["LOQUET_ENDPOINTS"], "127.0.0.1:7311,127.0.0.1:7321,127.0.0.1:7331")
        self.assertIn("<html", shell.type(f"curl -s $({CLUSTER} page 3)"))
        shell.type(f"{CLUSTER} --port 7311 start")
        self.assertIn("starts at 127.0.0.1:7311", shell.type(f"{CLUSTER} --port 8000 start", status=1))
        shell.type(f"{CLUSTER} destroy")
        self.assertFalse(os.path.exists("my cluster"))

    @isolated
    def test_nodes_keep_their_options(self):
        shell = Shell()
        shell.type(f"{CLUSTER} start -- --name 'two *'; {CLUSTER} start -- --name 'two *'")
        self.assertIn("is running with different options", shell.type(f"{CLUSTER} start -- --name other", status=1))
        shell.type(f"{CLUSTER} kill 1 && {CLUSTER} start")
        shell.type(f"{CLUSTER} stop 2 && {CLUSTER} start 2 -- --name=other")
        shell.type(f"{CLUSTER} stop 3 && {CLUSTER} start 3 --")
        self.assertRegex(shell.attempt(f"{CLUSTER} status")[1], r"two \*.*\n.*other.*\n.*node3")

    @isolated
    def test_only_the_first_start_creates_a_cluster(self):
        shell = Shell()
        self.assertIn("node 2 is not running", shell.type(f"{CLUSTER} start 1", status=1))
        shell.type(f"{CLUSTER} start && eval \"$({CLUSTER} env)\"")
        shell.type(f"{CLUSTER} kill 1 2 3 && rm -r 'my cluster'/node?/data")
        # 3 s is longer than create_delay_ms, so the empty nodes would have had time to create a cluster.
        shell.type(f"timeout 3 {CLUSTER} start", status=124)
        self.assertEqual(shell.type("loquet status", status=77).count("run loquet cluster init"), 3)

    @isolated
    def test_the_users_settings_affect_neither_it_nor_the_tests(self):
        shell = Shell()
        with own_cluster_configured(shell):
            shell.type("export LOQUET_CLUSTER_DIR=~/chosen LOQUET_CLUSTER_OPTIONS=--name=chosen")
            self.assertIn("chosen", shell.type("deploy/cluster.sh --nodes 1 start && test -d chosen && deploy/cluster.sh status"))
            shell.type('(eval "$(deploy/cluster.sh env)" && loquet run key -- loquet locks)')
            self.assertRegex(shell.type(f"'{ROOT}/tests/parts.sh' with_long env | grep ^LOQUET_ | sort"),
                             r"\ALOQUET_CLUSTER_DIR=.*\nLOQUET_CLUSTER_OPTIONS=.*\nLOQUET_CONFIG=/dev/null\n\Z")
            self.assertNotIn("unset", shell.type("LOQUET_CLUSTER_OPTIONS='--cert node.pem' deploy/cluster.sh env"))
            self.assertIn("unset LOQUET_CONFIG", shell.type('eval "$(deploy/cluster.sh env)" && deploy/cluster.sh destroy'))

    @isolated
    def test_the_screenshot_script_takes_its_variables(self):
        del os.environ["LOQUET"]  # so that `env` also prints a PATH
        os.environ["LQ_BUILD"] = os.path.abspath("made")
        Shell().type(f"install -D '{LOQUET}' made/quick/client/cli/loquet")
        with contextlib.ExitStack() as cleanup:
            readme_screenshot.start_cluster(os.getcwd(), cleanup)
            self.assertEqual(readme_screenshot.run("loquet", "run", "key", "--", "echo", "held"), "held")

    @isolated
    def test_stale_builds(self):
        shell = Shell()
        shell.type(f"export LQ_BUILD=~/made LOQUET='{LOQUET}'; unset LOQUETD; mkdir server; touch server/main.c")
        shell.type(f"for preset in release quick; do install -D '{LOQUETD}' made/$preset/server/loquetd; done")
        shell.type("touch -d 2001-01-01 made/release/server/loquetd")
        running = f"readlink /proc/$({CLUSTER} pid 1)/exe"
        self.assertNotIn("warning", shell.type(f"{CLUSTER} --nodes 1 start"))
        self.assertIn("made/quick/", shell.type(running))
        shell.type("touch -d 2000-01-01 made/quick/server/loquetd")
        self.assertRegex(shell.type(f"{CLUSTER} start"), "older than its sources: run deploy/build.sh release\n.*node 1 is running another")
        self.assertIn("made/release/", shell.type(f"{CLUSTER} stop && {CLUSTER} start && {running}"))

    @isolated
    def test_tls(self):
        shell = Shell()
        shell.type("eval $(deploy/certificates.sh --dir tls --node node=localhost --admin me | grep export)")
        self.assertIn("https://", shell.type(f"{CLUSTER} start -- --cert ~/tls/node/cert.pem --key ~/tls/node/key.pem --ca ~/tls/ca.pem"))
        shell.until(f"{CLUSTER} status && {CLUSTER} leader")

    @isolated
    def test_invalid_arguments_leave_no_files(self):
        shell = Shell()
        self.enterContext(socket.create_server(("127.0.0.1", 9012)))
        for words, message in {
            "--port 9000": "port 9012 is in use",
            "--port 65520": "up to 65542",
            "--port 0": "invalid port number",
            "--port localhost:7311": "invalid port number",
            "--port": "needs a value",
            "--max-lease 2h": "go after --",
            "-- --max-lease soon": "max-lease",
            "-- --data-dir=elsewhere": "is set by this script",
        }.items():
            self.assertIn(message, shell.type(f"{CLUSTER} start {words}", status=1))
            self.assertFalse(os.path.exists("my cluster"), words)
