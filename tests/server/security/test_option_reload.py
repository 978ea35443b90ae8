"""Tests that a reload applies or reports every changed option, and that a restart lifts no revocation by mistake."""
import json
import subprocess

from tests.server.security.securecase import SecureCase, text_of
from tests.support import lqadmin, lqprograms, lqserver, lqwire


class Options(SecureCase):
    def configure(self, *files, **options):
        options.update({name: str(self.folder / name) for name in files})
        self.write(conf="".join(f"{name} = {json.dumps(value)};\n" for name, value in options.items()))

    def serve(self, *files):
        self.configure(*files)
        server = self.single(flags=["--config", str(self.folder / "conf")])
        server.tls = server.tls if files else None
        return server

    def assertReload(self, server, status, text):
        result = lqserver.run_to_exit("--reload", server.pid)
        self.assertEqual(result[0], status, result)
        self.assertIn(text, result[1] + result[2])

    def status_command(self, server):
        command = [lqprograms.find("LOQUET"), "status", "--admin", "%s:%d" % server.admin, *(self.ops.flags() if server.tls else ())]
        return subprocess.run(command, capture_output=True, text=True, timeout=lqadmin.PATIENCE, env=lqserver.environment())

    def test_new_security_options_apply(self):
        server, stolen = self.serve("cert", "key", "ca"), self.ca.client()
        thief, worker = self.probed(server, stolen), self.probed(server, self.worker)
        self.write(revoked=text_of(stolen.cert), rights="admin ops *\n")
        self.configure("cert", "key", "ca", "revoked", "rights", tls_min="1.2")
        self.assertReload(server, 0, "reloaded")
        server.logged("changed options were applied", options="revoked, rights, tls_min")
        self.assertErrorEnd(thief, lqwire.ERROR_CERTIFICATE)
        self.assertDenied(worker)
        self.write(revoked=text_of(stolen.cert, self.worker.cert))  # the new file is watched too
        self.assertErrorEnd(worker, lqwire.ERROR_CERTIFICATE)

    def test_other_options_need_a_restart(self):
        for before, after, pending in (
            ((), ("cert", "key"), ["cert", "key"]), (("cert", "key"), ("cert", "key", "ca", "rights"), ["ca", "rights"]),
            (("cert", "key", "ca"), (), ["cert", "key", "ca"]), (("cert", "key", "ca"), ("cert", "key", "ca"), []),
        ):
            with self.subTest(before=before, after=after):
                server, pending = self.serve(*before), ["max_keys", "lock_quota", *pending]
                names = ", ".join(pending)
                self.configure(*after, max_keys=7, lock_quota="5,a=1")
                self.assertReload(server, 1, "need a restart: " + names)
                server.logged("changed options need a restart", options=names)
                self.assertEqual(server.see("status")["pending_restart"], pending)
                self.assertEqual(server.samples()["loquet_pending_restart"], len(pending))
                result = self.status_command(server)
                self.assertEqual(result.returncode, 0, result)
                self.assertIn(names, " ".join(result.stdout.split()))
                self.configure(*before)
                self.assertReload(server, 0, "reloaded")
                self.assertEqual(server.see("status")["pending_restart"], [])

    def test_the_cluster_id_may_be_removed_but_not_changed(self):
        node = self.cluster(0).add_node(1)
        self.configure(cluster_id="0123456789abcdef")
        self.watch(node.configure("--config", str(self.folder / "conf"))).start()
        self.configure(cluster_id="fedcba9876543210")
        self.assertReload(node, 1, "need a restart: cluster_id")
        self.configure()
        self.assertReload(node, 0, "reloaded")

    def test_an_invalid_configuration_is_reported_and_the_files_still_reload(self):
        server = self.serve("cert", "key", "ca", "rights")
        worker = self.probed(server, self.worker)
        self.write(conf="max_kees = 7;", rights="admin ops *\n")
        self.assertReload(server, 1, "max_kees")
        self.assertIn("max_kees", server.see("status")["config_error"])
        self.assertEqual(server.samples()["loquet_reload_failed"], 1)
        self.assertEqual(self.status_command(server).returncode, 77)
        self.assertDenied(worker)

    def test_a_new_option_that_names_a_missing_file(self):
        server, stolen = self.serve("cert", "key", "ca"), self.ca.client()
        (self.folder / "revoked").unlink()
        self.configure("cert", "key", "ca", "revoked")
        self.assertReload(server, 1, "No such file")
        self.install(self.ca.node())
        server.logged("loaded changed TLS files")
        self.assertIn("No such file", server.see("status")["config_error"])
        self.write(revoked=text_of(stolen.cert))
        self.assertReload(server, 0, "reloaded")
        self.assertEqual(server.samples()["loquet_reload_failed"], 0)
        self.assertAlert(server.address, stolen.context(), "CERTIFICATE_REVOKED")


class RevocationsAtStartup(SecureCase):
    def test_an_emptied_file_is_refused_until_the_operator_confirms(self):
        standalone = [*self.flags, f"--data-dir={self.folder}/standalone"]
        waiting = [*self.flags, f"--data-dir={self.folder}/node", "--node-id=1", "--peer=127.0.0.1:1", "--peer-listen=127.0.0.1:0",
                   "--initial-cluster=1=127.0.0.1:1"]
        for flags in (standalone, waiting):
            self.write(revoked="")
            server = self.single(flags=flags)
            server.logged("the revocation file is empty, so no certificate is revoked")
            self.write(revoked=text_of(self.worker.cert, self.ca.client().cert))
            self.assertTrue(self.reload(server))
            server.stop()
            for text, more in (("", "--check-config"), ("", "--listen=127.0.0.1:0"), ("\r\n", "--listen=127.0.0.1:0")):
                self.write(revoked=text)
                status, _, said = lqserver.run_to_exit(*flags, "--admin=", more)
                self.assertIn(status, (1, 64))
                self.assertIn("the file is empty", said)
            self.write(revoked="#")
            server = self.single(flags=flags)
            self.assertTrue(self.reload(server))
            server.logged("a reload lifted revocations", before="2", revoked="0")
            server.stop()
            self.write(revoked="")
            self.single(flags=flags).stop()

    def test_a_truncated_file_lifts_nothing_until_a_reload(self):
        flags, stolen, other = [*self.flags, f"--data-dir={self.folder}/data"], self.ca.client(), self.ca.client()
        comment, first = "# Revoked certificates, or CRLs.\n", text_of(self.ca.client().cert)
        self.write(revoked=comment + first + text_of(self.ca.crl(stolen)))
        self.single(flags=flags).stop()
        for text in (comment + first + "-----BEG", comment + first, comment, "#", first + text_of(other.cert)):
            with self.subTest(text=text[-20:]):
                self.write(revoked=text)
                server = self.single(flags=flags)
                self.assertAlert(server.address, stolen.context(), "CERTIFICATE_REVOKED")
                server.logged("the revocation file lacks earlier revocations, which stay in force")
                self.assertEqual(server.see("status")["security"]["pending_reload"], ["revoked"])
                server.stop()
        server = self.single(flags=flags)
        self.assertTrue(self.reload(server))
        self.probed(server, stolen)
        server.stop()
        server = self.single(flags=flags)
        self.probed(server, stolen)
        self.assertAlert(server.address, other.context(), "CERTIFICATE_REVOKED")
        self.assertEqual(server.see("status")["security"]["pending_reload"], [])
        server.stop()
        self.probed(self.single(flags=[flag for flag in flags if not flag.startswith("--revoked")]), other)
