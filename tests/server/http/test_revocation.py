"""loquet revoke, unrevoke and revocations, and their effect on every port of a cluster and of a single server."""
import hashlib
import json
import pathlib
import signal
import ssl
import subprocess

from cryptography.hazmat.primitives.asymmetric import ed25519, rsa

from tests.server.http.httpcase import HTTP, Clients, SecureCase, acquire, bearer, token_line
from tests.server.security.securecase import REFUSED
from tests.support import lqpki, lqprograms, lqserver, lqwire
from tests.support.lqcluster import Cluster
from tests.support.lqwait import wait_until

DENIED_EXIT, USAGE_EXIT = 79, 64


def run_loquetd(*words):
    return subprocess.run([lqprograms.find("LOQUETD"), *words], env=lqserver.environment(), capture_output=True, text=True, timeout=60)


class RevocationCase(Clients, SecureCase):
    def setUp(self):
        super().setUp()
        self.billing = self.ca.client("billing")
        self.anonymous = ssl.create_default_context(cafile=self.ca.path)
        self.write(rights="admin ops *\nadmin billing *\nlock worker *\nsee viewer jobs/*\n",
                   tokens=token_line("billing") + token_line("worker") + token_line("worker", "second"))
        self.flags += [HTTP, f"--http-tokens={self.folder / 'tokens'}"]
        self.servers = []

    def loquet(self, *words, files=None):
        return self.run_loquet(files or self.ops, *words, LOQUET_ADMIN=",".join("%s:%d" % server.admin for server in self.servers))

    def done(self, *words):
        result = self.loquet(*words, "--json")
        self.assertEqual(result.returncode, 0, result)
        return json.loads(result.stdout)

    def subjects(self):
        return [revocation["subject"] for revocation in self.done("revocations")["revocations"]]

    def assertRefused(self, message, *words):
        result = self.loquet(*words)
        self.assertNotEqual(result.returncode, 0, result)
        self.assertIn(message, result.stderr)

    def with_token(self, server, name):
        return self.http(server, self.anonymous, **bearer(name))

    def assertLockedOut(self, server, files):
        self.assertAlert(server.address, files.context(), "CERTIFICATE_REVOKED")
        with self.assertRaisesRegex(ssl.SSLError, "REVOKED"):
            self.http(server, files.context()).acquire("k")
        self.assertEqual(self.ask(server, files, "GET", "/v1/status")[0], 0)

    def assertBillingLockedOut(self, server):
        self.assertLockedOut(server, self.billing)
        self.assertEqual(self.with_token(server, "billing").acquire("k").error, (401, "unauthenticated"))


class Durable(RevocationCase):
    def start(self):
        self.server = self.single(f"--data-dir={self.folder / 'data'}")
        self.servers = [self.server]
        wait_until("the server is ready", lambda: self.server.see("status")["ready"])

    def test_a_name_ends_its_connections_and_stays_revoked_until_it_is_lifted(self):
        self.start()
        holder, waiter = self.to(self.server, self.worker), self.probed(self.server, self.billing)
        by_token = self.with_token(None, "billing")
        token = holder.acquire(b"k", 1).token
        waiter.send(lqwire.acquire_frame(b"k", 2, wait=60))
        by_token.send(acquire("k", 60000, by_token.headers))
        wait_until("both wait", lambda: self.server.see("lock", key="k")["waiters"] == 2)
        self.done("revoke", "billing", "--reason", "contract\nended")
        self.assertEqual([answer.op for answer in waiter.receive_to_end()], ["F", "E"])
        self.assertEqual(by_token.receive().status, 401)
        self.assertEqual(holder.renew(b"k", token), lqwire.renewed(b"k", token))
        self.assertLockedOut(self.server, self.ca.client("other", names=["spiffe://example.org/a", "billing"]))
        result = self.run_loquet(self.billing, "acquire", "--lease=30", "b", LOQUET_ENDPOINTS="%s:%d" % self.server.address)
        self.assertEqual(result.returncode, DENIED_EXIT)
        line = self.server.logged("a revocation came into force", subject="billing", reason="contract ended")
        self.assertRegex(line["revoked_by"], "^ops ")
        listed = " ".join(self.loquet("revocations").stdout.split())
        self.assertRegex(listed, r"^billing revoked .* ago by .*\(ops\): contract ended 1 revocation,")
        self.assertTrue(self.reload(self.server))
        self.assertBillingLockedOut(self.server)
        self.server.kill()
        self.start()
        self.assertBillingLockedOut(self.server)
        self.assertEqual(self.server.see("status")["revocations"], 1)
        self.done("unrevoke", "billing")
        self.server.logged("a revocation was lifted", subject="billing")
        self.probed(self.server, self.billing)
        self.with_token(None, "billing").hold("free")

    def test_a_certificate_or_token_is_revoked_without_its_name(self):
        self.start()
        team = lqpki.Authority(self.folder, "team", parent=self.ca)
        for key in (None, rsa.generate_private_key(65537, 2048), ed25519.Ed25519PrivateKey.generate()):
            stolen = team.client("worker", key=key)
            self.done("revoke", "--certificate", stolen.cert)
            self.assertLockedOut(self.server, stolen)
        self.probed(self.server, team.client("worker"))
        self.done("unrevoke", "--certificate", stolen.cert)
        self.probed(self.server, stolen)
        self.done("revoke", "--certificate", team.path)
        self.assertLockedOut(self.server, team.client("worker"))
        self.done("revoke", token_line("worker").split()[1])
        self.assertEqual(self.with_token(None, "worker").acquire("k").status, 401)
        self.http(tls=self.anonymous, Authorization="Bearer second").hold("k")

    def test_a_subject_that_would_revoke_nothing_is_noticed(self):
        token = "lqt_" + "5a" * 32
        self.write(tokens=token_line("worker", token))
        self.start()
        self.assertEqual(self.ask(self.server, self.ops, "POST", "/v1/revocations", {"subject": token})[0], 400)
        self.assertEqual(self.done("revoke", token)["subject"], token_line("worker", token).split()[1])
        self.assertEqual(self.http(tls=self.anonymous, Authorization="Bearer " + token).acquire("k").status, 401)
        self.assertRefused("use --certificate", "revoke", self.worker.cert)
        self.assertRefused("lowercase", "revoke", "SHA256:" + "5a" * 32)
        for name in ("biling", "Billing", "CN=billing", "billing,worker"):
            self.assertIn(f"no ACL rule applies to '{name}'", self.loquet("revoke", name).stderr)
        self.assertFalse(self.done("revoke", "biling")["has_permissions"])
        for words in (("revoke", "viewer"), ("revoke", "--certificate", self.worker.cert), ("unrevoke", "biling")):
            self.assertEqual(self.loquet(*words).stderr, "")

    def test_a_digest_that_may_match_nothing_is_noticed(self):
        self.start()
        fingerprint = "sha256:" + hashlib.sha256(ssl.PEM_cert_to_DER_cert(pathlib.Path(self.worker.cert).read_text())).hexdigest()
        result = self.loquet("revoke", fingerprint)
        self.assertEqual(result.returncode, 0)
        self.assertRegex(result.stderr, "may match nothing.*--certificate.*--token")
        self.assertNotIn("is_known", self.done("revoke", fingerprint))
        for words in (("revoke", token_line("worker").split()[1]), ("revoke", "--json", fingerprint), ("unrevoke", fingerprint)):
            self.assertEqual(self.loquet(*words).stderr, "")

    def test_a_name_that_only_a_rule_for_everyone_matches_is_noticed(self):
        self.write(rights="admin ops *\nsee * *\nlock team-* team/*\n")
        self.start()
        self.assertIn("no ACL rule or bearer token names 'biling'", self.loquet("revoke", "biling").stderr)
        self.assertFalse(self.done("revoke", "spiffe://example.org/new")["is_known"])
        for name in ("team-a", "billing"):
            self.assertEqual(self.loquet("revoke", name).stderr, "")
        self.assertEqual(self.subjects(), ["biling", "billing", "spiffe://example.org/new", "team-a"])

    def assertUnpublished(self, secret, *results):
        listing = json.dumps(self.done("revocations"))
        for text in (listing, "\n".join(self.server.lines), *(result.stdout + result.stderr for result in results)):
            self.assertNotIn(secret, text.lower())

    def test_a_token_is_revoked_or_refused_but_never_published(self):
        secret = "5a" * 32
        ours, home_made = "lqt_" + secret, f"-{secret}/="
        self.write(tokens=token_line("worker", ours) + token_line("billing", home_made))
        self.start()
        file = self.folder / secret
        file.write_text(ours)
        revoking = [(home_made, ("--", text % home_made)) for text in ("%s", "%s.", "\u201c%s\u201d,", "LOQUET_TOKEN=%s")]
        revoking += [(home_made, (f"--token={home_made}\r",)), (ours, (secret,)), (ours, (ours[1:],)), (ours, ("--token", ours))]
        for token, words in revoking:
            with self.subTest(words=words):
                result = self.loquet("revoke", "--reason", "pasted " + ours, *words)
                self.assertEqual((result.returncode, result.stderr), (0, ""))
                self.assertEqual(self.http(tls=self.anonymous, Authorization="Bearer " + token).acquire("k").status, 401)
                refused = self.loquet("unrevoke", "--", token + ".")
                self.assertIn("stays revoked", refused.stderr)
                self.assertNotEqual(refused.returncode, 0)
                self.assertUnpublished(secret, result, refused)
                self.done("unrevoke", "--token=" + token)
                self.assertEqual(self.subjects(), [])
        miscopied = (ours + ".", ours[:-1], ours.upper(), f"{ours[:20]}-{ours[20:]}", f"Bearer {ours}", file)
        for words in ((*option, text) for text in miscopied for option in ((), ("--token",))):
            result = self.loquet("revoke", *words)
            self.assertEqual(result.returncode, USAGE_EXIT, words)
            self.assertUnpublished(secret[:32], result)
        self.assertEqual(self.ask(self.server, self.ops, "POST", "/v1/revocations", {"subject": ours[:-1]})[0], 400)
        secret = "6b" * 32  # no part of a current token
        result = self.loquet("revoke", "--token", "unknown-" + secret)
        self.assertIn("has no such bearer token", result.stderr)
        again = self.loquet("revoke", "unknown-" + secret)
        self.assertIn("it is already revoked", again.stderr)
        self.assertEqual(self.subjects(), [token_line("x", "unknown-" + secret).split()[1]])
        self.assertUnpublished(secret, result, again)

    def test_a_name_that_was_mistaken_for_a_token_can_still_be_revoked(self):
        self.start()
        self.assertIn("not the name of its client", self.loquet("revoke", "--token", "viewer").stderr)
        self.assertEqual(self.done("revoke", "viewer")["subject"], "viewer")

    def test_a_mistaken_token_does_not_stand_in_for_a_later_subject(self):
        name, token = "nightly-reporting-service", "5a" * 32
        self.write(rights="admin ops *\nlock * *\n", tokens=token_line("worker", token))
        self.start()
        for _ in range(2):
            self.done("revoke", "--token", name)
        self.assertRefused("unrevoke --token", "revoke", name)
        self.assertUnpublished(name)
        self.done("unrevoke", "--token", name)
        self.done("revoke", name)
        self.assertLockedOut(self.server, self.ca.client(name))
        for text in (name, token + "."):
            self.done("revoke", "--token", text)
            self.done("revoke", text)
        self.assertEqual(self.http(tls=self.anonymous, Authorization="Bearer " + token).acquire("k").status, 401)

    def test_a_token_that_was_stored_as_a_name_is_lifted_without_its_digest(self):
        token = "5a" * 32
        self.start()
        self.done("revoke", token)  # This server does not know the token yet, so it stores it as releases up to 0.9.0 did.
        self.done("revoke", "--token", token)
        self.server.logged("a revocation came into force", subject=token)
        before = "\n".join(self.server.lines)
        result = self.loquet("unrevoke", token)
        self.assertEqual(result.returncode, 0, result)
        self.server.logged("a revocation was lifted")
        self.assertEqual(self.subjects(), [token_line("x", token).split()[1]])
        self.assertNotIn(token, "\n".join(self.server.lines)[len(before):] + result.stdout + result.stderr)

    def test_what_is_refused(self):
        self.start()
        for words in (("ops",), ("--certificate", self.ops.cert), ("--certificate", self.ca.path)):
            self.assertRefused("would lock out the certificate that makes the request", "revoke", *words)
        for words in ((), ("a", "--certificate", self.worker.cert), ("team/*",), ("sha256:12",), ("--certificate", self.worker.key),
                      ("--certificate", self.folder / "missing")):
            self.assertEqual(self.loquet("revoke", *words).returncode, USAGE_EXIT, words)
        for body in ({}, [], {"subject": 1}, {"subject": "a b"}, {"subject": "a" * 256}, {"subject": "a", "other": "b"}):
            self.assertEqual(self.ask(self.server, self.ops, "POST", "/v1/revocations", body)[0], 400, body)
        for command in ("revoke", "unrevoke"):
            self.assertEqual(self.loquet(command, "billing", files=self.worker).returncode, DENIED_EXIT)
        self.assertEqual(self.loquet("revocations", files=self.ca.client("viewer")).returncode, DENIED_EXIT)
        self.assertEqual(self.subjects(), [])
        for flags, message in ((self.flags, "in-memory server would lift"), (self.flags[:2], "has no ca")):
            self.servers = [self.single(flags=flags)]
            self.assertRefused(message, "revoke", "billing")


class Replicated(RevocationCase):
    def setUp(self):
        super().setUp()
        self.certificates = {}
        self.nodes = Cluster(3, prepare=self.certify)
        self.addCleanup(self.nodes.kill)
        self.servers = list(self.nodes.start().nodes.values())

    def certify(self, node):
        files = self.certificates[node.id] = self.ca.node(hosts=("127.0.0.1", f"n{node.id}.test"))
        self.watch(node).extra = [*self.flags[2:], f"--cert={files.cert}", f"--key={files.key}"]

    def test_a_node_that_was_down_refuses_what_arrived_before_it_caught_up(self):
        holder, (down, up) = self.to(self.nodes.wait_for_leader(), self.worker), self.nodes.followers()
        token, leader = holder.acquire(b"held", 1, lease=200).token, self.nodes.wait_for_leader()
        down.kill()
        self.assertFalse(self.done("revoke", "billing")["covers_peers"])
        for node in (leader, up):
            self.assertBillingLockedOut(node)
            node.send_signal(signal.SIGSTOP)
        try:
            early = self.to(down.start(), self.billing)
            early.send(lqwire.acquire_frame(b"early", 2, wait=60) + lqwire.release_frame(b"held", token))
            early.ping()
        finally:
            for node in (leader, up):
                node.send_signal(signal.SIGCONT)
        self.assertFalse({answer.op for answer in early.receive_to_end()} & {"A", "R"})
        self.nodes.wait_ready()
        self.assertBillingLockedOut(down)
        self.assertEqual(self.to(down, self.worker).renew(b"held", token).op, lqwire.renewed(b"held", token).op)
        for node in self.servers:
            node.kill()
        self.assertBillingLockedOut(down.start())

    def test_no_member_is_locked_out_but_a_former_one_is(self):
        for node in self.servers:
            for words in ((f"n{node.id}.test",), ("--certificate", self.certificates[node.id].cert)):
                self.assertRefused(f"would lock out node {node.id}", "revoke", *words)
        node = self.nodes.followers()[0]
        node.stop()
        self.assertIn("repeat the command", self.loquet("revoke", "--certificate", self.certificates[node.id].cert).stdout)
        node.start().wait_ready()
        node.stop()
        old, old_options = self.certificates[node.id], node.options
        self.certify(node)
        node.configure().start().wait_ready()
        self.assertTrue(self.done("revoke", "--certificate", old.cert)["covers_peers"])
        node.stop()
        node.options = old_options
        node.start()
        self.assertLogged(self.nodes.wait_for_leader(), REFUSED, "key is revoked", port="peer")
        self.assertFalse(node.is_ready())

    def test_a_restore_keeps_the_revocations_of_the_backup(self):
        self.done("revoke", "billing")
        self.done("snapshot", "save", self.folder / "backup")
        self.assertRegex("\n".join(line for node in self.servers for line in node.lines), r'msg="hands out a snapshot".* name=ops\b')
        self.done("revoke", "later")
        self.nodes.stop()
        node = self.nodes.add_node(4).configure()
        result = run_loquetd("--restore", self.folder / "backup", "--to", node.data_dir, "--node-id=4", "--peer=" + node.peer_text)
        self.assertIn("Revocations in the recovered state: 1. WARNING: any later revocation is gone", result.stdout + result.stderr)
        self.assertIn("Any later run of loquet run --once-per is forgotten", result.stdout + result.stderr)
        self.assertIn("Reservations in the recovered state: 0. WARNING: any later reservation is gone", result.stdout + result.stderr)
        self.servers = [node.start()]
        self.assertBillingLockedOut(node)
        self.assertEqual(self.subjects(), ["billing"])
        self.done("revoke", "later")
        self.assertTrue(node.status()["quarantine"]["active"])
