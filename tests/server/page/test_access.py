"""The page with client certificates: who is signed in, what it offers them, and what needs maintenance."""

import json
import pathlib
import ssl
import subprocess
import tempfile
import urllib.error
import urllib.request

from tests.server.page.pagecase import Keys, PageCase, program, start_browser
from tests.server.page.reverse_proxy import Proxy
from tests.support import lqpki, lqruns, lqwire

RULES = """admin ops *
see viewer jobs/*
see viewer jobs/deeper/*
admin viewer mail/*
lock view* payroll
see single payroll
"""


class Access(PageCase):
    def setUp(self):
        super().setUp()
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ca = lqpki.Authority(folder)
        (folder / "rights").write_text(RULES)
        own = self.ca.node(valid=(-lqpki.DAY, 100.5 * lqpki.DAY))
        self.node = self.single(f"--cert={own.cert}", f"--key={own.key}", f"--ca={self.ca.path}", f"--rights={folder}/rights", "--plain")
        self.tls_client = self.enterContext(lqwire.Connection(self.node.client, tls=self.ca.client("ops").context()))
        for key in ("jobs/a", "mail/a", "payroll", "secret"):
            self.hold(self.tls_client, key)
            self.join(self.client(self.node, "waiter"), key)

    def sign_in(self, name, **options):
        proxy = self.enterContext(Proxy(self.node, self.ca.client(name, **options).context()))
        self.browser.get(proxy.url)
        return proxy

    def install_certificate(self, name, site):
        """Continues in a browser that has the certificate itself, and presents it to `site` without asking."""
        home, files = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), self.ca.client(name)
        for folder in (".pki/nssdb", "profile/Default"):
            (home / folder).mkdir(parents=True)
        store = ("-d", "sql:.pki/nssdb")
        for tool, *arguments in (
            ("openssl", "pkcs12", "-export", "-in", files.cert, "-inkey", files.key, "-out", "own.p12", "-passout", "pass:test"),
            ("certutil", *store, "-N", "--empty-password"),
            ("certutil", *store, "-A", "-n", "Loquet", "-t", "C,,", "-i", files.ca),
            ("pk12util", *store, "-i", "own.p12", "-W", "test"),
        ):
            subprocess.run([program(tool), *arguments], cwd=home, check=True, stdin=subprocess.DEVNULL)
        chosen = {"auto_select_certificate": {f"{site},*": {"setting": {"filters": [{}]}}}}
        (home / "profile/Default/Preferences").write_text(json.dumps({"profile": {"content_settings": {"exceptions": chosen}}}))
        self.browser = start_browser(str(home))
        self.addCleanup(self.browser.quit)

    def assertNothingDenied(self):
        self.assertNotIn("Failed to load", self.texts("body")[0])
        self.assertNotIn("lacks a right", "".join(self.node.lines))

    def test_a_viewer_gets_its_prefixes_and_only_the_actions_that_it_may_take(self):
        self.node.tls = self.ca.client("ops").context()
        for key in ("jobs/frozen", "mail/frozen", "secret"):
            self.assertEqual(self.node.reserve(key, reason="freeze")[0], 200)
        proxy = self.sign_in("viewer")
        self.see("#caller", "Signed in as viewer")
        self.see_all("#scopes a", ["jobs/*", "mail/*", "payroll"])
        self.see_all("#locks td a", ["jobs/a"])
        self.see_all("#queues td a", ["jobs/a"])
        self.see_all("#reservations a", ["jobs/frozen"])
        self.assertEqual(self.texts("#queues button, #reservations button"), [])
        self.click("#scopes a:nth-of-type(2)")
        self.see_all("#locks td a", ["mail/a"])
        self.see_all("#queues button", ["Force release…"])
        self.see_all("#reservations button", ["Unreserve key…"])
        self.find("#prefix").send_keys(Keys.BACKSPACE * 2)
        self.see("#locks", "You lack the permission to list this prefix")
        self.click("#scopes a:nth-of-type(3)")
        self.see("#holders", "ops")
        self.assertEqual(self.texts("#lock button"), [])
        self.browser.get(proxy.url + "#key=secret")
        self.see("#summary", "You lack the permission to see this key")
        self.assertEqual(self.texts("#lock section"), [])
        self.assertNothingDenied()

    def test_a_browser_with_its_own_certificate_is_limited_by_the_acl(self):
        host = self.enterContext(lqruns.Host(self.node.client))
        for key in ("jobs/nightly", "mail/nightly", "secret/nightly"):
            host.run(key, 1)
        site = "https://%s:%d" % self.node.admin
        self.install_certificate("viewer", site)
        self.browser.get(site)
        self.see("#caller", "Signed in as viewer")
        self.see_all("#queues td a", ["jobs/a"])
        self.see("#attention-groups", "under jobs/", "1 needs attention", "1 job")
        self.see_all("#attention td a", ["jobs/nightly"])
        self.assertEqual(self.texts("#queues button"), [])
        self.click("#scopes a:nth-of-type(2)")
        self.see_all("#attention td a", ["mail/nightly"])
        self.click("#queues button")
        self.confirm()
        self.see("#outcome", "Released")
        self.click("#cancel")
        self.browser.get(f"{site}/#key=mail/a")
        self.see("#history tr", "Force-released", "By viewer")
        self.click("#to-jobs")
        self.see_all("#job-list td a", ["jobs/nightly"])
        self.click("#job-scopes a:nth-of-type(2)")
        self.see_all("#job-list td a", ["mail/nightly"])
        self.assertNotIn("secret", self.browser.page_source)
        self.browser.get(f"{site}/#view=jobs&prefix=secret/nightly")
        self.see("#job-list", "You lack the permission to list this prefix")
        self.assertNothingDenied()

    def test_a_viewer_of_single_keys(self):
        self.sign_in("single")
        self.see_all("#scopes a", ["payroll"])
        self.see("#locks", "Select one of your keys")
        self.see("#queues", "only single keys")
        self.find("#prefix").send_keys("payroll")
        self.see_all("#locks a", ["payroll"])
        self.assertNothingDenied()

    def test_an_administrator_sees_the_expiry_of_certificates(self):
        lapsing = (-100 * lqpki.DAY, 3.5 * lqpki.DAY)
        self.enterContext(lqwire.Connection(self.node.client, tls=self.ca.client("billing", valid=lapsing).context())).ping()
        self.sign_in("ops", valid=lapsing)
        self.see_all("#queues button", ["Force release…"] * 4)
        self.assertEqual(self.texts("#scopes"), [])
        self.see("#upkeep li", "Server certificate", "100 days left")
        self.see("#upkeep li", "CA certificate", "days left")
        self.see("#upkeep li:has(.warn)", "Your certificate", "3 days left")
        self.see("#upkeep li:has(.warn)", "Certificate of billing", "3 days left")
        self.assert_readable()
        self.open(self.node)
        self.see("#caller", "Not signed in")

    def test_a_refused_browser_gets_an_explanation_and_a_script_gets_json(self):
        anonymous = ssl.create_default_context(cafile=self.ca.path)
        self.browser.get(self.enterContext(Proxy(self.node, anonymous)).url)
        self.see("main", "Access denied", "a client certificate is required", "browser.p12")
        self.sign_in("<b>&lt", names=["x:<b>&lt//"])
        self.see("main", "Access denied", "x:<b>&lt// lacks the right", "ACL rule")
        with self.assertRaises(urllib.error.HTTPError) as refusal:
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=anonymous))
            opener.open("https://%s:%d/" % self.node.admin)
        with refusal.exception as response:
            self.assertEqual((response.status, response.headers["Content-Type"]), (403, "application/json"))
