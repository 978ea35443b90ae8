"""The base class for tests of a cluster that loquet-setup creates. `desk` is the operator's machine, which has only the
package loquet."""

import functools
import json
import os
import subprocess

from tests.deploy.packages.machines import HERE, Machine, Network
from tests.deploy.packages.packagecase import PackageCase, Rebuild, at_once, disk_with_libraries, disks, follow
from tests.support import lqmanual

AS_REPORTS = "export LOQUET_CONFIG=/root/loquet-cluster/certificates/reports/loquet.conf\n"
# Adapts the disaster recovery procedure to machines that have all survived, so that no certificate needs to be revoked.
SAME_MACHINES = {"10.0.0.12": "10.0.0.2", "10.0.0.13": "10.0.0.3"}


@functools.cache
def disk_with_ssh():
    """Returns a disk image without Loquet whose copies can log in to each other as root."""
    path = os.path.join(disks.name, "ssh")
    with Network() as network:
        machine = Machine(network, 1, disk_with_libraries())
        machine.sh("""apt-get -o Dpkg::Options::=--force-unsafe-io install --no-install-recommends openssh-server openssh-client
                      ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519 && cp .ssh/id_ed25519.pub .ssh/authorized_keys
                      echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >.ssh/known_hosts
                      echo 'KexAlgorithms curve25519-sha256' >.ssh/config""")
        machine.keep_disk(path)
    return path


def restore_in_place(desk):
    """Restores the first node's newest backup on the same machines, up to the end of the quarantine."""
    directory = lqmanual.span("docs/operate/disaster-recovery.md", "Rebuild the cluster", "/var/lib/loquet-backups")
    steps = Rebuild(desk, Rebuild.RESTORE, SAME_MACHINES | {"- <backup.snapshot": directory, "from -:": "from ...:"})
    steps.skip_to("ssh root@10.0.0.12 loquet-reset-node")
    steps.run_to("loquet cluster join")
    said = steps.step()
    steps.run_to("loquet run")
    return said


class ClusterCase(PackageCase):
    def setUp(self):
        super().setUp()
        disk = disk_with_ssh()
        *self.nodes, self.spare, self.desk = at_once(lambda number: Machine(self.network, number, disk), [1, 2, 3, 4, 9])
        self.first = self.nodes[0]
        self.watchers = [self.run_beside(node, "watch_ports.py") for node in (*self.nodes, self.spare)]
        at_once(lambda node: follow(node, "Run a server"), [*self.nodes, self.spare])
        self.desk.sh("apt install ./loquet_*.deb && [ ! -e /usr/bin/loquetd ]")

    def run_beside(self, machine, script, *arguments):
        """Starts a script of this directory in the machine's network, and waits for its first line."""
        process = self.enterContext(subprocess.Popen([*machine.namespace.enter, HERE / script, *arguments],
                                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.assertTrue(process.stdout.readline())
        return process

    def assertPortsWereProtected(self):
        for watcher in self.watchers:
            self.assertEqual(set(watcher.communicate(timeout=120)[0].splitlines()), {"%d protected" % port for port in (7311, 7312, 7313)})

    def status(self, node):
        return json.loads(self.desk.until("loquet status --json --admin %s || [ $? = 77 ]" % node.host))["nodes"][0]["status"]

    def await_leader(self):
        self.desk.until("(loquet status --json || true) | jq -e '[.nodes[].status.role] | index(\"leader\")'")

    def assertVoters(self, numbers):
        members = self.status(self.first)["members"]
        self.assertEqual({member["node"]: member["role"] for member in members}, dict.fromkeys(numbers, "voter"))
