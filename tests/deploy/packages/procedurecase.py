"""The base class for tests that follow an operator's procedure while jobs run. The machines have the manual's addresses: `desk` is the
operator's, `client` runs the jobs of the client "reports", and `monitor` runs Prometheus."""

import json
import shlex

from tests.deploy.packages import manual
from tests.deploy.packages.machines import Machine, eventually
from tests.deploy.packages.packagecase import PackageCase, Procedure, at_once, check_nodes, follow
from tests.deploy.packages.packageclustercase import disk_with_ssh

FILES = "/etc/reports/loquet"
# Takes turns on a key until it is told to stop. Any failed call or lost lock ends it with an error.
PROGRAM = """
import loquet, os, time
with loquet.Client() as client, open("/tmp/tokens", "a", buffering=1) as tokens:
    while not os.path.exists("/run/program.done"):
        with client.lock("nightly-turn", wait=60) as lock:
            print(lock.token, file=tokens)
            time.sleep(0.2)
"""


class ProcedureCase(PackageCase):
    monitor = None

    def boot(self, *numbers):
        disk = disk_with_ssh()
        return at_once(lambda number: Machine(self.network, number, disk), numbers)

    def servers(self, *numbers):
        machines = self.boot(*numbers)
        at_once(lambda machine: follow(machine, "Run a server"), machines)
        return machines

    def begin(self):
        self.nodes = self.servers(1, 2, 3)
        self.desk, self.client = self.boot(9, 20)
        self.desk.sh("apt install ./loquet_*.deb")
        self.client.sh("apt install --no-install-recommends ./loquet_*.deb ./python3-loquet_*.deb && useradd reports")

    def create(self, hosts="10.0.0.1 10.0.0.2 10.0.0.3"):
        self.desk.sh("loquet-setup %s --ssh root && loquet cluster init" % hosts)
        follow(self.desk, "Add a client")
        self.client.sh("mkdir /etc/reports")
        self.desk.sh("scp -r loquet-cluster/certificates/reports root@10.0.0.20:" + FILES)
        self.client.sh("chown -R reports: " + FILES)
        self.desk.until("loquet status")
        self.endpoints = hosts.replace(" ", ",")

    def start_monitor(self):
        (self.monitor,) = self.boot(30)
        steps = Procedure(self.monitor, "Scrape the nodes")
        steps.step(self.desk)
        steps.finish()
        self.assertScraped(3)

    def assertScraped(self, count):
        query = manual.commands("Scrape the nodes", 2)
        eventually(lambda: self.assertIn("=> %d @" % count, self.monitor.sh(query)))
        self.monitor.until(query.replace("sum(", "count(").strip() + " | grep '=> %d @'" % count)

    def copy_files(self):
        follow(self.desk, "Hand out new files")

    def check_files(self):
        self.assertEqual(self.client.sh("cd / && runuser -u reports -- " + manual.commands("Hand out new files", 1)), "the files work")

    def hand_out(self):
        self.copy_files()
        self.check_files()
        if self.monitor:
            follow(self.desk, "Scrape the nodes")
            follow(self.monitor, "Update Prometheus")

    # ---- Jobs

    def start(self, unit, command):
        self.client.sh("rm -f /run/{0}.done; systemd-run --uid=reports --remain-after-exit --unit {0} {1}".format(unit, command))

    def start_holder(self, unit="holder"):
        self.client.sh("rm -f /tmp/%s.holds" % unit)
        work = "touch /tmp/{0}.holds; until [ -e /run/{0}.done ]; do sleep 0.2; done".format(unit)
        self.start(unit, "loquet run --config %s/loquet.conf --wait 60 nightly-%s -- sh -c '%s'" % (FILES, unit, work))
        self.client.until("[ -e /tmp/%s.holds ]" % unit)

    def start_program(self):
        self.client.sh("runuser -u reports -- touch /tmp/tokens")
        variables = "".join(" -E LOQUET_TLS_%s=%s/%s.pem" % (name.upper(), FILES, name) for name in ("ca", "cert", "key"))
        self.start("program", "-E LOQUET_ENDPOINTS=%s%s python3 -c %s" % (self.endpoints, variables, shlex.quote(PROGRAM)))
        self.assertProgress()

    def start_jobs(self):
        self.start_holder()
        self.start_program()

    def tokens(self):
        return list(map(int, self.client.sh("cat /tmp/tokens").split()))

    def assertProgress(self):
        before = len(self.tokens())
        eventually(lambda: self.assertGreater(len(self.tokens()), before + 2, self.client.sh("journalctl -n 30 -u program")))
        tokens = self.tokens()
        self.assertEqual(tokens, sorted(set(tokens)))

    def stop(self, unit):
        print(self.client.sh("journalctl -n 30 -u " + unit))
        self.client.sh("systemctl stop {0}; ! systemctl is-failed {0} || systemctl reset-failed {0}".format(unit))

    def exit_status(self, unit):
        """Waits for a job to end, and forgets its unit."""
        eventually(lambda: self.assertIn(self.client.show("SubState", unit), ("exited", "failed")))
        status = int(self.client.show("ExecMainStatus", unit))
        self.stop(unit)
        return status

    def assertFinishes(self, *units):
        """A holder exits with 0 only if it has held its lock until the release."""
        for unit in units:
            self.assertEqual(self.client.show("SubState", unit), "running", self.client.sh("journalctl -n 30 -u " + unit))
            self.client.sh("touch /run/%s.done" % unit)
            self.assertEqual(self.exit_status(unit), 0)

    def assertNoLockWasLost(self):
        self.assertProgress()
        self.assertFinishes("holder", "program")

    # ---- The cluster

    def assertVoters(self, machines):
        check_nodes(self.desk)
        members = json.loads(self.desk.sh("loquet member list --json"))["members"]
        self.assertCountEqual([(member["address"], member["role"]) for member in members], [(host + ":7312", "voter") for host in machines])

    def keep_certificates(self, machines):
        """Copies the files that someone would find on these machines' disks, and returns their folders."""
        for machine in machines:
            self.desk.sh("scp -r root@{0}:/etc/loquet/bundle/. disk-{0}".format(machine.host))
        folders = ["disk-%s/%s" % (machine.host, name) for machine in machines for name in ("maintenance", "tls")]
        for folder in folders:
            self.ping(folder, machines[0].host, 0)
        return folders

    def ping(self, folder, host, status):
        return self.desk.sh("loquet ping --config /dev/null --endpoints {1} --ca loquet-cluster/certificates/ca.pem"
                            " --cert {0}/cert.pem --key {0}/key.pem".format(folder, host), status)

    def assertRefused(self, folders, hosts, why="it is revoked"):
        for folder in folders:
            for host in hosts:
                self.assertIn(why, self.ping(folder, host, 79))
