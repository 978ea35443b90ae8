"""TLS, client certificates and bearer tokens on the HTTP port."""
import json
import os
import ssl
import subprocess

from tests.server.http.httpcase import HTTP, Clients, SecureCase, Standalone, acquire, bearer, http_address, request, token_line
from tests.server.security.securecase import DENIED, REFUSED, text_of
from tests.support import lqmanual, lqprograms, lqserver
from tests.support.lqwait import wait_until

INVALID_TOKEN = 'Bearer realm="loquet", error="invalid_token"'


class Access(Clients, SecureCase):
    def setUp(self):
        super().setUp()
        self.anonymous = ssl.create_default_context(cafile=self.ca.path)
        self.write(rights="admin ops *\nlock worker jobs/*\nsee viewer *\n")
        self.accept("worker", "viewer", "ops")

    def accept(self, *names):
        self.write(tokens="# tokens\n" + "".join(map(token_line, names)))

    def start(self, *options, flags=None):
        flags = [*self.flags, f"--http-tokens={self.folder / 'tokens'}"] if flags is None else flags
        self.server = self.watch(self.enterContext(Standalone(HTTP, *flags, *options)))

    def as_bearer(self, name):
        return self.http(tls=self.anonymous, **bearer(name))

    def test_tls_without_a_ca_serves_anyone_but_not_plaintext(self):
        self.start(flags=self.flags[:2])
        self.http(tls=self.anonymous, Host="any.test").hold("k")
        c = self.http()
        self.assertEqual(c.ask(request("GET", "/readyz")).status, 200)
        self.assertEqual((c.acquire("other").error, c.has_ended()), ((403, "tls"), True))

    def test_mtls_serves_no_anonymous_request(self):
        self.start(flags=self.flags)
        for headers in ({}, bearer("ops")):
            c = self.http(tls=self.anonymous, **headers)
            for response in (c.acquire("k"), c.get("watch", "k"), c.ask(request("GET", "/v1/openapi.json"))):
                self.assertEqual(response.error, (401, "unauthenticated"))
            self.assertEqual(c.ask(request("GET", "/readyz")).status, 200)
        self.assertLogged(self.server, REFUSED, "no certificate", port="http")
        c = self.http(tls=self.worker.context())
        c.hold("jobs/a", name="n")
        self.assertEqual(c.acquire("jobs/a").body["holder"]["name"], "worker n  127.0.0.1")
        self.assertEqual(c.acquire("payroll").error, (403, "denied"))
        with self.assertRaisesRegex(ssl.SSLError, "EXPIRED"):
            self.http(tls=self.ca.wrong("expired").context()).acquire("k")

    def test_each_request_of_a_connection_has_its_own_identity(self):
        self.start()
        for context, own_status in ((self.anonymous, 401), (self.ops.context(), 200)):
            c, key = self.http(tls=context), f"jobs/{own_status}"
            for headers, wanted, status in (
                (bearer("worker"), key, 200), (bearer("viewer"), key, 403), ({}, key + "b", own_status), (bearer("worker"), "payroll", 403),
                ({"Authorization": "Bearer "}, key, 401), ({"Authorization": "Bearer\tsecret-of-viewer"}, key, 403),
                ({"Authorization": "Bearer wrong"}, key, 401), ({"Authorization": "bEARER  secret-of-ops"}, key, 409),
            ):
                self.assertEqual(c.ask(acquire(wanted, headers=headers)).status, status, headers)
            self.assertEqual(c.get("holders", key, **bearer("viewer")).body["holder"]["name"], "worker  127.0.0.1")
        self.assertEqual(self.http(**bearer("ops")).acquire("k").error, (403, "tls"))
        self.assertLogged(self.server, DENIED, "", name="viewer")
        self.assertNotIn("secret", "".join(self.server.lines))

    def test_a_pool_and_a_check_need_the_permission_to_lock(self):
        self.start()
        worker, viewer = self.as_bearer("worker"), self.as_bearer("viewer")
        grant = worker.acquire("jobs/gpus", pool=["a", "b"]).body
        self.assertEqual(worker.post("check", **grant).body["slot"], 0)
        for response in (viewer.post("check", **grant), viewer.post("check", key="jobs/gpus", token="1"),
                         viewer.acquire("jobs/gpus", pool=["b", "a"]), worker.post("check", key="payroll", token=grant["token"])):
            self.assertEqual(response.error, (403, "denied"))
            self.assertIn("'lock'", response.body["message"])
        self.assertEqual(self.http(tls=self.anonymous).post("check", **grant).error, (401, "unauthenticated"))

    def test_a_malformed_token_does_not_get_the_permissions_of_the_certificate(self):
        self.start()
        c = self.http(tls=self.ops.context())
        for header in ("secret-of-worker", "Token secret-of-worker", "Bearer: secret-of-worker", "Bearersecret-of-worker", "", "Bearer x"):
            response = c.ask(acquire("k", headers={"Authorization": header}))
            self.assertEqual((response.status, response.headers["WWW-Authenticate"]), (401, INVALID_TOKEN), header)
            self.assertNotIn("secret", str(response.body))
        for login in ("Basic eDp5", "Negotiate eDp5"):  # meant for a proxy
            self.assertEqual(c.get("holders", "k", Authorization=login).status, 200)
        self.assertEqual(self.http(tls=self.anonymous).acquire("k").headers["WWW-Authenticate"], 'Bearer realm="loquet"')

    def test_the_token_file_has_the_line_ends_of_the_acl(self):
        self.start()
        for end in ("\r", "\r\n"):
            text = ("# Teams\n" + token_line("worker") + "\n" + token_line("viewer")).replace("\n", end)
            (self.folder / "tokens").write_bytes(text.encode())
            self.assertTrue(self.reload(self.server))
            statuses = [self.as_bearer(name).get("holders", "jobs/a").status for name in ("worker", "viewer", "ops")]
            self.assertEqual(statuses, [200, 200, 401])
            (self.folder / "tokens").write_bytes(text.encode() + b"wrong")
            self.assertFalse(self.reload(self.server))
            self.assertRegex(self.server.status()["security"]["reload_error"], r"line 5\b")

    def test_a_removed_token_ends_its_waits_and_watches(self):
        self.start()
        holder, waiter, other = self.as_bearer("ops"), self.as_bearer("worker"), self.as_bearer("ops")
        token = holder.hold("jobs/a")
        watcher = self.watching("jobs/a", tls=self.anonymous, **bearer("worker"))
        watcher.event()
        for n, c in enumerate((waiter, other)):
            c.send(acquire("jobs/a", 60000, c.headers))
            self.await_waiters(n + 1)
        self.accept("ops")
        self.assertTrue(self.reload(self.server))
        response = waiter.receive()
        self.assertEqual((response.error, response.headers["WWW-Authenticate"]), ((401, "unauthenticated"), INVALID_TOKEN))
        self.assertEqual((watcher.event()["data"]["error"], watcher.event()), ("unauthenticated", None))
        self.assertEqual(self.as_bearer("worker").acquire("jobs/b").status, 401)
        holder.post("release", key="jobs/a", token=token)
        self.assertEqual(other.receive().status, 200)

    def test_a_removed_permission_or_revoked_certificate_ends_a_wait(self):
        self.start()
        self.as_bearer("ops").hold("jobs/a")
        for c, change, status in ((self.http(tls=self.worker.context()), {"revoked": text_of(self.worker.cert)}, 401),
                                  (self.as_bearer("worker"), {"rights": "admin ops *\n"}, 403)):
            c.send(acquire("jobs/a", 60000, c.headers))
            self.await_waiters(1)
            self.write(**change)
            self.assertTrue(self.reload(self.server))
            self.assertEqual(c.receive().status, status)

    def test_a_wait_outlives_its_certificate(self):
        self.start()
        holder = self.as_bearer("ops")
        token = holder.hold("jobs/a")
        context = self.ca.client("worker", valid=(-60, 3)).context()
        waiter, watcher = self.http(tls=context), self.watching("jobs/a", tls=context)
        waiter.send(acquire("jobs/a", 60000) + acquire("jobs/b"))
        watcher.event()
        self.assertEqual(watcher.event()["data"]["error"], "unauthenticated")
        holder.post("release", key="jobs/a", token=token)
        self.assertEqual((waiter.receive().status, waiter.has_ended()), (200, True))
        self.assertEqual(holder.get("holders", "jobs/b").body["holders"], 0)

    def test_a_bad_file_keeps_the_old_tokens_and_is_never_quoted(self):
        self.start()
        for text in ("", "worker secret-pasted-by-mistake\n", token_line("a", "x") + token_line("b", "x"), token_line("a", "")):
            self.write(tokens=text)
            self.assertFalse(self.reload(self.server))
            self.assertIn("--http-tokens", self.server.status()["security"]["reload_error"])
            self.assertEqual(self.as_bearer("viewer").get("holders", "k").status, 200)
            status, _, error = lqserver.run_to_exit("--check-config", *self.server.options)
            self.assertEqual((status, "secret" in error), (64, False))
        self.assertNotIn("secret", "".join(self.server.lines))

    def test_a_changed_file_waits_for_an_explicit_reload(self):
        self.start()
        self.accept("ops")
        self.install(self.ca.node())
        self.server.logged("loaded changed TLS files")
        wait_until("it is pending", lambda: self.server.status()["security"]["pending_reload"] == ["http-tokens"])
        self.assertEqual(self.as_bearer("viewer").get("holders", "k").status, 200)
        self.assertTrue(self.reload(self.server))
        self.assertEqual((self.as_bearer("viewer").get("holders", "k").status, self.server.status()["http"]["tokens"]), (401, 1))

    def test_quotas_apply_to_the_name(self):
        self.start("--connection-quota=1", "--lock-quota=1")
        c = self.as_bearer("worker")
        c.hold("jobs/a")
        self.assertEqual(c.acquire("jobs/b").body["reason"], "lock_quota")
        for excess in (self.as_bearer("worker"), self.http(tls=self.worker.context())):
            self.assertEqual((excess.get("holders", "jobs/a").body["reason"], excess.has_ended()), ("connection_quota", True))
        self.as_bearer("ops").hold("k")

    def test_unauthenticated_connections_stay_evictable(self):
        self.start("--max-connections=2")
        known, stranger = self.as_bearer("ops"), self.http(tls=self.anonymous)
        known.hold("a")
        self.assertEqual(stranger.acquire("b").status, 401)
        self.as_bearer("ops").hold("b")
        self.assertEqual(self.server.samples()['loquet_evicted_connections_total{port="http"}'], 1)
        known.hold("c")

    def test_a_connection_whose_token_was_removed_becomes_evictable(self):
        self.start("--max-connections=1")
        self.as_bearer("worker").hold("jobs/a")
        self.accept("ops")
        self.assertTrue(self.reload(self.server))
        self.as_bearer("ops").hold("b")

    def test_the_commands_in_the_manual(self):
        _, use = lqmanual.commands_under("docs/operate/access.md", "Use bearer tokens over HTTP")
        use = use.replace("loquet-cluster/certificates/billing/", "")
        [create] = lqmanual.commands_under("docs/install/by-hand.md", "Create a bearer token")
        create += " >printed; head -1 printed >token; tail -1 printed >>tokens"
        self.write(**{"ca.pem": text_of(self.ca.path)}, rights="lock billing billing/*\n",
                   conf=f'http_tokens = "{self.folder}/tokens";')

        def shell(script):
            path = os.path.dirname(lqprograms.find("LOQUET")) + ":" + os.environ["PATH"]
            return subprocess.check_output(["bash", "-ec", script], cwd=self.folder, env={"PATH": path}, text=True, timeout=60)

        shell(create)
        self.start(f"--config={self.folder / 'conf'}", flags=self.flags)
        use = use.replace("10.0.0.1:7314", "127.0.0.1:%d" % http_address(self.server)[1])
        self.assertIn("token", json.loads(shell(use)))
        at_once = use.replace('"wait_ms": 30000', '"wait_ms": 0')
        self.assertEqual(shell(f"({at_once}) 2>/dev/null || echo $?"), "22\n")  # the key is held

    def test_loquet_token(self):
        first, second = (self.run_loquet(None, "token", "web").stdout for _ in range(2))
        token, rest = first.split("\n", 1)
        self.assertRegex(token, "^lqt_[0-9a-f]{64}$")
        self.assertEqual(rest, token_line("web", token))
        self.assertNotEqual(first, second)
        for name in ("", "a b", "#a", "a\nb", "x" * 151):
            self.assertEqual(self.run_loquet(None, "token", name).returncode, 64)
