"""Tests that a configuration written for the last release has the same meaning in the current version."""

import re
import ssl
import subprocess
import tempfile
from pathlib import Path

from tests.cluster.upgrade.upgradecase import RELEASE, TODAY, UpgradeCase
from tests.support import lqadmin, lqpki, lqwire
from tests.support.lqprocess import run


def documented_options(version):
    """Returns {name: default} from --help. The default is "" if the option has none."""
    text = subprocess.run([version.loquetd, "--help"], capture_output=True, text=True, check=True).stdout
    unwrapped = text.replace("\n" + 8 * " ", " ")
    return dict(re.findall(r"^  --([a-z-]+).*?(?:\(default (\S+)\))?$", unwrapped, re.MULTILINE))


def config_line(name, value):
    is_literal = value.isdecimal() or value == "true"
    return "%s = %s;\n" % (name.replace("-", "_"), value if is_literal else '"%s"' % value)


class ConfigFiles(UpgradeCase):
    def use_config_files(self, settings):
        """Moves each node's flags into a file, on top of `settings`. Takes effect at its next start."""
        for node in self.nodes():
            flags = (option.removeprefix("--").partition("=") for option in node.options)
            merged = settings | {name: value or "true" for name, _, value in flags}
            path = Path(self.cluster.folder, "node%d.conf" % node.id)
            path.write_text("".join(config_line(*setting) for setting in merged.items()))
            node.options = ["--config", str(path)]


class Options(ConfigFiles):
    def test_no_option_is_removed_without_a_cure(self):
        released = documented_options(RELEASE)
        self.assertGreater(len(released), 30)
        for name in released.keys() - documented_options(TODAY).keys():
            said = subprocess.run([TODAY.loquetd, "--check-config", "--" + name], capture_output=True, text=True, check=False).stderr
            self.assertIn("no longer exists: remove it", said)

    def test_file_that_spells_out_the_defaults(self):
        single_server_only = ("quarantine", "sweep-ms")
        needs_certificate = ("tls-min",)
        defaults = {name: value for name, value in documented_options(RELEASE).items()
                    if value and name not in single_server_only + needs_certificate}
        self.assertGreater(len(defaults), 15)
        self.use_config_files(defaults | {"max-keys": "1"})
        self.grant(self.to(self.nodes()[0]), self.key(), lease=255)
        for version in (RELEASE, TODAY):
            for node in self.nodes():
                self.become(node, version)
            self.assertEqual(self.to(self.nodes()[0]).acquire(self.key(), self.owner()).op, "B", "max_keys is ignored")


class MutualTls(ConfigFiles):
    """Certificates, ACL and revocation list come from the release's own certificates.sh."""

    def setUp(self):
        self.pki = Path(self.enterContext(tempfile.TemporaryDirectory()))
        nodes = [word for number in (1, 2, 3) for word in ("--node", "n%d=127.0.0.1" % number)]
        self.certificates(*nodes, "--client", "worker=jobs/*", "--client", "stolen=*", "--viewer", "monitor", "--admin", "ops")
        self.revoked = self.files("stolen").context()
        self.certificates("--revoke", "stolen")
        super().setUp()

    def certificates(self, *arguments):
        run(RELEASE.source / "deploy/certificates.sh", "--dir", self.pki, *arguments)

    def files(self, name):
        return lqpki.Files(*(str(self.pki / name / file) for file in ("cert.pem", "key.pem", "ca.pem")))

    def prepare(self, node):
        super().prepare(node)
        for file in ("cert.pem", "key.pem", "ca.pem", "rights", "revoked.pem"):
            node.extra.append("--%s=%s" % (file.removesuffix(".pem"), self.pki / ("n%d" % node.id) / file))
        node.tls = self.files("ops").context()

    def check_client_port(self, node, token):
        with self.to(node, tls=self.files("worker").context()) as c:
            c.probe()
            self.assertEqual(c.renew(b"jobs/held", token, 255), lqwire.renewed(b"jobs/held", token))
            self.assertEqual(c.share(b"payroll", 1), lqwire.not_done("S", lqwire.REASON_NO_RIGHT, 1, b"payroll"))
        with self.to(node, tls=self.files("monitor").context()) as c:
            c.probe()
            self.assertEqual(c.look(b"jobs/held").name, b"worker")
            self.assertEqual(c.prolong(b"jobs/held", token), lqwire.not_done("L", lqwire.REASON_NO_RIGHT, token, b"jobs/held"))
        for context in (self.revoked, lqpki.Files(None, None, self.files("ops").ca).context()):
            with self.assertRaisesRegex(ssl.SSLError, "ALERT_CERTIFICATE"):
                self.to(node, tls=context).ping()

    def check_admin_port(self, node, token):
        monitor = lqadmin.AdminServer()
        monitor.admin, monitor.tls = node.admin, self.files("monitor").context()
        self.assertEqual(monitor.see("lock", key="jobs/held")["holders"], 1)
        self.assertEqual(monitor.force("jobs/held", token)[0], 403)

    def test_rolling_upgrade_and_rollback(self):
        """Each restarted node also becomes leader once, so that each version replicates to the other over TLS."""
        self.use_config_files({"tls-min": "1.3"})
        token = self.grant(self.to(self.nodes()[0], tls=self.files("worker").context()), b"jobs/held", lease=255)
        for version in (TODAY, RELEASE):
            for node in self.nodes():
                self.become(node, version)
                self.cluster.transfer(node).wait_ready()
                self.check_client_port(node, token)
                self.check_admin_port(node, token)
                for client in (RELEASE, TODAY):
                    done = client.run("run", *self.files("worker").flags(), "--wait", "10", "jobs/run", "--", "true", nodes=[node])
                    self.assertEqual(done.returncode, 0, done.stderr)
