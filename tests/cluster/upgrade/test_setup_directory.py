"""The directory that each release's loquet-setup wrote, and the nodes that it installed, in the hands of today's programs."""

import os
import re
import subprocess
import time
import unittest

from tests.cluster.upgrade import fixture
from tests.cluster.upgrade.fixture import SETUP_HOME, SETUP_HOSTS
from tests.cluster.upgrade.setupcluster import SetupCluster
from tests.cluster.upgrade.upgradecase import TODAY, in_namespaces
from tests.server.integration.test_data_directory import FAKETIME

DAY_S = 86400
DENIED = 79
PKI = SETUP_HOME / "loquet-cluster/certificates"


class SetupDirectory:
    seconds = 240

    def setUp(self):
        """Every program runs a day after the fixture was written, so that its certificates are valid."""
        if FAKETIME is None:
            self.skipTest("there is no libfaketime (package libfaketime)")
        fixture.separate_faketime()
        variables = fixture.make_setup_home()
        self.facts = fixture.unpack(self.version, "setup", SETUP_HOME)
        shift = "%+d" % (self.facts["written_at"] + DAY_S - time.time())
        variables |= {"LD_PRELOAD": FAKETIME, "FAKETIME": shift, "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        # libfaketime does not shift the clock of a bash that has just started, so scripts take their time from date.
        variables["BASH_ENV"] = str(SETUP_HOME / "clock.sh")
        (SETUP_HOME / "clock.sh").write_text("unset EPOCHSECONDS; EPOCHSECONDS=$(date +%s)\n")
        (SETUP_HOME / "bin").mkdir()
        os.symlink(TODAY.loquet, SETUP_HOME / "bin/loquet")
        os.symlink(TODAY.loquetd, SETUP_HOME / "bin/loquetd")
        self.programs = (SETUP_HOME / "bin", TODAY.source, variables)

    def as_client(self, cluster, folder, key, status=0):
        files = [f"--{name}={folder}/{name}.pem" for name in ("cert", "key", "ca")]
        return cluster.loquet("run", *files, "--endpoints", ",".join(SETUP_HOSTS), "--wait=30", key, "--", "true",
                              status=status, stderr=subprocess.STDOUT)

    def check_access(self, cluster):
        cluster.wait_healthy()
        cluster.loquet("renew", "--lease=1h", "jobs/held", self.facts["token"])
        self.as_client(cluster, SETUP_HOME / "clients/worker", "jobs/1")
        self.as_client(cluster, SETUP_HOME / "clients/worker", "payroll", status=DENIED)
        self.assertIn("revoked", self.as_client(cluster, SETUP_HOME / "clients/stolen", "jobs/1", status=DENIED))

    def test_it_is_taken_over(self):
        lasting = [PKI / name for name in ("ca.pem", "ca.key", "worker/cert.pem", "monitor/cert.pem")]
        before = [path.read_bytes() for path in lasting]
        with SetupCluster(*self.programs) as cluster:
            cluster.start()
            self.check_access(cluster)
            cluster.setup("--client", "new=new/*")
            if fixture.number(self.version) >= (0, 4, 0):
                self.assertIn("offboarded", cluster.setup("--client", "leaver=jobs/*", status=None, stderr=subprocess.STDOUT))
                self.assertIn("leaver", cluster.loquet("revocations"))
        with SetupCluster(*self.programs) as cluster:
            cluster.install()
            cluster.start()
            self.check_access(cluster)
            self.as_client(cluster, PKI / "new", "new/1")
        self.assertEqual([path.read_bytes() for path in lasting], before)
        self.check_node(SETUP_HOME / "hosts" / SETUP_HOSTS[0] / "etc/loquet")

    def check_node(self, folder):
        installed = "".join(path.read_text() for path in folder.rglob("*") if path.is_file())
        self.assertRegex(installed, r'lock_quota = "?777')
        if fixture.number(self.version) >= (0, 4, 0):
            self.assertIn(re.search(r"sha256:\w+", (PKI / ".tokens").read_text())[0], installed)
        if fixture.number(self.version) >= (0, 12, 0):
            self.assertIn("locks.example", (PKI / "new/loquet.conf").read_text())


for _version in fixture.versions(since="0.3.0"):
    _name = "Release_" + _version.replace(".", "_")
    globals()[_name] = in_namespaces(type(_name, (SetupDirectory, unittest.TestCase), {"version": _version, "__module__": __name__}))
