"""Simulates the documentation's machines 10.0.0.N as addresses in the test's private network, and starts nodes on
them as docs/install/by-hand.md describes."""

import pathlib
import re

from tests.deploy.site.lqshell import Shell, run, typed
from tests.support import lqmanual

PAGE = "docs/install/by-hand.md"


def script(path, line):
    pathlib.Path(path).write_text(f"#!/bin/sh\n{line}\n")
    pathlib.Path(path).chmod(0o755)


class Machines:
    def __init__(self):
        self.shell = Shell(PAGE)
        run("ip", "address", "add", "10.0.0.1/24", "dev", "lo")
        for node in (1, 2, 3):
            self.start(node, node)
        export, init, status = lqmanual.block(PAGE, "Start a cluster", "export LOQUET_ADMIN").commands
        self.shell.type(export)
        self.shell.type(init)
        self.shell.until(status)

    def start(self, node, machine, join_config=None):
        """Starts a node with the documented configuration.

        If `join_config` is given, its settings replace the documented node_id, peer and initial_cluster.
        """
        folder = pathlib.Path(f"node{node}").resolve()
        folder.mkdir(exist_ok=True)
        text = lqmanual.block(PAGE, "Start a cluster", "node_id").text.replace("node_id = 1", f"node_id = {node}")
        text = text.replace('"10.0.0.1:', f'"10.0.0.{machine}:')
        text = re.sub(r"(?s)cert = .*", 'ca = "";\n', text)  # as the page says for a cluster without certificates
        if join_config:
            text = re.sub(r"(?m)^(node_id|peer|initial_cluster) .*", "", text) + "".join(re.findall(r"\w+ = [^;]*;", join_config))
        # Use a long election timeout, so that a busy machine does not cause an election between two commands.
        text += "election_ms = 2000; create_delay_ms = 0;\n"
        (folder / "loquetd.conf").write_text(text.replace("/var/lib/loquet", f"{folder}/data"))
        (command,) = lqmanual.block(PAGE, "Start a cluster", "loquetd --config").commands
        typed[command] += 1
        self.shell.type(f"set -m; (cd node{node} && {command}) >node{node}/log 2>&1 & node{node}=$!")

    def wait(self, *machines):
        self.shell.until("loquet status --admin " + ",".join(f"10.0.0.{machine}" for machine in machines))

    def kill(self, node):
        self.shell.type(f"kill -KILL -- -$node{node}; wait $node{node}; while kill -0 -- -$node{node}; do sleep 0.05; done")
