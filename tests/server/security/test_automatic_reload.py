"""Tests files that change without a signal, and certificates that expire while they are in use."""
import os
import pathlib
import socket
import ssl
import subprocess
import tempfile
import time

from tests.server.security.securecase import SecureCase, text_of
from tests.support import lqadmin, lqpki, lqports, lqprocess, lqprograms, lqwire
from tests.support.lqwait import wait_until

LOADED = "loaded changed TLS files"
SETTLE_SECONDS = 10 + lqadmin.PATIENCE


def count(server, text):
    return sum(text in line for line in server.lines)


def security(server):
    return server.see("status")["security"]


class AutomaticCase(SecureCase):
    def await_certificate(self, server, files):
        wanted = ssl.PEM_cert_to_DER_cert(text_of(files.cert))
        wait_until("it presents the new certificate", lambda: self.presented(server) == wanted)

    def presented(self, server):
        with socket.create_connection(server.address, lqwire.PATIENCE) as raw:
            with self.ops.context().wrap_socket(raw, server_hostname="127.0.0.1") as sock:
                return sock.getpeercert(True)

    def await_expiry(self, server):
        """Returns once the server has rechecked its connections after all earlier 6 s certificates expired."""
        self.assertErrorEnd(self.probed(server, self.ca.client(valid=(-60, 6))), lqwire.ERROR_CERTIFICATE)


class Files(AutomaticCase):
    def test_overwritten_and_renamed(self):
        server = self.single()
        c, first, second = self.probed(server, self.worker), self.ca.node(), self.ca.node()
        self.install(first)
        self.await_certificate(server, first)
        for name in ("cert", "key"):
            self.write(new=text_of(getattr(second, name)))
            os.rename(self.folder / "new", self.folder / name)
        self.await_certificate(server, second)
        self.grant(c, b"k")

    def test_a_certificate_whose_key_arrives_late(self):
        server, new = self.single(), self.ca.node()
        before = self.presented(server)
        self.write(cert=text_of(new.cert))
        error = wait_until("it reports the mismatch", lambda: security(server)["reload_error"], SETTLE_SECONDS)
        self.assertIn("key does not match", error)
        self.assertEqual(self.presented(server), before)
        self.write(key=text_of(new.key))
        self.await_certificate(server, new)
        self.assertIsNone(security(server)["reload_error"])

    def test_a_certificate_from_an_issuer_whose_clock_is_ahead(self):
        server, new = self.single(), self.ca.node(valid=(4, lqpki.DAY))
        self.install(new)
        self.await_certificate(server, new)

    def test_acl_changes_and_lifted_revocations_need_a_reload(self):
        first, second = self.ca.client(), self.ca.client()
        self.write(revoked=text_of(first.cert))
        server = self.single()
        stolen = self.probed(server, second)
        self.write(rights="admin ops *\n", revoked=text_of(second.cert))
        self.assertErrorEnd(stolen, lqwire.ERROR_CERTIFICATE)
        wait_until("both are pending", lambda: security(server)["pending_reload"] == ["revoked", "rights"])
        self.assertEqual(server.samples()['loquet_pending_reload{file="rights"}'], 1)
        self.assertAlert(server.address, first.context(), "CERTIFICATE_REVOKED")
        self.grant(self.probed(server, self.worker), b"a")
        self.assertTrue(self.reload(server))
        self.assertEqual(security(server)["pending_reload"], [])
        self.assertDenied(self.probed(server, first))

    def test_broken_access_rules_do_not_block_a_renewal(self):
        stolen, new = self.ca.client(), self.ca.node()
        self.write(revoked=text_of(stolen.cert))
        server = self.single()
        self.write(rights="fly", revoked=text_of(stolen.cert)[:200])
        self.install(new)
        self.await_certificate(server, new)
        self.assertAlert(server.address, stolen.context(), "CERTIFICATE_REVOKED")
        self.grant(self.to(server, self.worker), b"k")

    def test_a_ca_is_removed_late_and_comes_back(self):
        other, new = lqpki.Authority(self.folder, "other"), self.ca.node()
        client, both = other.client(), text_of(self.ca.path, other.path)
        client.ca = self.ca.path
        self.write(ca=both)
        server = self.single()
        c = self.probed(server, client)
        self.write(ca=text_of(self.ca.path))
        self.install(new)
        self.assertIsNotNone(server.wait_for_log(lambda pairs: pairs["msg"] == LOADED and pairs["cas"] == "1", SETTLE_SECONDS))
        self.assertIn("cas=2", next(line for line in server.lines if LOADED in line))
        self.assertErrorEnd(c, lqwire.ERROR_CERTIFICATE)
        loads = count(server, LOADED)
        self.write(ca=both)
        wait_until("it has loaded the whole bundle", lambda: count(server, LOADED) > loads)
        self.probed(server, client)


class SwitchedLinks(AutomaticCase):
    """The files are replaced as the kubelet does it: written to a new directory, to which a link is then switched."""

    def link_files(self, link):
        self.link = link
        self.texts = {kind: text_of(self.folder / kind) for kind in ("cert", "key", "ca", "rights", "revoked")}
        self.switch(tokens="# None.\n")
        for kind in self.texts:
            (self.folder / kind).unlink(missing_ok=True)
            os.symlink(f"{link}/{kind}", self.folder / kind)

    def switch(self, **changes):
        self.texts |= changes
        name = os.path.basename(tempfile.mkdtemp(dir=self.folder))
        self.write(**{f"{name}/{kind}": text for kind, text in self.texts.items()})
        os.symlink(name, self.folder / "link")
        os.rename(self.folder / "link", self.folder / self.link)

    def test_all_changes_apply_without_a_reload(self):
        first, second, new = self.ca.client("other"), self.ca.client(), self.ca.node()
        self.link_files("current")
        self.switch(revoked=text_of(first.cert), tokens=f"worker sha256:{64 * 'a'}\n")
        server = self.single("--http=127.0.0.1:0", f"--http-tokens={self.folder / 'tokens'}")
        self.switch(rights="admin ops *\nlock other *\n", revoked=text_of(second.cert), tokens="# None.\n")
        wait_until("it has loaded them", lambda: count(server, LOADED))
        self.assertEqual(security(server)["pending_reload"], [])
        self.assertEqual(server.see("status")["http"]["tokens"], 0)
        self.grant(self.probed(server, first), b"a")
        self.assertAlert(server.address, second.context(), "CERTIFICATE_REVOKED")
        self.assertDenied(self.probed(server, self.worker))

        self.write(rights="admin ops *\n", revoked="# An old copy.\n")
        os.utime(self.folder / "revoked", (1, 1))
        self.install(new)
        self.await_certificate(server, new)
        self.assertEqual(security(server)["pending_reload"], ["revoked", "rights"], "these were written in place")

    def test_a_lifted_revocation_is_logged_even_if_another_replaces_it(self):
        self.link_files("current")
        a, b, c = (text_of(self.ca.client().cert) for _ in range(3))
        flags = [*self.flags, f"--data-dir={self.folder / 'data'}"]
        for revoked, warnings in ((a, 0), (a + b, 0), (a, 1), (a, 0), (c, 1)):
            self.switch(revoked=revoked)
            server = self.single(flags=flags)
            server.stop()
            self.assertEqual(count(server, "a restart lifted revocations"), warnings)
        server = self.single(flags=flags)
        self.switch(revoked=b)
        server.logged("a reload lifted revocations", before="1", revoked="1")
        server.stop()
        server = self.single(flags=[flag for flag in flags if not flag.startswith("--revoked")])
        server.logged("a restart lifted revocations", before="1", revoked="0")

    def test_unusable_revocations_stop_neither_a_renewal_nor_a_restart(self):
        self.link_files("..data")
        stolen = self.ca.client()
        peer = f"127.0.0.1:{lqports.free_port()}"
        options = (f"--data-dir={self.folder / 'data'}", "--node-id=1", f"--peer={peer}", f"--initial-cluster=1={peer}")
        for valid, unusable in (("# None.\n", text_of(stolen.cert)[:200]), (text_of(stolen.cert), text_of(self.ca.path))):
            self.switch(revoked=valid)
            server, new = self.single(*options), self.ca.node()
            self.switch(revoked=unusable, cert=text_of(new.cert), key=text_of(new.key))
            self.await_certificate(server, new)
            server.stop()
            os.chmod(self.folder / "revoked", 0o440)
            server = self.single(*options)
            self.assertTrue(security(server)["reload_error"])
            server.logged("TLS is on", revoked=str(valid.count("BEGIN")))
            server.stop()

        without_record = (*options, f"--data-dir={self.folder / 'new'}")
        said = lqprocess.run(lqprograms.find("LOQUETD"), *self.flags, *without_record, status=1, stderr=subprocess.STDOUT)
        self.assertIn("is revoked", said)
        self.switch(revoked="# None.\n")
        self.single(*options).logged("TLS is on", revoked="0")


class Expiry(AutomaticCase):
    def test_waiters_keep_their_places_and_get_nothing_else(self):
        server = self.single()
        holder, last = self.to(server, self.ops), self.to(server, self.worker)
        token, waiters = self.grant(holder, b"k", lease=200), []
        for knows_level_3 in (False, False, False, True):
            files = self.ca.client(valid=(-60, 6))
            c = self.probed(server, files)
            if knows_level_3:
                c.probe_level_3()
                self.assertEqual(c.receive().ready, 1)
            waiters.append((c, self.queue(c, b"k", wait=200), files))
        last_owner = self.queue(last, b"k", wait=200)
        self.await_expiry(server)
        asking, canceling, stolen, patient = waiters
        self.assertEqual(patient[0].receive().ready, 2)

        asking[0].send(lqwire.acquire_frame(b"other", 1))
        self.assertErrorEnd(asking[0], lqwire.ERROR_CERTIFICATE, [lqwire.not_done("A", lqwire.REASON_STOPPING, asking[1], b"k")])
        self.assertFree(holder, b"other")
        canceling[0].send(lqwire.cancel_frame(b"k", canceling[1]))
        self.assertErrorEnd(canceling[0], lqwire.ERROR_CERTIFICATE, [lqwire.timed_out(b"k", canceling[1])])
        self.write(revoked=text_of(stolen[2].cert))
        self.assertErrorEnd(stolen[0], lqwire.ERROR_CERTIFICATE, [lqwire.not_done("A", lqwire.REASON_STOPPING, stolen[1], b"k")])

        self.assertEqual(patient[0].ping(7), lqwire.pong(7))
        self.assertReleased(holder, b"k", token)
        token = self.assertGrantedTo(patient[0], b"k", patient[1])
        self.assertErrorEnd(patient[0], lqwire.ERROR_CERTIFICATE)
        self.assertReleased(self.to(server, self.worker), b"k", token)
        self.assertGrantedTo(last, b"k", last_owner)

    def test_a_cluster_outlives_its_first_certificate(self):
        cluster = self.cluster(flags=self.flags + ["--election-ms=2500"])
        ends = time.time() + 25
        self.install(self.ca.node(valid=(-60, 25)))
        for node in cluster.nodes.values():
            node.start()
        self.install(self.ca.node())
        nodes = cluster.init().wait_ready().running()
        term = cluster.wait_for_leader().see("status")["term"]
        holder, waiter = self.to(nodes[0], self.ops), self.to(nodes[1], self.worker)
        token = self.grant(holder, b"k", wait=10, lease=200)
        owner = self.queue(waiter, b"k", wait=200)
        time.sleep(max(0, ends + 2.5 - time.time()))
        self.assertReleased(holder, b"k", token)
        self.assertGrantedTo(waiter, b"k", owner)
        self.assertGreaterEqual(sum(count(node, "this node's new certificate") for node in nodes), 3)
        for node in nodes:
            self.assertEqual((node.see("status")["term"], count(node, "has expired")), (term, 0), node.story())
        cluster.kill()  # the last node would wait several election timeouts to transfer its leadership


class Warnings(AutomaticCase):
    def test_the_warning_period_scales_with_the_lifetime(self):
        day, hour = lqpki.DAY, 3600
        for valid, age, warns in (
            ((-60, hour), 0, False), ((-day, hour), 0, False), ((-2400, 1200), 2400, False), ((-3000, 600), 3000, True),
            ((-70 * day, 15 * day), 0, False), ((-70 * day, 13 * day), 0, True),
        ):
            with self.subTest(valid=valid):
                self.install(self.ca.node(valid=valid))
                os.utime(self.folder / "cert", (time.time() - age,) * 2)
                server = self.single()
                self.assertEqual(list(security(server)["expiring"]), ["cert"] * warns)
                self.assertEqual(server.samples()['loquet_certificate_warning_time_seconds{which="cert"}'] < time.time(), warns)

    def test_only_a_ca_in_use_causes_a_warning(self):
        expired, ending = (lqpki.Authority(self.folder, str(days), (-900 * lqpki.DAY, days * lqpki.DAY)) for days in (-1, 3.5))
        self.write(ca=text_of(expired.path, ending.path, self.ca.path))
        server, client = self.single(), ending.client()
        self.assertEqual(security(server)["expiring"], {})
        client.ca = self.ca.path
        self.probed(server, client)
        self.assertEqual((list(security(server)["expiring"]), security(server)["ca_days"]), (["ca"], 3))
        server.logged("a certificate expires soon", which="ca")

    def test_an_admin_certificate_without_a_successor(self):
        self.write(rights="admin ops *\nsee prometheus *\n")
        server, old = self.single(), self.ca.client("prometheus", valid=(-90 * lqpki.DAY, lqpki.DAY))
        self.assertEqual(list(self.ask(server, old, "GET", "/v1/status")[1]["security"]["expiring"]), ["admin"])
        self.assertIn('loquet_certificate_end_time_seconds{which="admin"}', server.samples())
        server.logged("a certificate expires soon", which="admin", name="prometheus")
        self.ask(server, self.ca.client("prometheus"), "GET", "/v1/status")
        self.assertEqual(self.ask(server, old, "GET", "/v1/status")[1]["security"]["expiring"], {})

    def test_a_peer_certificate_without_a_successor(self):
        cluster = self.cluster(2)
        old = self.ca.node(hosts=("two.example", *lqpki.HOSTS), valid=(-90 * lqpki.DAY, lqpki.DAY))
        cluster[2].options += old.flags()
        cluster.start()
        self.assertEqual(list(security(cluster[1])["expiring"]), ["peer"])
        new = self.ca.node(hosts=("two.example", *lqpki.HOSTS))
        for kind in ("cert", "key"):
            pathlib.Path(getattr(old, kind)).write_text(text_of(getattr(new, kind)))
        wait_until("the warning has ended", lambda: security(cluster[1])["expiring"] == {})
