"""Tests every command over TLS, the errors for invalid certificates and missing permissions, and the TLS file settings."""

import os
import pathlib
import shutil
import signal
import socket
import ssl
import threading

from tests.clients.cli import admins
from tests.clients.cli.clicase import CliCase
from tests.support import lqpki, lqprograms
from tests.support.lqadmin import Single
from tests.support.lqports import free_endpoint

RIGHTS = "admin boss *\nlock worker jobs/*\nsee viewer *\n"
RENEW = "renew it, for example with loquet-setup --renew --ssh root"

# One command for each way in which the CLI contacts a server: the lock protocol, HTTP through libcurl, and the ping
# that identifies the server.
TRANSPORT_COMMANDS = (("ping",), ("show", "k"), ("force-release", "-y", "k"))
OTHERS = (
    ("acquire", "--wait", 60, "k"), ("run", "k", "true"), ("release", "k", 1), ("renew", "k", 1), ("who", "k"), ("bench",), ("locks",),
    ("run", "--wait=forever", "k", "true"), ("leader", "k"), ("watch", "k"), ("check", "k", 1),
    ("why", "k"), ("top",), ("status",), ("member", "list"), ("member", "remove", 2), ("transfer",), ("cluster", "raise"),
    ("snapshot", "save", "backup"),
)  # fmt: skip


class TlsCase(CliCase):
    serverless = True

    def setUp(self):
        super().setUp()
        self.ca = lqpki.Authority(self.folder, valid=(-30 * lqpki.DAY, 3649.5 * lqpki.DAY))
        self.rights = pathlib.Path(self.folder, "rights")
        self.rights.write_text(RIGHTS)
        self.boss = self.ca.client("boss")

    def serve(self, *options):
        self.server = Single(*map(str, options))
        self.addCleanup(self.server.kill)
        self.server.start()
        self.environment.update(LOQUET_ENDPOINTS="%s:%d" % self.server.address, LOQUET_ADMIN=self.server.admin_text())

    def protect(self, *options):
        self.serve(*self.ca.node().flags(), "--rights", self.rights, *options)

    def protect_node(self):
        peer = free_endpoint()
        self.protect("--node-id=1", "--data-dir", self.folder + "/data", "--peer", peer, "--create-delay-ms=0",
                     "--initial-cluster=1=" + peer)
        self.assertEqual(self.loquet("cluster", "init", *self.boss.flags())[0], 0)
        self.until(lambda: self.loquet("status", *self.boss.flags())[0] == 0, "it is ready")

    def assertDenied(self, flags, said, commands=TRANSPORT_COMMANDS):
        for words in commands:
            status, out, err = self.loquet(*flags, *words, cwd=self.folder)
            self.assertEqual(status, 79, (words, said, out + err))
            self.assertRegex(out + err, said, words)


class Commands(TlsCase):
    def test_tls_without_files(self):
        self.serve()
        self.assertDenied(["--tls"], "does not speak TLS")
        self.assertIn("TLS is enabled by --tls, LOQUET_TLS", self.loquet("--tls", "ping")[2])
        for value, code in (("1", 79), (" True\r", 79), ("0", 0), ("off", 0), (" ", 0), ("maybe", 64), ("1 0", 64)):
            self.environment["LOQUET_TLS"] = value
            status, _, err = self.loquet("ping")
            self.assertEqual(status, code, (value, err))
            self.assertEqual("LOQUET_TLS: invalid value" in err, code == 64)

    def test_all_commands_work(self):
        self.protect_node()
        self.environment.update(self.boss.environment())
        token = self.ask("acquire", "k")["token"]
        for words in (
            ("ping",), ("renew", "k", token), ("who", "k"), ("show", "k"), ("locks",), ("top", "--interval", 0.1), ("member", "list"),
            ("force-release", "-y", "k"), ("why", "k"), ("cluster", "raise"), ("bench", "--seconds", 1), ("snapshot", "save", "backup"),
            ("status", "--admin", "https://%s/" % self.server.admin_text().replace("127.0.0.1", "localhost")),
            ("run", "outer", "--", lqprograms.find("LOQUET"), "run", "inner", "true"),
        ):  # fmt: skip
            self.ask(*words, cwd=self.folder)

    def test_all_commands_report_that_tls_is_required(self):
        self.protect()
        self.assertDenied((), "(?s)speaks only TLS.*--ca", TRANSPORT_COMMANDS + OTHERS)
        self.assertEqual({self.ask(*words, code=79)["result"] for words in (*TRANSPORT_COMMANDS, ("status",))}, {"denied"})
        self.assertSays(self.loquet("status", "--admin", "https://" + self.server.admin_text()), 64, "--ca")

    def test_no_command_falls_back_to_plaintext(self):
        self.serve()
        self.assertDenied(self.boss.flags(), "does not speak TLS", TRANSPORT_COMMANDS + OTHERS)

    def test_rights(self):
        self.protect_node()
        worker, viewer = self.ca.client("worker").flags(), self.ca.client("viewer").flags()
        token = self.ask("acquire", "jobs/a", *worker)["token"]
        self.assertIn("jobs/a", self.output("locks", "jobs/", *worker))
        self.assertIn("jobs/a", self.output("show", "jobs/a", *worker))
        self.assertDenied(worker, "worker lacks the right 'see'", (("who", "k"), ("show", "k"), ("why", "k"), ("locks",)))
        self.assertIn("HELD\nrequires the 'see' permission on '*'", self.output("top", "--interval", 0.1, *worker))
        self.assertDenied(viewer, "viewer lacks the right 'lock'", (*OTHERS[:4], ("release", "jobs/a", token), ("bench",)))
        self.assertDenied(viewer, "viewer lacks the right 'lock'", (("check", "jobs/a", token), ("run", "--pool", 2, "k", "true")))
        self.assertEqual(self.ask("check", "jobs/a", token, *worker)["result"], "held")
        self.assertDenied(worker, "worker lacks the right 'admin'", (("force-release", "-y", "jobs/a"), ("transfer", 1), *OTHERS[-2:]))
        self.assertDenied(worker, "worker lacks the right 'admin'", (("reserve", "jobs/a", "--reason", "why"), ("unreserve", "jobs/a")))
        self.ask("release", "jobs/a", token, *worker)

    def test_run_loses_its_permission(self):
        self.protect()
        run = self.start("run", *self.boss.flags(), "--lease", 2, "k", "--", *self.holder())
        self.held_by()
        self.rights.write_text("see boss *\n")
        self.server.process.send_signal(signal.SIGHUP)
        self.assertSays(run.end(), 76, "was lost", "boss lacks the right 'lock' on 'k'")

    def test_certificates_are_replaced_under_a_run(self):
        revoked, new = self.ca.crl(), self.ca.client("boss")
        self.protect("--revoked", revoked)
        old = lqpki.Files(shutil.copy(self.boss.cert, self.folder + "/cert"), shutil.copy(self.boss.key, self.folder + "/key"), new.ca)
        run = self.start("run", *old.flags(), "--lease", 3, "k", "--", "sh", "-c", "echo in; sleep 4")
        self.assertEqual(run.stdout.readline(), "in\n")
        for source, target in ((new.cert, old.cert), (new.key, old.key), (self.ca.crl(self.boss), revoked)):
            os.replace(source, target)
        self.server.process.send_signal(signal.SIGHUP)
        self.assertEqual(run.end(), (0, "", ""))
        self.assertDenied(self.boss.flags(), "it is revoked")


class Certificates(TlsCase):
    def test_invalid_client_certificate(self):
        self.protect()
        for kind, said in zip(lqpki.WRONG, ("has expired", "not valid yet", "does not trust", "clientAuth", "self-signed", "--cert")):
            self.assertDenied(self.ca.wrong(kind, "boss").flags(), "certificate.*" + said, (*TRANSPORT_COMMANDS, ("member", "remove", 2)))

    def pretend(self, files):
        """Starts a listener that only performs TLS handshakes, because loquetd would not start with an invalid certificate."""
        listener, context = socket.create_server(("127.0.0.1", 0)), files.context(ssl.PROTOCOL_TLS_SERVER)
        self.addCleanup(listener.close)

        def serve():
            while listener.fileno() >= 0:
                try:
                    context.wrap_socket(listener.accept()[0], server_side=True).close()
                except OSError:
                    pass

        threading.Thread(target=serve, daemon=True).start()
        address = "localhost:%d" % listener.getsockname()[1]
        self.environment.update(LOQUET_ENDPOINTS=address, LOQUET_ADMIN=address)

    def test_invalid_server_certificate(self):
        wrong = [self.ca.wrong(kind, names=lqpki.HOSTS, usage=lqpki.NODE) for kind in lqpki.WRONG[:-1]]
        for files, said in (
            *zip(wrong, ("has expired", "not valid yet", "does not trust", "serverAuth", "self-signed")),
            (self.ca.node(usage=lqpki.CLIENT), "serverAuth"), (self.ca.node(hosts=("other",)), "does not match the host"),
            (self.ca.node("localhost", hosts=()), "does not match the host"),
        ):  # fmt: skip
            self.pretend(files)
            self.assertDenied(self.boss.flags(), "is not accepted: .*" + said)

    def test_status_ends_with_the_cure(self):
        def last_line(files):
            status, out, _ = self.loquet("status", *files.flags())
            self.assertEqual(status, 79, out)
            return out.splitlines()[-1]

        expired, _, foreign, *_ = lqpki.WRONG
        self.protect()
        self.assertIn("loquet-setup --renew", last_line(self.ca.wrong(expired, "boss")))
        self.assertIn("--cert", last_line(self.ca.wrong(foreign, "boss")))
        for kind, cure in ((expired, "loquet-setup --renew"), (foreign, "--ca")):
            self.pretend(self.ca.wrong(kind, names=lqpki.HOSTS, usage=lqpki.NODE))
            self.assertIn(cure, last_line(self.boss))

    def test_system_trust_store_is_used_only_without_a_ca(self):
        self.protect()
        own = lqpki.Authority(self.folder, "between", parent=self.ca).client("boss").flags()[:4]
        self.assertDenied(own, "the system does not trust")
        self.environment["SSL_CERT_FILE"] = self.ca.path
        self.assertEqual([self.loquet(*own, *words)[0] for words in TRANSPORT_COMMANDS], [0, 0, 76])
        self.assertDenied((*own, "--ca", lqpki.Authority(self.folder, "other").path), "this client does not trust")


class Files(TlsCase):
    def test_unusable_files(self):
        nobody = free_endpoint()
        self.environment.update(LOQUET_ENDPOINTS=nobody, LOQUET_ADMIN=nobody)
        for flags, said in (
            (("--ca", "missing.pem"), "missing.pem': No such file"), (("--ca", self.rights), "no certificate"), (("--ca", ""), "path"),
            (("--key", "nightly"), "without its certificate"), (("--cert", self.boss.cert), "no private key"),
            (("--cert", self.boss.cert, "--key", self.ca.client().key), "does not match the certificate"),
        ):  # fmt: skip
            for command in ("ping", "status", "bench"):
                self.assertSays(self.loquet(command, *flags), 64, said)
        for words in (*TRANSPORT_COMMANDS, ("member", "remove", 2)):
            self.assertSays(self.loquet(*self.boss.flags(), *words), 69, "refused")

    def test_option_then_variable_then_file(self):
        self.protect()
        config, both = pathlib.Path(self.folder, "loquet.conf"), pathlib.Path(self.folder, "both")
        config.write_text("".join('%s = "%s";\r\n' % (name, os.path.basename(path)) for name, path in self.ca.client("a").given().items()))
        self.environment.update(LOQUET_CONFIG=str(config), LOQUET_TLS_CERT="")
        self.assertSays(self.loquet("acquire", "k"), 79, ": a lacks")
        self.environment.update(self.ca.client("b").environment())
        self.assertSays(self.loquet("acquire", "k"), 79, ": b lacks")
        third = self.ca.client("c")
        both.write_text(pathlib.Path(third.cert).read_text() + pathlib.Path(third.key).read_text())
        self.assertSays(self.loquet("acquire", "k", "--cert", both), 79, ": c lacks")
        config.write_text("ca = true;")
        self.assertSays(self.loquet("ping"), 64, "loquet.conf:1: ca", "in quotes")


class Status(TlsCase):
    def test_of_a_server(self):
        self.serve(*self.ca.node(valid=(-60, 9.5 * lqpki.DAY)).flags(), "--rights", self.rights, "--plain")
        self.environment.update(self.ca.client("boss", valid=(-30 * lqpki.DAY, 3600)).environment())
        self.connect().ping()
        out = self.output("status")
        for said in ("security: TLS, client certificates (mTLS), ACL; the first certificate expires in 9 days; "
                     "the CA expires in 3649 days\n",
                     "also accepts plaintext connections and has 1 open",
                     "warning: the certificate of this client expires within a day: " + RENEW):
            self.assertIn(said, out)
        self.rights.write_text("fly boss *\n")
        self.server.process.send_signal(signal.SIGHUP)
        self.until(lambda: self.loquet("status")[0] == 77, "the failure shows")
        self.assertRegex(self.ask("status", code=77)["problems"][0], "failed to reload its TLS or ACL files.*rights")

    def test_nodes_that_differ(self):
        cluster = admins.Cluster(4).start(self)
        good = {"authenticates": True, "rights": True, "certificate_days": 15, "ca_days": None}
        told = {1: {**good, "certificate_days": 14, "expiring": {"cert": 14 * lqpki.DAY}},
                2: {**good, "rights": False, "ca_days": 14, "expiring": {"ca": 14 * lqpki.DAY}},
                3: {**good, "certificate_days": -1, "expiring": {"cert": -1}}, 4: None}
        cluster.status = lambda node: {**admins.Cluster.status(cluster, node), "security": told[node]}
        answer = self.ask("status", "--admin", cluster.admins, code=77)
        self.assertEqual(answer["problems"], ["the certificate of node 3 has expired"])
        self.assertIn("TLS on 3 of 4 nodes, client certificates (mTLS), no ACL", answer["notes"][0])
        warnings = ("the certificate of node 1 expires in 14 days: " + RENEW, "node 2 does not enforce an ACL, unlike other nodes",
                    'a CA of node 2 expires in 14 days: see "Rotate the CA" in docs/operate/certificates.md', "node 4 has no TLS")
        self.assertEqual(answer["notes"][1:], ["warning: " + text for text in warnings])
