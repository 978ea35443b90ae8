"""No route or metric shows the run of a key that the ACL hides."""

import re

from tests.server.security.securecase import SecureCase
from tests.support import lqruns

KEYS = ["admin/hidden", "jobs/a", "jobs/b", "payroll", "payroll-hidden"]


class RunAccess(SecureCase):
    def setUp(self):
        super().setUp()
        self.write(rights="admin ops *\nsee team jobs/*\nlock te* payroll\nsee idle other\n")
        self.server, self.team = self.single(), self.ca.client("team")
        host = self.enterContext(lqruns.Host(self.server.address, tls=self.ops.context()))
        for key in KEYS:
            host.run(key, 1)

    def exported(self, files):
        status, text = self.ask(self.server, files, "GET", "/metrics")
        self.assertEqual(status, 200)
        successes, failures = (re.findall(kind + r'_time_seconds\{key="(.*)"\}', text) for kind in ("success", "failure"))
        self.assertEqual((failures, text.count("{key=")), (successes, 2 * len(successes)))
        return successes

    def test_the_gauges_have_only_the_callers_keys(self):
        self.assertEqual([self.exported(files) for files in (self.ops, self.team, self.ca.client("idle"))],
                         [KEYS, ["jobs/a", "jobs/b", "payroll"], []])
        self.assertEqual(self.server.samples()['loquet_denied_requests_total{right="see"}'], 0)
        self.write(rights="admin ops *\nsee team jobs/b\n")
        self.assertTrue(self.reload(self.server))
        self.assertEqual(self.exported(self.team), ["jobs/b"])

    def test_a_listing_needs_its_prefix_and_no_cursor_leaves_it(self):
        for path in ("runs", "runs?prefix=jobs", "runs?prefix=payroll", "runs?after=jobs/", "lock?key=payroll-hidden"):
            status, body = self.ask(self.server, self.team, "GET", f"/v1/{path}")
            self.assertEqual((status, body["error"]), (403, "right"), path)
        for after, expected in (("a", ["jobs/a", "jobs/b"]), ("jobs/b", []), ("p", [])):
            page = self.ask(self.server, self.team, "GET", f"/v1/runs?prefix=jobs/&after={after}")[1]
            self.assertEqual(([run["key"] for run in page["runs"]], page["total"], page["next"]), (expected, 2, None))
        run = self.ask(self.server, self.team, "GET", "/v1/lock?key=payroll")[1]["run"]
        self.assertEqual((run["name"], run["remote_address"]), ("ops", "127.0.0.1"))

    def test_the_mark_of_shedlock_counts_before_the_address(self):
        self.enterContext(lqruns.Host(self.server.address, "web1 (ShedLock)", tls=self.ops.context())).run("report", None)
        self.assertEqual(self.ask(self.server, self.ops, "GET", "/v1/lock?key=report")[1]["run"]["state"], "started")

    def test_the_command_reports_a_denial(self):
        done = self.run_loquet(self.team, "runs", "--admin", self.server.admin_text())
        self.assertEqual((done.returncode, done.stdout), (79, ""))
        self.assertIn("request a prefix that it may read", done.stderr)
