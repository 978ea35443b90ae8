"""Tests the tasks in the help of deploy/certificates.sh, and the code blocks in docs/operate/access.md and docs/install/by-hand.md,
changing only addresses and directories. tests/deploy/site and tests/deploy/packages run the blocks that use loquet-setup."""
import json
import os
import re
import subprocess
import textwrap

from tests.server.page import pagecase
from tests.server.security.securecase import SecureCase
from tests.support import lqmanual, lqpki, lqprograms
from tests.support.lqports import free_port
from tests.support.lqprocess import run
from tests.support.lqprograms import ROOT
from tests.support.lqwait import wait_until

RIGHTS = lqmanual.block("docs/operate/access.md", "Control access with an ACL").text
IMPORT = lqmanual.block("docs/operate/access.md", "Open the web UI", "db=").text
CONF = lqmanual.block("docs/install/by-hand.md", "Set up mTLS").text
TASKS = re.findall(r"^#   \w.*?  +(--.*\n)", (ROOT / "deploy/certificates.sh").read_text(), re.M)
MAKE, RENEW, REVOKE, *NEW_CA = ("deploy/certificates.sh " + arguments for arguments in TASKS)
PROXY = (ROOT / "deploy/proxies/nginx-web-ui.conf").read_text()
USE = """export LOQUET_TLS_CERT=certificates/worker/cert.pem LOQUET_TLS_KEY=certificates/worker/key.pem
         export LOQUET_TLS_CA=certificates/worker/ca.pem
         loquet run jobs/nightly -- echo 'one at a time'"""
CURL = "cd certificates/prometheus && curl --fail --cert cert.pem --key key.pem --cacert ca.pem https://127.0.0.1:7313/metrics"


class ManualCase(SecureCase):
    seconds = 300

    def setUp(self):
        super().setUp()
        (self.folder / "deploy").symlink_to(ROOT / "deploy")
        self.made = self.folder / "certificates"
        self.variables = {"HOME": str(self.folder), "PATH": os.path.dirname(lqprograms.find("LOQUET")) + ":/usr/bin:/usr/sbin"}
        self.printed = self.shell(MAKE)
        self.ops = self.files("ops")

    def shell(self, commands, status=0):
        return run("bash", "-ec", commands, status=status, cwd=self.folder, env=self.variables, stderr=subprocess.STDOUT, timeout=100)

    def files(self, name):
        return lqpki.Files(*(str(self.made / name / f"{file}.pem") for file in ("cert", "key", "ca")))

    def configured(self, name):
        self.write(**{name: CONF.replace("/etc/loquet/tls", str(self.made / name))})
        return [f"--config={self.folder / name}"]


class Manual(ManualCase):
    def test_setup_and_maintenance_of_an_mtls_cluster(self):
        self.assertIn(textwrap.indent(CONF, "    "), self.printed)
        cluster = self.cluster(flags=[])
        for node in cluster.nodes.values():
            node.options += self.configured(f"n{node.id}")
        nodes = cluster.start().running()
        self.variables["LOQUET_ENDPOINTS"] = ",".join("%s:%d" % node.client for node in nodes)
        self.assertIn("loquet_denied_requests_total", self.shell(CURL.replace("7313", str(nodes[0].admin[1]))))
        stolen = self.files("worker").context()
        for change in ("", MAKE, RENEW, REVOKE):
            self.shell(change)
            self.assertTrue(self.reload(*nodes))
            self.assertEqual(self.shell(USE), "one at a time\n")
            self.assertIn("worker lacks the right 'lock' on 'payroll'", self.shell(USE.replace("jobs/nightly", "payroll"), 79))
        self.assertAlert(nodes[2].client, stolen, "CERTIFICATE_REVOKED")
        for change in NEW_CA:
            self.shell(change)
            self.assertTrue(self.reload(*nodes))
            self.shell(USE)
        stolen.load_verify_locations(self.ops.ca)
        self.assertAlert(nodes[2].client, stolen, "UNKNOWN_CA")
        self.shell(USE.replace("jobs/nightly", "payroll"), 79)
        (self.made / "n1/rights").write_text(RIGHTS)
        self.assertTrue(self.reload(nodes[0]))

    def test_the_script_protects_keys_and_keeps_existing_files(self):
        def contents():
            return {path: path.read_bytes() for path in self.made.rglob("*") if path.is_file()}

        before = contents()
        self.assertEqual({path.stat().st_mode & 0o777 for path in before if b"PRIVATE" in before[path]}, {0o600})
        self.shell(MAKE)
        for words, status, why in (
            ("--node n4", 64, "needs at least one host"), ("--node n4=10.0.0.4:7312", 64, "without a port"),
            ("--client ../x", 64, "invalid name"), ("--client other", 64, "'other=*' for all keys"),
            ("--days 1y", 64, "takes a number"), ("--node n1=10.0.0.9", 1, "--renew"), ("--client n1", 1, "--renew"),
            ("--revoke nobody", 1, "no certificate was issued"), ("--client $'x=a\\nadmin x *'", 64, "needs a key"),
        ):
            self.assertIn(why, self.shell("deploy/certificates.sh --client 'new=*' " + words, status))
        self.assertEqual(contents(), before)

    def test_the_script_neither_widens_acls_nor_locks_anyone_out(self):
        (self.made / "rights").write_text("lock work* jobs/*\n")
        self.shell(RENEW + REVOKE + "deploy/certificates.sh --new-ca --admin ops")
        self.assertEqual((self.made / "n1/rights").read_text(), "lock work* jobs/*\n")
        self.assertIn("still signed by the old CA", self.shell("deploy/certificates.sh --drop-old-ca", 1))


class Browsers(ManualCase):
    def setUp(self):
        super().setUp()
        self.shell("deploy/certificates.sh --browser desk")
        self.server = self.single(flags=self.configured("n1"))
        self.grant(self.to(self.server, self.files("worker")), b"jobs/seen", lease=255)

    def start_browser(self):
        """Returns a browser that has opened the web UI."""
        site = "https://127.0.0.1:%d" % self.server.admin[1]
        # Have the browser select the client certificate without asking the user.
        chosen = {"auto_select_certificate": {site + ",*": {"setting": {"filters": [{}]}}}}
        (self.folder / "profile/Default").mkdir(parents=True, exist_ok=True)
        self.write(**{"profile/Default/Preferences": json.dumps({"profile": {"content_settings": {"exceptions": chosen}}})})
        browser = pagecase.start_browser(str(self.folder))
        self.addCleanup(browser.quit)
        browser.set_page_load_timeout(60)
        browser.get(site)
        wait_until("the page shows the lock", lambda: "jobs/seen" in browser.page_source, 60)
        return browser

    def serve(self, folder):
        """Returns the address of a site that has the certificate in `folder`."""
        address = "127.0.0.1:%d" % free_port()
        serve = f"openssl s_server -www -accept {address} -cert cert.pem -key key.pem".split()
        site = self.enterContext(subprocess.Popen(serve, cwd=folder, stdout=subprocess.PIPE, text=True))
        self.addCleanup(site.kill)
        self.assertIn("ACCEPT\n", site.stdout)
        return "https://" + address

    def test_the_import_keeps_the_users_own_certificates(self):
        """Chromium uses the second store if it exists, and otherwise, since version 146, the first."""
        for number, store in enumerate((".local/share/pki/nssdb", ".pki/nssdb")):
            self.shell(f"""deploy/certificates.sh --dir own{number} --node intranet=127.0.0.1
                           mkdir -p {store} && certutil -d sql:{store} -N --empty-password
                           certutil -d sql:{store} -A -n Company -t C,, -i own{number}/intranet/ca.pem
                           cd certificates/desk\n{IMPORT}""")
            browser = self.start_browser()
            browser.get(self.serve(self.folder / f"own{number}/intranet"))
            self.assertIn("s_server", browser.page_source, store)
            browser.quit()

    def test_with_a_certificate(self):
        self.shell(f'cd certificates/desk\n{IMPORT}\ncertutil -d "sql:$db" -A -n Loquet -t C,, -i ca.pem\n{IMPORT}')
        self.shell("deploy/certificates.sh --node other=mail.example")  # for loopback too, but the imported CA lacks this host
        browser = self.start_browser()
        browser.get(self.serve(self.made / "other"))
        self.assertIn("ERR_CERT_INVALID", browser.page_source)

    def test_through_a_proxy(self):
        port = free_port()
        location = PROXY.replace("/etc/nginx/loquet", str(self.made / "desk")).replace("7313", str(self.server.admin[1]))
        paths = "".join(f"{kind}_temp_path temp; " for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.made / "desk/users").write_text("desk:{PLAIN}word\n")
        self.write(nginx="daemon off; master_process off; pid pid; events {} "
                         f"http {{ access_log off; {paths} server {{ listen 127.0.0.1:{port}; {location} }} }}")
        proxy = self.enterContext(subprocess.Popen(["nginx", "-e", "log", "-p", self.folder, "-c", "nginx"], env=self.variables))
        self.addCleanup(proxy.kill)
        ask = f"curl -s --retry 10 --retry-connrefused 127.0.0.1:{port}/v1/locks"
        self.assertIn("401", self.shell(ask))
        self.assertIn("jobs/seen", self.shell(ask + " -u desk:word"))
